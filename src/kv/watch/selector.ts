/** Selectors name the keys of a watch: one key or one prefix, in one database. */
import { type ByteKey, fromByteKey, toByteKey } from '../../common/bytes.js';
import type { BucketRange } from '../../common/shard/descriptor.js';
import { BUCKETS, keySlot, prefixSlot, slotToBucket } from '../../common/shard/slot.js';
import type { WatchRequest } from '../../common/watch.js';

export interface Selector {
  readonly database: number;
  readonly key: ByteKey;
  readonly isPrefix: boolean;
}

/** A selector as a string: the database as one character, `p` or `k`, and the key. */
export type SelectorId = string;

export const toSelectorId = ({ database, key, isPrefix }: WatchRequest): SelectorId =>
  String.fromCharCode(database) + (isPrefix ? 'p' : 'k') + toByteKey(key);

export const parseSelector = (id: SelectorId): Selector => ({
  database: id.charCodeAt(0),
  isPrefix: id[1] === 'p',
  key: id.slice(2),
});

/** The buckets that can hold a matching key: one for a key or a complete hash tag, otherwise all. */
export function selectorBuckets(id: SelectorId): BucketRange {
  const { key, isPrefix } = parseSelector(id);
  const slot = (isPrefix ? prefixSlot : keySlot)(fromByteKey(key));
  if (slot === null) return { first: 0, last: BUCKETS - 1 };
  return { first: slotToBucket(slot), last: slotToBucket(slot) };
}

export const overlaps = (a: BucketRange, b: BucketRange): boolean =>
  a.first <= b.last && b.first <= a.last;

/** Binary search. Returns the number of leading items that satisfy `isBefore`. */
export function partitionPoint<T>(items: readonly T[], isBefore: (item: T) => boolean): number {
  let low = 0;
  for (let high = items.length; low < high; ) {
    const middle = (low + high) >>> 1;
    if (isBefore(items[middle] as T)) low = middle + 1;
    else high = middle;
  }
  return low;
}

interface DatabaseIndex {
  readonly keys: Map<ByteKey, SelectorId>;
  /** Sorted. */
  readonly prefixes: { readonly prefix: ByteKey; readonly id: SelectorId }[];
}

const NO_MATCHES: readonly SelectorId[] = [];

/** Finds the selectors that match a key without visiting the others. */
export class SelectorIndex {
  readonly #databases = new Map<number, DatabaseIndex>();

  /** The selector must not be in the index. */
  add(id: SelectorId): void {
    const { database, key, isPrefix } = parseSelector(id);
    const index: DatabaseIndex = this.#databases.get(database) ?? { keys: new Map(), prefixes: [] };
    this.#databases.set(database, index);
    if (isPrefix) index.prefixes.splice(countUpTo(index, key), 0, { prefix: key, id });
    else index.keys.set(key, id);
  }

  /** The selector must be in the index. */
  delete(id: SelectorId): void {
    const { database, key, isPrefix } = parseSelector(id);
    const index = this.#databases.get(database) as DatabaseIndex;
    if (isPrefix) index.prefixes.splice(countUpTo(index, key) - 1, 1);
    else index.keys.delete(key);
    if (index.keys.size + index.prefixes.length === 0) this.#databases.delete(database);
  }

  get databases(): Iterable<number> {
    return this.#databases.keys();
  }

  match(database: number, key: ByteKey): readonly SelectorId[] {
    const index = this.#databases.get(database);
    if (index === undefined) return NO_MATCHES;
    const exact = index.keys.size === 0 ? undefined : index.keys.get(key);
    let matches = exact === undefined ? NO_MATCHES : [exact];
    // Every remaining match is a prefix of both the key and its predecessor in sort order.
    for (let count = countUpTo(index, key); count > 0; ) {
      const { prefix, id } = index.prefixes[count - 1]!;
      let shared = 0;
      while (shared < prefix.length && prefix[shared] === key[shared]) shared++;
      if (shared < prefix.length) count = countUpTo(index, prefix.slice(0, shared));
      else {
        matches = [...matches, id];
        count--;
      }
    }
    return matches;
  }
}

/** Counts the prefixes that sort at or before `key`. */
function countUpTo({ prefixes }: DatabaseIndex, key: ByteKey): number {
  if (prefixes.length === 0 || key < prefixes[0]!.prefix) return 0;
  return partitionPoint(prefixes, ({ prefix }) => prefix <= key);
}
