import { Flags } from '@oclif/core';
import { bytesOfWord } from '../src/cli/bytes.js';
import { DataCommand } from '../src/cli/data-command.js';
import { limited, printJson, printRecords } from '../src/cli/scan-output.js';
import { decodeCursor, encodeCursor, itemShape } from '../src/cli/shapes.js';
import type { ScanOptions } from '../src/client/types.js';

/** Each page of a scan in byte order looks into all buckets first. Nodes bound its bytes. */
const MAX_PAGE = 10_000;

const NO_STRINGS =
  'Some keys are no strings: their type stands for the value, which Redis clients can read.';

export default class Scan extends DataCommand<typeof Scan> {
  static override summary = 'print keys and values of a range, in byte order';
  static override description =
    'Without --limit everything, page by page; with it the cursor of the next page goes to ' +
    'stderr. Each page is linearizable per shard, the whole is no snapshot. What is no string, ' +
    'such as a hash, has its type in place of a value.';
  static override examples = [
    '<%= config.bin %> scan --prefix user: --limit 10',
    '<%= config.bin %> scan --hex --prefix 746d703a --keys-only | xargs -r <%= config.bin %> del --hex',
  ];

  static override flags = {
    prefix: Flags.string({ description: 'only keys that begin with this' }),
    from: Flags.string({ description: 'first key, included' }),
    to: Flags.string({ description: 'end of the range, not included' }),
    reverse: Flags.boolean({ description: 'from the end to the beginning' }),
    limit: Flags.integer({ description: 'at most so many keys', min: 1 }),
    cursor: Flags.string({ description: 'where an earlier scan with the same flags stopped' }),
    'keys-only': Flags.boolean({ description: 'keys without values' }),
    'count-only': Flags.boolean({ description: 'how many keys', exclusive: ['limit'] }),
    unordered: Flags.boolean({ description: 'in any order, which is cheaper for many keys' }),
    print0: Flags.boolean({
      char: '0' as 'z',
      description: 'end each record with NUL instead of a newline',
    }),
  };

  async run(): Promise<void> {
    const options = this.#options();
    const { limit, print0 } = this.flags;
    await this.withClient(async (client) => {
      if (this.flags['count-only']) {
        const count = await client.count(options);
        await this.print({ count }, { text: () => `${count}` });
        return;
      }
      const behind = options.unordered
        ? (await import('../src/client/unordered-scan.js')).cursorAfter
        : undefined;
      const pages = limited(client.scan(options), limit ?? null, behind);
      const keysOnly = this.flags['keys-only'];
      if (this.format === 'json') await printJson(pages, keysOnly);
      else if (this.format === 'yaml') await this.#printYaml(pages, keysOnly);
      else {
        const view = { keysOnly, hex: this.hex, end: print0 ? '\0' : '\n' };
        const { cursor, lacksValues } = await printRecords(pages, view);
        // With --limit stderr is the cursor's alone: scripts take it from there.
        if (limit !== undefined) {
          if (cursor !== null) this.note(cursor);
        } else if (lacksValues) this.note(NO_STRINGS);
      }
    });
  }

  async #printYaml(pages: ReturnType<typeof limited>, keysOnly: boolean): Promise<void> {
    const items: unknown[] = [];
    let cursor: Uint8Array | null = null;
    for await (const page of pages) {
      items.push(...page.items.map((item) => itemShape(item, keysOnly)));
      cursor = page.cursor;
    }
    await this.print({ items, cursor: cursor === null ? null : encodeCursor(cursor) });
  }

  #options(): ScanOptions {
    const { flags } = this;
    const bytes = (name: 'prefix' | 'from' | 'to') => {
      const word = flags[name];
      return word === undefined ? {} : { [name]: bytesOfWord(word, this.hex, `--${name}`) };
    };
    const cursor = flags.cursor === undefined ? undefined : decodeCursor(flags.cursor);
    if (cursor === null) this.usage(`--cursor: '${flags.cursor}' is no cursor of a scan`);
    return {
      ...bytes('prefix'),
      ...bytes('from'),
      ...bytes('to'),
      reverse: flags.reverse,
      unordered: flags.unordered && !flags.reverse,
      keysOnly: flags['keys-only'],
      pageSize: Math.min(flags.limit ?? MAX_PAGE, MAX_PAGE),
      ...(cursor === undefined ? {} : { cursor }),
    };
  }
}
