/**
 * Limits a connection's in-flight commands. The window grows with each reply, like TCP slow start,
 * and large replies narrow it to bound the buffered output.
 */
import type { RespLimits } from './types.js';

/** Small enough that this many maximum-size replies fit in the output buffer. */
const FIRST_WINDOW = 16;
/** Weight of the latest reply in the moving average of reply sizes. */
const LAST_SHARE = 1 / 8;

export class Window {
  readonly #limits: RespLimits;
  #window = FIRST_WINDOW;
  #expectedAnswer = 0;

  constructor(limits: RespLimits) {
    this.#limits = limits;
  }

  /** Whether another command may start. */
  allows(inFlight: number): boolean {
    const { inFlight: most, unsentBytes } = this.#limits;
    return inFlight < Math.min(this.#window, most) && inFlight * this.#expectedAnswer < unsentBytes;
  }

  onAnswer(bytes: number): void {
    if (this.#window < this.#limits.inFlight) this.#window++;
    const mean = this.#expectedAnswer + (bytes - this.#expectedAnswer) * LAST_SHARE;
    this.#expectedAnswer = Math.max(bytes, mean);
  }
}
