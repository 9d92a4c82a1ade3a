import { Args, Flags } from '@oclif/core';
import type { Setting } from '../../src/api/status.js';
import { ConfigCommand, optionName } from '../../src/cli/config-command.js';
import { isOptionName, optionSpec } from '../../src/config/specs.js';
import { didYouMean } from '../../src/config/suggest.js';

function isHiddenAndUnset({ name, source }: Setting): boolean {
  return source === 'default' && isOptionName(name) && optionSpec(name).hidden === true;
}

export default class ConfigGet extends ConfigCommand<typeof ConfigGet> {
  static override summary = 'Show the options of all nodes, and where each value comes from';
  static override description =
    'Without names, shows the options that `rkv config set` can change. An option has several ' +
    'rows if the nodes differ. Works without a quorum.';
  static override examples = [
    '<%= config.bin %> config get',
    '<%= config.bin %> config get logLevel electionMs',
  ];
  static override args = {
    names: Args.string({ multiple: true, ignoreStdin: true, description: 'Option names' }),
  };
  static override flags = {
    all: Flags.boolean({ description: 'Include the options that only a restart can change' }),
  };

  async run(): Promise<void> {
    const names = (this.args.names ?? []).map(optionName);
    const list = await this.withClient((client) => client.admin.settings());
    const known = [...list.settings, ...list.ignored].map(({ name }) => name);
    const unknown = names.find((name) => !known.includes(name));
    if (unknown !== undefined)
      this.usageError(`unknown option '${unknown}'${didYouMean(unknown, known)}`);
    const listed = new Set(list.settings.flatMap((row) => (isHiddenAndUnset(row) ? [] : row.name)));
    const settings = list.settings.filter(({ name, dynamic }) =>
      names.length > 0 ? names.includes(name) : listed.has(name) && (dynamic || this.flags.all),
    );
    await this.printSettings({ ...list, settings });
  }
}
