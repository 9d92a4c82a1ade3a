/**
 * Gives disk space back. LevelDB frees what was deleted only when new rows make it merge tables:
 * after a FLUSHALL, or when a replica has left, a store would keep its size for good. So ranges
 * that have lost much are compacted on request, one slice at a time and one slice after the other,
 * as each holds a thread of the pool. What an earlier run of the node did not come to is found by a
 * survey after the start.
 */
import type { Piece } from '../../common/shard/descriptor.js';
import { ALL_SPACES } from './keys.js';
import type { OpenViews } from './open-views.js';
import type { ShardRows } from './shard-rows.js';
import { bucketsPerSlice, rangeOf, rowBytes, swollenSlices, WORTH_BYTES } from './survey.js';

const NOTHING = { gte: ALL_SPACES.lt, lt: ALL_SPACES.lt };

export interface ReclaimerWiring {
  readonly views: () => OpenViews;
  readonly shards: () => Iterable<ShardRows>;
  /** Collections that are gone still have elements in the store. */
  readonly burying: () => boolean;
  /** What is deleted by now is deleted in the store when it resolves. */
  readonly flush: () => Promise<void>;
  /** The node closes. */
  readonly stopped: () => boolean;
  readonly inBackground: (work: () => Promise<void>) => void;
}

/**
 * The most that a shard's rows took since its last compaction, with the epoch of its range then.
 */
interface Most {
  readonly rangeEpoch: number;
  readonly bytes: number;
}

/** Pieces to be compacted, so many buckets at a time. */
interface Job {
  readonly pieces: readonly Piece[];
  readonly step: number;
  /** What was deleted of them is deleted in the store. */
  flushed: boolean;
}

export class Reclaimer {
  private readonly wiring: ReclaimerWiring;
  private readonly most = new WeakMap<ShardRows, Most>();
  private readonly waiting: Job[] = [];
  private running = false;
  /** Replaced tables may still be there: LevelDB keeps those that somebody read at the time. */
  private leftovers = false;
  /** Spaces below this one are to be surveyed; 0: none. */
  private unsurveyed = 0;
  /** The disk is nearly full. */
  spaceLow = false;

  constructor(wiring: ReclaimerWiring) {
    this.wiring = wiring;
  }

  setSpaceLow(low: boolean): void {
    this.spaceLow = low;
    if (!low) return;
    this.leftovers = true;
    this.look();
  }

  /**
   * Looks for what an earlier run deleted and did not compact, in the spaces below `end`, as soon
   * as the clean-ups that it left are done.
   */
  survey(end: number): void {
    this.unsurveyed = end;
    this.look();
  }

  /**
   * Compacts shards that hold no more than half of what they held; on a disk that is nearly full
   * all that lost something, for otherwise no delete would bring the node back. Called whenever
   * rows may have left the store, or the last who could still see them.
   */
  look(): void {
    if (this.wiring.burying()) return;
    this.begin();
    for (const shard of this.wiring.shards()) {
      if (shard.counted.wiped.size > 0) continue;
      const { rangeEpoch, pieces } = shard.descriptor;
      const bytes = rowBytes(shard.counted.total());
      const most = this.most.get(shard);
      // What a split took away is not gone.
      const lost = most?.rangeEpoch === rangeEpoch ? most.bytes - bytes : 0;
      if (lost > 0 && lost < Math.max(WORTH_BYTES, this.spaceLow ? 0 : bytes)) continue;
      this.most.set(shard, { rangeEpoch, bytes });
      if (lost > 0) this.compact(pieces, lost + bytes);
    }
  }

  /** These pieces held so many bytes, of which much is deleted. */
  compact(pieces: readonly Piece[], bytes: number): void {
    if (bytes < WORTH_BYTES) return;
    const buckets = pieces.reduce((sum, { range }) => sum + range.last - range.first + 1, 0);
    this.waiting.push({ pieces, step: bucketsPerSlice(buckets, bytes), flushed: false });
    this.begin();
  }

  /** One at a time. */
  private begin(): void {
    if (this.running) return;
    const work = this.next();
    if (work === null) return;
    this.running = true;
    this.wiring.inBackground(async () => {
      try {
        await work();
      } finally {
        this.running = false;
      }
      this.begin();
    });
  }

  /**
   * Tables that are merged too early keep what was deleted, and nobody would merge them again: the
   * deletes must be in the store, as counts are ahead of it, and nobody may read it as it was
   * before. So it looks for readers after the flush, in the moment in which the merge begins.
   */
  private next(): (() => Promise<void>) | null {
    const [job] = this.waiting;
    if (job !== undefined && !job.flushed) {
      return async () => {
        await this.wiring.flush();
        job.flushed = true;
      };
    }
    if (!this.wiring.views().none) return null;
    if (job !== undefined) {
      this.waiting.shift();
      this.leftovers = true;
      return () => this.merge(job);
    }
    if (this.unsurveyed > 0 && this.isQuiet()) return () => this.mergeSwollen();
    if (!this.leftovers) return null;
    this.leftovers = false;
    return () => this.tidy();
  }

  /** Nobody deletes in bulk, nor reads what was deleted. */
  private isQuiet(): boolean {
    const { views, shards, burying, stopped } = this.wiring;
    if (stopped() || burying() || !views().none) return false;
    for (const shard of shards()) if (shard.counted.wiped.size > 0) return false;
    return true;
  }

  /**
   * Ends with the first slice that gives little back: its rows take more than is counted of them,
   * and so may those of all behind it. A store in order is thus not rewritten at every start.
   */
  private async mergeSwollen(): Promise<void> {
    await this.wiring.flush();
    const { views, shards } = this.wiring;
    const { store } = views();
    const slices = await swollenSlices(store, shards, this.unsurveyed);
    for (const { range, bytes } of slices) {
      // Once more, when they are done.
      if (!this.isQuiet()) return;
      await store.compact(range);
      this.leftovers = true;
      if ((await store.size(range)) > bytes / 2) break;
    }
    this.unsurveyed = 0;
  }

  /** It looks for tables to delete whenever it is asked, also for a range without any. */
  private async tidy(): Promise<void> {
    if (!this.wiring.stopped()) await this.wiring.views().store.compact(NOTHING);
  }

  private async merge({ pieces, step }: Job): Promise<void> {
    for (const { space, range } of pieces) {
      for (let first = range.first; first <= range.last; first += step) {
        if (this.wiring.stopped()) return;
        const end = Math.min(first + step, range.last + 1);
        await this.wiring.views().store.compact(rangeOf(space, first, end));
      }
    }
  }
}
