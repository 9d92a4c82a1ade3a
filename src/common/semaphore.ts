/**
 * A counting semaphore with a bounded FIFO queue and per-waiter deadlines. Callbacks are
 * synchronous and there are no timers: an expired waiter is rejected only when it reaches the front
 * of the queue or the queue is full.
 */
import { assert } from './assert.js';
import type { MonoMs } from './time.js';

export interface SemaphoreLimits {
  readonly permits: number;
  readonly maxWaiters: number;
}

export interface SemaphoreWaiter {
  /** Null waits indefinitely. */
  readonly deadline: MonoMs | null;
  /** Called when a permit is granted. The holder must call `release` exactly once. */
  readonly onAcquired: () => void;
  /** Called if the deadline passed while waiting, or the semaphore was closed. */
  readonly onRejected: (reason: 'late' | 'closed') => void;
}

export class Semaphore {
  readonly #now: () => MonoMs;
  readonly #limits: SemaphoreLimits;
  #acquired = 0;
  #waiting: SemaphoreWaiter[] = [];
  /** Index of the front of the queue in `#waiting`. */
  #head = 0;

  constructor(now: () => MonoMs, limits: SemaphoreLimits) {
    assert(limits.permits >= 1, 'a semaphore needs at least one permit');
    this.#now = now;
    this.#limits = limits;
  }

  /** Takes a permit if one is free. The holder must call `release` exactly once. */
  tryAcquire(): boolean {
    if (this.#acquired >= this.#limits.permits) return false;
    this.#acquired++;
    return true;
  }

  /** Grants a permit or queues the waiter. Returns false if the queue is full. */
  acquire(waiter: SemaphoreWaiter): boolean {
    if (this.tryAcquire()) {
      waiter.onAcquired();
      return true;
    }
    if (this.#waiting.length - this.#head >= this.#limits.maxWaiters) this.#rejectExpired();
    if (this.#waiting.length - this.#head >= this.#limits.maxWaiters) return false;
    this.#waiting.push(waiter);
    return true;
  }

  release(): void {
    assert(this.#acquired > 0, 'release without a matching acquire');
    this.#acquired--;
    while (this.#acquired < this.#limits.permits) {
      const next = this.#waiting[this.#head];
      if (next === undefined) break;
      this.#head++;
      this.#compact();
      if (this.#isExpired(next)) next.onRejected('late');
      else {
        this.#acquired++;
        next.onAcquired();
      }
    }
  }

  /** Rejects all queued waiters. */
  close(): void {
    const waiting = this.#waiting.slice(this.#head);
    this.#waiting = [];
    this.#head = 0;
    for (const { onRejected } of waiting) onRejected('closed');
  }

  #isExpired({ deadline }: SemaphoreWaiter): boolean {
    return deadline !== null && deadline <= this.#now();
  }

  #rejectExpired(): void {
    const expired: SemaphoreWaiter[] = [];
    const waiting: SemaphoreWaiter[] = [];
    for (const waiter of this.#waiting.slice(this.#head)) {
      (this.#isExpired(waiter) ? expired : waiting).push(waiter);
    }
    this.#waiting = waiting;
    this.#head = 0;
    for (const waiter of expired) waiter.onRejected('late');
  }

  #compact(): void {
    if (this.#head < this.#waiting.length && this.#head < this.#limits.maxWaiters) return;
    this.#waiting = this.#waiting.slice(this.#head);
    this.#head = 0;
  }
}
