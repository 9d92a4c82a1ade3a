/**
 * Tells a leader since when a missing key has been unused: no write has deleted or purged it, or has
 * relied on its absence. A lock on the key can count from that time. Like CockroachDB's timestamp cache,
 * it is not replicated, and an answer may be too late but never too early.
 *
 * @see docs/internals/transactions.md, "Locks on missing keys"
 */

import type { ByteKey } from '../../common/bytes.js';
import { mix32 } from '../../common/integers.js';
import type { EpochMs } from '../../common/time.js';

/** Far more than the keys that a shard writes during one round trip. A power of two. */
const SLOTS = 4096;

/** Keys that collide share a time, as do equal names in different databases. */
function slotOf(key: ByteKey): number {
  let hash = 0;
  for (let at = 0; at < key.length; at++) hash = Math.imul(hash ^ key.charCodeAt(at), 0x9e3779b1);
  return mix32(hash) & (SLOTS - 1);
}

export class TimestampCache {
  /** Null until the first lookup, so that a shard without transactions records nothing. */
  #usedAt: Float64Array | null = null;
  /** Any key may have been used up to this time. Null stands for the time of the next lookup. */
  #floor: number | null = null;
  #now = 0;

  /** Call before each evaluation, with its cluster time. */
  advance(now: EpochMs): void {
    if (now > this.#now) this.#now = now;
  }

  record(key: ByteKey): void {
    if (this.#usedAt !== null) this.#usedAt[slotOf(key)] = this.#now;
  }

  /** For a change or a read whose keys are not listed. */
  recordAll(): void {
    this.#floor = null;
  }

  /** Returns a cluster time after which the key has not been recorded. */
  unusedSince(key: ByteKey): EpochMs {
    this.#usedAt ??= new Float64Array(SLOTS);
    this.#floor ??= this.#now;
    return Math.max(this.#floor, this.#usedAt[slotOf(key)] as number) as EpochMs;
  }
}
