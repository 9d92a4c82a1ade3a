/**
 * Limits a connection's in-flight commands. The window grows with each reply, like TCP slow start,
 * and large replies narrow it to bound the buffered output.
 */
import type { RespLimits } from './types.js';

/** Small enough that this many maximum-size replies fit in the output buffer. */
const INITIAL_WINDOW = 16;
/** Weight of the latest reply in the moving average of reply sizes. */
const SMOOTHING_FACTOR = 1 / 8;

export class InFlightWindow {
  readonly #limits: RespLimits;
  #window = INITIAL_WINDOW;
  #expectedReplyBytes = 0;

  constructor(limits: RespLimits) {
    this.#limits = limits;
  }

  /** Whether another command may start. */
  allows(inFlight: number): boolean {
    const { inFlight: limit, unsentBytes } = this.#limits;
    return (
      inFlight < Math.min(this.#window, limit) && inFlight * this.#expectedReplyBytes < unsentBytes
    );
  }

  onResult(bytes: number): void {
    if (this.#window < this.#limits.inFlight) this.#window++;
    const mean = this.#expectedReplyBytes + (bytes - this.#expectedReplyBytes) * SMOOTHING_FACTOR;
    this.#expectedReplyBytes = Math.max(bytes, mean);
  }
}
