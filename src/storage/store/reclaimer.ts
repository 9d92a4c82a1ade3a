/**
 * Gives disk space back. LevelDB frees what was deleted only when new rows make it merge tables:
 * after a FLUSHALL, or when a replica has left, a store would keep its size for good. So ranges
 * that have lost much are compacted on request, one slice at a time and one slice after the other,
 * as each holds a thread of the pool. What an earlier run of the node did not come to is found by a
 * survey after the start.
 */
import type { Span } from '../../common/shard/descriptor.js';
import { ALL_PREFIXES } from './keys.js';
import type { ReaderTracker } from './open-views.js';
import type { ShardStore } from './shard-rows.js';
import {
  bucketKeyRange,
  bucketsPerSlice,
  estimateStoredBytes,
  findBloatedRanges,
  MIN_RECLAIM_BYTES,
} from './survey.js';

const EMPTY_RANGE = { gte: ALL_PREFIXES.lt, lt: ALL_PREFIXES.lt };

export interface ReclaimerDeps {
  readonly readers: () => ReaderTracker;
  readonly shards: () => Iterable<ShardStore>;
  /** Collections that are gone still have elements in the store. */
  readonly isCollectionGcPending: () => boolean;
  /** What is deleted by now is deleted in the store when it resolves. */
  readonly flush: () => Promise<void>;
  /** The node closes. */
  readonly stopped: () => boolean;
  readonly runInBackground: (work: () => Promise<void>) => void;
}

/**
 * The most that a shard's rows took since its last compaction, with the epoch of its range then.
 */
interface PeakSize {
  readonly rangeEpoch: number;
  readonly bytes: number;
}

/** Pieces to be compacted, so many buckets at a time. */
interface Job {
  readonly spans: readonly Span[];
  readonly step: number;
  /** What was deleted of them is deleted in the store. */
  flushed: boolean;
}

export class Reclaimer {
  private readonly deps: ReclaimerDeps;
  private readonly peaks = new WeakMap<ShardStore, PeakSize>();
  private readonly queue: Job[] = [];
  private running = false;
  /** Replaced tables may still be there: LevelDB keeps those that somebody read at the time. */
  private mayHaveObsoleteFiles = false;
  /** Spaces below this one are to be surveyed; 0: none. */
  private bloatCheckEnd = 0;
  /** The disk is nearly full. */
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

  /**
   * Looks for what an earlier run deleted and did not compact, in the spaces below `end`, as soon
   * as the clean-ups that it left are done.
   */
  scheduleBloatCheck(end: number): void {
    this.bloatCheckEnd = end;
    this.maybeCompact();
  }

  /**
   * Compacts shards that hold no more than half of what they held; on a disk that is nearly full
   * all that lost something, for otherwise no delete would bring the node back. Called whenever
   * rows may have left the store, or the last who could still see them.
   */
  maybeCompact(): void {
    if (this.deps.isCollectionGcPending()) return;
    this.runNext();
    for (const shard of this.deps.shards()) {
      if (shard.counters.cleared.size > 0) continue;
      const { rangeEpoch, pieces: spans } = shard.descriptor;
      const bytes = estimateStoredBytes(shard.counters.total());
      const peaks = this.peaks.get(shard);
      // What a split took away is not gone.
      const deletedBytes = peaks?.rangeEpoch === rangeEpoch ? peaks.bytes - bytes : 0;
      if (deletedBytes > 0 && deletedBytes < Math.max(MIN_RECLAIM_BYTES, this.diskLow ? 0 : bytes))
        continue;
      this.peaks.set(shard, { rangeEpoch, bytes });
      if (deletedBytes > 0) this.compact(spans, deletedBytes + bytes);
    }
  }

  /** These pieces held so many bytes, of which much is deleted. */
  compact(spans: readonly Span[], bytes: number): void {
    if (bytes < MIN_RECLAIM_BYTES) return;
    const buckets = spans.reduce((sum, { range }) => sum + range.last - range.first + 1, 0);
    this.queue.push({ spans, step: bucketsPerSlice(buckets, bytes), flushed: false });
    this.runNext();
  }

  /** One at a time. */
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
   * Tables that are merged too early keep what was deleted, and nobody would merge them again: the
   * deletes must be in the store, as counts are ahead of it, and nobody may read it as it was
   * before. So it looks for readers after the flush, in the moment in which the merge begins.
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

  /** Nobody deletes in bulk, nor reads what was deleted. */
  private isIdle(): boolean {
    const { readers, shards, isCollectionGcPending, stopped } = this.deps;
    if (stopped() || isCollectionGcPending() || !readers().isIdle) return false;
    for (const shard of shards()) if (shard.counters.cleared.size > 0) return false;
    return true;
  }

  /**
   * Ends with the first slice that gives little back: its rows take more than is counted of them,
   * and so may those of all behind it. A store in order is thus not rewritten at every start.
   */
  private async compactBloated(): Promise<void> {
    await this.deps.flush();
    const { readers, shards } = this.deps;
    const { store } = readers();
    const slices = await findBloatedRanges(store, shards, this.bloatCheckEnd);
    for (const { range, bytes } of slices) {
      // Once more, when they are done.
      if (!this.isIdle()) return;
      await store.compact(range);
      this.mayHaveObsoleteFiles = true;
      if ((await store.size(range)) > bytes / 2) break;
    }
    this.bloatCheckEnd = 0;
  }

  /** It looks for tables to delete whenever it is asked, also for a range without any. */
  private async deleteObsoleteFiles(): Promise<void> {
    if (!this.deps.stopped()) await this.deps.readers().store.compact(EMPTY_RANGE);
  }

  private async runCompaction({ spans, step }: Job): Promise<void> {
    for (const { space: storagePrefix, range } of spans) {
      for (let first = range.first; first <= range.last; first += step) {
        if (this.deps.stopped()) return;
        const end = Math.min(first + step, range.last + 1);
        await this.deps.readers().store.compact(bucketKeyRange(storagePrefix, first, end));
      }
    }
  }
}
