import { Args, Flags } from '@oclif/core';
import { exitOnSignal } from '../src/cli/exit.js';
import { databaseFlag, ImportCommand, sourceFlags } from '../src/cli/import-command.js';
import { count, withTransferProgress } from '../src/cli/transfer.js';
import type { Client } from '../src/client/client.js';
import { RkvError } from '../src/common/errors.js';
import { describeOmission, isLostData } from '../src/tools/migrate/omissions.js';
import type { Definitions, ReadOptions, RecordReader } from '../src/tools/migrate/records.js';
import type { RedisOptions } from '../src/tools/migrate/redis-source.js';

const ignore = (): void => undefined;

export default class Import extends ImportCommand<typeof Import> {
  static override summary = 'Copy keys once, from Redis, an RDB file or an export';
  static override description =
    'Copies keys of all types with their expiry times, function libraries and search indexes. Each key atomically replaces any key of the ' +
    'same name, so an interrupted import can be run again. Expired keys are skipped. The input is checked before anything is written.\n\n' +
    'A server is first copied to TMPDIR, as of one moment. If it changes meanwhile and cannot send a snapshot, the command exits with 7. ' +
    'To move a Redis that is in use, see "rkv migrate".';
  static override examples = [
    '<%= config.bin %> import --from redis://localhost:6379',
    '<%= config.bin %> import dump.rdb',
    '<%= config.bin %> import data.ndjson',
    '<%= config.bin %> import dump.rdb --file-database 20 --database 1',
  ];
  static override args = {
    file: Args.string({
      description: 'RDB file or newline-delimited JSON to read, or - for stdin',
    }),
  };
  static override flags = {
    ...sourceFlags,
    'allow-changes': Flags.boolean({
      description:
        'Write keys as they are read, and accept that the copy may hold parts of transactions',
      helpGroup: 'SOURCE',
      dependsOn: ['from'],
    }),
    'file-database': Flags.integer({
      description: 'Only this database of the file',
      helpValue: 'N',
      min: 0,
      exclusive: ['from'],
    }),
    database: databaseFlag,
    'skip-unsupported': Flags.boolean({
      description:
        "Skip the keys, indexes, libraries and modules' data that rkv cannot take, and list them on stderr",
    }),
  };

  readonly #omitted = new Set<string>();

  async run(): Promise<void> {
    exitOnSignal('the import was interrupted; run it again to complete it');
    const source = await this.#openSource();
    const { keys, bytes, expired, indexes } = await this.withClient((client) =>
      this.#import(client, source),
    );
    const { skipped } = this;
    const lines = [`imported ${count(keys, 'key')}${skipped > 0 ? `, skipped ${skipped}` : ''}`];
    if (expired > 0) lines.push(`skipped ${count(expired, 'expired key')}`);
    if (indexes.length > 0) lines.push(`search indexes: ${indexes.join(', ')}`);
    await this.print({ keys, bytes, skipped, expired, indexes }, { text: () => lines.join('\n') });
  }

