import { Args } from '@oclif/core';
import { notFoundJson, valueJson } from '../src/api/kv-json.js';
import { DataCommand } from '../src/cli/data-command.js';
import { formatRecords } from '../src/cli/scan-output.js';

export default class Mget extends DataCommand<typeof Mget> {
  static override summary = 'Get the values of multiple keys';
  static override description =
    'Prints a tab-separated key and value for each existing key, in argument order. The ' +
    'result is a snapshot, except for stale reads. Exits with 1 if any key does ' +
    'not exist, and fails if one is not a string.';
  static override examples = ['<%= config.bin %> mget a b c -o json'];
  static override args = {
    keys: Args.string({ required: true, multiple: true, ignoreStdin: true }),
  };

  async run(): Promise<void> {
    const keys = this.args.keys.map((arg) => this.key(arg));
    const values = await this.withClient((client) => client.mget(keys));
    const found = values.flatMap((value, i) =>
      value === null ? [] : [{ key: keys[i] as Buffer, type: 'string', ...value }],
    );
    if (found.length < keys.length) this.setExitCode(1);
    await this.print(
      {
        items: keys.map((key, i) => {
          const value = values[i] ?? null;
          return value === null ? notFoundJson(key) : valueJson(key, value);
        }),
      },
      { text: () => formatRecords(found, { keysOnly: false, style: this.byteStyle, end: '\n' }) },
    );
  }
}
