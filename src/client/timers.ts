/** The client's timeouts, deadlines and retry delays. */
import type { Clock, Timer } from '../common/clock.js';
import type { PendingRequest } from './pending-request.js';

/**
 * A network timeout that tolerates event-loop stalls.
 *
 * Node runs timers before reading sockets, so a plain timer can fire while the response is already
 * buffered. This one waits in two halves, so that one stall consumes at most half of the time, and
 * polls sockets once more before calling `run`.
 */
export function setIoTimeout(clock: Clock, ms: number, run: () => void): Timer {
  let cancelled = false;
  const fire = (): void => {
    if (!cancelled) run();
  };
  const half = Math.floor(ms / 2);
  let timer = clock.after(half, () => {
    timer = clock.after(ms - half, () => clock.defer(fire));
  });
  return {
    cancel() {
      cancelled = true;
      timer.cancel();
    },
  };
}

/** A single timer armed for the earliest of many deadlines, which avoids one timer per request. */
export class DeadlineTimer {
  readonly #clock: Clock;
  /** Handles the deadlines that have passed and returns the next one, or Infinity. */
  readonly #expire: (now: number) => number;
  readonly #options: { readonly unref: boolean };
  #next = Number.POSITIVE_INFINITY;
  #timer: Timer | null = null;

  /** @param options - With `unref`, the timer does not keep the process alive. */
  constructor(clock: Clock, expire: (now: number) => number, options = { unref: false }) {
    this.#options = options;
    this.#clock = clock;
    this.#expire = expire;
  }

  /** Ensures that the timer fires by `deadline` (monotonic milliseconds). */
  schedule(deadline: number): void {
    if (deadline >= this.#next) return;
    this.#next = deadline;
    this.#timer?.cancel();
    const delayMs = Math.max(1, Math.ceil(deadline - this.#clock.monotonic()));
    const fire = (): void => {
      this.#timer = null;
      this.#next = Number.POSITIVE_INFINITY;
      this.schedule(this.#expire(this.#clock.monotonic()));
    };
    this.#timer = this.#clock.after(delayMs, fire, this.#options);
  }

  close(): void {
    this.#timer?.cancel();
  }
}

/** Holds rejected requests until their backoff ends, using a single timer. */
export class RetryQueue {
  readonly #retry: (pending: PendingRequest) => void;
  readonly #timer: DeadlineTimer;
  /** Retry times in monotonic milliseconds. */
  readonly #delayed = new Map<PendingRequest, number>();

  constructor(clock: Clock, retry: (pending: PendingRequest) => void) {
    this.#retry = retry;
    this.#timer = new DeadlineTimer(clock, (now) => this.#onTimer(now));
  }

  push(pending: PendingRequest, at: number): void {
    this.#delayed.set(pending, at);
    this.#timer.schedule(at);
  }

  /** Retries the matching requests immediately. */
  release(matches: (pending: PendingRequest, at: number) => boolean): void {
    const ready: PendingRequest[] = [];
    this.#delayed.forEach((at, pending) => {
      if (pending.completed || matches(pending, at)) ready.push(pending);
    });
    for (const pending of ready) this.#delayed.delete(pending);
    for (const pending of ready) if (!pending.completed) this.#retry(pending);
  }

  close(): void {
    this.#timer.close();
    this.#delayed.clear();
  }

  #onTimer(now: number): number {
    this.release((_pending, at) => at <= now);
    return [...this.#delayed.values()].reduce((next, at) => Math.min(next, at), Infinity);
  }
}
