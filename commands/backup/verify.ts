import { Args } from '@oclif/core';
import { BaseCommand } from '../../src/cli/base-command.js';
import {
  backupSummary,
  describeBackup,
  INCOMPLETE_WARNING,
  withTransferProgress,
} from '../../src/cli/transfer.js';

export default class BackupVerify extends BaseCommand<typeof BackupVerify> {
  static override summary = 'Check that a backup is complete and undamaged';
  static override description =
    'Reads the whole backup and needs no cluster. Exits with 8 if it is truncated or altered.';
  static override examples = ['<%= config.bin %> backup verify monday.rkvb'];
  static override args = {
    file: Args.string({ description: 'Backup file, or - for stdin', required: true }),
  };

  async run(): Promise<void> {
    const { verifyBackup } = await import('../../src/tools/backup/backup.js');
    const backup = await withTransferProgress('verifying', (onProgress) =>
      verifyBackup(this.args.file, onProgress),
    );
    if (backup.isIncomplete) this.note(INCOMPLETE_WARNING);
    await this.print(backupSummary(backup), { text: () => `ok: ${describeBackup(backup)}` });
  }
}
