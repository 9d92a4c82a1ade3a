import { Args } from '@oclif/core';
import { exitOnSignal } from '../src/cli/exit.js';
import {
  databaseFlag,
  ImportCommand,
  skipUnsupportedFlag,
  sourceFlags,
} from '../src/cli/import-command.js';
import { count, printAboveProgress, withTransferProgress } from '../src/cli/transfer.js';
import type { Client } from '../src/client/client.js';
import type { RkvError } from '../src/common/errors.js';
import { describeOmission } from '../src/tools/migrate/omissions.js';
import type { ReadOptions, SourceRecord } from '../src/tools/migrate/records.js';
import type { RedisOptions } from '../src/tools/migrate/redis-source.js';

type Input = (options: ReadOptions) => AsyncIterable<SourceRecord>;

export default class Import extends ImportCommand<typeof Import> {
  static override summary = 'Copy keys once, from Redis, an RDB file or an export';
  static override description =
    'Copies keys of all types with their expiry times, and from a server also its search indexes. Each key atomically replaces any key of the ' +
    'same name, so an interrupted import can be run again. A file is checked before anything is written.\n\n' +
    'It misses what is written to Redis meanwhile. To move a Redis that is in use, see "rkv migrate".';
  static override examples = [
    '<%= config.bin %> import --from redis://localhost:6379',
    '<%= config.bin %> import dump.rdb',
    '<%= config.bin %> import data.ndjson',
  ];
  static override args = {
    file: Args.string({
      description: 'RDB file or newline-delimited JSON to read, or - for stdin',
    }),
  };
  static override flags = {
    ...sourceFlags,
    database: databaseFlag,
    'skip-unsupported': skipUnsupportedFlag,
  };

  readonly #omitted = new Set<string>();

  async run(): Promise<void> {
    exitOnSignal('the import was interrupted; run it again to complete it');
    const { input, server } = await this.#openInput();
    const { checkRecords, importRecords } = await import('../src/tools/migrate/import.js');
    const { afterLibraries } = await import('../src/tools/migrate/libraries.js');
    const { database, from } = this.flags;
    const pass = (
      onUnsupported: ReadOptions['onUnsupported'],
      onLibrary: ReadOptions['onLibrary'],
    ) => ({
      hasTargetDatabase: database !== undefined,
      onUnsupported,
      onLibrary,
      onOmitted: this.#reportOmission,
    });
    const { keys, bytes, indexes } = await this.withClient(async (client) => {
      const checking = pass(this.failUnlessSkipping, () => undefined);
      if (from === undefined)
        await withTransferProgress('checking', (report) =>
          checkRecords(input({ ...checking, onChecked: report }), {
            ...checking,
            database,
            report,
          }),
        );
      const libraries: Buffer[] = [];
      const importing = pass(this.#skip, (code) => libraries.push(code));
      const records = afterLibraries(client, libraries, input(importing));
      const totals = await withTransferProgress('importing', (report) =>
        importRecords(client, records, { ...importing, database, report }),
      );
      return { ...totals, indexes: server ? await this.#importIndexes(client, server) : [] };
    });
    const skipped = this.skipped;
    const lines = [`imported ${count(keys, 'key')}${skipped > 0 ? `, skipped ${skipped}` : ''}`];
    if (indexes.length > 0) lines.push(`search indexes: ${indexes.join(', ')}`);
    await this.print({ keys, bytes, skipped, indexes }, { text: () => lines.join('\n') });
  }

  /** Runs after the keys, so that no index answers from a part of them. Returns the indexes' names. */
  async #importIndexes(client: Client, server: RedisOptions): Promise<string[]> {
    const { importIndexes } = await import('../src/tools/migrate/indexes.js');
    const { copied, omitted } = await importIndexes(client, server, this.flags.database ?? null);
    for (const omission of omitted) this.#reportOmission(omission);
    return copied;
  }

  readonly #skip = (error: RkvError): void => {
    this.failUnlessSkipping(error);
    this.reportSkipped(error);
  };

  readonly #reportOmission = (omission: string): void => {
    if (this.#omitted.has(omission)) return;
    this.#omitted.add(omission);
    const warning = describeOmission(omission);
    printAboveProgress(this.structured ? JSON.stringify({ warning }) : `warning: ${warning}`);
  };

  async #openInput(): Promise<{ input: Input; server?: RedisOptions }> {
    const { file } = this.args;
    const { from } = this.flags;
    if (from !== undefined && file === undefined) return this.#openRedis(from);
    if (from !== undefined || !file || file.includes('://'))
      this.usageError('pass either a file, - for stdin, or --from redis://host:port');
    const { openInput } = await import('../src/tools/migrate/input.js');
    return { input: await withTransferProgress('reading', (report) => openInput(file, report)) };
  }

  async #openRedis(from: string): Promise<{ input: Input; server: RedisOptions }> {
    const { readRedis } = await import('../src/tools/migrate/redis-source.js');
    const server = await this.redisOptions(from);
    return { input: (readOptions) => readRedis({ ...readOptions, ...server }), server };
  }
}
