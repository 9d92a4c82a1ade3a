/** Takes the keys for one page of a scan from the key lists, without waiting for the store. */
import TinyQueue from 'tinyqueue';
import { type ByteKey, fromByteKey, toByteKey } from '../../../common/bytes.js';
import type { Revision } from '../../../shard/ids.js';
import type { ShardAccess } from '../context.js';
import type { KeyMeta, ScanPage, ScanRange } from '../types.js';
import { type KeyList, lowerBound } from './key-lists.js';

/** Looking up this many records blocks the event loop for about 2 ms. A larger page amortizes its seeks. */
export const MAX_LOOKUPS = 256;

/** Stands for the metadata of a record that was skipped, of which only `expiresAt` is known. */
export const UNREAD_META: KeyMeta = {
  expiresAt: null,
  type: 0,
  flags: 0,
  revision: 0 as Revision,
  created: 0 as Revision,
  size: 0,
  crc: 0,
  tree: null,
};

/** A key that a scan has from the overlay or from a list. It hides the stored key of that name. */
export interface MemoryKey {
  readonly bucket: number;
  readonly key: ByteKey;
  /** Null if the key was deleted. */
  readonly meta: KeyMeta | null;
  /** The encoded record of a dirty key. Its value is extracted only when the key is emitted. */
  readonly record: Buffer | null;
  /** The value of a listed key. */
  readonly value?: Uint8Array;
}

/** The part of a list that is in a scan's range: `start <= index < end`. */
interface ListSlice extends KeyList {
  readonly bucket: number;
  start: number;
  end: number;
}

/** Returns the nonempty slices, as far as needed to have more than `maxKeys`. `lists` are by bucket. */
function slicesOf(
  lists: ReadonlyMap<number, KeyList>,
  range: ScanRange,
  maxKeys = Infinity,
): ListSlice[] {
  const from = toByteKey(range.from);
  const to = range.to === null ? null : toByteKey(range.to);
  const slices: ListSlice[] = [];
  let keyCount = 0;
  for (const [bucket, { names, expiries }] of lists) {
    const start = lowerBound(names, from);
    if (start === names.length || (to !== null && names[start]! >= to)) continue;
    const end = to === null ? names.length : lowerBound(names, to);
    slices.push({ bucket, names, expiries, start, end });
    keyCount += end - start;
    if (keyCount > maxKeys) break;
  }
  return slices;
}

/**
 * For a forward scan in bucket order that needs only names and expiry times.
 *
 * @returns The listed keys in the range, in order: as many as a page can take, and one to show that it is full.
 */
export function listedNames(lists: ReadonlyMap<number, KeyList>, range: ScanRange): MemoryKey[] {
  const keys: MemoryKey[] = [];
  for (const { bucket, names, expiries, start, end } of slicesOf(lists, range, range.count)) {
    for (let i = start; i < end && keys.length <= range.count; i++) {
      const expiresAt = expiries[i] ?? null;
      const meta = expiresAt === null ? UNREAD_META : { ...UNREAD_META, expiresAt };
      keys.push({ bucket, key: names[i]!, meta, record: null });
    }
  }
  return keys;
}

/** Makes a page of the result of `listedNames`, if there is nothing to merge it with. */
export function pageOfNames(keys: readonly MemoryKey[], range: ScanRange): ScanPage {
  const items: ScanPage['items'][number][] = [];
  let bytes = 0;
  for (const { bucket, key, meta } of keys) {
    bytes += key.length;
    if (items.length > 0 && (items.length >= range.count || bytes > range.bytes))
      return { items, done: false, nextBucket: bucket };
    items.push({ key: fromByteKey(key), meta: meta as KeyMeta, value: null });
  }
  return { items, done: true };
}

/**
 * For a scan in key order. Merges the lists, and reads the record of each key that the page may need.
 *
 * @returns Null if a record is cold, or unwanted values are large. The store's iterators then read the page in the thread pool.
 */
export function listedRecords(
  shard: ShardAccess,
  lists: ReadonlyMap<number, KeyList>,
  range: ScanRange,
): MemoryKey[] | null {
  const { database, reverse, count } = range;
  const head = ({ names, start, end }: ListSlice): ByteKey => names[reverse ? end - 1 : start]!;
  const heap = new TinyQueue(slicesOf(lists, range), (a, b) =>
    head(a) < head(b) === reverse ? 1 : -1,
  );
  const keys: MemoryKey[] = [];
  let bytes = 0;
  for (let slice = heap.pop(); slice !== undefined; slice = heap.pop()) {
    const { bucket } = slice;
    const key = head(slice);
    const found = shard.tryKeyRecord({ bucket, database, key });
    if (!found) return null;
    keys.push({ bucket, key, meta: found, record: null, value: found.value });
    // The last key only shows that the page is full.
    if (keys.length > count) break;
    // A keys-only page could take more keys, but should not copy their large values on the event loop.
    if (bytes > range.bytes) return range.keysOnly ? null : keys;
    // A chunked string counts as its length, so this never exceeds what the page counts.
    bytes += key.length + Math.min(found.size, found.tree?.stringLength ?? Infinity);
    if (reverse) slice.end--;
    else slice.start++;
    if (slice.start < slice.end) heap.push(slice);
  }
  return keys;
}