  async #openSource(): Promise<RecordReader | RedisOptions> {
    const { file } = this.args;
    const { from } = this.flags;
    if (from !== undefined && file === undefined) return this.redisOptions(from);
    if (from !== undefined || !file || file.includes('://'))
      this.usageError('pass either a file, - for stdin, or --from redis://host:port');
    const { openInput } = await import('../src/tools/migrate/input.js');
    return withTransferProgress('reading', (report) => openInput(file, report));
  }

  async #import(client: Client, source: RecordReader | RedisOptions) {
    const { importRecords } = await import('../src/tools/migrate/import.js');
    const { prepareIndexes } = await import('../src/tools/migrate/indexes.js');
    const { withContext } = await import('../src/tools/migrate/records.js');
    const { afterLibraries } = await import('../src/tools/migrate/libraries.js');
    const libraries: Buffer[] = [];
    const now = (): number => client.clusterTime();
    const { read, indexes, dialect } =
      typeof source === 'function'
        ? { read: source, indexes: await this.#check(source, libraries), dialect: null }
        : await this.#readServer(source, libraries, now);
    const createIndexes = await prepareIndexes(client, indexes, dialect, this.#omit);
    const options = this.#readOptions({
      onUnsupported: (error) => {
        this.failUnlessSkipping(error);
        this.reportSkipped(error);
      },
      // With this flag, there has been no check that could collect them.
      onLibrary: this.flags['allow-changes'] ? (code) => libraries.push(code) : ignore,
    });
    const totals = await withTransferProgress('importing', (report) =>
      importRecords(client, afterLibraries(client, libraries, read(options), this.#omit), {
        database: this.flags.database,
        onUnsupported: options.onUnsupported,
        now,
        report,
      }),
    );
    // After the keys, so that no index answers from a part of them.
    const copied = await createIndexes().catch((error) => {
      throw withContext(`after importing ${count(totals.keys, 'key')}`, error);
    });
    return { ...totals, indexes: copied };
  }

  async #readServer(server: RedisOptions, libraries: Buffer[], now: () => number) {
    const { findMasters, readRedis } = await import('../src/tools/migrate/redis-source.js');
    const { copyServer } = await import('../src/tools/migrate/server-copy.js');
    const { readSourceIndexes } = await import('../src/tools/migrate/source-indexes.js');
    const databases = {
      sourceDatabase: server.database,
      targetDatabase: this.flags.database ?? null,
    };
    const { definitions, omitted, dialect } = await readSourceIndexes(
      await findMasters(server),
      databases,
    );
    for (const omission of omitted) this.#omit(omission);
    let read: RecordReader = (options) => readRedis({ ...options, ...server, now });
    if (!this.flags['allow-changes']) {
      read = await withTransferProgress('reading', (report) =>
        copyServer({ ...this.#readOptions({}), ...server, now, report }),
      );
      await this.#check(read, libraries);
    }
    return { read, indexes: definitions, dialect };
  }

  /** Reads the whole input without writing. Adds its libraries to `libraries`, and returns its indexes. */
  async #check(read: RecordReader, libraries: Buffer[]): Promise<Definitions['indexes']> {
    const { checkRecords } = await import('../src/tools/migrate/import.js');
    const { indexOmission } = await import('../src/tools/migrate/source-indexes.js');
    const { database: target, 'file-database': selected } = this.flags;
    const indexes: Definitions['indexes'] = [];
    let firstDatabase: number | undefined;
    const options = this.#readOptions({
      onLibrary: (code) => libraries.push(code),
      onIndex: (index) => {
        if ((selected ?? 0) !== 0) return;
        if ((target ?? 0) === 0) indexes.push(index);
        else this.#omit(indexOmission(index, 'rkv indexes only database 0'));
      },
      onDatabase: (database) => {
        firstDatabase ??= database;
        if (target !== undefined && database !== firstDatabase)
          this.usageError(
            `--database would merge the databases ${firstDatabase} and ${database} of the file`,
            `choose one, as with --file-database ${database}, or omit --database`,
          );
      },
    });
    await withTransferProgress('checking', (report) =>
      checkRecords(read({ ...options, onChecked: report }), {
        ...options,
        database: target,
        report,
      }),
    );
    if (selected !== undefined && firstDatabase === undefined)
      this.usageError(`the file has no keys in database ${selected}`, 'check --file-database');
    return indexes;
  }

  #readOptions(overrides: Partial<ReadOptions>): ReadOptions {
    return {
      database: this.flags['file-database'] ?? null,
      hasTargetDatabase: this.flags.database !== undefined,
      onUnsupported: this.failUnlessSkipping,
      onLibrary: ignore,
      onOmitted: this.#omit,
      ...overrides,
    };
  }

  readonly #omit = (omission: string): void => {
    if (isLostData(omission) && !this.flags['skip-unsupported'])
      throw new RkvError('LIMIT', `cannot import ${omission}`, {
        hint: '--skip-unsupported to import the rest',
      });
    if (!this.#omitted.has(omission)) this.warn(describeOmission(omission));
    this.#omitted.add(omission);
  };
}
