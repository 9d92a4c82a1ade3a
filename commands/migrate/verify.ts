import { Flags } from '@oclif/core';
import { durationFlag } from '../../src/cli/client-command.js';
import { ImportCommand, migrationFlags, waitTimeoutFlag } from '../../src/cli/import-command.js';
import { withTransferProgress } from '../../src/cli/transfer.js';

const EXIT_UNVERIFIED = 5;
const EXIT_DIFFERENCES = 8;

export default class MigrateVerify extends ImportCommand<typeof MigrateVerify> {
  static override summary = 'Compare all keys with those of Redis';
  static override description =
    'Reads every key on both sides, and writes nothing. It works while rkv follows Redis, after the cutover, ' +
    'and after "rkv import". Exits with 8 if any keys differ, if rkv lacks a function library, or if a search index or its number of documents differs. ' +
    'Exits with 5 if something could not be compared, such as a key that is written all the time.';
  static override examples = ['<%= config.bin %> migrate verify --from redis://localhost:6379'];
  static override flags = {
    ...migrationFlags,
    'ttl-tolerance': durationFlag({
      description: 'How much expiry times may differ',
      default: 1000,
      defaultHelp: async () => '1s',
    }),
    'wait-timeout': waitTimeoutFlag,
    'skip-unsupported': Flags.boolean({
      description:
        'Accept missing keys of types and databases that rkv lacks, and search indexes that it cannot have',
    }),
  };

  async run(): Promise<void> {
    const source = await this.redisOptions(this.flags.from);
    const { countDifferences, verifyImport } = await import('../../src/tools/migrate/verify.js');
    const { describeVerification } = await import('../../src/cli/verification-view.js');
    const options = {
      database: this.flags.database,
      ttlToleranceMs: this.flags['ttl-tolerance'],
      waitTimeoutMs: this.flags['wait-timeout'],
      skipUnsupported: this.flags['skip-unsupported'],
    };
    const result = await this.withClient((client) =>
      withTransferProgress('verifying', (report) =>
        verifyImport(client, source, { ...options, report }),
      ),
    );
    await this.print(result, { text: () => describeVerification(result) });
    if (result.verified) return;
    this.setExitCode(countDifferences(result) > 0 ? EXIT_DIFFERENCES : EXIT_UNVERIFIED);
    if (result.changing > 0)
      this.note('to verify the changing keys, stop the writes to Redis and run this again');
    if (result.libraries === null || result.indexes === null)
      this.note('to verify the rest, allow FUNCTION LIST and FT._LIST on both sides');
  }
}
