/**
 * Room for a snapshot that comes in. A disk that one has filled to the end may keep its node from
 * ever starting again, and a node at its critical level takes no appends for any of its shards: so
 * it is refused before, as soon as what is yet to come does not fit. One that brings much less than
 * it replaces is the way out of such a level, and may go below it.
 */
import { type Clock, sleep } from '../common/clock.js';
import { RkvError } from '../common/errors.js';

/** Other snapshots and logs take room meanwhile, and the size that was told is about right only. */
const LOOK_EVERY_BYTES = 4 * 1024 * 1024;
/** Who is refused tries again at once. */
const PAUSE_MS = 1_000;

export interface RoomParts {
  readonly clock: Clock;
  /**
   * Looks now: so much may be written before the disk is at its critical level; `shrinks`: before
   * it is too full to make room on it.
   */
  readonly spareBytes: (shrinks: boolean) => Promise<number>;
}

export interface ArrivalSizes {
  /** About as much will come; 0: nothing, or nobody knows. */
  readonly dataBytes: number;
  /** Of the rows that are given up for it. */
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

  /** Before so much is written; rejects with FULL, after a pause, when the rest does not fit. */
  async take(bytes: number): Promise<void> {
    if (this.#untilLook <= 0) {
      const shrinks = 2 * (this.#came + this.#toCome) < this.#replacedBytes;
      const spare = await this.#parts.spareBytes(shrinks);
      if (spare < this.#toCome) {
        await sleep(this.#parts.clock, PAUSE_MS);
        throw new RkvError('FULL', 'the disk has no room for the snapshot');
      }
      this.#untilLook = LOOK_EVERY_BYTES;
    }
    this.#untilLook -= bytes;
    this.#came += bytes;
    this.#toCome = Math.max(0, this.#toCome - bytes);
  }
}
