/**
 * What fills the disk. The nodes summarize the keys page by page (RKV.USAGE), and the CLI or the
 * dashboard adds the pages up. Keys and prefixes are byte strings in latin1.
 */
import { BUCKETS } from '../shard/slot.js';

export const DEFAULT_SEPARATORS = ':/';
/** The most rows of a list, and the number of largest keys on a page. */
export const MAX_USAGE_ROWS = 100;
/** Beyond this many prefixes, the smaller half is merged into the rest. */
const MAX_PREFIXES = 100_000;

export interface Amount {
  readonly keys: number;
  /** In one replica, before compression, as in MEMORY USAGE. */
  readonly bytes: number;
}

export interface UsagePage {
  /** Null on the last page. */
  readonly cursor: string | null;
  readonly types: readonly (readonly [type: string, keys: number, bytes: number])[];
  /** What follows the requested prefix, up to and including a separator. Empty if there is no separator. */
  readonly prefixes: readonly (readonly [part: string, keys: number, bytes: number])[];
  readonly largest: readonly (readonly [key: string, type: string, bytes: number])[];
}

export interface UsageQuery {
  readonly databases: readonly number[];
  readonly prefix: string;
  /** Rows in `prefixes` and `largest`, at most `MAX_USAGE_ROWS`. */
  readonly limit: number;
}

export type PrefixUsage = Amount & { readonly database: number; readonly prefix: string };

export interface LargeKey {
  readonly database: number;
  readonly key: string;
  readonly type: string;
  readonly bytes: number;
}

/** All lists are in descending order of size. */
export interface Usage extends Amount {
  readonly types: readonly (Amount & { readonly type: string })[];
  readonly prefixes: readonly PrefixUsage[];
  /** The keys in none of `prefixes`. */
  readonly rest: Amount;
  /** False if there were too many prefixes to count. Their amounts are then lower bounds. */
  readonly isExact: boolean;
  readonly largest: readonly LargeKey[];
}

/** The amounts by name. */
export class Tally {
  readonly #amounts = new Map<string, { keys: number; bytes: number }>();

  get size(): number {
    return this.#amounts.size;
  }

  add(name: string, keys: number, bytes: number): void {
    const amount = this.#amounts.get(name);
    if (amount === undefined) this.#amounts.set(name, { keys, bytes });
    else {
      amount.keys += keys;
      amount.bytes += bytes;
    }
  }

  rows(): [name: string, keys: number, bytes: number][] {
    return Array.from(this.#amounts, ([name, { keys, bytes }]) => [name, keys, bytes]);
  }

  largestFirst(): [name: string, keys: number, bytes: number][] {
    return this.rows().sort((a, b) => b[2] - a[2] || (a[0] < b[0] ? -1 : 1));
  }

  keepLargest(count: number): void {
    for (const [name] of this.largestFirst().slice(count)) this.#amounts.delete(name);
  }
}

const total = (amounts: readonly Amount[]): Amount => ({
  keys: amounts.reduce((sum, { keys }) => sum + keys, 0),
  bytes: amounts.reduce((sum, { bytes }) => sum + bytes, 0),
});

/** A cursor is a scan position, whose second byte is its bucket. */
const FIRST_CURSOR = '\0\0';

/**
 * Reads one page at a time, which leaves the nodes room for other scans. The result is not a snapshot.
 *
 * @param onProgress - Receives the keys so far, and the fraction of the database that has been read.
 */
export async function collectUsage(
  { databases, prefix, limit }: UsageQuery,
  readPage: (database: number, cursor: string) => Promise<UsagePage>,
  onProgress: (progress: { keys: number; database: number; fraction: number }) => void,
): Promise<Usage> {
  const byType = new Tally();
  // The first character of a name is its database.
  const byPrefix = new Tally();
  let largest: LargeKey[] = [];
  let isExact = true;
  let keysSoFar = 0;
  for (const database of databases) {
    for (let cursor: string | null = FIRST_CURSOR; cursor !== null;) {
      const page: UsagePage = await readPage(database, cursor);
      for (const [type, keys, bytes] of page.types) {
        byType.add(type, keys, bytes);
        keysSoFar += keys;
      }
      for (const [part, keys, bytes] of page.prefixes)
        if (part !== '') byPrefix.add(String.fromCharCode(database) + part, keys, bytes);
      if (byPrefix.size > MAX_PREFIXES) {
        byPrefix.keepLargest(MAX_PREFIXES / 2);
        isExact = false;
      }
      largest = [
        ...largest,
        ...page.largest.map(([key, type, bytes]) => ({ database, key, type, bytes })),
      ]
        .sort((a, b) => b.bytes - a.bytes)
        .slice(0, limit);
      cursor = page.cursor;
      onProgress({
        keys: keysSoFar,
        database,
        fraction: cursor === null ? 1 : cursor.charCodeAt(1) / BUCKETS,
      });
    }
  }
  const types = byType.largestFirst().map(([type, keys, bytes]) => ({ type, keys, bytes }));
  const prefixes = byPrefix
    .largestFirst()
    .slice(0, limit)
    .map(([name, keys, bytes]) => ({
      database: name.charCodeAt(0),
      prefix: prefix + name.slice(1),
      keys,
      bytes,
    }));
  const [all, listed] = [total(types), total(prefixes)];
  const rest = { keys: all.keys - listed.keys, bytes: all.bytes - listed.bytes };
  return { ...all, types, prefixes, rest, isExact, largest };
}
