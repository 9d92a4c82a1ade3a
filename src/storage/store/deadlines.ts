/**
 * Finds a replica's expired keys. Table `x` indexes expiry times as of the last flush, and dirty
 * keys cover later changes. An in-memory lower bound per bucket avoids reading buckets in which
 * nothing can have expired.
 */
import type { EpochMs } from '../../common/ids.js';
import type { StoreIterator, StoreSnapshot } from '../engine/ordered-store.js';
import type { ShardAccess } from './context.js';
import { decodeExpiryRecord, ExpiryCursor } from './deadline-stream.js';
import { Heap } from './heap.js';
import { TABLE_CODES, tableStart } from './keys.js';
import { earliestExpiry } from './row-codec.js';
import type { CachedKey } from './rows.js';
import { PrefixReader } from './run-reader.js';
import { iterateShard, ownedBuckets } from './shard-iterator.js';
import type { ExpiredKey, KeyRef } from './types.js';

/** Size of each bucket's first page when `count` keys are needed from `buckets` buckets. */
const firstPageSize = (count: number, buckets: number): number =>
  // Twice an even share is usually enough. Double that for keys deleted since the last search.
  Math.min(Math.max(4, Math.ceil((4 * count) / buckets)), 64);

export class ExpiryIndex {
  private readonly shard: ShardAccess;
  /** Lower bound on the expiry times in each bucket; Infinity if no key expires. */
  private readonly bounds = new Float64Array(256).fill(Number.POSITIVE_INFINITY);
  /**
   * Bounds set by puts and merges during a search. The search must not raise a bound above these.
   */
  private recent: Float64Array | null = null;
  private readonly dirty = new Set<CachedKey>();
  private searching: Promise<unknown> = Promise.resolve();

  constructor(shard: ShardAccess) {
    this.shard = shard;
  }

  onPut(record: CachedKey, expiresAt: EpochMs | null): void {
    if (expiresAt === null) {
      this.dirty.delete(record);
      return;
    }
    this.dirty.add(record);
    this.lowerBound(record.bucket, expiresAt);
  }

  private lowerBound(bucket: number, expiresAt: number): void {
    if (expiresAt < (this.bounds[bucket] as number)) this.bounds[bucket] = expiresAt;
    if (this.recent && expiresAt < (this.recent[bucket] as number)) this.recent[bucket] = expiresAt;
  }

  onClean(record: CachedKey): void {
    this.dirty.delete(record);
  }

  /** Moves the state of `firstBucket` and above to `to`, or discards it if `to` is null. */
  transferTo(to: ExpiryIndex | null, firstBucket: number): void {
    for (let bucket = firstBucket; bucket < this.bounds.length; bucket++) {
      to?.lowerBound(bucket, this.bounds[bucket] as number);
    }
    this.bounds.fill(Number.POSITIVE_INFINITY, firstBucket);
    for (const record of this.dirty) {
      if (record.bucket < firstBucket) continue;
      this.dirty.delete(record);
      to?.dirty.add(record);
    }
  }

  next(): EpochMs | null {
    let earliest = Number.POSITIVE_INFINITY;
    for (const bound of this.bounds) if (bound < earliest) earliest = bound;
    return earliest === Number.POSITIVE_INFINITY ? null : (earliest as EpochMs);
  }

  /** Initializes the bounds from the store when the replica is opened. */
  async open(): Promise<void> {
    await this.withIterator(async (iterator) => {
      const reader = new PrefixReader(iterator, 1);
      for (const bucket of ownedBuckets(this.shard.descriptor)) {
        const { shard, bounds } = this;
        const first = await reader.first(
          tableStart(shard.prefixForBucket(bucket), bucket, TABLE_CODES.x),
        );
        if (first === null) continue;
        const { expiresAt } = decodeExpiryRecord(shard, bucket, ...first);
        bounds[bucket] = Math.min(bounds[bucket] as number, expiresAt);
      }
    });
  }

