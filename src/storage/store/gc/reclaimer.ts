/**
 * Reclaims disk space after large deletions. LevelDB compacts only in response to new writes, so
 * the store would not shrink after FLUSHALL or a replica removal. This module compacts such ranges
 * manually, one slice at a time because each compaction occupies a thread pool thread. A bloat
 * check at startup finds work interrupted by a restart.
 */
import type { Span } from '../../../common/shard/descriptor.js';
import type { StoreRange } from '../../engine/ordered-store.js';
import { ALL_PREFIXES } from '../encoding/keys.js';
import type { ShardStore } from '../shard-store.js';
import {
  bucketKeyRange,
  bucketsPerSlice,
  estimateStoredBytes,
  findBloatedRanges,
  MIN_RECLAIM_BYTES,
} from './bloat.js';
import type { ReaderTracker } from './reader-tracker.js';

const EMPTY_RANGE = { gte: ALL_PREFIXES.lt, lt: ALL_PREFIXES.lt };

export interface ReclaimerDeps {
  readonly readers: () => ReaderTracker;
  readonly shards: () => Iterable<ShardStore>;
  /** True while deleted collections still have stored elements. */
  readonly isCollectionGcPending: () => boolean;
  /** Writes all pending deletes to the store. */
  readonly flush: () => Promise<void>;
  /** True during shutdown. */
  readonly stopped: () => boolean;
  readonly runInBackground: (work: () => Promise<void>) => void;
}

/** A shard's largest size since its last compaction, and its range epoch at the time. */
interface PeakSize {
  readonly rangeEpoch: number;
  readonly bytes: number;
}

/** Key ranges to compact, one at a time. */
interface Job {
  readonly ranges: readonly StoreRange[];
  /** True once the deletes have reached the store. */
  flushed: boolean;
}

export class Reclaimer {
  private readonly deps: ReclaimerDeps;
  private readonly peaks = new WeakMap<ShardStore, PeakSize>();
  private readonly queue: Job[] = [];
  private running = false;
  /** LevelDB keeps replaced SSTables that a reader had open during the compaction. */
  private mayHaveObsoleteFiles = false;
  /** Storage prefixes below this await the bloat check; 0 if no check is pending. */
  private bloatCheckEnd = 0;
  diskLow = false;

  constructor(deps: ReclaimerDeps) {
    this.deps = deps;
  }

  setDiskLow(low: boolean): void {
    this.diskLow = low;
    if (!low) return;
    this.mayHaveObsoleteFiles = true;
    this.maybeCompact();
  }

  /** Checks the storage prefixes below `end` for uncompacted deletes once GC is idle. */
  scheduleBloatCheck(end: number): void {
    this.bloatCheckEnd = end;
    this.maybeCompact();
  }

  /**
   * Compacts shards that have shrunk to half their peak size. When disk space is low,
   * `MIN_RECLAIM_BYTES` of deletions is enough, so that deleting data lets the node recover. Called
   * after deletes are written and when the last reader closes.
   */
  maybeCompact(): void {
    if (this.deps.isCollectionGcPending()) return;
    this.runNext();
    for (const shard of this.deps.shards()) {
      if (shard.counters.cleared.size > 0) continue;
      const { rangeEpoch, spans } = shard.descriptor;
      const bytes = estimateStoredBytes(shard.counters.total());
      const peak = this.peaks.get(shard);
      // Data that moved to a split child was not deleted.
      const deletedBytes = peak?.rangeEpoch === rangeEpoch ? peak.bytes - bytes : 0;
      if (deletedBytes > 0 && deletedBytes < Math.max(MIN_RECLAIM_BYTES, this.diskLow ? 0 : bytes))
        continue;
      this.peaks.set(shard, { rangeEpoch, bytes });
      if (deletedBytes > 0) this.compact(spans, deletedBytes + bytes);
    }
  }

  /** Queues compaction of spans that held `bytes` before the deletions. */
  compact(spans: readonly Span[], bytes: number): void {
    if (bytes < MIN_RECLAIM_BYTES) return;
    const buckets = spans.reduce((sum, { range }) => sum + range.last - range.first + 1, 0);
    const step = bucketsPerSlice(buckets, bytes);
    const ranges: StoreRange[] = [];
    for (const { storagePrefix, range } of spans) {
      for (let first = range.first; first <= range.last; first += step) {
        ranges.push(bucketKeyRange(storagePrefix, first, Math.min(first + step, range.last + 1)));
      }
    }
    this.queue.push({ ranges, flushed: false });
    this.runNext();
  }

  /** Queues compaction of a key range, unless it is already queued. */
  compactRange(range: StoreRange): void {
    const isSame = ({ gte }: StoreRange): boolean => Buffer.compare(gte, range.gte) === 0;
    if (this.queue.some(({ ranges }) => ranges.some(isSame))) return;
    this.queue.push({ ranges: [range], flushed: false });
    this.runNext();
  }

  /** Starts the next task unless one is running. */
  private runNext(): void {
    if (this.running) return;
    const work = this.nextTask();
    if (work === null) return;
    this.running = true;
    this.deps.runInBackground(async () => {
      try {
        await work();
      } finally {
        this.running = false;
      }
      this.runNext();
    });
  }

  /**
   * A premature compaction keeps the deleted data, and nothing would trigger another. So first
   * flush the deletes (the counters run ahead of the store), then check for open readers
   * immediately before compacting.
   */
  private nextTask(): (() => Promise<void>) | null {
    const [job] = this.queue;
    if (job !== undefined && !job.flushed) {
      return async () => {
        await this.deps.flush();
        job.flushed = true;
      };
    }
    if (!this.deps.readers().isIdle) return null;
    if (job !== undefined) {
      this.queue.shift();
      this.mayHaveObsoleteFiles = true;
      return () => this.runCompaction(job);
    }
    if (this.bloatCheckEnd > 0 && this.isIdle()) return () => this.compactBloated();
    if (!this.mayHaveObsoleteFiles) return null;
    this.mayHaveObsoleteFiles = false;
    return () => this.deleteObsoleteFiles();
  }

  /** True if no GC is running and no reader is open. */
  private isIdle(): boolean {
    const { readers, shards, isCollectionGcPending, stopped } = this.deps;
    if (stopped() || isCollectionGcPending() || !readers().isIdle) return false;
    for (const shard of shards()) if (shard.counters.cleared.size > 0) return false;
    return true;
  }

  /**
   * Compacts the most bloated ranges first. Stops at the first one that barely shrinks, since the
   * size estimate is then probably too low for the rest as well. This avoids rewriting a healthy
   * store on every start.
   */
  private async compactBloated(): Promise<void> {
    await this.deps.flush();
    const { readers, shards } = this.deps;
    const { store } = readers();
    const slices = await findBloatedRanges(store, shards, this.bloatCheckEnd);
    for (const { range, bytes } of slices) {
      // The check is repeated when the store is idle again.
      if (!this.isIdle()) return;
      await store.compact(range);
      this.mayHaveObsoleteFiles = true;
      if ((await store.size(range)) > bytes / 2) break;
    }
    this.bloatCheckEnd = 0;
  }

  /** LevelDB deletes obsolete files on any compaction request, even for an empty range. */
  private async deleteObsoleteFiles(): Promise<void> {
    if (!this.deps.stopped()) await this.deps.readers().store.compact(EMPTY_RANGE);
  }

  private async runCompaction({ ranges }: Job): Promise<void> {
    for (const range of ranges) {
      if (this.deps.stopped()) return;
      await this.deps.readers().store.compact(range);
    }
  }
}
