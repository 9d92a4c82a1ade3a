/**
 * Caches the names of a bucket's keys in order, for KEYS, SCAN, RANDOMKEY and RKV.SCAN. Without it, a scan
 * seeks in up to 256 buckets, and passes over values and LevelDB's tombstones on the way.
 *
 * Invariant: a list shows the applied state, including unflushed changes. Every put and delete updates
 * it, FLUSHDB empties it, and a replica that gives up buckets drops its lists.
 *
 * @see docs/internals/storage.md#key-lists
 */
import { partitionPoint } from '../../../common/binary-search.js';
import { type ByteKey, fromByteKey, toByteKey } from '../../../common/bytes.js';
import type { Clock } from '../../../common/clock.js';
import type { EpochMs } from '../../../common/time.js';
import { type BucketRange, contains } from '../../../shard/descriptor.js';
import { isReadFailure } from '../../engine/read-errors.js';
import { type BucketCounters, bucketOfCount, countIndex, matchesDatabase } from '../counters.js';
import type { KeyMeta, KeyRef } from '../types.js';

/** A larger bucket gets no list. Loading it would delay a scan, and each insert would move many names. */
export const MAX_LIST_KEYS = 2048;
/** A list is dropped if no scan has read it for this long, so that writes stop paying for it. */
export const LIST_IDLE_MS = 5 * 60_000;
/** The heap that a listed key takes besides its name, and that a list takes besides its keys. */
const KEY_OVERHEAD_BYTES = 64;
const LIST_OVERHEAD_BYTES = 512;
const TYPICAL_NAME_BYTES = 64;

// The cost of a read is counted in small records.

/** Passing over this many bytes of values costs as much as one more record. */
const BYTES_PER_RECORD = 2048;
/** The most that one read of a scan spends on loading lists. */
const MAX_LOAD_RECORDS = 8192;
/** Small buckets are loaded together, up to this many keys. That is about as much work as a page. */
const KEYS_PER_LOAD = 1000;
/** What a scan may spend on a list, beyond the records that it would read anyway: a few seeks' worth. */
const CREDIT_PER_VISIT = 128;
/** A bucket whose list could not be kept starts with this debt, so that scans do not load it every time. */
const FAILED_LOAD_DEBT = 32 * MAX_LIST_KEYS;

/** The keys of one bucket and database, including expired ones. */
export interface KeyList {
  /** In ascending order. */
  readonly names: readonly ByteKey[];
  readonly expiries: readonly (EpochMs | null)[];
}

/** The index of the first name that is not below `name`. */
export const lowerBound = (names: readonly ByteKey[], name: ByteKey): number =>
  partitionPoint(names.length, (i) => names[i]! < name);

/** Null for a deletion. */
type KeyState = Pick<KeyMeta, 'expiresAt'> | null;

/** Reads all keys of some buckets in order. Returns null if they are too many or too long. */
type LoadKeys = (
  buckets: readonly number[],
) => Promise<readonly { bucket: number; key: Uint8Array; meta: KeyMeta }[] | null>;

class CachedList implements KeyList {
  readonly names: ByteKey[] = [];
  readonly expiries: (EpochMs | null)[] = [];
  /** The changes since the load began, or null once it has ended. */
  pending: (readonly [ByteKey, KeyState])[] | null = [];
  bytes = 0;
  readAt = 0;
  readonly index: number;
  /** The lists of the replica, by `index`. */
  readonly siblings: Map<number, CachedList>;

  constructor(siblings: Map<number, CachedList>, index: number) {
    this.siblings = siblings;
    this.index = index;
  }

  get isDropped(): boolean {
    return this.siblings.get(this.index) !== this;
  }

  /** Returns the bytes that the list has gained, which are negative for a deletion. */
  update(name: ByteKey, state: KeyState): number {
    const { names, expiries, pending } = this;
    const bytes = KEY_OVERHEAD_BYTES + name.length;
    if (pending !== null) {
      pending.push([name, state]);
      return bytes;
    }
    const at = lowerBound(names, name);
    const isListed = names[at] === name;
    if (state === null) {
      if (!isListed) return 0;
      names.splice(at, 1);
      expiries.splice(at, 1);
      return -bytes;
    }
    if (isListed) {
      expiries[at] = state.expiresAt;
      return 0;
    }
    // The name may be a slice of a much larger string, which it would keep alive.
    names.splice(at, 0, toByteKey(fromByteKey(name)));
    expiries.splice(at, 0, state.expiresAt);
    return bytes;
  }
}

