import { Args } from '@oclif/core';
import { DataCommand } from '../src/cli/data-command.js';

export default class Mset extends DataCommand<typeof Mset> {
  static override summary = 'Set the values of multiple keys';
  static override description = 'The write is atomic, also across shards.';
  static override examples = ['<%= config.bin %> mset a 1 b 2'];
  static override args = {
    pairs: Args.string({
      required: true,
      multiple: true,
      ignoreStdin: true,
      description: 'KEY VALUE …',
    }),
  };

  async run(): Promise<void> {
    const args = this.args.pairs;
    if (args.length % 2 !== 0)
      this.usageError('the last key has no value; expected KEY VALUE pairs');
    const pairs: [Buffer, Buffer][] = [];
    for (let i = 0; i < args.length; i += 2) {
      pairs.push([this.key(args[i] as string), this.value(args[i + 1] as string)]);
    }
    const written = await this.withClient((client) => client.mset(pairs));
    await this.print({ written }, { text: () => 'OK' });
  }
}
