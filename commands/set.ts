import { Args, Flags } from '@oclif/core';
import { writeResultJson } from '../src/api/kv-json.js';
import { printable } from '../src/cli/bytes.js';
import { durationFlag } from '../src/cli/client-command.js';
import { DataCommand } from '../src/cli/data-command.js';

const CONDITION_FLAGS = ['if-absent', 'if-present', 'if-revision'];
const otherConditions = (name: string) => CONDITION_FLAGS.filter((other) => other !== name);

export default class SetCommand extends DataCommand<typeof SetCommand> {
  static override summary = 'Set the value of a key (alias: put)';
  static override hiddenAliases = ['put'];
  static override description =
    'Pass - as VALUE to read it from stdin. Without --ttl, the key never expires. Exits with ' +
    '1 if an --if-* condition is not met.';
  static override examples = [
    '<%= config.bin %> set k v --ttl 10s',
    '<%= config.bin %> set k - < file',
    '<%= config.bin %> set owner me --if-absent',
  ];

  static override args = {
    key: Args.string({ required: true, ignoreStdin: true }),
    value: Args.string({ required: true, ignoreStdin: true }),
  };

  static override flags = {
    ttl: durationFlag({ description: 'Time to live, such as 500ms, 10s or 2m' }),
    'if-absent': Flags.boolean({
      description: 'Only set the key if it does not exist',
      exclusive: otherConditions('if-absent'),
    }),
    'if-present': Flags.boolean({
      description: 'Only set the key if it exists',
      exclusive: otherConditions('if-present'),
    }),
    'if-revision': Flags.integer({
      description: 'Only set the key if it has this revision (0: if it does not exist)',
      min: 0,
      exclusive: otherConditions('if-revision'),
    }),
    'get-old': Flags.boolean({ description: 'Print the previous value' }),
  };

  async run(): Promise<void> {
    const { flags } = this;
    const key = this.key(this.args.key);
    const value = await this.valueOrStdin(this.args.value);
    const result = await this.withClient((client) =>
      client.set(key, value, {
        ...(flags.ttl === undefined ? {} : { ttlMs: flags.ttl }),
        ...(flags['if-revision'] === undefined ? {} : { ifRevision: flags['if-revision'] }),
        ifAbsent: flags['if-absent'],
        ifPresent: flags['if-present'],
        getOld: flags['get-old'],
      }),
    );
    if (!result.applied) {
      this.setExitCode(1);
      this.note('not set: the condition was not met');
    }
    const { previous } = result;
    await this.print(writeResultJson(key, result), {
      text: () => {
        if (!flags['get-old']) return result.applied ? 'OK' : '';
        if (previous === null) return '';
        return Buffer.concat([printable(previous, this.byteStyle, true), Buffer.from('\n')]);
      },
    });
  }
}
