/**
 * A counting semaphore with a bounded FIFO queue and per-waiter deadlines. Callbacks are
 * synchronous and there are no timers: an expired waiter is rejected only when it reaches the front
 * of the queue or the queue is full.
 */
import { assert } from './assert.js';
import type { MonoMs } from './ids.js';

export interface TurnstileLimits {
  readonly atOnce: number;
  readonly waiting: number;
}

export interface Entrant {
  /** Null waits indefinitely. */
  readonly deadline: MonoMs | null;
  /** Called when a permit is granted. The holder must call `release` exactly once. */
  readonly enter: () => void;
  /** Called if the deadline passed while waiting, or the semaphore was closed. */
  readonly refuse: (why: 'late' | 'closed') => void;
}

export class Turnstile {
  readonly #now: () => MonoMs;
  readonly #limits: TurnstileLimits;
  #inside = 0;
  #waiting: Entrant[] = [];
  /** Index of the front of the queue in `#waiting`. */
  #head = 0;

  constructor(now: () => MonoMs, limits: TurnstileLimits) {
    assert(limits.atOnce >= 1, 'a semaphore needs at least one permit');
    this.#now = now;
    this.#limits = limits;
  }

  /** Grants a permit or queues the waiter. Returns false if the queue is full. */
  add(entrant: Entrant): boolean {
    if (this.#inside < this.#limits.atOnce) {
      this.#inside++;
      entrant.enter();
      return true;
    }
    if (this.#waiting.length - this.#head >= this.#limits.waiting) this.#dropLate();
    if (this.#waiting.length - this.#head >= this.#limits.waiting) return false;
    this.#waiting.push(entrant);
    return true;
  }

  leave(): void {
    assert(this.#inside > 0, 'release without a matching acquire');
    this.#inside--;
    while (this.#inside < this.#limits.atOnce) {
      const next = this.#waiting[this.#head];
      if (next === undefined) break;
      this.#head++;
      this.#compact();
      if (this.#isLate(next)) next.refuse('late');
      else {
        this.#inside++;
        next.enter();
      }
    }
  }

  /** Rejects all queued waiters. */
  close(): void {
    const waiting = this.#waiting.slice(this.#head);
    this.#waiting = [];
    this.#head = 0;
    for (const { refuse } of waiting) refuse('closed');
  }

  #isLate({ deadline }: Entrant): boolean {
    return deadline !== null && deadline <= this.#now();
  }

  #dropLate(): void {
    const late: Entrant[] = [];
    const waiting: Entrant[] = [];
    for (const entrant of this.#waiting.slice(this.#head)) {
      (this.#isLate(entrant) ? late : waiting).push(entrant);
    }
    this.#waiting = waiting;
    this.#head = 0;
    for (const entrant of late) entrant.refuse('late');
  }

  #compact(): void {
    if (this.#head < this.#waiting.length && this.#head < this.#limits.waiting) return;
    this.#waiting = this.#waiting.slice(this.#head);
    this.#head = 0;
  }
}
