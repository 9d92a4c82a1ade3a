/**
 * Finds a replica's expired keys. Table `expiryIndex` indexes expiry times as of the last flush, and dirty
 * keys cover later changes. An in-memory lower bound per bucket avoids reading buckets in which
 * nothing can have expired.
 */

import { asBuffer } from '../../common/bytes.js';
import type { EpochMs } from '../../common/ids.js';
import { mapKey } from '../../common/map-key.js';
import type { StoreIterator } from '../engine/ordered-store.js';
import { reportCorruption, type ShardAccess } from './context.js';
import { decodeExpiryKey, expiryKey, TABLE_CODES, tableStart } from './encoding/keys.js';
import { decodeRecord, earliestExpiry } from './encoding/records.js';
import type { CachedKey } from './overlay/cached-records.js';
import { PrefixReader } from './scan/prefix-reader.js';
import { ownedBuckets, withShardIterator } from './spans.js';
import type { ExpiredKey, KeyRef } from './types.js';

/** A busy node completes one read per event-loop iteration, so a backlog needs large pages. */
const MAX_PAGE_RECORDS = 2048;
const MAX_PAGE_BYTES = 128 * 1024;
const MIN_PAGE_RECORDS = 4;
/** A long name counts as several keys, which bounds the memory of a search. */
export const weightOf = ({ key }: KeyRef): number => 1 + Math.floor(key.length / 256);

/** The state of one search. */
interface Search {
  readonly until: EpochMs;
  readonly found: ExpiredKey[];
  /** How many more keys are wanted. */
  remaining: number;
  /** By bucket, the earliest expiry of a dirty key, of a key put since, or of the first stored key. */
  readonly earliest: Float64Array;
}

export class ExpiryIndex {
  readonly #shard: ShardAccess;
  /** Lower bound on the expiry times in each bucket; Infinity if no key expires. */
  readonly #bounds = new Float64Array(256).fill(Number.POSITIVE_INFINITY);
  /**
   * Bounds set by puts and merges during a search. The search must not raise a bound above these.
   */
  #recent: Float64Array | null = null;
  readonly #dirty = new Set<CachedKey>();
  /** Where the last search stopped. Starting over would read the records of its keys again. */
  #resumeAfter: ExpiredKey | null = null;
  /** Follows the number of records that the last bucket needed. */
  #pageRecords = MIN_PAGE_RECORDS;
  #searching: Promise<unknown> = Promise.resolve();

  constructor(shard: ShardAccess) {
    this.#shard = shard;
  }

  onPut(cachedKey: CachedKey, expiresAt: EpochMs | null): void {
    if (expiresAt === null) {
      this.#dirty.delete(cachedKey);
      return;
    }
    this.#dirty.add(cachedKey);
    this.#lowerBound(cachedKey.bucket, expiresAt);
  }

