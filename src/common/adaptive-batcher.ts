/**
 * Delays a small batch while many requests are in flight, to amortize the per-batch cost (like
 * Nagle's algorithm, RFC 896). Under light load nothing is delayed.
 */
import type { Clock, Timer } from './clock.js';

const MIN_IN_FLIGHT_TO_DELAY = 8;
const MAX_DELAY_MS = 5;

/** Whether to send `queued` requests now, given the number already in flight. */
export const isBatchLargeEnough = (queued: number, inFlight: number): boolean =>
  inFlight < MIN_IN_FLIGHT_TO_DELAY || queued >= inFlight;

/** Adds a timeout to `isBatchLargeEnough`, for connections where replies may never arrive. */
export class AdaptiveBatcher {
  readonly #clock: Clock;
  readonly #flush: () => void;
  #timer: Timer | null = null;
  #overdue = false;

  /** @param flush - Called when a batch has been delayed for `MAX_DELAY_MS`. */
  constructor(clock: Clock, flush: () => void) {
    this.#clock = clock;
    this.#flush = flush;
  }

  shouldFlush(queued: number, inFlight: number): boolean {
    if (this.#overdue || isBatchLargeEnough(queued, inFlight)) {
      this.stop();
      return true;
    }
    this.#timer ??= this.#clock.after(MAX_DELAY_MS, () => this.#onTimeout());
    return false;
  }

  #onTimeout(): void {
    this.#overdue = true;
    this.#flush();
  }

  stop(): void {
    this.#overdue = false;
    this.#timer?.cancel();
    this.#timer = null;
  }
}
