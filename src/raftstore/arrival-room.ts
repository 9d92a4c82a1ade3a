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
const LOOK_EVERY_BYTES = 4 * 1024 * 1024;
/** Delays the rejection, because the sender retries immediately. */
const PAUSE_MS = 1_000;

export interface RoomParts {
  readonly clock: Clock;
  /**
   * Measures the bytes that can be written before disk space becomes critical or, if `shrinks` is
   * set, before the disk is too full to reclaim space.
   */
  readonly spareBytes: (shrinks: boolean) => Promise<number>;
}

export interface ArrivalSizes {
  /** Estimated size of the snapshot. 0 if empty or unknown. */
  readonly dataBytes: number;
  /** Size of the local data that the snapshot replaces. */
  readonly replacedBytes: number;
}

export class ArrivalRoom {
  readonly #parts: RoomParts;
  readonly #replacedBytes: number;
  #toCome: number;
  #came = 0;
  #untilLook = 0;

  constructor(parts: RoomParts, { dataBytes, replacedBytes }: ArrivalSizes) {
    this.#parts = parts;
    this.#toCome = dataBytes;
    this.#replacedBytes = replacedBytes;
  }

  /** Call before writing a chunk. Rejects with `FULL` if the rest of the snapshot does not fit. */
  async take(bytes: number): Promise<void> {
    if (this.#untilLook <= 0) {
      const shrinks = 2 * (this.#came + this.#toCome) < this.#replacedBytes;
      const spare = await this.#parts.spareBytes(shrinks);
      if (spare < this.#toCome) {
        await sleep(this.#parts.clock, PAUSE_MS);
        throw new RkvError(
          'FULL',
          'Cannot receive the snapshot: not enough disk space. Free some space on this node.',
        );
      }
      this.#untilLook = LOOK_EVERY_BYTES;
    }
    this.#untilLook -= bytes;
    this.#came += bytes;
    this.#toCome = Math.max(0, this.#toCome - bytes);
  }
}
