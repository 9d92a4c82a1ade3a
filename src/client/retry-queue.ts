/** Holds rejected requests until their backoff ends, using a single timer. */
import type { Clock } from '../common/clock.js';
import { DeadlineTimer } from './deadline-timer.js';
import type { PendingRequest } from './pending-request.js';

interface Delayed {
  /** Retry time in monotonic milliseconds. */
  readonly at: number;
  readonly pending: PendingRequest;
}

export class RetryQueue {
  readonly #retry: (pending: PendingRequest) => void;
  readonly #timer: DeadlineTimer;
  #delayed: Delayed[] = [];

  constructor(clock: Clock, retry: (pending: PendingRequest) => void) {
    this.#retry = retry;
    this.#timer = new DeadlineTimer(clock, (now) => this.#onTimer(now));
  }

  push(pending: PendingRequest, at: number): void {
    this.#delayed.push({ at, pending });
    this.#timer.schedule(at);
  }

  /** Retries the matching requests immediately. */
  release(predicate: (pending: PendingRequest) => boolean): void {
    if (this.#delayed.length > 0) this.#releaseMatching(({ pending }) => predicate(pending));
  }

  close(): void {
    this.#timer.close();
    this.#delayed = [];
  }

  #releaseMatching(matches: (entry: Delayed) => boolean): void {
    const delayed = this.#delayed.filter((entry) => !entry.pending.completed);
    const ready = delayed.filter(matches);
    if (ready.length > 0) this.#delayed = delayed.filter((entry) => !matches(entry));
    else this.#delayed = delayed;
    for (const { pending } of ready) if (!pending.completed) this.#retry(pending);
  }

  #onTimer(now: number): number {
    this.#releaseMatching((entry) => entry.at <= now);
    return this.#delayed.reduce((next, { at }) => Math.min(next, at), Number.POSITIVE_INFINITY);
  }
}