  /** Searches are serialized because each one updates the bounds. */
  findExpired(until: EpochMs, count: number): Promise<readonly ExpiredKey[]> {
    const search = this.searching.then(() => this.search(until, count));
    this.searching = search.catch(() => undefined);
    return search;
  }

  private async search(until: EpochMs, count: number): Promise<readonly ExpiredKey[]> {
    const buckets = ownedBuckets(this.shard.descriptor).filter(
      (bucket) => (this.bounds[bucket] as number) <= until,
    );
    if (buckets.length === 0) return [];
    const recent = new Float64Array(256).fill(Number.POSITIVE_INFINITY);
    this.recent = recent;
    const earliest = new Float64Array(256).fill(Number.POSITIVE_INFINITY);
    const found = this.findInOverlay(until, earliest);
    try {
      await this.withIterator(async (iterator) => {
        await this.findInStore(iterator, buckets, until, count, found, earliest);
      });
    } finally {
      this.recent = null;
    }
    for (const bucket of buckets) {
      // The bucket left the shard during the search.
      if (this.shard.prefixForBucket(bucket) === 0) continue;
      this.bounds[bucket] = Math.min(earliest[bucket] as number, recent[bucket] as number);
    }
    found.sort((a, b) => a.expiresAt - b.expiresAt);
    return deduplicate(found).slice(0, count);
  }

  private findInOverlay(until: EpochMs, earliest: Float64Array): ExpiredKey[] {
    const found: ExpiredKey[] = [];
    for (const record of this.dirty) {
      const expiresAt = earliestExpiry(record.meta);
      if (expiresAt === null) continue;
      earliest[record.bucket] = Math.min(earliest[record.bucket] as number, expiresAt);
      if (expiresAt <= until) found.push({ ref: toKeyRef(record), expiresAt });
    }
    return found;
  }

  /**
   * Adds up to `count` expired keys from the store to `found`, and updates `earliest` per bucket.
   */
  private async findInStore(
    iterator: StoreIterator,
    buckets: readonly number[],
    until: EpochMs,
    count: number,
    found: ExpiredKey[],
    earliest: Float64Array,
  ): Promise<void> {
    const streams: ExpiryCursor[] = [];
    for (const bucket of buckets) {
      const from = this.bounds[bucket] as number;
      const stream = new ExpiryCursor(this.shard, iterator, bucket, from);
      await stream.read(firstPageSize(count, buckets.length));
      if (stream.current === undefined) continue;
      earliest[bucket] = Math.min(earliest[bucket] as number, stream.current.expiresAt);
      streams.push(stream);
    }
    const heap = new Heap(isEarlier, streams);
    for (let taken = 0; taken < count; taken++) {
      const stream = heap.pop();
      if (stream?.current === undefined || stream.current.expiresAt > until) return;
      found.push(stream.current);
      const reading = stream.advance();
      if (reading !== undefined) await reading;
      if (stream.current !== undefined) heap.push(stream);
    }
  }

  private async withIterator(work: (iterator: StoreIterator) => Promise<void>): Promise<void> {
    const snapshot: StoreSnapshot = this.shard.context.store.snapshot();
    const iterator = iterateShard(this.shard.descriptor, snapshot, {});
    try {
      await work(iterator);
    } finally {
      await iterator.close();
      await snapshot.close();
    }
  }
}

const isEarlier = (a: ExpiryCursor, b: ExpiryCursor): boolean =>
  (a.current as ExpiredKey).expiresAt < (b.current as ExpiredKey).expiresAt;

/** A key flushed during the search may be found in both the overlay and the store. */
function deduplicate(found: readonly ExpiredKey[]): ExpiredKey[] {
  const seen = new Set<string>();
  return found.filter(({ ref }) => {
    const name = `${ref.database}:${ref.key}`;
    return seen.has(name) ? false : seen.add(name);
  });
}

const toKeyRef = (record: CachedKey): KeyRef => ({
  bucket: record.bucket,
  database: record.database,
  key: record.key,
});