  #lowerBound(bucket: number, expiresAt: number): void {
    if (expiresAt < (this.#bounds[bucket] as number)) this.#bounds[bucket] = expiresAt;
    if (this.#recent && expiresAt < (this.#recent[bucket] as number))
      this.#recent[bucket] = expiresAt;
  }

  onClean(cachedKey: CachedKey): void {
    this.#dirty.delete(cachedKey);
  }

  /** Moves the state of `firstBucket` and above to `to`, or discards it if `to` is null. */
  transferTo(to: ExpiryIndex | null, firstBucket: number): void {
    for (let bucket = firstBucket; to !== null && bucket < this.#bounds.length; bucket++) {
      to.#lowerBound(bucket, this.#bounds[bucket] as number);
    }
    this.#bounds.fill(Number.POSITIVE_INFINITY, firstBucket);
    for (const cachedKey of this.#dirty) {
      if (cachedKey.bucket < firstBucket) continue;
      this.#dirty.delete(cachedKey);
      if (to !== null) to.#dirty.add(cachedKey);
    }
  }

  next(): EpochMs | null {
    let earliest = Number.POSITIVE_INFINITY;
    for (const bound of this.#bounds) if (bound < earliest) earliest = bound;
    return earliest === Number.POSITIVE_INFINITY ? null : (earliest as EpochMs);
  }

  /** Initializes the bounds from the store when the replica is opened. */
  async open(): Promise<void> {
    const shard = this.#shard;
    const bounds = this.#bounds;
    await withShardIterator(this.#shard, {}, async (iterator) => {
      const reader = new PrefixReader(iterator, 1);
      for (const bucket of ownedBuckets(this.#shard.descriptor)) {
        const first = await reader.first(
          tableStart(shard.prefixForBucket(bucket), bucket, TABLE_CODES.expiryIndex),
        );
        if (first === null) continue;
        const { expiresAt } = decodeExpiryRecord(shard, bucket, ...first);
        bounds[bucket] = Math.min(bounds[bucket] as number, expiresAt);
      }
    });
  }

  /** Searches are serialized because each one updates the bounds. */
  findExpired(until: EpochMs, count: number): Promise<readonly ExpiredKey[]> {
    const search = this.#searching.then(() => this.#search(until, count));
    this.#searching = search.catch(() => undefined);
    return search;
  }

  async #search(until: EpochMs, count: number): Promise<readonly ExpiredKey[]> {
    const buckets = ownedBuckets(this.#shard.descriptor).filter(
      (bucket) => (this.#bounds[bucket] as number) <= until,
    );
    if (buckets.length === 0) return [];
    const earliest = new Float64Array(256).fill(Number.POSITIVE_INFINITY);
    const search: Search = { until, found: [], remaining: count, earliest };
    this.#recent = earliest;
    // Keys that expire before they are flushed must not starve the stored ones.
    this.#findInOverlay(search, Math.floor(count / 4));
    try {
      await withShardIterator(this.#shard, { readAheadBytes: MAX_PAGE_BYTES }, (iterator) =>
        this.#findInStore(iterator, buckets, search),
      );
    } finally {
      this.#recent = null;
    }
    return deduplicate(search.found.sort((a, b) => a.expiresAt - b.expiresAt));
  }

  #findInOverlay(search: Search, minRemaining: number): void {
    const { until, found, earliest } = search;
    for (const cachedKey of this.#dirty) {
      const expiresAt = earliestExpiry(cachedKey.meta);
      if (expiresAt === null) continue;
      earliest[cachedKey.bucket] = Math.min(earliest[cachedKey.bucket] as number, expiresAt);
      if (expiresAt > until || search.remaining <= minRemaining) continue;
      found.push({ ref: toKeyRef(cachedKey), expiresAt });
      search.remaining -= weightOf(cachedKey);
    }
  }

  /** Goes around the buckets once, from where the last search stopped. */
  async #findInStore(
    iterator: StoreIterator,
    buckets: readonly number[],
    search: Search,
  ): Promise<void> {
    if (search.remaining <= 0) return;
    const after = this.#resumeAfter;
    this.#resumeAfter = null;
    if (after !== null) await this.#findInBucket(iterator, after.ref.bucket, after, search);
    const next = Math.max(
      0,
      buckets.findIndex((bucket) => bucket > (after?.ref.bucket ?? -1)),
    );
    for (const bucket of [...buckets.slice(next), ...buckets.slice(0, next)]) {
      if (search.remaining <= 0) return;
      await this.#findInBucket(iterator, bucket, null, search);
      // The bucket may have left the shard during the search.
      if (this.#shard.prefixForBucket(bucket) !== 0)
        this.#bounds[bucket] = search.earliest[bucket] as number;
    }
  }

  async #findInBucket(
    iterator: StoreIterator,
    bucket: number,
    after: ExpiredKey | null,
    search: Search,
  ): Promise<void> {
    const storagePrefix = this.#shard.prefixForBucket(bucket);
    if (storagePrefix === 0) return;
    const table = tableStart(storagePrefix, bucket, TABLE_CODES.expiryIndex);
    // The bound skips the tombstones of keys that expired earlier.
    const from = after?.expiresAt ?? Math.min(this.#bounds[bucket] as number, search.until);
    iterator.seek(
      expiryKey(
        storagePrefix,
        bucket,
        from,
        after?.ref.database ?? 0,
        after ? `${after.ref.key}\0` : '',
      ),
    );
    let visited = 0;
    for (
      let pairs = await iterator.next(this.#pageRecords);
      pairs.length > 0;
      pairs = await iterator.next(this.#pageRecords)
    ) {
      for (const [key, stored] of pairs) {
        this.#pageRecords = Math.min(MIN_PAGE_RECORDS + 2 * visited++, MAX_PAGE_RECORDS);
        if (!table.equals(key.subarray(0, table.length))) return;
        const record = decodeExpiryRecord(this.#shard, bucket, asBuffer(key), stored);
        if (!this.#isLive(record)) continue;
        search.earliest[bucket] = Math.min(search.earliest[bucket] as number, record.expiresAt);
        if (record.expiresAt > search.until) return;
        search.found.push(record);
        search.remaining -= weightOf(record.ref);
        if (search.remaining > 0) continue;
        this.#resumeAfter = record;
        return;
      }
    }
  }

  /** Dirty keys are found through the overlay. A clean cached key must still have this expiry. */
  #isLive({ ref, expiresAt }: ExpiredKey): boolean {
    const cachedKey = this.#shard.keys.peek(ref);
    return (
      cachedKey === undefined ||
      (cachedKey.dirtyFlushNumber === 0 && earliestExpiry(cachedKey.meta) === expiresAt)
    );
  }
}

/** A key flushed during the search may be found in both the overlay and the store. */
function deduplicate(found: readonly ExpiredKey[]): ExpiredKey[] {
  const seen = new Set<string>();
  return found.filter(({ ref }) => {
    const name = `${ref.database}:${ref.key}`;
    return seen.has(mapKey(name)) ? false : seen.add(mapKey(name));
  });
}

const toKeyRef = (cachedKey: CachedKey): KeyRef => ({
  bucket: cachedKey.bucket,
  database: cachedKey.database,
  key: cachedKey.key,
});

/** @throws {RkvError} `CORRUPT` on a checksum mismatch. */
function decodeExpiryRecord(
  { context, descriptor }: ShardAccess,
  bucket: number,
  storeKey: Buffer,
  stored: Uint8Array,
): ExpiredKey {
  if (decodeRecord(storeKey, stored) === null) {
    throw reportCorruption(
      context,
      descriptor.shard,
      `checksum mismatch in the expiry index of bucket ${bucket}`,
    );
  }
  const { expiresAt, database, key } = decodeExpiryKey(storeKey);
  return { ref: { bucket, database, key }, expiresAt: expiresAt as EpochMs };
}
