/**
 * Clean rows that stay in memory because somebody has asked for them: until the run after the one
 * that asked has ended, and no shorter than a load waits that began before. So a load that reads
 * in slices finds the first one still there when the last one comes.
 */
import type { CachedElement } from './element-rows.js';
import type { CachedKey } from './rows.js';
import type { ShardStore } from './shard-rows.js';

/** Rows that were pinned first, or again, in one run. */
interface EpochPins {
  epoch: number;
  keys: CachedKey[];
  elements: CachedElement[];
}

/**
 * After a long load the rows of many runs may go, and a single entry may have had hundreds of
 * thousands: so many go at a time, and the others in the turns that follow. Of very many it is a
 * part of them all, so that they become fewer however fast others come.
 */
const RECORDS_PER_STEP = 2000;
const MAX_RELEASE_STEPS = 32;

export class Pins {
  private readonly shard: ShardStore;
  private epoch = 2;
  /** What was pinned in this run or later stays. */
  private minPinnedEpoch = 1;
  private current: EpochPins = { epoch: 2, keys: [], elements: [] };
  private earlier: EpochPins[] = [];
  /** Rows of the earlier runs. */
  private backlog = 0;
  /** The next turn lets more of them go. */
  private releaseScheduled = false;
  /** A read has ended a run in this turn. */
  private advancedByRead = false;
  /** Loads that wait, by the run in which they began. */
  private readonly loads = new Set<{ readonly epoch: number }>();

  constructor(shard: ShardStore) {
    this.shard = shard;
  }

  isPinned(record: CachedKey | CachedElement): boolean {
    return record.pinEpoch >= this.minPinnedEpoch;
  }

  pin(record: CachedKey): void {
    if (record.pinEpoch === this.epoch) return;
    record.pinEpoch = this.epoch;
    this.current.keys.push(record);
  }

  pinElement(record: CachedElement): void {
    if (record.pinEpoch === this.epoch) return;
    record.pinEpoch = this.epoch;
    this.current.elements.push(record);
  }

  /** All that is pinned from now on stays until the load has ended. */
  async holdDuring(load: () => Promise<void>): Promise<void> {
    const backlog = { run: this.epoch };
    this.loads.add(backlog);
    try {
      await load();
    } finally {
      this.loads.delete(backlog);
    }
  }

  /**
   * Pins outlive their run by one more: a read may have been answered by a load just before the run
   * of apply beside it ended. Many loads may end in one turn: the first of their reads to be
   * answered would else take the rows of the others away, and each of them load again.
   */
  advanceEpoch(after?: 'read'): void {
    if (after === 'read') {
      if (this.advancedByRead) return;
      this.advancedByRead = true;
      this.shard.context.clock.defer(() => {
        this.advancedByRead = false;
      });
    }
    const { current, earlier } = this;
    this.epoch++;
    this.minPinnedEpoch = this.epoch - 1;
    // The first one has waited longest.
    for (const { epoch } of this.loads) {
      this.minPinnedEpoch = Math.min(this.minPinnedEpoch, epoch);
      break;
    }
    if (current.keys.length === 0 && current.elements.length === 0) {
      current.epoch = this.epoch;
    } else {
      earlier.push(current);
      this.backlog += pinCount(current);
      this.current = { epoch: this.epoch, keys: [], elements: [] };
    }
    this.releaseSome();
  }

  /** Rows of a bucket and those behind it are another's: no run of this one lets them go. */
  dropFromBucket(firstBucket: number): void {
    for (const pins of [this.current, ...this.earlier]) {
      pins.keys = pins.keys.filter(({ bucket }) => bucket < firstBucket);
      pins.elements = pins.elements.filter(({ collection }) => collection.bucket < firstBucket);
    }
    this.backlog = this.earlier.reduce((sum, pins) => sum + pinCount(pins), 0);
  }

  private releaseSome(): void {
    let remaining = Math.max(RECORDS_PER_STEP, Math.ceil(this.backlog / MAX_RELEASE_STEPS));
    for (;;) {
      const oldest = this.earlier[0];
      if (oldest === undefined || oldest.epoch >= this.minPinnedEpoch) return;
      remaining -= this.release(oldest, remaining);
      if (pinCount(oldest) > 0) break;
      this.earlier.shift();
    }
    if (this.releaseScheduled) return;
    this.releaseScheduled = true;
    this.shard.context.clock.defer(() => {
      this.releaseScheduled = false;
      this.releaseSome();
    });
  }

  /** Tells how many rows it went through. */
  private release({ keys, elements }: EpochPins, limit: number): number {
    const someKeys = keys.splice(-limit, limit);
    for (const record of someKeys) {
      if (record.dirtyInFlush === 0 && !this.isPinned(record)) this.shard.evict(record);
    }
    const remaining = limit - someKeys.length;
    const someElements = elements.splice(-remaining, remaining);
    for (const record of someElements) {
      if (record.dirtyInFlush === 0 && !this.isPinned(record)) record.collection.evict(record);
    }
    const released = someKeys.length + someElements.length;
    this.backlog -= released;
    return released;
  }
}

const pinCount = ({ keys, elements }: EpochPins): number => keys.length + elements.length;
