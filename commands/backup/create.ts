import { Args, Flags } from '@oclif/core';
import { ClientCommand } from '../../src/cli/client-command.js';
import { exitOnSignal } from '../../src/cli/exit.js';
import { render, writeStdout } from '../../src/cli/output.js';
import {
  allowIncompleteFlag,
  backupSummary,
  describeBackup,
  INCOMPLETE_WARNING,
  partlyRestored,
  transferTimeoutFlag,
  withTransferProgress,
} from '../../src/cli/transfer.js';

export default class BackupCreate extends ClientCommand<typeof BackupCreate> {
  static override summary = 'Back up a running cluster to a file';
  static override description =
    'Saves all databases, loaded scripts, functions, users, cluster settings and idempotency records, but no watch history. ' +
    'The keys of all shards are captured at the same ' +
    'moment, which pauses writes briefly. The file appears only when it is complete. Exits with 7 ' +
    'if it already exists, or if a restore is unfinished. With -, the summary goes to stderr.\n\n' +
    'To be able to restore any recent moment, use "rkv backup follow".';
  static override examples = [
    '<%= config.bin %> backup create monday.rkvb',
    'restic backup --stdin-from-command -- <%= config.bin %> backup create - --no-compress',
  ];
  static override args = {
    file: Args.string({
      description: 'File to write, on this machine, or - for stdout',
      required: true,
    }),
  };
  static override baseFlags = { ...ClientCommand.baseFlags, timeout: transferTimeoutFlag };
  static override flags = {
    'allow-incomplete': allowIncompleteFlag,
    force: Flags.boolean({ description: 'Replace the file if it exists' }),
    'no-record': Flags.boolean({
      description: 'Do not count the backup as completed until "rkv backup record"',
    }),
    'no-compress': Flags.boolean({
      description: 'Leave compression to a tool that deduplicates first, such as restic',
    }),
  };

  async run(): Promise<void> {
    const { file } = this.args;
    if (file === '') this.usageError('the file name is empty: is a variable unset?');
    const isStdout = file === '-';
    if (file.startsWith('s3://'))
      this.usageError('an s3:// URL names an archive', `rkv backup follow ${file}`);
    if (isStdout && process.stdout.isTTY)
      this.usageError('a backup is binary; pass a file name or redirect stdout');
    const { createBackup } = await import('../../src/tools/backup/backup.js');
    const { force: overwrite, 'no-compress': noCompress } = this.flags;
    let isIncomplete = false;
    const onIncomplete = (): void => {
      if (!this.flags['allow-incomplete']) throw partlyRestored();
      isIncomplete = true;
    };
    const options = { timeoutMs: this.timeoutMs, overwrite, compress: !noCompress, onIncomplete };
    exitOnSignal('the backup was interrupted');
    const backup = await this.withClient(async ({ admin }) => {
      const written = await withTransferProgress('backing up', (onProgress) =>
        createBackup(admin.backup, isStdout ? writeStdout : file, { ...options, onProgress }),
      );
      if (this.flags['no-record'] || isIncomplete) return written;
      // Failing here would make a pipeline discard a good backup.
      await admin.backup.record().catch(({ message }: Error) => {
        this.warn(`the backup is complete, but the metrics do not show it: ${message}`);
      });
      return written;
    });
    if (isIncomplete) this.warn(INCOMPLETE_WARNING);
    if (backup.manifest.keys === 0) this.warn('the cluster has no keys; keep your earlier backups');
    const summary = { ...backupSummary(backup), pausedMs: backup.pausedMs };
    const views = { text: () => `wrote ${isStdout ? 'stdout' : file}: ${describeBackup(backup)}` };
    if (isStdout)
      process.stderr.write(
        await render(summary, views, this.format, process.stderr.isTTY === true),
      );
    else await this.print(summary, views);
  }
}
