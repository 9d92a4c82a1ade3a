/**
 * Finds a replica's expired keys. Table `expiryIndex` indexes expiry times as of the last flush, and dirty
 * keys cover later changes. An in-memory lower bound per bucket avoids reading buckets in which
 * nothing can have expired. Searches rely on that bound too, so a bound that is too high would make them
 * count expired keys.
 */

import { asBuffer, type ByteKey } from '../../common/bytes.js';
import { mapKey } from '../../common/map-key.js';
import type { EpochMs } from '../../common/time.js';
import { limitShare } from '../../shard/descriptor.js';
import { BUCKETS } from '../../shard/slot.js';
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
/** Buckets that the node reads at once. One by one, a busy node takes seconds to visit them all. */
const CONCURRENT_READS = 4;
/**
 * A search that has found `ENOUGH_KEYS` reads no more buckets than this, and the next one continues.
 * Clients keep writing during each read, so reading them all would let the backlog grow meanwhile.
 * Both limits are for the whole keyspace, and each shard gets its share.
 */
const BUCKETS_PER_SEARCH = BUCKETS / 4;
const ENOUGH_KEYS = 2048;
/** How long a backlog must last before `#overtaking` is used, which first reads every bucket. */
const OVERTAKE_AFTER_MS = 500;

/** A long name counts as several keys or fields, which bounds the memory of searches and purges. */
export const weightOf = (name: ByteKey): number => 1 + Math.floor(name.length / 256);

/** Visits the buckets in turn, over many searches, for the keys that expire at `from` or later. */
class Sweep {
  readonly from: number;
  /** Lower bound on the expiry times in each bucket; Infinity if no key expires. */
  readonly bounds: Float64Array;
  /**
   * By bucket, the earliest expiry that the running search has seen, or that has been put since it
   * began. It becomes the bound of a bucket that is read from its start.
   */
  readonly earliest = new Float64Array(BUCKETS);
  /** The buckets that wait to be read. */
  readonly queue: number[] = [];
  /** By bucket, the store key at which a read was interrupted. Starting over would repeat its records. */
  readonly resumeAt = new Map<number, Buffer>();
  /** Records to request per read. Adapts to the number that the last bucket needed. */
  pageRecords = MIN_PAGE_RECORDS;
  /** The buckets that the running search has read. */
  bucketsRead = 0;

  constructor(from: number, bounds: Float64Array) {
    this.from = from;
    this.bounds = bounds.map((bound) => Math.max(bound, from));
  }

  reduceBound(bucket: number, expiresAt: number): void {
    const bound = Math.max(expiresAt, this.from);
    if (bound < (this.bounds[bucket] as number)) this.bounds[bucket] = bound;
    this.observeExpiry(bucket, bound);
  }

  observeExpiry(bucket: number, expiresAt: number): void {
    if (expiresAt < (this.earliest[bucket] as number)) this.earliest[bucket] = expiresAt;
  }
}

interface Search {
  readonly until: EpochMs;
  /** By database and name. A key flushed during the search may be in both the overlay and the store. */
  readonly found: Map<string, ExpiredKey>;
  /** How many more keys are wanted, not counting those that reads in progress may return. */
  remaining: number;
}

