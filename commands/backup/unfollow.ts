import { ClientCommand } from '../../src/cli/client-command.js';

export default class BackupUnfollow extends ClientCommand<typeof BackupUnfollow> {
  static override summary = 'Tell the cluster that its archiver has stopped for good';
  static override description =
    'Ends the warnings about the age of the last restorable point, and the buffering of changes. The archive stays, ' +
    'but a later archiver starts with a full backup. Exits with 7 while an archiver is running.';
  static override examples = ['<%= config.bin %> backup unfollow'];

  async run(): Promise<void> {
    await this.withClient(({ admin }) => admin.archive.forget());
    await this.print({ following: false }, { text: () => 'the cluster expects no archiver' });
  }
}
