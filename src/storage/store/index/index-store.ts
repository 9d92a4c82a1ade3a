/**
 * The secondary indexes of a node's store. Each replica derives its indexes from its own keys, so
 * neither the log nor apply knows of them.
 *
 * A flush only writes a marker for each changed key that an index covers, in the same batch as the key.
 * The `Indexer` later turns markers into rows and postings. A flush therefore neither reads nor analyzes
 * a document, and no document can delay it or make it fail. After every batch, this invariant holds:
 *
 * > In each bucket that an index maintains, every covered key has a correct row, has a marker, or lies
 * > beyond the backfill's cursor. The correct row of a deleted key is none. The postings are exactly
 * > those that the rows list.
 *
 * @see docs/internals/indexes.md
 */

import type { IndexStats } from '../../../api/search.js';
import type { BucketRange, Descriptor, Span } from '../../../shard/descriptor.js';
import type { StoragePrefix } from '../../../shard/ids.js';
import type { ShardState } from '../types.js';
import { prefixRecords, type SegmentKeys } from './encoding.js';
import { IndexView, type Part, type ViewKind } from './index-view.js';
import { Indexer, type IndexerContext } from './indexer.js';
import { PendingRowCache } from './pending-row-cache.js';
import { listSegments, readSegment, type Segment } from './segment.js';
import type { SegmentTable } from './segment-table.js';
import type { Analyzer, IndexDefinition, IndexId, IndexLimits } from './types.js';

type IndexContext = Omit<IndexerContext, 'analyzer' | 'pendingRows'>;

export class IndexStore {
  /** Called when a query names an index that is not in `definitions`. */
  onUnknownIndex: (() => void) | null = null;
  readonly limits: IndexLimits;
  readonly pendingRows = new PendingRowCache();
  readonly #context: IndexContext;
  readonly #table: SegmentTable;
  /** Null without an analyzer. */
  readonly #indexer: Indexer | null;
  readonly #stepListeners = new Set<() => void>();
  #isStarted = false;