export class ExpiryIndex {
  readonly #shard: ShardAccess;
  readonly #fullSweep = new Sweep(0, new Float64Array(BUCKETS).fill(Infinity));
  /** Covers the keys that expire after a backlog began, so that they need not wait for its end. */
  #overtaking: Sweep | null = null;
  /** The `until` of the last search, up to which the backlog is known to have lasted. */
  #lastUntil = 0;
  readonly #dirty = new Set<CachedKey>();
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
    this.#reduceBound(cachedKey.bucket, expiresAt);
  }

  #reduceBound(bucket: number, expiresAt: number): void {
    this.#fullSweep.reduceBound(bucket, expiresAt);
    this.#overtaking?.reduceBound(bucket, expiresAt);
  }

  onClean(cachedKey: CachedKey): void {
    this.#dirty.delete(cachedKey);
  }

  /** Moves the state of `firstBucket` and above to `to`, or discards it if `to` is null. */
  transferTo(to: ExpiryIndex | null, firstBucket: number): void {
    for (let bucket = firstBucket; to !== null && bucket < BUCKETS; bucket++) {
      to.#reduceBound(bucket, this.#fullSweep.bounds[bucket] as number);
    }
    this.#fullSweep.bounds.fill(Number.POSITIVE_INFINITY, firstBucket);
    this.#fullSweep.resumeAt.clear();
    this.#overtaking = null;
    for (const cachedKey of this.#dirty) {
      if (cachedKey.bucket < firstBucket) continue;
      this.#dirty.delete(cachedKey);
      if (to !== null) to.#dirty.add(cachedKey);
    }
  }

  next(): EpochMs | null {
    let earliest = Number.POSITIVE_INFINITY;
    for (const bound of this.#fullSweep.bounds) if (bound < earliest) earliest = bound;
    return earliest === Number.POSITIVE_INFINITY ? null : (earliest as EpochMs);
  }

  /** By bucket, a time before which none of the current keys or hash fields expires. */
  copyBounds(): Float64Array {
    return this.#fullSweep.bounds.slice();
  }

  /** Initializes the bounds from the store when the replica is opened. */
  async open(): Promise<void> {
    const shard = this.#shard;
    const bounds = this.#fullSweep.bounds;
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
    const search: Search = { until, found: new Map(), remaining: count };
    if (this.#overtaking !== null && this.#lastUntil >= this.#overtaking.from + OVERTAKE_AFTER_MS) {
      const backlogShare = Math.floor(count / 2);
      search.remaining -= backlogShare;
      await this.#advance(this.#overtaking, search);
      search.remaining += backlogShare;
    }
    await this.#advance(this.#fullSweep, search);
    this.#lastUntil = until;
    if (search.remaining > 0) this.#overtaking = null;
    else this.#overtaking ??= new Sweep(Math.floor(until) + 1, this.#fullSweep.bounds);
    return [...search.found.values()].sort((a, b) => a.expiresAt - b.expiresAt);
  }

  /** Continues a sweep until the search has enough keys, or every due bucket has been read. */
  async #advance(sweep: Sweep, search: Search): Promise<void> {
    if (!this.#queueDueBuckets(sweep, search.until)) return;
    sweep.earliest.fill(Infinity);
    sweep.bucketsRead = 0;
    const dirty = this.#findInOverlay(sweep, search);
    // Keys that expire before they are flushed must not starve the stored ones.
    const storedShare = Math.floor(search.remaining / 4);
    for (const expired of dirty) if (search.remaining > storedShare) addFound(search, expired);
    const readers = limitShare(CONCURRENT_READS, this.#shard.descriptor.range, 0);
    const outcomes = await Promise.allSettled(
      Array.from({ length: readers }, () => this.#readQueuedBuckets(sweep, search)),
    );
    for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason;
    for (const expired of dirty) if (search.remaining > 0) addFound(search, expired);
  }

  /** Returns whether any bucket is due. */
  #queueDueBuckets({ bounds, queue }: Sweep, until: EpochMs): boolean {
    const hasKeys = new Uint8Array(BUCKETS);
    for (const [index, { keys }] of this.#shard.counters.entries)
      if (keys > 0) hasKeys[bucketOfCount(index)] = 1;
    const due = ownedBuckets(this.#shard.descriptor).filter((bucket) => {
      // A seek into an empty bucket would step over the tombstones of all that follow it.
      if (!hasKeys[bucket]) bounds[bucket] = Infinity;
      return (bounds[bucket] as number) <= until;
    });
    const queued = new Set(queue);
    queue.push(...due.filter((bucket) => !queued.has(bucket)));
    return due.length > 0;
  }

  #findInOverlay(sweep: Sweep, { until, remaining }: Search): ExpiredKey[] {
    const found: ExpiredKey[] = [];
    for (const cachedKey of this.#dirty) {
      const expiresAt = earliestExpiry(cachedKey.meta);
      if (expiresAt === null || expiresAt < sweep.from) continue;
      sweep.observeExpiry(cachedKey.bucket, expiresAt);
      if (expiresAt <= until && found.length < remaining)
        found.push({ ref: toKeyRef(cachedKey), expiresAt });
    }
    return found;
  }

  async #readQueuedBuckets(sweep: Sweep, search: Search): Promise<void> {
    const shard = this.#shard;
    const { bounds, queue, resumeAt } = sweep;
    const maxBuckets = limitShare(BUCKETS_PER_SEARCH, shard.descriptor.range, 0);
    const enoughKeys = limitShare(ENOUGH_KEYS, shard.descriptor.range);
    while (search.remaining > 0 && queue.length > 0 && !shard.detached) {
      if (sweep.bucketsRead >= maxBuckets && search.found.size >= enoughKeys) return;
      const bucket = queue.shift() as number;
      const resumeKey = resumeAt.get(bucket);
      resumeAt.delete(bucket);
      const prefix = shard.prefixForBucket(bucket);
      const bound = bounds[bucket] as number;
      if (prefix === 0 || bound > search.until) continue;
      sweep.bucketsRead++;
      // The bound skips the tombstones of keys that expired earlier.
      const gte = resumeKey ?? expiryKey(prefix, bucket, bound, 0, '');
      const lt = tableStart(prefix, bucket, TABLE_CODES.expiryIndex + 1);
      const iterator = shard.context.store.iterate({ gte, lt, readAheadBytes: MAX_PAGE_BYTES });
      const next = await this.#readBucket(iterator, bucket, sweep, search).finally(() =>
        iterator.close(),
      );
      // The bucket may have left the shard during the read.
      if (shard.prefixForBucket(bucket) !== prefix) continue;
      if (resumeKey === undefined) bounds[bucket] = sweep.earliest[bucket] as number;
      if (next !== null) {
        resumeAt.set(bucket, next);
        queue.unshift(bucket);
      } else if (resumeKey !== undefined) {
        // The keys before the resumed read may not have been purged.
        queue.push(bucket);
      }
    }
  }

  /** Returns the store key to resume at if the search is full, or null if the bucket is done. */
  async #readBucket(
    iterator: StoreIterator,
    bucket: number,
    sweep: Sweep,
    search: Search,
  ): Promise<Buffer | null> {
    let [visited, stale] = [0, 0];
    for (;;) {
      // Records are costly to read, so concurrent reads do not ask for more than is wanted in total.
      const reserved = Math.min(sweep.pageRecords, search.remaining);
      search.remaining -= reserved;
      const pairs = await iterator.next(reserved + Math.min(stale, MAX_PAGE_RECORDS));
      search.remaining += reserved;
      if (pairs.length === 0) return null;
      for (const [key, stored] of pairs) {
        sweep.pageRecords = Math.min(MIN_PAGE_RECORDS + 2 * visited++, MAX_PAGE_RECORDS);
        const record = decodeExpiryRecord(this.#shard, bucket, asBuffer(key), stored);
        if (this.#isLive(record)) {
          sweep.observeExpiry(bucket, record.expiresAt);
          if (record.expiresAt > search.until) return null;
          addFound(search, record);
        } else stale++;
        if (search.remaining > 0) continue;
        sweep.observeExpiry(bucket, record.expiresAt);
        return Buffer.concat([key, Buffer.of(0)]);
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

const toKeyRef = ({ bucket, database, key }: CachedKey): KeyRef => ({ bucket, database, key });

/** @throws {RkvError} `CORRUPT` on a checksum mismatch. */
function decodeExpiryRecord(
  { context, descriptor }: ShardAccess,
  bucket: number,
  storeKey: Buffer,
  stored: Uint8Array,
): ExpiredKey {
  if (decodeRecord(storeKey, stored) === null) {
    const reason = `checksum mismatch in the expiry index of bucket ${bucket}`;
    throw reportCorruption(context, descriptor.shard, reason);
  }
  const { expiresAt, database, key } = decodeExpiryKey(storeKey);
  return { ref: { bucket, database, key }, expiresAt: expiresAt as EpochMs };
}
