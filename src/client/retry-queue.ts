/** Holds rejected requests until their backoff ends, using a single timer. */
import type { Clock } from '../common/clock.js';
import { Deadlines } from './deadlines.js';
import type { Pending } from './pending.js';

interface Delayed {
  /** Retry time in monotonic milliseconds. */
  readonly at: number;
  readonly pending: Pending;
}

export class RetryQueue {
  readonly #onDue: (pending: Pending) => void;
  readonly #moments: Deadlines;
  #delayed: Delayed[] = [];

  constructor(clock: Clock, onDue: (pending: Pending) => void) {
    this.#onDue = onDue;
    this.#moments = new Deadlines(clock, (now) => this.#onTime(now));
  }

  push(pending: Pending, at: number): void {
    this.#delayed.push({ at, pending });
    this.#moments.watch(at);
  }

  /** Retries the matching requests immediately. */
  release(which: (pending: Pending) => boolean): void {
    if (this.#delayed.length > 0) this.#let(({ pending }) => which(pending));
  }

  close(): void {
    this.#moments.close();
    this.#delayed = [];
  }

  #let(go: (one: Delayed) => boolean): void {
    const delayed = this.#delayed.filter((one) => !one.pending.settled);
    const due = delayed.filter(go);
    if (due.length > 0) this.#delayed = delayed.filter((one) => !go(one));
    else this.#delayed = delayed;
    for (const { pending } of due) if (!pending.settled) this.#onDue(pending);
  }

  #onTime(now: number): number {
    this.#let((one) => one.at <= now);
    return this.#delayed.reduce((next, { at }) => Math.min(next, at), Number.POSITIVE_INFINITY);
  }
}
