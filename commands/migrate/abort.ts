import { Flags } from '@oclif/core';
import { exitOnSignal } from '../../src/cli/exit.js';
import { ImportCommand, sourceFlags } from '../../src/cli/import-command.js';
import { RkvError } from '../../src/common/errors.js';

export default class MigrateAbort extends ImportCommand<typeof MigrateAbort> {
  static override summary = 'Give up a migration, and delete what it copied';
  static override description =
    'Ends "rkv migrate follow", deletes the imported keys, function libraries and search indexes, and makes rkv writable. ' +
    'It first checks that Redis still has its data, and afterward lifts the fence and the pause of an interrupted cutover.';
  static override examples = ['<%= config.bin %> migrate abort --from redis://localhost:6379'];
  static override flags = {
    ...sourceFlags,
    'without-source': Flags.boolean({
      description: 'Delete the imported data without asking Redis, even if it is the last copy',
      exclusive: ['from'],
    }),
  };

  async run(): Promise<void> {
    const { from } = this.flags;
    if (from === undefined && !this.flags['without-source'])
      this.usageError(
        'an abort deletes the imported data, so it needs --from to check that Redis still has it',
        'if Redis is lost, keep the data with rkv migrate cutover --from URL --without-source, or delete it with rkv migrate abort --without-source',
      );
    exitOnSignal('the abort was interrupted; run it again');
    const { abortImport, findIntactMasters, unpause } = await import(
      '../../src/tools/migrate/cutover.js'
    );
    const { describeEarlierFence, liftEarlierFence } = await import(
      '../../src/tools/migrate/source-fence.js'
    );
    const source = from === undefined ? null : await this.redisOptions(from);
    const { masters, ...result } = await this.withClient(async (client) => ({
      masters: source && (await findIntactMasters(client, source)),
      ...(await abortImport(client)),
    }));
    if (masters !== null) {
      // The fence goes first, so that the writes that the pause holds succeed.
      const isLifted = await liftEarlierFence(masters);
      if (!(await unpause(masters)) || !isLifted)
        throw new RkvError(
          'CONFLICT',
          'the import is aborted, but Redis may still refuse or hold writes',
          { hint: 'run this again, as a Redis user that may run CONFIG and CLIENT UNPAUSE' },
        );
      // Another rkv cluster may have taken over from this Redis.
      const fence = await describeEarlierFence(masters);
      if (fence !== null) this.warn(fence);
    }
    const { alreadyAborted, remainingSpool: spool } = result;
    await this.print(
      { aborted: true, ...result, unpaused: masters !== null },
      {
        text: () =>
          alreadyAborted
            ? 'the import was already aborted'
            : 'aborted the import and deleted its keys',
      },
    );
    if (masters === null)
      this.note(
        'Redis may refuse writes if a cutover was interrupted; to lift that, run this again with --from',
      );
    if (result.remainingLibraries > 0)
      this.warn('function libraries remain; if they came from Redis, run: rkv exec FUNCTION FLUSH');
    if (result.remainingIndexes > 0)
      this.warn('search indexes remain; list them with: rkv exec FT._LIST');
    if (spool) this.warn(`unless the importer was running, delete ${spool.path} on ${spool.host}`);
  }
}
