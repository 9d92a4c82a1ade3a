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
/** Limits the detailed record to about two megabytes. */
const MAX_DETAILED_KEYS = 32 * 1024;
/** A map entry with its share of the spare capacity, and a boxed time. */
const DETAILED_KEY_BYTES = 64;

/** Keys that collide share a time, as do equal names in different databases. */
function hashOf(key: ByteKey): number {
  let hash = 0;
  for (let at = 0; at < key.length; at++) hash = Math.imul(hash ^ key.charCodeAt(at), 0x9e3779b1);
  // V8 stores 30 bits without allocating.
  return mix32(hash) & (2 ** 30 - 1);
}

export class TimestampCache {
  /** Null until the first lookup, so that a shard without transactions records nothing. */
  #usedAt: Float64Array | null = null;
  /** Any key may have been used up to this time. Null stands for the time of the next lookup. */
  #floor: number | null = null;
  #now = 0;
  /** Every use after `since`, by the key's whole hash. See `keepDetail`. */
  #detail: { readonly since: number; until: number; readonly usedAt: Map<number, number> } | null =
    null;

  /** The estimated memory of the detailed record. */
  get detailBytes(): number {
    return (this.#detail?.usedAt.size ?? 0) * DETAILED_KEY_BYTES;
  }

  /** Call before each evaluation, with its cluster time. */
  advance(now: EpochMs): void {
    if (now > this.#now) this.#now = now;
    this.expireDetail(now);
  }

  /** Frees the detailed record once its time has passed. An idle shard never calls `advance`. */
  expireDetail(now: EpochMs): void {
    if (this.#detail !== null && now > this.#detail.until) this.#detail = null;
  }

  /**
   * Tells apart the keys that share a slot, from now until the given cluster time. A long command asks
   * about thousands of keys, so almost any other write would share a slot with one of them.
   */
  keepDetail(until: EpochMs): void {
    this.#usedAt ??= new Float64Array(SLOTS);
    this.#floor ??= this.#now;
    this.#detail ??= { since: this.#now, until, usedAt: new Map() };
    this.#detail.until = until;
  }

  record(key: ByteKey): void {
    if (this.#usedAt === null) return;
    const hash = hashOf(key);
    this.#usedAt[hash % SLOTS] = this.#now;
    if (this.#detail?.usedAt.size === MAX_DETAILED_KEYS) this.#detail = null;
    this.#detail?.usedAt.set(hash, this.#now);
  }

  /** For a change or a read whose keys are not listed. */
  recordAll(): void {
    this.#floor = null;
    this.#detail = null;
  }

  /** Returns a cluster time after which the key has not been recorded. */
  unusedSince(key: ByteKey): EpochMs {
    this.#usedAt ??= new Float64Array(SLOTS);
    this.#floor ??= this.#now;
    const hash = hashOf(key);
    const bySlot = this.#usedAt[hash % SLOTS] as number;
    const byHash = this.#detail?.usedAt.get(hash) ?? this.#detail?.since ?? Infinity;
    return Math.max(this.#floor, Math.min(bySlot, byHash)) as EpochMs;
  }
}
