import { Args } from '@oclif/core';
import { ConfigCommand, optionName } from '../../src/cli/config-command.js';

export default class ConfigSet extends ConfigCommand<typeof ConfigSet> {
  static override summary = 'Change options on all nodes, without a restart';
  static override description =
    'The values override the flags, environment and file of every node until `rkv config reset`, ' +
    'also after a restart. Either all of them change or none does. Exits with 7 if a node ' +
    'cannot use a value; the other nodes then keep it.';
  static override examples = [
    '<%= config.bin %> config set logLevel debug',
    '<%= config.bin %> config set jobBytesPerSecond 100MiB snapshotBytesPerSecond 200MiB',
  ];
  static override args = {
    pairs: Args.string({
      required: true,
      multiple: true,
      ignoreStdin: true,
      description: 'NAME VALUE …',
    }),
  };

  async run(): Promise<void> {
    const { pairs } = this.args;
    if (pairs.length % 2 !== 0)
      this.usageError('the last option has no value; expected NAME VALUE pairs');
    const values = new Map<string, string>();
    for (let i = 0; i < pairs.length; i += 2) {
      const name = optionName(pairs[i]!);
      if (values.has(name)) this.usageError(`${name} is given twice`);
      values.set(name, pairs[i + 1]!);
    }
    const changes = Object.fromEntries(values);
    const result = await this.withClient(({ admin }) => admin.changeSettings(changes));
    await this.printSettings(result);
    if (result.ignored.some(({ name }) => values.has(name))) this.setExitCode(7);
  }
}
