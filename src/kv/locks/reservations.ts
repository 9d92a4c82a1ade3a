/** Keeps a series of long commands from starving the requests that wait for their keys. */

import { NameSet } from '../../common/map-key.js';
import type { EpochMs } from '../../common/time.js';
import type { LockScope } from '../entry/intent.js';
import { type ClearScope, isClearScope } from './lock-scope.js';

const MIN_RESERVATION_MS = 50;
export const MAX_RESERVATION_MS = 1_000;

/** A request that is waiting for locks. */
export interface Waiter {
  readonly wants: LockScope | ClearScope;
  /** When it began to wait, in cluster time. */
  readonly since: EpochMs;
}

interface Reservation {
  /** Each try may add a scope, because a script finds its keys one by one. */
  readonly waiters: Waiter[];
  /** What `waiters` cover, so that repeated tries add nothing. */
  readonly covered: NameSet;
  expiresAt: number;
}

/** Names each wanted lock, including its mode, so that scopes can be compared as sets. */
function lockNames(wants: Waiter['wants']): string[] {
  if (isClearScope(wants)) return [`c${wants.database}`];
  return [
    ...wants.keys.map((key) => `x${key}`),
    ...wants.sharedKeys.map((key) => `s${key}`),
    ...wants.ranges.map((range) => `r${range}`),
    ...(wants.flushes ?? []).map((database) => `c${database}`),
  ];
}

/**
 * A leader's record of the requests that wait for long commands. Those requests leave its queue between
 * their tries, and a reservation keeps later long commands from overtaking them.
 *
 * @see docs/internals/transactions.md, "Fairness"
 */
export class Reservations {
  /** By `since`. Requests that began to wait in the same millisecond share a reservation. */
  readonly #bySince = new Map<EpochMs, Reservation>();

  /** Adds or renews a reservation. It lasts longer as the request's tries become less frequent. */
  reserve({ wants, since }: Waiter, now: EpochMs): void {
    const own = this.#bySince.get(since) ?? { waiters: [], covered: new NameSet(), expiresAt: 0 };
    this.#bySince.set(since, own);
    const waitedMs = Math.max(0, now - since);
    own.expiresAt = now + Math.min(MIN_RESERVATION_MS + waitedMs / 2, MAX_RESERVATION_MS);
    const { size } = own.covered;
    for (const name of lockNames(wants)) own.covered.add(name);
    if (own.covered.size > size) own.waiters.push({ wants, since });
  }

  /**
   * Ends a reservation early, unless it also covers other locks.
   *
   * @param granted - The locks that its request has got. Omit it if the request has run.
   */
  release(since: EpochMs, granted?: LockScope): void {
    const own = this.#bySince.get(since);
    if (own?.waiters.length !== 1) return;
    const names = granted ? new NameSet(lockNames(granted)) : own.covered;
    if ([...own.covered].every((name) => names.has(name))) this.#bySince.delete(since);
  }

  expire(now: EpochMs): void {
    for (const [since, { expiresAt }] of this.#bySince)
      if (expiresAt <= now) this.#bySince.delete(since);
  }

  current(now: EpochMs): Waiter[] {
    this.expire(now);
    return [...this.#bySince.values()].flatMap(({ waiters }) => waiters);
  }
}
