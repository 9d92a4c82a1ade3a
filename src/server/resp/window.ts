/**
 * How many commands of one connection may be under way: few at first, more with every answer.
 * Large answers narrow it, so that what was asked for and not yet taken stays bounded.
 */
import type { RespLimits } from './types.js';

/** Before the size of the answers is known; so many of the largest fit. */
const FIRST_WINDOW = 16;
/** How much an answer counts in the size that is expected of the next. */
const LAST_SHARE = 1 / 8;

export class Window {
  readonly #limits: RespLimits;
  #window = FIRST_WINDOW;
  /** Bytes, from the answers before. */
  #expectedAnswer = 0;

  constructor(limits: RespLimits) {
    this.#limits = limits;
  }

  /** Whether one more may go beside so many. */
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
