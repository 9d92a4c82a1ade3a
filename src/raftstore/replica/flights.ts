/**
 * Maps proposed log indexes to the requests waiting for them. If an entry with a different term is
 * applied at a proposal's index, the proposal was overwritten and can never commit.
 */
import { assert } from '../../common/assert.js';
import type { LogIndex, MonoMs, Term } from '../../common/ids.js';

/** A request waiting for its entry to be applied. */
export interface Waiter<A> {
  readonly deadline: MonoMs;
  readonly done: (answer: A) => void;
}

interface Flight<A> {
  readonly index: LogIndex;
  readonly term: Term;
  /** One per command. Null once that request has timed out. */
  readonly waiters: (Waiter<A> | null)[];
}

export class Flights<A> {
  #flights: Flight<A>[] = [];

  get size(): number {
    return this.#flights.length;
  }

  /** Number of requests in pending proposals, including those that timed out. */
  get waiters(): number {
    let sum = 0;
    for (const { waiters } of this.#flights) sum += waiters.length;
    return sum;
  }

  add(index: LogIndex, term: Term, waiters: readonly Waiter<A>[]): void {
    this.#flights.push({ index, term, waiters: [...waiters] });
  }

  /**
   * Completes the proposals up to `index`. `resultAt(i)` is the result of the entry's i-th command;
   * overwritten proposals get `lost`.
   */
  onApplied(index: LogIndex, term: Term, count: number, answer: (i: number) => A, lost: A): void {
    for (;;) {
      const flight = this.#flights[0];
      if (flight === undefined || flight.index > index) return;
      this.#flights.shift();
      if (flight.index < index || flight.term !== term) {
        for (const waiter of flight.waiters) waiter?.done(lost);
        continue;
      }
      assert(flight.waiters.length === count, 'expected one outcome per command');
      flight.waiters.forEach((waiter, i) => {
        waiter?.done(answer(i));
      });
    }
  }

  /** Fails all waiters on loss of leadership. Their entries may still commit. */
  drop(dropped: A): void {
    const flights = this.#flights;
    this.#flights = [];
    for (const flight of flights) for (const waiter of flight.waiters) waiter?.done(dropped);
  }

  /** Fails waiters past their deadline. Their proposals stay in the queue. */
  sweep(now: MonoMs, late: A): void {
    for (const { waiters } of this.#flights) {
      waiters.forEach((waiter, i) => {
        if (waiter === null || waiter.deadline > now) return;
        waiters[i] = null;
        waiter.done(late);
      });
    }
  }
}
