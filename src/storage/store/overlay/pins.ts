/**
 * Keeps prefetched clean records in memory until they have been used.
 *
 * Pins expire by epoch. The epoch advances after an applied entry or a read, and a pin lasts until
 * the end of the following epoch. A pending load also holds every pin made since it began, so its
 * first slice is still cached when the last one arrives.
 */

import type { ShardAccess } from '../context.js';
import type { CachedKey } from './cached-records.js';

/** The records pinned during one epoch. */
interface EpochPins {
  epoch: number;
  keys: CachedKey[];
}

/**
 * Hundreds of thousands of pins can expire at once, so they are released over several event-loop
 * iterations. The step grows with the backlog to keep up with any rate of new pins.
 */
const RECORDS_PER_STEP = 2000;
const MAX_RELEASE_STEPS = 32;

export class Pins {
  private readonly shard: ShardAccess;
  private epoch = 2;
  /** Pins from this epoch or later are still in force. */
  private minPinnedEpoch = 1;
  private current: EpochPins = { epoch: 2, keys: [] };
  private earlier: EpochPins[] = [];
  /** Number of pins in `earlier`. */
  private backlog = 0;
  private releaseScheduled = false;
  /** True if a read has advanced the epoch in this event-loop iteration. */
  private advancedByRead = false;
  /** Pending loads, each with the epoch in which it began. */
  private readonly loads = new Set<{ readonly epoch: number }>();

  constructor(shard: ShardAccess) {
    this.shard = shard;
  }

  isPinned(record: CachedKey): boolean {
    return record.pinEpoch >= this.minPinnedEpoch;
  }

  pin(record: CachedKey): void {
    if (record.pinEpoch === this.epoch) return;
    record.pinEpoch = this.epoch;
    this.current.keys.push(record);
  }

  /** Runs `load`, holding all pins made from now on until it finishes. */
  async holdDuring(load: () => Promise<void>): Promise<void> {
    const pending = { epoch: this.epoch };
    this.loads.add(pending);
    try {
      await load();
    } finally {
      this.loads.delete(pending);
    }
  }

  /**
   * Starts a new epoch. Pins survive one extra epoch because apply may advance it between a read's
   * prefetch and its execution. Reads advance it at most once per event-loop iteration; otherwise
   * reads whose loads finish together would evict each other's keys.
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
    // Sets iterate in insertion order, so the first load is the oldest.
    for (const { epoch } of this.loads) {
      this.minPinnedEpoch = Math.min(this.minPinnedEpoch, epoch);
      break;
    }
    if (current.keys.length === 0) {
      current.epoch = this.epoch;
    } else {
      earlier.push(current);
      this.backlog += pinCount(current);
      this.current = { epoch: this.epoch, keys: [] };
    }
    this.releaseSome();
  }

  /** Drops the pins of `firstBucket` and above without evicting: another shard owns them now. */
  dropFromBucket(firstBucket: number): void {
    for (const pins of [this.current, ...this.earlier]) {
      pins.keys = pins.keys.filter(({ bucket }) => bucket < firstBucket);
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

  /** Releases up to `limit` pins and returns how many it released. */
  private release({ keys }: EpochPins, limit: number): number {
    const someKeys = keys.splice(-limit, limit);
    for (const record of someKeys) {
      if (record.dirtyFlushNumber === 0 && !this.isPinned(record)) this.shard.keys.evict(record);
    }
    this.backlog -= someKeys.length;
    return someKeys.length;
  }
}

const pinCount = ({ keys }: EpochPins): number => keys.length;
