import { Args } from '@oclif/core';
import { ClientCommand } from '../../src/cli/client-command.js';

export default class CommandCancel extends ClientCommand<typeof CommandCancel> {
  static override summary = 'Cancel a long command or script';
  static override description =
    'The command writes nothing, and its client gets an error. Exits with 1 if the command has ' +
    'ended, 5 if its node is unreachable, or 7 if it is already committing.';
  static override examples = ['<%= config.bin %> command cancel 2-17'];
  static override args = {
    id: Args.string({ required: true, description: 'ID from "rkv command list"' }),
  };

  async run(): Promise<void> {
    const command = await this.withClient((client) => client.admin.cancelLongCommand(this.args.id));
    await this.print({ command }, { table: () => `canceled ${command.name} ${command.id}` });
  }
}
