/**
 * The rules of time for one attempt at a transaction. It does no I/O and reads no clock: it learns the
 * shards' log times from their answers.
 *
 * The attempt takes effect at one instant, `now`, although it locks its keys one after another and
 * readers do not see its grants. Three rules make that true:
 *
 * 1. `now` is not before any lock. A key says nothing about the time before it was locked, when it may
 *    have been purged or rewritten. See `onLocked`, `isOutdated` and `onRerun`.
 * 2. What the handler sees expired has expired in its shard before the attempt ends, so no later reader
 *    finds it alive. See `isAheadOfShards`.
 * 3. No reader sees something expire that the handler saw alive, and then misses the attempt's writes.
 *    See `validUntil`.
 *
 * All times are in milliseconds of cluster time. Infinity means never. A shard's log time is the
 * latest timestamp that it has applied. A leader that answers a lock reports its current time.
 *
 * @see docs/internals/transactions.md, "Time and expiry"
 */

import { must } from '../../common/assert.js';
import type { EpochMs } from '../../common/time.js';
import type { ListedExpiries } from '../../kv/expiry-filter.js';
import { firstExpiry, type SourceKey } from '../../kv/handler/source.js';
import { FREE_RERUNS, LEAD_GROWTH } from './limits.js';

/** Which key locks an attempt logs as soon as it has them, so that they block readers too. */
export type Staging = 'none' | 'expiring' | 'all';

/** Why the handler runs again: it lacked data, or it had all of it but ran at too early a time. */
export type RerunReason = 'incomplete' | 'outdated';

export interface AttemptClockOptions {
  /** The earliest value of `now`. */
  readonly notBefore: EpochMs;
  /** False for an optimistic read. */
  readonly takesLocks: boolean;
  readonly staging: Staging;
  /** The attempt is expected to end within this time. Only an expiry within it is worth staging. */
  readonly horizonMs: number;
}

/** An acquired key that expires, or that has elements which do. */
interface ExpiringKey {
  readonly expiresAt: number;
  /** The earliest expiry of the key or an element. Those of the other elements are unknown. */
  readonly firstExpiry: number;
  /** The log time by which the key's lock was staged, or Infinity if it was not. */
  readonly stagedAt: number;
}

interface BucketTimes {
  /** The shard's log time up to which the bucket's keys are known to be unchanged. */
  logTime: EpochMs;
  readonly keys: ExpiringKey[];
}

export class AttemptClock {
  readonly #options: AttemptClockOptions;
  readonly #buckets = new Map<number, BucketTimes>();
  readonly #listings: ListedExpiries[] = [];
  #now: EpochMs;
  /** The latest log time that any shard has reported. */
  #latestLogTime: EpochMs;
  /** Everything that is locked has been unchanged since this time. */
  #lockedAt: EpochMs;
  /** Whether every shard had reported its log time since the last lock. */
  #coversAllShards = false;
  /** The handler would have behaved the same at any time from `now` until just before this one. */
  #stableUntil = Infinity;
  /** How many more incomplete runs let `now` advance, whatever they have observed. See `onRerun`. */
  #freeRerunsLeft = FREE_RERUNS;
  /** How far into the future the last outdated run has put `now`. Null if none was outdated. */
  #leadMs: number | null = null;
  #hasUnstagedExpiry = false;

  constructor(options: AttemptClockOptions) {
    this.#options = options;
    this.#now = options.notBefore;
    this.#latestLogTime = options.notBefore;
    this.#lockedAt = options.notBefore;
  }

  /** The handler's time. It never decreases. */
  get now(): EpochMs {
    return this.#now;
  }

  /** Whether the current run breaks rule 1, so that its result must be discarded. */
  get isOutdated(): boolean {
    return this.#now < this.#lockedAt;
  }

