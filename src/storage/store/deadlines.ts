/**
 * Deadlines of one replica: which keys are due, and from when on it is worth asking. Table `x` of
 * the store says what was due as of the last flush; dirty rows say the rest. A lower bound per
 * bucket is kept in memory, so that asking costs a read only for buckets where something may be
 * due.
 */
import type { EpochMs } from '../../common/ids.js';
import type { StoreIterator, StoreSnapshot } from '../engine/ordered-store.js';
import { checkedDeadline, DeadlineStream, type DueKey } from './deadline-stream.js';
import { Heap } from './heap.js';
import { TABLE_CODES, tableStart } from './keys.js';
import { dueOf } from './row-codec.js';
import type { HeadRow } from './rows.js';
import { RunReader } from './run-reader.js';
import { bucketsOf, iterateShard } from './shard-iterator.js';
import type { ShardRows } from './shard-rows.js';
import type { Place } from './types.js';

/** Rows that are read of a bucket first, of `count` that come from all of them. */
const firstPage = (count: number, buckets: number): number =>
  // As many again may have gone since the last search, and twice an even share is mostly enough.
  Math.min(Math.max(4, Math.ceil((4 * count) / buckets)), 64);

export class Deadlines {
  private readonly shard: ShardRows;
  /** No key of the bucket is due before; Infinity: none has a deadline. */
  private readonly bounds = new Float64Array(256).fill(Number.POSITIVE_INFINITY);
  /** Bounds set by puts and merges since a search began; what it found must not raise them. */
  private recent: Float64Array | null = null;
  private readonly dirty = new Set<HeadRow>();
  private searching: Promise<unknown> = Promise.resolve();

  constructor(shard: ShardRows) {
    this.shard = shard;
  }

  onPut(row: HeadRow, deadline: EpochMs | null): void {
    if (deadline === null) {
      this.dirty.delete(row);
      return;
    }
    this.dirty.add(row);
    this.lower(row.bucket, deadline);
  }

  private lower(bucket: number, deadline: number): void {
    if (deadline < (this.bounds[bucket] as number)) this.bounds[bucket] = deadline;
    if (this.recent && deadline < (this.recent[bucket] as number)) this.recent[bucket] = deadline;
  }

  onClean(row: HeadRow): void {
    this.dirty.delete(row);
  }

  /** Of a bucket and those behind it; `to` null: somebody else looks after them. */
  handOver(to: Deadlines | null, at: number): void {
    for (let bucket = at; bucket < this.bounds.length; bucket++) {
      to?.lower(bucket, this.bounds[bucket] as number);
    }
    this.bounds.fill(Number.POSITIVE_INFINITY, at);
    for (const row of this.dirty) {
      if (row.bucket < at) continue;
      this.dirty.delete(row);
      to?.dirty.add(row);
    }
  }

  next(): EpochMs | null {
    let least = Number.POSITIVE_INFINITY;
    for (const bound of this.bounds) if (bound < least) least = bound;
    return least === Number.POSITIVE_INFINITY ? null : (least as EpochMs);
  }

  /** Finds the bounds of what the store holds; once, when the replica is opened. */
  async open(): Promise<void> {
    await this.withIterator(async (iterator) => {
      const reader = new RunReader(iterator, 1);
      for (const bucket of bucketsOf(this.shard.descriptor)) {
        const { shard, bounds } = this;
        const first = await reader.first(tableStart(shard.spaceOf(bucket), bucket, TABLE_CODES.x));
        if (first === null) continue;
        const { deadline } = checkedDeadline(shard, bucket, ...first);
        bounds[bucket] = Math.min(bounds[bucket] as number, deadline);
      }
    });
  }

  /** One search at a time: two would disturb each other's bounds. */
  due(until: EpochMs, count: number): Promise<readonly DueKey[]> {
    const search = this.searching.then(() => this.search(until, count));
    this.searching = search.catch(() => undefined);
    return search;
  }

  private async search(until: EpochMs, count: number): Promise<readonly DueKey[]> {
    const buckets = bucketsOf(this.shard.descriptor).filter(
      (bucket) => (this.bounds[bucket] as number) <= until,
    );
    if (buckets.length === 0) return [];
    const recent = new Float64Array(256).fill(Number.POSITIVE_INFINITY);
    this.recent = recent;
    const least = new Float64Array(256).fill(Number.POSITIVE_INFINITY);
    const found = this.dueInOverlay(until, least);
    try {
      await this.withIterator(async (iterator) => {
        await this.dueInStore(iterator, buckets, until, count, found, least);
      });
    } finally {
      this.recent = null;
    }
    for (const bucket of buckets) {
      // It left while we searched.
      if (this.shard.spaceOf(bucket) === 0) continue;
      this.bounds[bucket] = Math.min(least[bucket] as number, recent[bucket] as number);
    }
    found.sort((a, b) => a.deadline - b.deadline);
    return withoutTwins(found).slice(0, count);
  }

  private dueInOverlay(until: EpochMs, least: Float64Array): DueKey[] {
    const found: DueKey[] = [];
    for (const row of this.dirty) {
      const deadline = dueOf(row.header);
      if (deadline === null) continue;
      least[row.bucket] = Math.min(least[row.bucket] as number, deadline);
      if (deadline <= until) found.push({ place: placeOf(row), deadline });
    }
    return found;
  }

  /** The earliest live rows of the store, at most `count`; also how far the bounds may rise. */
  private async dueInStore(
    iterator: StoreIterator,
    buckets: readonly number[],
    until: EpochMs,
    count: number,
    found: DueKey[],
    least: Float64Array,
  ): Promise<void> {
    const streams: DeadlineStream[] = [];
    for (const bucket of buckets) {
      const from = this.bounds[bucket] as number;
      const stream = new DeadlineStream(this.shard, iterator, bucket, from);
      await stream.read(firstPage(count, buckets.length));
      if (stream.head === undefined) continue;
      least[bucket] = Math.min(least[bucket] as number, stream.head.deadline);
      streams.push(stream);
    }
    const heap = new Heap(isEarlier, streams);
    for (let taken = 0; taken < count; taken++) {
      const stream = heap.pop();
      if (stream?.head === undefined || stream.head.deadline > until) return;
      found.push(stream.head);
      const reading = stream.advance();
      if (reading !== undefined) await reading;
      if (stream.head !== undefined) heap.push(stream);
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

const isEarlier = (a: DeadlineStream, b: DeadlineStream): boolean =>
  (a.head as DueKey).deadline < (b.head as DueKey).deadline;

/** A row flushed while we searched may have been found in the overlay and in the store. */
function withoutTwins(found: readonly DueKey[]): DueKey[] {
  const seen = new Set<string>();
  return found.filter(({ place }) => {
    const name = `${place.database}:${place.key}`;
    return seen.has(name) ? false : seen.add(name);
  });
}

const placeOf = (row: HeadRow): Place => ({
  bucket: row.bucket,
  database: row.database,
  key: row.key,
});
