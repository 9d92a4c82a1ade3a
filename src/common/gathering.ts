/**
 * Delays a small batch while many requests are in flight, to amortize the per-batch cost (like
 * Nagle's algorithm, RFC 896). Under light load nothing is delayed.
 */
import type { Clock, Timer } from './clock.js';

const CROWD = 8;
const HOLD_MS = 5;

/** Whether to send `queued` requests now, given the number already in flight. */
export const areEnough = (waiting: number, underWay: number): boolean =>
  underWay < CROWD || waiting >= underWay;

/** Adds a timeout to `isBatchLargeEnough`, for connections where replies may never arrive. */
export class Gathering {
  readonly #clock: Clock;
  readonly #leave: () => void;
  #timer: Timer | null = null;
  #overdue = false;

  /** @param flush - Called when a batch has been delayed for `MAX_DELAY_MS`. */
  constructor(clock: Clock, leave: () => void) {
    this.#clock = clock;
    this.#leave = leave;
  }

  mayLeave(waiting: number, underWay: number): boolean {
    if (this.#overdue || areEnough(waiting, underWay)) {
      this.stop();
      return true;
    }
    this.#timer ??= this.#clock.after(HOLD_MS, () => this.#onTime());
    return false;
  }

  #onTime(): void {
    this.#overdue = true;
    this.#leave();
  }

  stop(): void {
    this.#overdue = false;
    this.#timer?.cancel();
    this.#timer = null;
  }
}
