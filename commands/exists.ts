import { Args } from '@oclif/core';
import { DataCommand } from '../src/cli/data-command.js';

export default class Exists extends DataCommand<typeof Exists> {
  static override summary = 'Count how many of the given keys exist';
  static override description =
    'A key listed twice counts twice. Exits with 1 if any key does not exist.';
  static override examples = ['<%= config.bin %> exists k && echo yes'];
  static override args = {
    keys: Args.string({ required: true, multiple: true, ignoreStdin: true }),
  };

  async run(): Promise<void> {
    const keys = this.args.keys.map((arg) => this.key(arg));
    const count = await this.withClient((client) => client.exists(keys));
    if (count < keys.length) this.setExitCode(1);
    await this.print({ count }, { text: () => `${count}` });
  }
}
