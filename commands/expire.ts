import { Args } from '@oclif/core';
import { bytesField } from '../src/api/kv-json.js';
import { durationArg } from '../src/cli/client-command.js';
import { DataCommand } from '../src/cli/data-command.js';

export default class Expire extends DataCommand<typeof Expire> {
  static override summary = 'Set the time to live of a key';
  static override description = 'Exits with 1 if the key does not exist.';
  static override examples = ['<%= config.bin %> expire k 10s'];
  static override args = {
    key: Args.string({ description: 'The key', required: true, ignoreStdin: true }),
    ttl: durationArg({
      required: true,
      ignoreStdin: true,
      description: 'Time to live, such as 500ms, 10s or 2m',
    }),
  };

  async run(): Promise<void> {
    const key = this.key(this.args.key);
    const { ttl } = this.args;
    const applied = await this.withClient((client) => client.expire(key, ttl));
    if (!applied) {
      this.setExitCode(1);
      this.note('not found');
    }
    await this.print({ ...bytesField('key', key), applied }, { text: () => (applied ? 'OK' : '') });
  }
}
