/**
 * A timer that can be paused, for a script's execution time.
 *
 * @see docs/internals/long-commands.md#limits-of-long-commands
 */

import type { Clock, Timer } from '../../../common/clock.js';

/** Calls `onExceeded` once it has run for `limitMs` milliseconds. It starts when it is created. */
export class TimeLimit {
  readonly #clock: Clock;
  readonly #onExceeded: () => void;
  /** Monotonic milliseconds. Each pause postpones it. */
  #deadline: number;
  /** Null once the limit has been canceled. */
  #timer: Timer | null;

  constructor(clock: Clock, limitMs: number, onExceeded: () => void) {
    this.#clock = clock;
    this.#onExceeded = onExceeded;
    this.#deadline = clock.monotonic() + limitMs;
    this.#timer = clock.after(limitMs, onExceeded);
  }

  /** Does not count the time until `wait` settles, and returns its result. Pauses must not overlap. */
  async pauseDuring<T>(wait: Promise<T>): Promise<T> {
    const remainingMs = this.#deadline - this.#clock.monotonic();
    // The timer is due. Frequent pauses would otherwise keep canceling it just before it fires.
    if (remainingMs <= 0) return wait;
    this.#timer?.cancel();
    try {
      return await wait;
    } finally {
      this.#deadline = this.#clock.monotonic() + remainingMs;
      if (this.#timer !== null) this.#timer = this.#clock.after(remainingMs, this.#onExceeded);
    }
  }

  cancel(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }
}
