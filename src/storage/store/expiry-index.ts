/**
 * Finds a replica's expired keys. Table `expiryIndex` indexes expiry times as of the last flush, and dirty
 * keys cover later changes. An in-memory lower bound per bucket avoids reading buckets in which
 * nothing can have expired.
 */

import { asBuffer, type ByteKey } from '../../common/bytes.js';
import type { EpochMs } from '../../common/ids.js';
import { mapKey } from '../../common/map-key.js';
import { limitShare } from '../../common/shard/descriptor.js';
import type { StoreIterator } from '../engine/ordered-store.js';
import { reportCorruption, type ShardAccess } from './context.js';
import { bucketOfCount } from './counters.js';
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
/** Buckets that the node's searches read at once, for the same reason. */
const CONCURRENT_READS = 16;
/** How often a backlog is interrupted for the keys that have expired since. It takes a read per bucket. */
const OVERTAKE_INTERVAL_MS = 500;

/** A long name counts as several keys or fields, which bounds the memory of searches and purges. */
export const weightOf = (name: ByteKey): number => 1 + Math.floor(name.length / 256);

/** A read of one bucket's index. */
interface BucketRead {
  readonly bucket: number;
  /** The first record to read. By default, the read starts at the bucket's lower bound, and updates it. */
  readonly from?: ExpiredKey;
  /** Such a read is expected to find little. */
  readonly isOvertaking?: true;
}

/** The state of one search. */
interface Search {
  readonly until: EpochMs;
  /** By database and name. A key flushed during the search may be in both the overlay and the store. */
  readonly found: Map<string, ExpiredKey>;
  /** The reads that have not started. */
  readonly reads: BucketRead[];
  /** Buckets to read from the start if nothing else is left. Their other read skips some keys. */
  readonly rereads: BucketRead[];
  readonly count: number;
  activeReads: number;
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
  #interrupted: BucketRead[] = [];
  #nextBucket = 0;
  /** Keys that expire after this time may overtake the backlog. Null if there is no backlog. */
  #backlogUntil: number | null = null;
  #overtakenAt = 0;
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
    const buckets = this.#dueBuckets(until);
    if (buckets.length === 0) return [];
    const earliest = new Float64Array(256).fill(Number.POSITIVE_INFINITY);
    const rereads = this.#interrupted.map(({ bucket }) => ({ bucket }));
    const reads = this.#planReads(buckets, until);
    const maxReads = limitShare(CONCURRENT_READS, this.#shard.descriptor.range, 0);
    const search: Search = {
      until,
      found: new Map(),
      reads,
      rereads,
      count,
      activeReads: Math.min(reads.length, maxReads),
      remaining: count,
      earliest,
    };
    this.#recent = earliest;
    // Keys that expire before they are flushed must not starve the stored ones.
    this.#findInOverlay(search, Math.floor(count / 4));
    const outcomes = await Promise.allSettled(
      Array.from({ length: search.activeReads }, () =>
        withShardIterator(
          this.#shard,
          { readAheadBytes: MAX_PAGE_BYTES, skipsQueue: true },
          (iterator) => this.#findInStore(iterator, search),
        ),
      ),
    );
    this.#recent = null;
    for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason;
    const found = [...search.found.values()].sort((a, b) => a.expiresAt - b.expiresAt);
    const median = found[found.length >> 1]?.expiresAt ?? 0;
    this.#backlogUntil = search.remaining > 0 ? null : Math.max(this.#backlogUntil ?? 0, median);
    return found;
  }

