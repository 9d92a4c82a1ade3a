/**
 * Delays a small batch while many requests are in flight, to amortize the per-batch cost (like
 * Nagle's algorithm, RFC 896). Under light load nothing is delayed.
 */
import type { Clock, Timer } from './clock.js';

export const MIN_IN_FLIGHT_TO_DELAY = 8;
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

const PIPELINE_INTERVAL_MS = 4;
const MAX_PIPELINE_DEPTH = 32;
/** Weight of a slower sample in the estimate of the round trip. */
const SMOOTHING_FACTOR = 1 / 8;

/**
 * How many batches may be in flight. A small window makes batches grow under load, but on a long
 * path it would also make a request wait for earlier replies. The window therefore has room for one
 * batch per `PIPELINE_INTERVAL_MS` of the round trip without queueing (like BBR's minimum RTT).
 */
export class PipelineWindow {
  #roundTripMs: number | null = null;

  /** @param minDepth - The size of the window on a short path. */
  hasRoom(inFlight: number, minDepth: number): boolean {
    const depth = Math.floor((this.#roundTripMs ?? 0) / PIPELINE_INTERVAL_MS);
    return inFlight < Math.max(minDepth, Math.min(depth, MAX_PIPELINE_DEPTH));
  }

  /**
   * @param isLoaded - Whether the sample may include queueing. It then cannot widen the window,
   *   because smaller batches would slow a saturated node further.
   */
  onRoundTrip(elapsedMs: number, isLoaded: boolean): void {
    const knownMs = this.#roundTripMs ?? elapsedMs;
    const riseMs = isLoaded ? 0 : (elapsedMs - knownMs) * SMOOTHING_FACTOR;
    this.#roundTripMs = Math.min(elapsedMs, knownMs + riseMs);
  }
}