  constructor(context: IndexContext, table: SegmentTable, analyzer: Analyzer | undefined) {
    this.#context = context;
    this.limits = context.limits;
    this.#table = table;
    const onStep = (): void => {
      for (const listener of this.#stepListeners) listener();
    };
    this.#indexer = analyzer
      ? new Indexer({ ...context, analyzer, pendingRows: this.pendingRows }, table, onStep)
      : null;
  }

  /** The indexes that this node maintains, including those that it has found in its store or in a snapshot. */
  get definitions(): ReadonlyMap<IndexId, IndexDefinition> {
    return this.#table.definitions;
  }

  /** How often damage has made a bucket's index start over, since the node started. */
  get repairs(): number {
    return this.#indexer?.repairs ?? 0;
  }

  /** Whether backfills are paused because the disk is nearly full. */
  get isWaitingForSpace(): boolean {
    return !this.#context.disk.hasAmpleSpace;
  }

  get isDiskLow(): boolean {
    return this.#context.disk.level !== 'ok';
  }

  /** Whether open views keep a full disk from being compacted. New ones should then wait. */
  get isWaitingForViews(): boolean {
    return this.isDiskLow && this.#context.reclaimer.isWaitingForReaders;
  }

  /** About how many keys a view of the replica would have to list as pending. */
  estimatePending({ descriptor }: ShardState, id: IndexId): number {
    const keys = this.#context.replicas.shards.get(descriptor.shard)?.keys;
    let count = (keys?.dirty.length ?? 0) + (keys?.flushing.length ?? 0);
    for (const { storagePrefix } of descriptor.spans)
      count += this.#table.find(storagePrefix, id)?.marks.size ?? 0;
    return count;
  }

  /** Builds an index in the background, in all present and future replicas. Idempotent. */
  add(definition: IndexDefinition): void {
    if (this.#table.definitions.has(definition.id)) return;
    this.#table.definitions.set(definition.id, definition);
    this.wake();
  }

  /** Deletes an index in the background. Idempotent. */
  drop(id: IndexId): void {
    if (this.#table.definitions.delete(id)) this.wake();
  }

  /** The state of an index in one replica. The counts do not reflect the pending keys. */
  stats({ spans }: Pick<Descriptor, 'spans'>, id: IndexId): IndexStats {
    const stats = {
      documents: 0,
      failures: 0,
      postings: 0,
      bytes: 0,
      buckets: 0,
      readyBuckets: 0,
      pendingKeys: 0,
    };
    for (const { storagePrefix, range } of spans) {
      stats.buckets += range.last - range.first + 1;
      const segment = this.#table.find(storagePrefix, id);
      for (let bucket = range.first; segment !== undefined && bucket <= range.last; bucket++) {
        const progress = segment.progress[bucket];
        if (progress === undefined) continue;
        stats.documents += progress.documents;
        stats.failures += progress.failures;
        stats.postings += progress.postings;
        stats.bytes += progress.bytes;
        stats.readyBuckets += Number(segment.isReady(bucket));
        stats.pendingKeys += segment.markCounts[bucket] as number;
      }
    }
    return stats;
  }

  /** The size of all indexes of one replica, in bytes. */
  bytes(descriptor: Pick<Descriptor, 'spans'>): number {
    let bytes = 0;
    for (const id of this.definitions.keys()) bytes += this.stats(descriptor, id).bytes;
    return bytes;
  }

  /** The work that waits for the indexer in each segment, and a count that rises whenever it does some. */
  get backlogs(): (Pick<SegmentKeys, 'indexId' | 'storagePrefix'> & {
    bytes: number;
    indexedKeys: number;
  })[] {
    // Marks then wait for disk space, and the writes that remain are needed to free it.
    if (this.isDiskLow) return [];
    return this.#table.all.map(
      ({ keys: { indexId, storagePrefix }, backlogBytes, indexedKeys }) => ({
        indexId,
        storagePrefix,
        bytes: backlogBytes,
        indexedKeys,
      }),
    );
  }

  /** Calls `listener` after each of the indexer's steps. */
  onStep(listener: () => void): void {
    this.#stepListeners.add(listener);
  }

  /** Whether the index is complete in all of the replica's `buckets`, and has few enough marked keys. */
  isReady(state: ShardState, id: IndexId, buckets: BucketRange): boolean {
    return this.#readyParts(state, id, buckets) !== null;
  }

  /** Returns null unless `isReady`. The caller must close the view. */
  openView(
    state: ShardState,
    id: IndexId,
    buckets: BucketRange,
    kind: ViewKind = 'ordinary',
  ): IndexView | null {
    const shard = this.#context.replicas.shards.get(state.descriptor.shard);
    const parts = this.#readyParts(state, id, buckets);
    if (shard === undefined || parts === null) return null;
    return new IndexView(shard, buckets, parts, kind, this.limits, (segment, bucket) =>
      this.repair(segment, bucket),
    );
  }

  #readyParts({ descriptor }: ShardState, id: IndexId, buckets: BucketRange): Part[] | null {
    const parts: Part[] = [];
    for (const span of descriptor.spans) {
      const first = Math.max(span.range.first, buckets.first);
      const last = Math.min(span.range.last, buckets.last);
      if (first > last) continue;
      const segment = this.#table.find(span.storagePrefix, id);
      if (segment === undefined || segment.unloaded !== null) return null;
      if (segment.backlogBytes > this.limits.delayQueriesBytes) return null;
      for (let bucket = first; bucket <= last; bucket++) if (!segment.isReady(bucket)) return null;
      parts.push({ segment, range: { first, last }, generation: segment.generation });
    }
    return parts.sort((a, b) => a.range.first - b.range.first);
  }

  /** Resolves once `isDone` holds, which is tested after each of the indexer's steps, or after the timeout. */
  waitUntil(isDone: () => boolean, timeoutMs: number): Promise<void> {
    this.wake();
    return new Promise((resolve) => {
      const finish = (): void => {
        timer.cancel();
        this.#stepListeners.delete(listener);
        resolve();
      };
      const listener = (): void => void (isDone() && finish());
      const timer = this.#context.clock.after(timeoutMs, finish);
      this.#stepListeners.add(listener);
    });
  }

  // For the other components of the store.

  segment(storagePrefix: StoragePrefix, id: IndexId): Segment | undefined {
    return this.#table.find(storagePrefix, id);
  }

  /** Makes the indexer rebuild a bucket's part of an index from the keys. Queries wait meanwhile. */
  repair(segment: Segment, bucket: number): void {
    segment.damaged.add(bucket);
    this.wake();
  }

  /** Reads the state of the spans' indexes. A replica must not flush a key before this has finished. */
  async load(spans: readonly Span[]): Promise<void> {
    const { store } = this.#context;
    const table = this.#table;
    for (const { storagePrefix } of spans) {
      if (table.loadedPrefixes.has(storagePrefix)) continue;
      const found = [];
      for await (const keys of listSegments(store, prefixRecords(storagePrefix)))
        found.push({ keys, segment: await readSegment(store, keys) });
      // Only now, since a failed read makes the caller try again.
      table.loadedPrefixes.add(storagePrefix);
      for (const { keys, segment } of found) {
        if (segment === null) {
          table.garbage.push(keys);
          continue;
        }
        segment.unloaded = { cursor: null, needsAnotherPass: false, hasOverflowed: false };
        table.add(segment);
        if (!table.definitions.has(keys.indexId))
          table.definitions.set(keys.indexId, segment.definition);
      }
    }
  }

  /** Lets the indexer run. Until a starting node has installed its snapshots, they would look unowned. */
  start(): void {
    this.#isStarted = true;
    this.wake();
  }

  stop(): void {
    this.#indexer?.stop();
  }

  /** Call after a flush, and after a replica has been added or removed. */
  wake(): void {
    if (this.#isStarted) this.#indexer?.wake();
  }

  /** See `Indexer.deleteOrphans`. */
  deleteOrphans(): void {
    if (this.#isStarted) this.#indexer?.deleteOrphans();
  }
}
