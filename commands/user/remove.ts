import { ClientCommand } from '../../src/cli/client-command.js';
import { userArgs } from '../../src/cli/users.js';
import { RkvError } from '../../src/common/errors.js';

export default class UserRemove extends ClientCommand<typeof UserRemove> {
  static override summary = 'Delete a user and close its connections';
  static override examples = ['<%= config.bin %> user remove shop'];
  static override args = userArgs;

  async run(): Promise<void> {
    const { name } = this.args;
    const removed = await this.withClient((client) => client.admin.users.remove(name));
    if (!removed) throw new RkvError('NOT_FOUND', `there is no user '${name}'`);
    await this.print({ name, removed }, { text: () => `removed user ${name}` });
  }
}
