import { ClientCommand } from '../../src/cli/client-command.js';
import { newPasswordFlag, readNewPassword, userArgs } from '../../src/cli/users.js';

export default class UserPasswd extends ClientCommand<typeof UserPasswd> {
  static override summary =
    "Replace a user's password and close the connections that used the old one";
  static override examples = ['<%= config.bin %> user passwd shop'];
  static override args = userArgs;
  static override flags = newPasswordFlag;

  async run(): Promise<void> {
    const password = await readNewPassword(this.flags['new-password-file']);
    const user = await this.withClient((client) =>
      client.admin.users.update(this.args.name, { password }),
    );
    await this.print({ user }, { text: () => `changed the password of ${user.name}` });
  }
}
