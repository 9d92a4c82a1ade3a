import { Args, Flags } from '@oclif/core';
import { usageCall } from '../src/api/kv-calls.js';
import { MAX_USER_DATABASE } from '../src/api/limits.js';
import { unwrapReply } from '../src/api/reply.js';
import {
  collectUsage,
  DEFAULT_SEPARATORS,
  MAX_USAGE_ROWS,
  type UsagePage,
} from '../src/api/usage.js';
import { parseBytesArg } from '../src/cli/bytes.js';
import { DataCommand } from '../src/cli/data-command.js';
import { CLEAR_LINE, drawStatusLine } from '../src/cli/output.js';
import { usageJson, usageTables } from '../src/cli/usage-view.js';
import type { Client } from '../src/client/client.js';
import { toByteKey } from '../src/common/bytes.js';

const ALL_DATABASES = Array.from({ length: MAX_USER_DATABASE + 1 }, (_, database) => database);

export default class Usage extends DataCommand<typeof Usage> {
  static override summary =
    'Show what fills the disk: sizes by prefix and type, and the largest keys';
  static override description =
    'The nodes add up the metadata of all keys, one page at a time, so the result is not a snapshot. ' +
    'Sizes are those of MEMORY USAGE. "rkv status" shows the indexes and the disks.';
  static override examples = [
    '<%= config.bin %> usage',
    '<%= config.bin %> usage user: --limit 20 --json',
  ];
  static override args = {
    prefix: Args.string({
      description: 'Look only at the keys with this prefix, and divide them further',
    }),
  };
  static override flags = {
    database: Flags.integer({
      description: 'Database number [default: all]',
      min: 0,
      max: MAX_USER_DATABASE,
    }),
    limit: Flags.integer({
      description: 'Prefixes and keys to list',
      min: 1,
      max: MAX_USAGE_ROWS,
      default: 10,
    }),
    separators: Flags.string({
      description: 'The ASCII characters that end a prefix',
      default: DEFAULT_SEPARATORS,
    }),
  };

  async run(): Promise<void> {
    const { database, limit, separators } = this.flags;
    if (!/^[ -~]+$/.test(separators))
      this.usageError('--separators takes one or more ASCII characters');
    const prefix = toByteKey(parseBytesArg(this.args.prefix ?? '', this.hex, 'prefix'));
    const query = { databases: database === undefined ? ALL_DATABASES : [database], prefix, limit };
    const usage = await this.withClient((client) =>
      collectUsage(
        query,
        (database, cursor) => this.#readPage(client, database, cursor, prefix),
        ({ keys, database, fraction }) => {
          const done = `${Math.floor(100 * fraction)}% of database ${database}`;
          if (process.stderr.isTTY) drawStatusLine(`${keys.toLocaleString('en')} keys, ${done}`);
        },
      ),
    );
    if (process.stderr.isTTY) process.stderr.write(CLEAR_LINE);
    await this.print(usageJson(usage), {
      table: () => usageTables(usage, this.hex ? 'hex' : 'escaped'),
    });
    if (!usage.isExact)
      this.warn('there are too many prefixes to count exactly, so their amounts are lower bounds');
  }

  async #readPage(
    client: Client,
    database: number,
    cursor: string,
    prefix: string,
  ): Promise<UsagePage> {
    const { name, args, decode } = usageCall(cursor, prefix, this.flags.separators);
    return decode(unwrapReply<never>(await client.execute({ name, database, args })));
  }
}
