import { readFile } from 'node:fs/promises';
import { Args, Flags } from '@oclif/core';
import { ClientCommand } from '../src/cli/client-command.js';
import { exitOnSignal } from '../src/cli/exit.js';
import {
  count,
  printAboveProgress,
  transferTimeoutFlag,
  withTransferProgress,
} from '../src/cli/transfer.js';
import { RkvError } from '../src/common/errors.js';
import { MAX_USER_DATABASE } from '../src/common/limits.js';
import { bulk, unwrapReply } from '../src/common/reply.js';
import { readPem } from '../src/common/tls.js';
import type { ReadOptions, SourceRecord } from '../src/tools/migrate/records.js';

type Input = (options: ReadOptions) => AsyncIterable<SourceRecord>;

export default class Import extends ClientCommand<typeof Import> {
  static override summary = 'Import keys from Redis, an RDB file or an export';
  static override description =
    'Copies keys of all types with their expiry times. Each key atomically replaces any key of the ' +
    'same name, so an interrupted import can be run again. A file is checked before anything is written.';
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
  static override baseFlags = { ...ClientCommand.baseFlags, timeout: transferTimeoutFlag };
  static override flags = {
    from: Flags.string({
      description: 'Redis server or Cluster node to copy: redis[s]://[user@]host[:port][/database]',
      helpValue: 'URL',
    }),
    'from-password-file': Flags.string({
      description: 'File with the Redis password. Alternatively, set RKV_FROM_PASSWORD.',
      helpValue: 'FILE',
      dependsOn: ['from'],
    }),
    'from-cacert': Flags.string({
      description: 'CA certificate that verifies a rediss:// server',
      helpValue: 'FILE',
      dependsOn: ['from'],
    }),
    database: Flags.integer({
      description: 'Write all keys to this database instead of their original one',
      min: 0,
      max: MAX_USER_DATABASE,
    }),
    'skip-unsupported': Flags.boolean({
      description: 'Skip keys of Redis modules and keys over a size limit, and list them on stderr',
    }),
  };

  #skipped = 0;

  async run(): Promise<void> {
    exitOnSignal('the import was interrupted; run it again to complete it');
    const input = await this.#openInput();
    const { checkRecords, importRecords } = await import('../src/tools/migrate/import.js');
    const { database, from } = this.flags;
    const pass = (
      onUnsupported: ReadOptions['onUnsupported'],
      onLibrary: ReadOptions['onLibrary'],
    ) => ({
      hasTargetDatabase: database !== undefined,
      onUnsupported,
      onLibrary,
    });
    const { keys, bytes } = await this.withClient(async (client) => {
      const checking = pass(this.#failUnlessSkipping, () => undefined);
      if (from === undefined)
        await withTransferProgress('checking', (report) =>
          checkRecords(input(checking), { ...checking, database, report }),
        );
      const libraries: Buffer[] = [];
      const importing = pass(this.#skip, (code) => libraries.push(code));
      const totals = await withTransferProgress('importing', (report) =>
        importRecords(client, input(importing), { ...importing, database, report }),
      );
      for (const code of libraries) {
        const args = [bulk('REPLACE'), code];
        unwrapReply(await client.execute({ name: 'function|load', database: 0, args }));
      }
      return totals;
    });
    const skipped = this.#skipped;
    await this.print(
      { keys, bytes, skipped },
      { text: () => `imported ${count(keys, 'key')}${skipped > 0 ? `, skipped ${skipped}` : ''}` },
    );
  }

  readonly #failUnlessSkipping = ({ code, message }: RkvError): void => {
    if (!this.flags['skip-unsupported'])
      throw new RkvError(code, message, { hint: '--skip-unsupported to import the other keys' });
  };

  readonly #skip = (error: RkvError): void => {
    this.#failUnlessSkipping(error);
    this.#skipped++;
    printAboveProgress(
      this.structured ? JSON.stringify({ skipped: error.message }) : `skipped ${error.message}`,
    );
  };

  async #openInput(): Promise<Input> {
    const { file } = this.args;
    const { from } = this.flags;
    if (from !== undefined && file === undefined) return this.#openRedis(from);
    if (from !== undefined || !file || file.includes('://'))
      this.usageError('pass either a file, - for stdin, or --from redis://host:port');
    const { openInput } = await import('../src/tools/migrate/input.js');
    return withTransferProgress('reading', (report) => openInput(file, report));
  }

  async #openRedis(from: string): Promise<Input> {
    const { parseRedisUrl, readRedis } = await import('../src/tools/migrate/redis-source.js');
    const { 'from-cacert': caFile, database } = this.flags;
    const url = parseRedisUrl(from);
    if (caFile !== undefined && !url.usesTls)
      this.usageError('--from-cacert requires a rediss:// URL');
    if (database !== undefined && url.database === null)
      this.usageError('--database requires a source database in the URL, as in redis://host/0');
    if (url.password !== '')
      this.note('warning: other users of this machine can see the URL; prefer RKV_FROM_PASSWORD');
    const options = {
      ...url,
      password: url.password || (await this.#sourcePassword()),
      ca: caFile && (await readPem(caFile, '--from-cacert')),
      timeoutMs: this.timeoutMs,
    };
    return (readOptions) => readRedis({ ...options, ...readOptions });
  }

  async #sourcePassword(): Promise<string> {
    const path = this.flags['from-password-file'];
    if (path === undefined) return process.env.RKV_FROM_PASSWORD ?? '';
    const text = await readFile(path, 'utf8').catch(({ code }) =>
      this.usageError(`--from-password-file: cannot read ${path} (${code})`),
    );
    return text.replace(/\r?\n$/, '');
  }
}
