/**
 * A Bloom filter over stored keys and their prefixes. It lets the first write of a key skip the
 * store read, and lets scans skip buckets. A false negative would corrupt counters, digests and
 * scan results.
 *
 * There are no false negatives because the batch writer adds every key before writing it, keys are
 * removed only by `reset`, and the filter is trusted only for:
 *
 * 1. storage prefixes allocated since it was created or reset, and
 * 2. buckets that `load` has since read to the end with one iterator. Any stored key that the
 *   iterator did not see was written later, and so was added.
 */
import { type Clock, sleep } from '../../../common/clock.js';
import { mix32 } from '../../../common/integers.js';
import type { Span } from '../../../shard/descriptor.js';
import { BUCKETS } from '../../../shard/slot.js';
import { type OrderedStore, readPages, StoreFailed } from '../../engine/ordered-store.js';
import {
  bucketOfKey,
  DATA_KEY_HEADER_BYTES,
  storagePrefixOf,
  TABLE_CODES,
  tableOfKey,
  tableStart,
} from '../encoding/keys.js';
import { KeyMetaCache } from './key-meta-cache.js';

/**
 * The filter's share of the cache budget. A key needs 16 bits here and 384 in the metadata cache, so
 * the default covers three million keys, and caches 220,000.
 */
const FILTER_SHARE = 3 / 8;
const DEFAULT_BYTES = 16 * 1024 * 1024;
/**
 * The filter of a larger store is not loaded at startup. That would read all values too, and push the
 * data that requests need out of the operating system's cache.
 */
export const MAX_LOADED_STORE_BYTES = 256 * 1024 * 1024;
/**
 * A larger store reloads a stale filter once it has written this share of its size since the last
 * time. The load then reads about as much as the compactions of those writes did.
 */
export const RELOAD_WRITTEN_SHARE = 1 / 16;
const TWO_32 = 2 ** 32;
/** Reading and adding a page of keys blocks the event loop for about a millisecond. */
const LOAD_PAGE_KEYS = 250;
const LOAD_PAGE_BYTES = 256 * 1024;
/**
 * Loading competes with requests, and helps only lookups of absent keys. After a first burst it
 * pauses after each page, but each such lookup lets it read `LOAD_KEYS_PER_MISS` more keys.
 */
const LOAD_BURST_KEYS = 250_000;
const LOAD_PAUSE_MS = 25;
const LOAD_KEYS_PER_MISS = 25;
/** Up to this many entries per word, the false positive rate stays near 1%. */
const ENTRIES_PER_WORD = 2;

export class KeyFilter {
  readonly #words: Uint32Array;
  #firstNewPrefix: number;
  /** For older storage prefixes, one flag per fully scanned bucket. */
  readonly #scannedBuckets = new Map<number, Uint8Array>();
  /** Set by `hash`: the index of the word that its bit mask applies to. */
  #wordIndex = 0;
  /** Approximately the distinct keys and prefixes added: now, and when `load` last ended. */
  #entries = 0;
  #loadedEntries = 0;
  /** The keys and prefixes that `load` has read since the last reset, including repeated prefixes. */
  #readEntries = 0;
  /** The number of keys that `load` may read before it pauses. */
  #loadCredit = LOAD_BURST_KEYS;

  /** @param firstNewPrefix - This storage prefix and all higher ones must be empty. */
  constructor(limitBytes: number, firstNewPrefix: number) {
    this.#words = new Uint32Array(Math.max(1, Math.floor(limitBytes / 4)));
    this.#firstNewPrefix = firstNewPrefix;
  }

  /** Adds a store key and its prefixes, and returns their number. Ignores keys outside table `keys`. */
  add(key: Uint8Array): number {
    if (tableOfKey(key) !== TABLE_CODES.keys) return 0;
    const prefixLengths = indexedPrefixLengths(key, DATA_KEY_HEADER_BYTES);
    for (const length of prefixLengths) this.#setBits(key, length);
    this.#setBits(key, key.length);
    return prefixLengths.length + 1;
  }

