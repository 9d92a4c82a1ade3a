/**
 * When those that wait for a frame or an entry leave. It costs the same whoever rides on it, so
 * beside many on their way a few wait for company until they are as many; with few on their way
 * nobody waits. Answers let them go, not time (Nagle, RFC 896, of requests instead of bytes).
 */
import type { Clock, Timer } from './clock.js';

/** Fewer on their way hold nobody back. */
const CROWD = 8;
/** An answer that does not come holds nobody back for longer. */
const HOLD_MS = 5;

/** Whether so many that wait may leave beside so many on their way. */
export const areEnough = (waiting: number, underWay: number): boolean =>
  underWay < CROWD || waiting >= underWay;

/** For ways on which answers may stay away: those that were held back are called in time. */
export class Gathering {
  readonly #clock: Clock;
  readonly #leave: () => void;
  #timer: Timer | null = null;
  #overdue = false;

  /** `leave`: those that were held back have waited long enough. */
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
