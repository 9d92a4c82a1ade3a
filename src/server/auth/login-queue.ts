/**
 * Limits how many logins of one client host are checked at a time, and queues the others. A wrong
 * password keeps its slot for a while, so this limits the rate of guesses without refusing the valid
 * logins from the same host.
 */
import type { Requester } from '../../cluster/router/types.js';

export const LOGIN_LIMITS = {
  slotsPerHost: 16,
  /** Across all hosts. */
  waiting: 4096,
  /** Of those, the logins whose clients have left. No connection limit accounts for their memory. */
  abandoned: 256,
} as const;

interface Waiter {
  readonly host: string;
  readonly digest: string;
  readonly requester: Requester;
  resolve(hasSlot: boolean): void;
}

export class LoginQueue {
  readonly #usedSlots = new Map<string, number>();
  /** In order of arrival. A host has waiters only while all its slots are used. */
  readonly #waiting: Waiter[] = [];

  /**
   * Waits for a slot, which the caller must `release`.
   *
   * @param digest - Equal for logins with equal credentials.
   * @returns False if the login was dropped instead, because the queue is full or was cleared.
   */
  async acquire(host: string, digest: string, requester: Requester): Promise<boolean> {
    const used = this.#usedSlots.get(host) ?? 0;
    if (used < LOGIN_LIMITS.slotsPerHost) {
      this.#usedSlots.set(host, used + 1);
      return true;
    }
    return new Promise((resolve) => {
      this.#waiting.push({ host, digest, requester, resolve });
      this.#enforceLimits();
    });
  }

  release(host: string): void {
    const used = this.#usedSlots.get(host)!;
    const next = used === LOGIN_LIMITS.slotsPerHost ? this.#nextWaiter(host) : undefined;
    if (next !== undefined) this.#endWait(next, true);
    else if (used > 1) this.#usedSlots.set(host, used - 1);
    else this.#usedSlots.delete(host);
  }

  /** Drops all waiting logins. */
  clear(): void {
    for (const { resolve } of this.#waiting.splice(0)) resolve(false);
  }

  /**
   * Abandoned logins go last, so that a guesser needs a connection for each place in the queue. They
   * still run, because a Redis client may send AUTH and a write, and close without waiting. That write
   * must stay ahead of the client's next connection, so logins with equal credentials keep their order.
   */
  #nextWaiter(host: string): Waiter | undefined {
    const abandoned: Waiter[] = [];
    for (const waiter of this.#waiting) {
      if (waiter.host !== host) continue;
      if (!waiter.requester.hasLeft)
        return abandoned.find(({ digest }) => digest === waiter.digest) ?? waiter;
      // An early turn confirms a guess. Only the oldest can get one, and they leave at the throttled rate.
      if (abandoned.length < LOGIN_LIMITS.abandoned) abandoned.push(waiter);
    }
    return abandoned[0];
  }

  #enforceLimits(): void {
    const abandoned = this.#waiting.filter(({ requester }) => requester.hasLeft);
    const excess = abandoned.length - LOGIN_LIMITS.abandoned;
    if (excess > 0) this.#dropNewest(abandoned, excess);
    if (this.#waiting.length > LOGIN_LIMITS.waiting) this.#dropNewest(this.#waiting, 1);
  }

  /** Drops the candidates that are furthest back among those of their host (max-min fairness). */
  #dropNewest(candidates: readonly Waiter[], count: number): void {
    const countByHost = new Map<string, number>();
    const ranked = candidates.map((waiter) => {
      const position = countByHost.get(waiter.host) ?? 0;
      countByHost.set(waiter.host, position + 1);
      return { waiter, position };
    });
    ranked.sort((a, b) => a.position - b.position);
    for (const { waiter } of ranked.slice(-count)) this.#endWait(waiter, false);
  }

  #endWait(waiter: Waiter, hasSlot: boolean): void {
    this.#waiting.splice(this.#waiting.indexOf(waiter), 1);
    waiter.resolve(hasSlot);
  }
}
