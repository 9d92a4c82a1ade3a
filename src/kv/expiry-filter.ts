/** Decides which keys a scan omits as expired, at one time for the whole scan. */

import type { EpochMs } from '../common/time.js';

/** A listing is the same at any time `t` with `lastOmitted <= t < firstListed`, in cluster time. */
export interface ListedExpiries {
  /** The latest expiry among the omitted keys, or 0. May ignore those that have passed in log time. */
  readonly lastOmitted: number;
  /** The earliest expiry among the listed keys, or Infinity. */
  readonly firstListed: number;
}

export class ExpiryFilter {
  readonly asOf: EpochMs;
  #lastOmitted = 0;
  #firstListed = Infinity;

  constructor(asOf: EpochMs) {
    this.asOf = asOf;
  }

  /** Covers every key that was passed to `omits`, and everything that was merged. */
  get expiries(): ListedExpiries {
    return { lastOmitted: this.#lastOmitted, firstListed: this.#firstListed };
  }

  omits(expiresAt: EpochMs | null): boolean {
    if (expiresAt === null) return false;
    const hasExpired = expiresAt <= this.asOf;
    if (hasExpired) this.#lastOmitted = Math.max(this.#lastOmitted, expiresAt);
    else this.#firstListed = Math.min(this.#firstListed, expiresAt);
    return hasExpired;
  }

  /** Adds what a shard has found for one page of the same listing. */
  merge({ lastOmitted, firstListed }: ListedExpiries): void {
    this.#lastOmitted = Math.max(this.#lastOmitted, lastOmitted);
    this.#firstListed = Math.min(this.#firstListed, firstListed);
  }
}
