import { isUnfinished } from '../../src/api/backup.js';
import { ClientCommand } from '../../src/cli/client-command.js';
import { transferTimeoutFlag } from '../../src/cli/transfer.js';

export default class BackupAbortRestore extends ClientCommand<typeof BackupAbortRestore> {
  static override summary = 'End an unfinished restore';
  static override description =
    'After "rkv backup restore", it deletes the keys that were loaded, and opens the cluster. ' +
    'After "rkv backup restore-keys", it keeps them, and only forgets how far the restore had come.';
  static override examples = ['<%= config.bin %> backup abort-restore'];
  static override baseFlags = { ...ClientCommand.baseFlags, timeout: transferTimeoutFlag };

  async run(): Promise<void> {
    const { abortOnlineRestore } = await import('../../src/tools/backup/restore-progress.js');
    const kind = await this.withClient(async (client) => {
      const full = await client.admin.backup.getRestore();
      if (!(full && isUnfinished(full)) && (await abortOnlineRestore(client))) return 'online';
      await client.admin.backup.abortRestore();
      return 'full';
    });
    const kept = `${kind === 'online' ? 'keys, users' : 'users, scripts'}, libraries or indexes`;
    await this.print(
      { aborted: true, kind },
      { text: () => `the restore was aborted; any ${kept} that it had loaded remain` },
    );
  }
}