  /**
   * Returns false only if the key is not stored. If `key` is an indexed prefix, false also means
   * that no stored key starts with it.
   */
  mayContain(key: Uint8Array): boolean {
    const bits = this.#hash(key, key.length);
    if (((this.#words[this.#wordIndex] as number) & bits) === bits) return true;
    return !this.#covers(storagePrefixOf(key), bucketOfKey(key));
  }

  /** Reports a lookup of an absent key, which speeds up `load`. */
  onMiss(): void {
    if (this.#loadCredit < LOAD_BURST_KEYS) this.#loadCredit += LOAD_KEYS_PER_MISS;
  }

  /**
   * Whether the filter is filling up, mostly with deleted keys. The threshold doubles with every load,
   * which amortizes the loads if keys have many prefixes.
   */
  isStale(liveKeys: number): boolean {
    const capacity = ENTRIES_PER_WORD * this.#words.length;
    return this.#entries > Math.max(capacity, 2 * liveKeys, 2 * this.#loadedEntries);
  }

  /** Whether this many keys leave the false positive rate low. */
  canHold(keys: number): boolean {
    return keys <= ENTRIES_PER_WORD * this.#words.length;
  }

  /**
   * Forgets all keys. No batch may be in progress: its keys would be missed by both `add` and `load`.
   *
   * @param firstNewPrefix - As in the constructor.
   */
  reset(firstNewPrefix: number): void {
    this.#words.fill(0);
    this.#scannedBuckets.clear();
    this.#firstNewPrefix = firstNewPrefix;
    this.#entries = 0;
    this.#readEntries = 0;
    this.#loadCredit = LOAD_BURST_KEYS;
  }

  /**
   * Adds the stored keys of those buckets in `spans` that are not trusted yet, while the store is in
   * use. Each bucket is trusted as soon as it has been read. Unreadable buckets are skipped.
   *
   * @param stopped - Polled before every read. Return true to end early.
   * @param isLarge - Pause after every page, to leave the disk to requests.
   */
  async load(
    { store, clock }: { readonly store: OrderedStore; readonly clock: Clock },
    spans: readonly Span[],
    stopped: () => boolean,
    isLarge = false,
  ): Promise<void> {
    for (const { storagePrefix, range } of spans) {
      if (storagePrefix >= this.#firstNewPrefix) continue;
      const scanned = this.#scannedBuckets.get(storagePrefix) ?? new Uint8Array(BUCKETS);
      this.#scannedBuckets.set(storagePrefix, scanned);
      for (let bucket = range.first; bucket <= range.last && !stopped(); bucket++) {
        if (scanned[bucket] === 1) continue;
        const keys = {
          gte: tableStart(storagePrefix, bucket, TABLE_CODES.keys),
          lt: tableStart(storagePrefix, bucket, TABLE_CODES.keys + 1),
          keysOnly: true,
          readAheadBytes: LOAD_PAGE_BYTES,
        };
        try {
          // The stock LevelDB reports an unreadable table only at the end of the range, and the patched
          // one fails every later read, so each bucket needs its own iterator.
          for await (const page of readPages(store, keys, LOAD_PAGE_KEYS)) {
            for (const [key] of page) this.#readEntries += this.add(key);
            if (this.#loadCredit > 0 && !isLarge) this.#loadCredit -= page.length;
            else await sleep(clock, LOAD_PAUSE_MS);
            if (stopped()) return;
          }
          scanned[bucket] = 1;
        } catch (error) {
          // A lookup or the scrubber will report the same error.
          if (!(error instanceof StoreFailed)) throw error;
        }
      }
      // Exclude keys written during the load, or the `isStale` threshold could become unreachable.
      this.#loadedEntries = Math.min(this.#entries, this.#readEntries);
    }
  }

  #covers(storagePrefix: number, bucket: number): boolean {
    return (
      storagePrefix >= this.#firstNewPrefix ||
      this.#scannedBuckets.get(storagePrefix)?.[bucket] === 1
    );
  }

  #setBits(key: Uint8Array, length: number): void {
    const bits = this.#hash(key, length);
    const word = this.#words[this.#wordIndex] as number;
    if ((word & bits) === bits) return;
    this.#words[this.#wordIndex] = word | bits;
    this.#entries++;
  }

  /**
   * Hashes the first `length` bytes to at most four bits of one word, for a single memory access.
   */
  #hash(key: Uint8Array, length: number): number {
    let a = length;
    let b = 0;
    for (let i = 0; i < length; i++) {
      a = Math.imul(a ^ (key[i] as number), 0x9e3779b1);
      b = Math.imul((b << 5) | (b >>> 27), 0x85ebca77) + (key[i] as number);
    }
    this.#wordIndex = Math.floor(((mix32(a ^ (b >>> 16)) >>> 0) / TWO_32) * this.#words.length);
    const bits = mix32(b ^ (a >>> 16));
    return (1 << bits) | (1 << (bits >>> 5)) | (1 << (bits >>> 10)) | (1 << (bits >>> 15));
  }
}

/** Divides one memory budget between the key metadata cache and the key filter, and sizes the key maps. */
export function createKeyCaches(
  { keyCacheBytes, hashSeed }: { readonly keyCacheBytes?: number; readonly hashSeed: number },
  nextPrefix: number,
) {
  const bytes = keyCacheBytes ?? DEFAULT_BYTES;
  const filterBytes = Math.floor(bytes * FILTER_SHARE);
  return {
    metaCache: new KeyMetaCache(bytes - filterBytes, hashSeed),
    keyFilter: new KeyFilter(filterBytes, nextPrefix),
    cleanKeyBytes: Math.min(bytes, DEFAULT_BYTES) / 16,
  };
}

// Keys are usually delimited, like `user:42:name` or `/registry/pods/a`, and scans usually select a
// prefix that ends at a delimiter. The key filter indexes those prefixes so that scans can skip
// buckets.

/** Only the prefixes ending at a key's first few delimiters are indexed. */
export const MAX_INDEXED_PREFIXES = 4;

const DELIMITERS = new Uint8Array(256);
for (const char of ':/.}') DELIMITERS[char.charCodeAt(0)] = 1;

export const isDelimiter = (byte: number): boolean => DELIMITERS[byte] === 1;

/** Lengths of the indexed prefixes, shortest first. The user key starts at offset `from`. */
export function indexedPrefixLengths(key: Uint8Array, from = 0): number[] {
  const lengths: number[] = [];
  for (let i = from; i < key.length && lengths.length < MAX_INDEXED_PREFIXES; i++) {
    if (isDelimiter(key[i] as number)) lengths.push(i + 1);
  }
  return lengths;
}

/** Length of the prefix shared by all keys in `[from, to)`. */
function commonPrefixLength(from: Uint8Array, to: Uint8Array): number {
  let length = 0;
  while (length < from.length && length < to.length && from[length] === to[length]) length++;
  // `to` may be a prefix's upper bound, as `user;` is for `user:`.
  const isNext = to.length === length + 1 && (from[length] as number) + 1 === to[length];
  return isNext ? length + 1 : length;
}

/** The longest indexed prefix of all keys in `[from, to)`, or null. A null `to` is unbounded. */
export function commonIndexedPrefix(from: Uint8Array, to: Uint8Array | null): Uint8Array | null {
  if (to === null) return null;
  const shared = from.subarray(0, commonPrefixLength(from, to));
  const length = indexedPrefixLengths(shared).at(-1);
  return length === undefined ? null : shared.subarray(0, length);
}