  /** Omits empty buckets. A seek into one would step over the tombstones of all that follow it. */
  #dueBuckets(until: EpochMs): number[] {
    const hasKeys = new Uint8Array(this.#bounds.length);
    for (const [index, { keys }] of this.#shard.counters.entries)
      if (keys > 0) hasKeys[bucketOfCount(index)] = 1;
    return ownedBuckets(this.#shard.descriptor).filter((bucket) => {
      if (!hasKeys[bucket]) this.#bounds[bucket] = Number.POSITIVE_INFINITY;
      return (this.#bounds[bucket] as number) <= until;
    });
  }

  /** Goes around the buckets once, from where the last search stopped. */
  #planReads(buckets: readonly number[], until: EpochMs): BucketRead[] {
    const reads = this.#interrupted.splice(0);
    const resumed = new Set(reads.map(({ bucket }) => bucket));
    const next = Math.max(
      0,
      buckets.findIndex((bucket) => bucket >= this.#nextBucket),
    );
    const ordered = [...buckets.slice(next), ...buckets.slice(0, next)];
    for (const bucket of ordered) if (!resumed.has(bucket)) reads.push({ bucket });
    if (this.#backlogUntil === null || until < this.#overtakenAt + OVERTAKE_INTERVAL_MS)
      return reads;
    const expiresAt = (this.#backlogUntil + 1) as EpochMs;
    this.#backlogUntil = this.#overtakenAt = until;
    const overtaking = buckets.map(
      (bucket): BucketRead => ({
        bucket,
        isOvertaking: true,
        from: { ref: { bucket, database: 0, key: '' }, expiresAt },
      }),
    );
    return [...overtaking, ...reads];
  }

  #findInOverlay(search: Search, minRemaining: number): void {
    const { until, earliest } = search;
    for (const cachedKey of this.#dirty) {
      const expiresAt = earliestExpiry(cachedKey.meta);
      if (expiresAt === null) continue;
      earliest[cachedKey.bucket] = Math.min(earliest[cachedKey.bucket] as number, expiresAt);
      if (expiresAt > until || search.remaining <= minRemaining) continue;
      addFound(search, { ref: toKeyRef(cachedKey), expiresAt });
    }
  }

  async #findInStore(iterator: StoreIterator, search: Search): Promise<void> {
    const { reads, rereads, earliest } = search;
    while (search.remaining > 0) {
      const read = reads.shift() ?? (search.activeReads === 1 ? rereads.shift() : undefined);
      if (read === undefined) break;
      const { bucket } = read;
      if (read.from === undefined) this.#nextBucket = bucket + 1;
      const from = await this.#findInBucket(iterator, read, search);
      // The bucket may have left the shard during the search.
      if (this.#shard.prefixForBucket(bucket) === 0) continue;
      if (from !== null) this.#interrupted.push({ bucket, from });
      if (read.from === undefined) this.#bounds[bucket] = earliest[bucket] as number;
    }
    search.activeReads--;
  }

  /** Returns the first expired key that the search had no room for, if any. */
  async #findInBucket(
    iterator: StoreIterator,
    { bucket, from, isOvertaking }: BucketRead,
    search: Search,
  ): Promise<ExpiredKey | null> {
    const storagePrefix = this.#shard.prefixForBucket(bucket);
    if (storagePrefix === 0) return null;
    const table = tableStart(storagePrefix, bucket, TABLE_CODES.expiryIndex);
    // The bound skips the tombstones of keys that expired earlier.
    const time = from?.expiresAt ?? Math.min(this.#bounds[bucket] as number, search.until);
    iterator.seek(
      expiryKey(storagePrefix, bucket, time, from?.ref.database ?? 0, from?.ref.key ?? ''),
    );
    let pageRecords = isOvertaking ? MIN_PAGE_RECORDS : this.#pageRecords;
    for (let visited = 0; ; ) {
      const share = Math.ceil(search.count / search.activeReads);
      const pairs = await iterator.next(Math.min(pageRecords, share));
      if (pairs.length === 0) return null;
      for (const [key, stored] of pairs) {
        pageRecords = Math.min(MIN_PAGE_RECORDS + 2 * visited++, MAX_PAGE_RECORDS);
        if (!isOvertaking) this.#pageRecords = pageRecords;
        if (!table.equals(key.subarray(0, table.length))) return null;
        const record = decodeExpiryRecord(this.#shard, bucket, asBuffer(key), stored);
        if (!this.#isLive(record)) continue;
        search.earliest[bucket] = Math.min(search.earliest[bucket] as number, record.expiresAt);
        if (record.expiresAt > search.until) return null;
        if (search.remaining <= 0) return record;
        addFound(search, record);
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

function addFound(search: Search, expired: ExpiredKey): void {
  const { database, key } = expired.ref;
  const id = mapKey(`${database}:${key}`);
  if (!search.found.has(id)) search.remaining -= weightOf(key);
  search.found.set(id, expired);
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
