import { Args, Flags } from '@oclif/core';
import { ClientCommand } from '../../src/cli/client-command.js';
import { exitOnSignal } from '../../src/cli/exit.js';
import {
  backupSummary,
  describeBackup,
  transferTimeoutFlag,
  withTransferProgress,
} from '../../src/cli/transfer.js';

export default class BackupCreate extends ClientCommand<typeof BackupCreate> {
  static override summary = 'Back up a running cluster to a file';
  static override description =
    'Saves all databases, loaded scripts, functions and users. The keys of all shards are captured at the same ' +
    'moment, which pauses writes briefly. The file appears only when it is complete. Exits with 7 ' +
    'if it already exists.';
  static override examples = ['<%= config.bin %> backup create monday.rkvb'];
  static override args = {
    file: Args.string({ description: 'File to write, on this machine', required: true }),
  };
  static override baseFlags = { ...ClientCommand.baseFlags, timeout: transferTimeoutFlag };
  static override flags = {
    force: Flags.boolean({ description: 'Replace the file if it exists' }),
  };

  async run(): Promise<void> {
    const { file } = this.args;
    if (file === '-' || file === '') this.usageError('a backup must be written to a named file');
    const { createBackup } = await import('../../src/tools/backup/backup.js');
    const options = { timeoutMs: this.timeoutMs, overwrite: this.flags.force };
    exitOnSignal('the backup was interrupted');
    const backup = await this.withClient(({ admin }) =>
      withTransferProgress('backing up', (onProgress) =>
        createBackup(admin.backup, file, { ...options, onProgress }),
      ),
    );
    await this.print(
      { ...backupSummary(backup), pausedMs: backup.pausedMs },
      { text: () => `wrote ${file}: ${describeBackup(backup)}` },
    );
  }
}
