/**
 * The queue in which requests wait for admission, in arrival order.
 *
 * Some events have no callback: a client has left, or a deadline has passed. A timer per request would be
 * too costly, so the queue's owner reviews all waiters at an interval. An empty queue sets no timer.
 */

import type { Clock } from './clock.js';
import type { MonoMs } from './time.js';

export class WaitQueue<Waiter> implements Iterable<Waiter> {
  readonly #clock: Clock;
  readonly #intervalMs: number;
  readonly #review: (now: MonoMs) => void;
  readonly #waiters = new Set<Waiter>();
  #isReviewScheduled = false;

  /** @param review - Called every `intervalMs` while there are waiters. */
  constructor(clock: Clock, intervalMs: number, review: (now: MonoMs) => void) {
    this.#clock = clock;
    this.#intervalMs = intervalMs;
    this.#review = review;
  }

  get size(): number {
    return this.#waiters.size;
  }

  add(waiter: Waiter): void {
    this.#waiters.add(waiter);
    this.#scheduleReview();
  }

  /** Returns false if the waiter has left the queue already. */
  delete(waiter: Waiter): boolean {
    return this.#waiters.delete(waiter);
  }

  /** Oldest first. Waiters may be added and deleted meanwhile. */
  [Symbol.iterator](): Iterator<Waiter> {
    return this.#waiters.values();
  }

  #scheduleReview(): void {
    if (this.#isReviewScheduled || this.size === 0) return;
    this.#isReviewScheduled = true;
    this.#clock.after(this.#intervalMs, () => {
      this.#isReviewScheduled = false;
      if (this.size > 0) this.#review(this.#clock.monotonic());
      this.#scheduleReview();
    });
  }
}
