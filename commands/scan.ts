import { Args, Flags } from '@oclif/core';
import { decodeCursor, encodeCursor, scanItemJson } from '../src/api/kv-json.js';
import { parseBytesArg } from '../src/cli/bytes.js';
import { DataCommand } from '../src/cli/data-command.js';
import { printJson, printRecords } from '../src/cli/scan-output.js';
import type { Page, ScanOptions } from '../src/client/types.js';

/** Large, because each page of an ordered scan seeks in every bucket. The server caps its bytes. */
const MAX_PAGE_KEYS = 10_000;

const NON_STRING_NOTE =
  'Some keys are not strings, so their type is shown. Use a Redis client to read them.';

export default class Scan extends DataCommand<typeof Scan> {
  static override summary = 'List keys and values in byte order (alias: ls)';
  static override hiddenAliases = ['ls'];
  static override description =
    'Streams the whole range. With --limit, prints the cursor for the next page to stderr. ' +
    'Each page is linearizable per shard, but the scan is not a snapshot. For hashes and ' +
    'other collections, prints the type instead of the value.';
  static override examples = [
    '<%= config.bin %> scan user: --limit 10',
    '<%= config.bin %> scan --hex --prefix 746d703a --keys-only | xargs -r <%= config.bin %> del --hex',
  ];

  static override args = { prefix: Args.string({ description: 'Same as --prefix' }) };

  static override flags = {
    prefix: Flags.string({ description: 'Only include keys with this prefix' }),
    from: Flags.string({ description: 'Start of the range (inclusive)' }),
    to: Flags.string({ description: 'End of the range (exclusive)' }),
    reverse: Flags.boolean({ description: 'Scan in descending order' }),
    limit: Flags.integer({ description: 'Maximum number of keys to return', min: 1 }),
    cursor: Flags.string({ description: 'Resume a previous scan that used the same flags' }),
    'keys-only': Flags.boolean({ description: 'Print only the keys' }),
    'count-only': Flags.boolean({
      description: 'Print only the number of keys',
      exclusive: ['limit'],
    }),
    unordered: Flags.boolean({ description: 'Return keys in any order (faster for large scans)' }),
    print0: Flags.boolean({
      char: '0' as 'z',
      description: 'End each record with NUL instead of a newline',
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
      const pages = client.scan(options);
      const keysOnly = this.flags['keys-only'];
      if (this.format === 'json') await printJson(pages, keysOnly);
      else if (this.format === 'yaml') await this.#printYaml(pages, keysOnly);
      else {
        const view = { keysOnly, style: this.byteStyle, end: print0 ? '\0' : '\n' };
        const { cursor, hasNonStringKeys } = await printRecords(pages, view);
        // With --limit, scripts read the cursor from stderr, so print nothing else there.
        if (limit !== undefined) {
          if (cursor !== null) this.#printCursor(cursor);
        } else if (hasNonStringKeys) this.note(NON_STRING_NOTE);
      }
    });
  }

  #printCursor(cursor: string): void {
    this.note(
      process.stderr.isTTY ? `To continue, repeat the command with --cursor=${cursor}` : cursor,
    );
  }

  async #printYaml(pages: AsyncIterable<Page>, keysOnly: boolean): Promise<void> {
    const items: unknown[] = [];
    let cursor: Uint8Array | null = null;
    for await (const page of pages) {
      items.push(...page.items.map((item) => scanItemJson(item, keysOnly)));
      cursor = page.cursor;
    }
    await this.print({ items, cursor: cursor === null ? null : encodeCursor(cursor) });
  }

  #options(): ScanOptions {
    if (this.args.prefix !== undefined && this.flags.prefix !== undefined) {
      this.usageError('pass the prefix as an argument or with --prefix, not both');
    }
    const flags = { ...this.flags, prefix: this.args.prefix ?? this.flags.prefix };
    const bytes = (name: 'prefix' | 'from' | 'to') => {
      const arg = flags[name];
      return arg === undefined ? {} : { [name]: parseBytesArg(arg, this.hex, `--${name}`) };
    };
    const cursor = flags.cursor === undefined ? undefined : decodeCursor(flags.cursor);
    if (cursor === null)
      this.usageError(
        `--cursor: invalid cursor '${flags.cursor}'; use one printed by scan --limit`,
      );
    return {
      ...bytes('prefix'),
      ...bytes('from'),
      ...bytes('to'),
      reverse: flags.reverse,
      unordered: flags.unordered && !flags.reverse,
      keysOnly: flags['keys-only'],
      pageSize: MAX_PAGE_KEYS,
      ...(flags.limit === undefined ? {} : { limit: flags.limit }),
      ...(cursor === undefined ? {} : { cursor }),
    };
  }
}
