import { dirname } from 'node:path';
import { Args, Flags } from '@oclif/core';
import { MAX_USER_DATABASE } from '../src/api/limits.js';
import { ClientCommand } from '../src/cli/client-command.js';
import { exitOnSignal, setShutdownHook } from '../src/cli/exit.js';
import { writeJson, writeStdout } from '../src/cli/output.js';
import {
  allowIncompleteFlag,
  count,
  INCOMPLETE_WARNING,
  partlyRestored,
  transferTimeoutFlag,
  withTransferProgress,
} from '../src/cli/transfer.js';
import { RDB_VERSIONS } from '../src/kv/types/rdb/rdb-object.js';
import type { ExportOptions } from '../src/tools/migrate/export.js';

export default class Export extends ClientCommand<typeof Export> {
  static override summary = 'Export keys as newline-delimited JSON or as an RDB file';
  static override description =
    'Writes keys of all types with their expiry times, function libraries and search indexes, as of one moment. ' +
    'A file appears only when it is complete, and "rkv import" refuses output that was cut off.\n\n' +
    'It reads a snapshot, which needs the right backup or admin. Otherwise it reads key by key, and exits with 7 if the keys change meanwhile.';
  static override examples = [
    '<%= config.bin %> export data.ndjson',
    '<%= config.bin %> export --format rdb dump.rdb',
    '<%= config.bin %> export --prefix user: | gzip > users.ndjson.gz',
  ];
  static override args = {
    file: Args.string({ description: 'File to write, or - for stdout', default: '-' }),
  };
  static override baseFlags = { ...ClientCommand.baseFlags, timeout: transferTimeoutFlag };
  static override flags = {
    format: Flags.option({
      description: 'File format. Default: rdb if the name ends in .rdb, otherwise ndjson.',
      options: ['ndjson', 'rdb'] as const,
    })(),
    'rdb-target': Flags.option({
      description: 'Server that will load the RDB file, or an older one. Default: redis-8.8.',
      options: Object.keys(RDB_VERSIONS) as (keyof typeof RDB_VERSIONS)[],
    })(),
    prefix: Flags.string({
      description: 'Only keys that start with this prefix, and no libraries or indexes',
    }),
    database: Flags.integer({ description: 'Only this database', min: 0, max: MAX_USER_DATABASE }),
    'allow-changes': Flags.boolean({
      description: 'Read key by key, and accept that the copy may hold parts of transactions',
    }),
    'skip-unreadable': Flags.boolean({
      description: 'Leave out the function libraries and indexes that this user may not read',
    }),
    'allow-incomplete': allowIncompleteFlag,
    force: Flags.boolean({ description: 'Replace the file if it exists' }),
  };

  async run(): Promise<void> {
    const { file } = this.args;
    const { prefix, database, force, 'rdb-target': target } = this.flags;
    const { format = file.endsWith('.rdb') ? 'rdb' : 'ndjson' } = this.flags;
    if (file === '') this.usageError('the file name is empty: is a variable unset?');
    if (format !== 'rdb' && target !== undefined)
      this.usageError('--rdb-target requires --format rdb');
    if (format === 'rdb' && file === '-' && process.stdout.isTTY)
      this.usageError('an RDB file is binary; pass a file name or redirect stdout');
    const directory = file === '-' ? undefined : dirname(file);
    const rdb =
      format === 'rdb' ? { target: RDB_VERSIONS[target ?? 'redis-8.8'], directory } : undefined;
    const { exportKeys } = await import('../src/tools/migrate/export.js');
    const onIncomplete = (): void => {
      if (!this.flags['allow-incomplete']) throw partlyRestored();
      this.warn(INCOMPLETE_WARNING);
    };
    const run = (write: ExportOptions['write'], report: ExportOptions['report']) =>
      this.withClient((client) =>
        exportKeys(client, {
          prefix,
          database,
          rdb,
          allowsChanges: this.flags['allow-changes'],
          skipsUnreadable: this.flags['skip-unreadable'],
          timeoutMs: this.timeoutMs,
          // After `rkv export | head`, the nodes would otherwise keep their views for a minute.
          onSnapshot: (release) =>
            setShutdownHook(async () => void (await release().catch(() => null))),
          write,
          warn: (message) => this.warn(message),
          report,
          onIncomplete,
        }),
      );
    if (file === '-') {
      // A progress line would garble records that go to the same terminal.
      if (process.stdout.isTTY)
        await run(
          (lines) => writeJson(String(lines)),
          () => undefined,
        );
      else await withTransferProgress('exporting', (report) => run(writeStdout, report));
      return;
    }
    const { createOutputFile } = await import('../src/tools/output-file.js');
    exitOnSignal('the export was interrupted');
    const { keys, bytes } = await createOutputFile(file, force, (output) =>
      withTransferProgress('exporting', (report) =>
        run((chunk) => output.appendFile(chunk), report),
      ),
    );
    await this.print(
      { file, keys, bytes },
      { text: () => `exported ${count(keys, 'key')} to ${file}` },
    );
  }
}
