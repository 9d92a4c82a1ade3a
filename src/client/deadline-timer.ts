/** A single timer armed for the earliest of many deadlines, which avoids one timer per request. */
import type { Clock, Timer } from '../common/clock.js';

export class DeadlineTimer {
  readonly #clock: Clock;
  /** Handles the deadlines that have passed and returns the next one, or Infinity. */
  readonly #expire: (now: number) => number;
  #next = Number.POSITIVE_INFINITY;
  #timer: Timer | null = null;

  constructor(clock: Clock, expire: (now: number) => number) {
    this.#clock = clock;
    this.#expire = expire;
  }

  /** Ensures that the timer fires by `deadline` (monotonic milliseconds). */
  schedule(deadline: number): void {
    if (deadline >= this.#next) return;
    this.#next = deadline;
    this.#timer?.cancel();
    const delayMs = Math.max(1, Math.ceil(deadline - this.#clock.monotonic()));
    this.#timer = this.#clock.after(delayMs, () => {
      this.#timer = null;
      this.#next = Number.POSITIVE_INFINITY;
      this.schedule(this.#expire(this.#clock.monotonic()));
    });
  }

  close(): void {
    this.#timer?.cancel();
  }
}
