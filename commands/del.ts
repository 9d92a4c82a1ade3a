import { Args, Flags } from '@oclif/core';
import { parseBytesArg } from '../src/cli/bytes.js';
import { DataCommand } from '../src/cli/data-command.js';

const KEYS_PER_BATCH = 1000;

export default class Del extends DataCommand<typeof Del> {
  static override summary = 'Delete one or more keys';
  static override description =
    'Prints the number of keys deleted. --prefix deletes in batches, not atomically: keys ' +
    'written meanwhile may remain. If it is interrupted, run it again.';
  static override examples = [
    '<%= config.bin %> del k',
    '<%= config.bin %> del a b c',
    '<%= config.bin %> del --prefix user: --dry-run',
  ];
  static override args = {
    keys: Args.string({ multiple: true, ignoreStdin: true }),
  };

  static override flags = {
    prefix: Flags.string({
      description: 'Delete all keys with this prefix, which must not be empty',
    }),
    'dry-run': Flags.boolean({
      description: 'Count the keys that --prefix matches, and delete nothing',
    }),
    'must-exist': Flags.boolean({
      description: 'Exit with 1 if any key did not exist, or if --prefix matches nothing',
    }),
  };

  async run(): Promise<void> {
    const { prefix } = this.flags;
    const keys = (this.args.keys ?? []).map((arg) => this.key(arg));
    if (prefix !== undefined) {
      if (keys.length > 0) this.usageError('pass keys or --prefix, not both');
      if (prefix === '') this.usageError('the prefix is empty: is a variable unset?');
      return this.#deletePrefix(parseBytesArg(prefix, this.hex, '--prefix'));
    }
    if (keys.length === 0) this.usageError('pass at least one key, or --prefix');
    if (this.flags['dry-run']) this.usageError('--dry-run requires --prefix');
    return this.#deleteKeys(keys);
  }

  async #deletePrefix(prefix: Buffer): Promise<void> {
    const dryRun = this.flags['dry-run'];
    const count = await this.withClient(async (client) => {
      if (dryRun) return client.count({ prefix });
      let deleted = 0;
      const pages = client.scan({
        prefix,
        keysOnly: true,
        unordered: true,
        // A stale page would leave keys behind, although the command succeeds.
        read: { kind: 'linearizable' },
        pageSize: KEYS_PER_BATCH,
      });
      for await (const { items } of pages)
        deleted += await client.mdel(items.map(({ key }) => key));
      return deleted;
    });
    if (this.flags['must-exist'] && count === 0) this.setExitCode(1);
    const result = dryRun ? { deleted: 0, wouldDelete: count } : { deleted: count };
    await this.print(result, { text: () => `${count}` });
    if (dryRun) this.note('dry run: nothing was deleted; rkv scan PREFIX lists the keys');
  }

  async #deleteKeys(keys: readonly Buffer[]): Promise<void> {
    const deleted = await this.withClient(async (client) => {
      const [only] = keys;
      if (keys.length === 1 && only !== undefined) return (await client.del(only)) ? 1 : 0;
      return client.mdel(keys);
    });
    if (this.flags['must-exist'] && deleted < keys.length) this.setExitCode(1);
    await this.print({ deleted }, { text: () => `${deleted}` });
  }
}
