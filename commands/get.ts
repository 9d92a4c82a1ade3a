import { Args } from '@oclif/core';
import { notFoundJson, valueJson } from '../src/api/kv-json.js';
import { printable } from '../src/cli/bytes.js';
import { DataCommand } from '../src/cli/data-command.js';

export default class Get extends DataCommand<typeof Get> {
  static override summary = 'Get the value of a key';
  static override description =
    'Prints a string or a JSON document, and a newline; use -o raw for the exact bytes. ' +
    'Exits with 1 if the key does not exist.';
  static override examples = ['<%= config.bin %> get k', '<%= config.bin %> get k -o json'];
  static override args = { key: Args.string({ required: true, ignoreStdin: true }) };

  async run(): Promise<void> {
    const key = this.key(this.args.key);
    await this.withClient(async (client) => {
      const found = await client.get(key);
      if (found === null) {
        this.setExitCode(1);
        if (this.structured) await this.print(notFoundJson(key));
        else this.note('not found');
        return;
      }
      const value = printable(found.value, this.byteStyle, true);
      await this.print(
        {
          ...valueJson(key, found),
          shard: client.shardOf(key),
        },
        { text: () => Buffer.concat([value, Buffer.from('\n')]), raw: () => value },
      );
    });
  }
}
