/**
 * Rejects an incoming snapshot as soon as the rest of it would not fit on disk. At the critical
 * level a node accepts no appends for any shard, and with a full disk it may be unable to restart.
 * A snapshot much smaller than the data it replaces frees space, so it may go below that level.
 */
import { type Clock, sleep } from '../common/clock.js';
import { RkvError } from '../common/errors.js';

/**
 * Space is rechecked because other writers also consume it and the announced size is an estimate.
 */
const CHECK_INTERVAL_BYTES = 4 * 1024 * 1024;
/** Delays the rejection, because the sender retries immediately. */
const REJECT_DELAY_MS = 1_000;

export interface DiskSpaceDeps {
  readonly clock: Clock;
  /**
   * Measures the bytes that can be written before disk space becomes critical or, if `shrinks` is
   * set, before the disk is too full to reclaim space.
   */
  readonly spareBytes: (shrinks: boolean) => Promise<number>;
}

export interface SnapshotSizes {
  /** Estimated size of the snapshot. 0 if empty or unknown. */
  readonly dataBytes: number;
  /** Size of the local data that the snapshot replaces. */
  readonly replacedBytes: number;
}

export class SnapshotSpaceGuard {
  readonly #deps: DiskSpaceDeps;
  readonly #replacedBytes: number;
  #remainingBytes: number;
  #receivedBytes = 0;
  #bytesUntilCheck = 0;

  constructor(deps: DiskSpaceDeps, { dataBytes, replacedBytes }: SnapshotSizes) {
    this.#deps = deps;
    this.#remainingBytes = dataBytes;
    this.#replacedBytes = replacedBytes;
  }

  /** Call before writing a chunk. Rejects with `FULL` if the rest of the snapshot does not fit. */
  async admit(bytes: number): Promise<void> {
    if (this.#bytesUntilCheck <= 0) {
      const shrinks = 2 * (this.#receivedBytes + this.#remainingBytes) < this.#replacedBytes;
      const spare = await this.#deps.spareBytes(shrinks);
      if (spare < this.#remainingBytes) {
        await sleep(this.#deps.clock, REJECT_DELAY_MS);
        throw new RkvError(
          'FULL',
          'Cannot receive the snapshot: not enough disk space. Free some space on this node.',
        );
      }
      this.#bytesUntilCheck = CHECK_INTERVAL_BYTES;
    }
    this.#bytesUntilCheck -= bytes;
    this.#receivedBytes += bytes;
    this.#remainingBytes = Math.max(0, this.#remainingBytes - bytes);
  }
}
