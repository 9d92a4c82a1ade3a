import { Args, Flags } from '@oclif/core';
import { DataCommand } from '../src/cli/data-command.js';

export default class Del extends DataCommand<typeof Del> {
  static override summary = 'Delete one or more keys';
  static override description = 'Prints the number of keys deleted.';
  static override examples = ['<%= config.bin %> del k', '<%= config.bin %> del a b c'];
  static override args = {
    keys: Args.string({ required: true, multiple: true, ignoreStdin: true }),
  };

  static override flags = {
    'must-exist': Flags.boolean({ description: 'Exit with 1 if any key did not exist' }),
  };

  async run(): Promise<void> {
    const keys = this.args.keys.map((arg) => this.key(arg));
    const deleted = await this.withClient(async (client) => {
      const [only] = keys;
      if (keys.length === 1 && only !== undefined) return (await client.del(only)) ? 1 : 0;
      return client.mdel(keys);
    });
    if (this.flags['must-exist'] && deleted < keys.length) this.setExitCode(1);
    await this.print({ deleted }, { text: () => `${deleted}` });
  }
}
