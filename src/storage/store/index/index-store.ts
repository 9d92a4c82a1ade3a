/**
 * The secondary indexes of a node's store. Each replica derives its indexes from its own keys, so
 * neither the log nor apply knows of them.
 *
 * A flush only writes a marker for each changed key that an index covers, in the same batch as the key.
 * The `Indexer` later turns markers into runs. A flush therefore neither reads nor analyzes
 * a document, and no document can delay it or make it fail. After every batch, this invariant holds:
 *
 * > In each bucket that an index maintains, every covered key is correctly indexed, has a marker, or lies
 * > beyond the backfill's cursor. A key is in at most one run, not counting deleted documents. A key
 * > that does not exist is correctly indexed if it is in none.
 *
 * @see docs/internals/indexes.md
 */

import type { IndexStats } from '../../../api/search.js';
import {
  type BucketRange,
  contains,
  type Descriptor,
  type Span,
} from '../../../shard/descriptor.js';
import type { StoragePrefix } from '../../../shard/ids.js';
import type { PointReader } from '../read/point-reader.js';
import type { ShardState } from '../types.js';
import { BlockCache } from './block-cache.js';
import { prefixRecords } from './encoding.js';
import { IndexView, type Part } from './index-view.js';
import { Indexer, type IndexerContext } from './indexer.js';
import { listSegments, readSegment, type Segment, type SegmentContext } from './segment.js';
import type { SegmentTable } from './segment-table.js';
import { liveShare } from './stored-run.js';
import type { Analyzer, IndexDefinition, IndexId, IndexLimits } from './types.js';

interface IndexContext extends Omit<IndexerContext, 'analyzer' | 'blockCache' | 'segmentContext'> {
  readonly points: PointReader;
}

/** How much a query on one segment has to analyze itself. */
export interface Backlog {
  readonly indexId: IndexId;
  readonly storagePrefix: StoragePrefix;
  /** The weight of the dirty and the marked documents, without those that the indexer has set aside. */
  readonly bytes: number;
  /** Rises whenever the indexer makes progress. */
  readonly indexedKeys: number;
}

export class IndexStore {
  /** Called when a query names an index that is not in `definitions`. */
  onUnknownIndex: (() => void) | null = null;
  readonly limits: IndexLimits;
  readonly blockCache = new BlockCache();
  readonly #context: IndexContext;
  readonly #table: SegmentTable;
  readonly #segmentContext: SegmentContext;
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
    const { points, store } = context;
    const { blockCache } = this;
    const segmentContext: SegmentContext = {
      read(storeKey) {
        const stored = points.tryGet(storeKey);
        if (stored !== undefined) return stored ?? undefined;
        return store.getMany([storeKey]).then(([value]) => value);
      },
      cache: blockCache,
      onDamage: () => this.wake(),
    };
    this.#segmentContext = segmentContext;
    this.#indexer = analyzer
      ? new Indexer({ ...context, analyzer, blockCache, segmentContext }, table, onStep)
      : null;
  }

  /** While disabled, the store starts no index, as it must not below `BLOCK_INDEX_CLUSTER_VERSION`. */
  setEnabled(isEnabled: boolean): void {
    if (this.#indexer === null || this.#indexer.isEnabled === isEnabled) return;
    this.#indexer.isEnabled = isEnabled;
    this.wake();
  }

  /** Estimates the memory of the marks, the runs' headers and the indexer's work, in bytes. */
  get memoryBytes(): number {
    let bytes = this.#indexer?.memoryBytes ?? 0;
    for (const { markBytes, runs } of this.#table.all)
      bytes += runs.reduce((sum, { stored }) => sum + stored.memoryBytes, markBytes);
    return bytes;
  }

  /** The indexes that this node maintains, including those that it has found in its store or in a snapshot. */
  get definitions(): ReadonlyMap<IndexId, IndexDefinition> {
    return this.#table.definitions;
  }

  /** How often damage has made a segment start over, since the node started. */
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
      if (segment === undefined) continue;
      let [own, all] = [0, 0];
      for (const [bucket, progress] of segment.progress.entries()) {
        if (progress === null) continue;
        all += progress.documents + progress.failures;
        if (!contains(range, bucket)) continue;
        own += progress.documents + progress.failures;
        stats.documents += progress.documents;
        stats.failures += progress.failures;
        stats.readyBuckets += Number(segment.isReady(bucket));
        stats.pendingKeys += segment.markCounts[bucket] as number;
      }
      // Shards that were split from one another share their runs.
      const share = all === 0 ? 0 : own / all;
      for (const state of segment.runs) {
        const { bytes, postings } = state.stored.run.header;
        stats.bytes += Math.round(share * bytes);
        stats.postings += Math.round(share * liveShare(state) * postings);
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

  /** Empty while the disk is low. Marks may then wait for space, and the writes that remain must free it. */
  get backlogs(): Backlog[] {
    if (this.isDiskLow) return [];
    const now = this.#context.clock.monotonic();
    return this.#table.all.map((segment) => ({
      indexId: segment.keys.indexId,
      storagePrefix: segment.keys.storagePrefix,
      bytes: segment.backlogBytes(now),
      indexedKeys: segment.indexedKeys,
    }));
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
  openView(state: ShardState, id: IndexId, buckets: BucketRange): IndexView | null {
    const shard = this.#context.replicas.shards.get(state.descriptor.shard);
    const parts = this.#readyParts(state, id, buckets);
    if (shard === undefined || parts === null) return null;
    return new IndexView(shard, buckets, parts, () => this.wake());
  }

  #readyParts({ descriptor }: ShardState, id: IndexId, buckets: BucketRange): Part[] | null {
    const parts: Part[] = [];
    for (const span of descriptor.spans) {
      const first = Math.max(span.range.first, buckets.first);
      const last = Math.min(span.range.last, buckets.last);
      if (first > last) continue;
      const segment = this.#table.find(span.storagePrefix, id);
      if (segment === undefined || segment.unloaded !== null) return null;
      if (segment.markWeight > this.limits.delayQueriesBytes) return null;
      for (let bucket = first; bucket <= last; bucket++) if (!segment.isReady(bucket)) return null;
      parts.push({ segment, range: { first, last }, runs: segment.runs });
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

  /** Reads the state of the spans' indexes. A replica must not flush a key before this has finished. */
  async load(spans: readonly Span[]): Promise<void> {
    const { store } = this.#context;
    const table = this.#table;
    for (const { storagePrefix } of spans) {
      if (table.loadedPrefixes.has(storagePrefix)) continue;
      const found = [];
      for await (const keys of listSegments(store, prefixRecords(storagePrefix)))
        found.push({ keys, segment: await readSegment(keys, this.#segmentContext) });
      // Only now, since a failed read makes the caller try again.
      table.loadedPrefixes.add(storagePrefix);
      for (const { keys, segment } of found) {
        if (segment === null) {
          table.garbage.push(keys);
          table.unrevoked.add(keys);
          continue;
        }
        // Without its manifest, flushes cannot mark its keys. So it must not look intact after a restart.
        if (segment.state === 'damaged') table.unrevoked.add(keys);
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