/** Accounts for the lists of all replicas on a node. A full cache admits no list, so it cannot thrash. */
export class KeyListCache {
  /** The estimated heap that the lists hold. */
  cachedBytes = 0;
  readonly #lists = new Set<CachedList>();
  readonly #clock: Clock;
  readonly #maxBytes: number;
  #limitBytes: number;
  #sweptAt = 0;

  /** @param maxBytes - The most memory that the cache may ever hold. */
  constructor(clock: Clock, maxBytes: number) {
    this.#clock = clock;
    this.#maxBytes = maxBytes;
    this.#limitBytes = maxBytes;
  }

  get freeBytes(): number {
    return this.#limitBytes - this.cachedBytes;
  }

  /** Sets the limit in bytes, and frees the excess before it returns. Also drops idle lists. */
  resize(limitBytes: number): void {
    this.#limitBytes = Math.min(this.#maxBytes, Math.max(0, limitBytes));
    if (this.#lists.size === 0) return;
    const now = this.#clock.monotonic();
    if (this.freeBytes >= 0 && now - this.#sweptAt < LIST_IDLE_MS / 10) return;
    this.#sweptAt = now;
    for (const list of this.#lists)
      if (this.freeBytes < 0 || now - list.readAt >= LIST_IDLE_MS) this.drop(list);
  }

  add(list: CachedList, bytes: number): void {
    list.readAt = this.#clock.monotonic();
    list.siblings.set(list.index, list);
    this.#lists.add(list);
    this.charge(list, bytes);
  }

  /** Adds to the size of a list, and drops the list if the cache cannot hold it. */
  charge(list: CachedList, bytes: number): void {
    list.bytes += bytes;
    this.cachedBytes += bytes;
    if (this.freeBytes < 0 || list.names.length > MAX_LIST_KEYS) this.drop(list);
  }

  drop(list: CachedList): void {
    if (!this.#lists.delete(list)) return;
    list.siblings.delete(list.index);
    this.cachedBytes -= list.bytes;
  }
}

/** The lists of one replica. */
export class KeyLists {
  readonly #cache: KeyListCache;
  readonly #counters: BucketCounters;
  /** Both by `countIndex`. */
  readonly #lists = new Map<number, CachedList>();
  readonly #credits = new Map<number, number>();

  constructor(cache: KeyListCache, counters: BucketCounters) {
    this.#cache = cache;
    this.#counters = counters;
  }

  /** Returns a list, which is valid only until the next write. `now` is monotonic. */
  get(bucket: number, database: number, now: number): KeyList | undefined {
    const list = this.#lists.get(countIndex(bucket, database));
    if (list?.pending !== null) return undefined;
    list.readAt = now;
    return list;
  }

  /** Must accompany every change of a key. */
  onChange({ bucket, database, key }: KeyRef, state: KeyState): void {
    if (this.#lists.size === 0) return;
    const list = this.#lists.get(countIndex(bucket, database));
    if (list !== undefined) this.#cache.charge(list, list.update(key, state));
  }

  /** For FLUSHDB. Loading a list again would be slow, because the removed keys are still stored. */
  onClear(database: number | null, buckets: BucketRange): void {
    for (const [index, list] of this.#lists) {
      if (!matchesDatabase(database, index & 0xff) || !contains(buckets, bucketOfCount(index)))
        continue;
      if (list.pending !== null) this.#cache.drop(list);
      else {
        list.names.length = 0;
        list.expiries.length = 0;
        this.#cache.charge(list, LIST_OVERHEAD_BYTES - list.bytes);
      }
    }
  }

  dropAll(): void {
    for (const list of this.#lists.values()) this.#cache.drop(list);
  }

  /**
   * Chooses which of the buckets that a scan is about to read are worth loading.
   *
   * A scan for a rare prefix needs one seek in a bucket, whereas a list needs all its records. So each
   * visit earns the bucket a credit, and the list is loaded once the credit covers it. For example, a
   * bucket of 1,000 keys is loaded by the first `KEYS *`, but only by the eighth `KEYS rare:*`.
   *
   * @param selectivity - The fraction of the keys that the scan would read anyway.
   */
  chooseLoads(buckets: readonly number[], database: number, selectivity: number): number[] {
    const missing = buckets.filter((bucket) => !this.#lists.has(countIndex(bucket, database)));
    let { freeBytes } = this.#cache;
    if (missing.length === 0 || freeBytes < LIST_OVERHEAD_BYTES) return [];
    const total = this.#counters.total(database);
    const recordsPerKey = Math.max(1, total.bytes / total.keys / BYTES_PER_RECORD);
    let remainingRecords = MAX_LOAD_RECORDS;
    return missing.filter((bucket) => {
      const keyCount = this.#counters.keyCount(bucket, database);
      const records = keyCount * recordsPerKey;
      const bytes = estimateBytes(keyCount);
      if (records > MAX_LIST_KEYS || bytes > freeBytes) return false;
      // Nothing counts the stored keys that FLUSHDB has removed, so the cost of passing them is unknown.
      if (selectivity < 1 && this.#counters.isCleared(bucket, database, 0)) return false;
      const index = countIndex(bucket, database);
      const credit = (this.#credits.get(index) ?? 0) + CREDIT_PER_VISIT + selectivity * records;
      const isLoaded = credit >= records && records <= remainingRecords;
      this.#credits.set(index, isLoaded ? 0 : credit);
      if (!isLoaded) return false;
      remainingRecords -= records;
      freeBytes -= bytes;
      return true;
    });
  }

  /** Loads the lists of buckets, in ascending order, while writes continue. */
  async load(buckets: readonly number[], database: number, loadKeys: LoadKeys): Promise<void> {
    for (let next = 0; next < buckets.length;) {
      const batch: number[] = [];
      for (let batchKeys = 0; next < buckets.length; next++) {
        const bucket = buckets[next]!;
        const keyCount = this.#counters.keyCount(bucket, database);
        // During the earlier batches, the bucket may have left the shard, or another scan may have loaded it.
        if (keyCount === 0 || this.#lists.has(countIndex(bucket, database))) continue;
        batchKeys += keyCount;
        if (batch.length > 0 && batchKeys > KEYS_PER_LOAD) break;
        batch.push(bucket);
      }
      if (batch.length > 0) await this.#loadBatch(batch, database, loadKeys);
    }
  }

  /**
   * Each list records its changes from before `loadKeys` is called, and replays them on the result. The
   * result may already include some of them. That is harmless, because a key's last change decides.
   */
  async #loadBatch(
    buckets: readonly number[],
    database: number,
    loadKeys: LoadKeys,
  ): Promise<void> {
    const lists = new Map<number, CachedList>();
    for (const bucket of buckets) {
      const list = new CachedList(this.#lists, countIndex(bucket, database));
      lists.set(bucket, list);
      this.#cache.add(list, estimateBytes(this.#counters.keyCount(bucket, database)));
    }
    let items: Awaited<ReturnType<LoadKeys>> = null;
    try {
      items = await loadKeys(buckets);
    } catch (error) {
      // The unreadable record may lie outside the scan's range. If not, the scan meets the error itself.
      if (!isReadFailure(error)) throw error;
    } finally {
      if (items === null) for (const list of lists.values()) this.#cache.drop(list);
    }
    for (const { bucket, key, meta } of items ?? []) {
      const list = lists.get(bucket) as CachedList;
      list.names.push(toByteKey(key));
      list.expiries.push(meta.expiresAt);
    }
    for (const list of lists.values()) {
      const wasInvalidated = items !== null && list.isDropped;
      if (!list.isDropped) this.#finishLoad(list);
      if (list.isDropped && !wasInvalidated) this.#credits.set(list.index, -FAILED_LOAD_DEBT);
    }
  }

  #finishLoad(list: CachedList): void {
    const { pending, names } = list;
    list.pending = null;
    for (const [name, state] of pending ?? []) list.update(name, state);
    let bytes = LIST_OVERHEAD_BYTES;
    for (const name of names) bytes += KEY_OVERHEAD_BYTES + name.length;
    this.#cache.charge(list, bytes - list.bytes);
  }
}

const estimateBytes = (keyCount: number): number =>
  LIST_OVERHEAD_BYTES + keyCount * (KEY_OVERHEAD_BYTES + TYPICAL_NAME_BYTES);