  /** How far `now` is ahead of every shard. */
  get remainingLeadMs(): number {
    return Math.max(0, this.#now - this.#latestLogTime);
  }

  /** Whether readers could watch an acquired key expire within the horizon. */
  get hasUnstagedExpiry(): boolean {
    return this.#hasUnstagedExpiry;
  }

  /** Records the log time in an answer from the bucket's shard. */
  onLogTime(bucket: number, logTime: EpochMs): void {
    if (logTime > this.#latestLogTime) this.#latestLogTime = logTime;
    const times = this.#buckets.get(bucket);
    // Without locks, a later answer says nothing about the keys that were read earlier.
    const pick = this.#options.takesLocks ? Math.max : Math.min;
    if (times === undefined) this.#buckets.set(bucket, { logTime, keys: [] });
    else times.logTime = pick(times.logTime, logTime) as EpochMs;
  }

  /** Records that what the handler has seen so far holds only before `stableUntil`. */
  onObserved(stableUntil: number): void {
    this.#stableUntil = Math.min(this.#stableUntil, stableUntil);
  }

  /**
   * Decides whether to stage the lock of a key that has just been acquired.
   *
   * @returns Null if not. Otherwise the time from which scans must wait for the lock as well.
   */
  planStaging(bucket: number, key: SourceKey): number | null {
    const { staging } = this.#options;
    const { logTime } = this.#bucket(bucket);
    if (staging === 'all') return logTime;
    const expiresAt = key.expiresAt ?? Infinity;
    const isExpiring = firstExpiry(key) <= this.#horizon && expiresAt > logTime;
    return staging === 'expiring' && isExpiring ? expiresAt : null;
  }

  /** Records an acquired key, after the log times of its lock and of any staging. */
  onKey(bucket: number, key: SourceKey, isStaged: boolean): void {
    const first = firstExpiry(key);
    if (first === Infinity) return;
    const { keys, logTime } = this.#bucket(bucket);
    const stagedAt = isStaged ? logTime : Infinity;
    keys.push({ expiresAt: key.expiresAt ?? Infinity, firstExpiry: first, stagedAt });
    this.#hasUnstagedExpiry ||= !isStaged && first <= this.#horizon;
  }

  /** Records a key query that the shards have answered as of `now`. */
  onListing(expiries: ListedExpiries): void {
    this.#listings.push(expiries);
  }

  /**
   * Call once new keys or ranges are locked. Advances `now` if the handler cannot tell the difference.
   * Otherwise the run is outdated.
   *
   * @param coversAllShards - Whether each of the attempt's shards has reported its log time since.
   * @param unchangedSince - The log time of the last write that can have touched the keys, if known. The
   *   lock counts as taken then. Otherwise any run that reads the time, and opens an undeclared key a
   *   millisecond later, would be repeated.
   */
  onLocked(coversAllShards: boolean, unchangedSince = this.#latestLogTime): void {
    if (unchangedSince > this.#lockedAt) this.#lockedAt = unchangedSince;
    this.#coversAllShards = coversAllShards;
    this.#advanceIfUnobservable();
  }

  /**
   * Call between two runs, before locking what the first one has missed.
   *
   * A handler may choose its keys by the time, and then needs a new lock whenever `now` has caught up
   * with the last one. These steps end that livelock:
   *
   * 1. After each of the first `FREE_RERUNS` incomplete runs, `now` may advance freely. After later
   *    ones, it advances only if the handler cannot tell, so the handler keeps its choice of keys.
   * 2. After the first outdated run, `now` moves to the latest log time.
   * 3. After each further one, `now` is put into the future by a growing lead, until all of a run's
   *    locks precede it. `Attempt.awaitLogTimes` then waits for the shards to reach it.
   */
  onRerun(reason: RerunReason): void {
    if (reason === 'outdated') {
      const shortfallMs = this.#lockedAt - this.#now;
      this.#leadMs = this.#leadMs === null ? 0 : LEAD_GROWTH * (this.#leadMs + shortfallMs);
      this.#now = (this.#latestLogTime + this.#leadMs) as EpochMs;
      this.#stableUntil = Infinity;
    } else if (this.#freeRerunsLeft > 0) {
      this.#freeRerunsLeft--;
      this.#stableUntil = Infinity;
      this.#advanceIfUnobservable();
    }
  }

  /** Whether `now` is in the future, or a shard has yet to reach an expiry that the handler has seen. */
  isAheadOfShards(): boolean {
    const now = this.#now;
    if (now > this.#latestLogTime) return true;
    const lastOmitted = this.#listings.reduce((last, each) => Math.max(last, each.lastOmitted), 0);
    for (const { logTime, keys } of this.#buckets.values()) {
      if (logTime >= now) continue;
      if (logTime < lastOmitted) return true;
      // For an expired key, the shard must reach its expiry. For a live key with expired elements,
      // the shard must reach `now`, because only the first of their expiries is known.
      for (const { expiresAt, firstExpiry } of keys)
        if (expiresAt <= now ? logTime < expiresAt : firstExpiry <= now) return true;
    }
    return false;
  }

  /** The log time from which the bucket's shard must refuse to confirm the attempt. */
  validUntil(bucket: number, hasWrites: boolean): number {
    const now = this.#now;
    // No shard had passed `now` when the attempt held all its locks. If no reader can have missed a
    // write since, the attempt took effect at that point, whatever has expired afterward.
    if (this.#coversAllShards && (!hasWrites || this.#options.staging === 'all')) return Infinity;
    let until = Infinity;
    // A listing that `now` has overtaken was fetched again if the last run needed it.
    for (const { firstListed } of this.#listings)
      if (firstListed > now) until = Math.min(until, firstListed);
    for (const { expiresAt, firstExpiry, stagedAt } of this.#bucket(bucket).keys) {
      // If an element has already expired, the next one's expiry is unknown and may be imminent.
      const nextExpiry = Math.max(firstExpiry, now + 1);
      // A lock that was staged before the expiry keeps readers from seeing it, and sets no limit.
      if (expiresAt > now && nextExpiry <= stagedAt) until = Math.min(until, nextExpiry);
    }
    return until;
  }

  get #horizon(): number {
    return Math.max(this.#now, this.#latestLogTime) + this.#options.horizonMs;
  }

  /** Moves `now` up to the last lock, unless the handler would have seen something else by then. */
  #advanceIfUnobservable(): void {
    if (this.isOutdated && this.#lockedAt < this.#stableUntil) this.#now = this.#lockedAt;
  }

  #bucket(bucket: number): BucketTimes {
    return must(this.#buckets.get(bucket), 'a bucket with a log time');
  }
}
