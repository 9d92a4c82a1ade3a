/** The transaction leases, timeouts and budgets of the coordinator, and the relations between them. */

import { MAX_BATCH_BYTES, MAX_REPLY_BYTES, MAX_STORED_ELEMENT_BYTES } from '../../api/limits.js';
import { assert } from '../../common/assert.js';
import { Backoff } from '../../common/backoff.js';
import { MAX_RESERVATION_MS } from '../../kv/locks/reservations.js';
import { BUSY_AFTER_MS, LOCK_RESEND_MS } from '../../kv/routing.js';

const KIB = 1024;
const MIB = 1024 * KIB;

/**
 * How long a shard keeps an attempt's locks without hearing from its coordinator. The attempt must prepare
 * within this lease, and a crashed coordinator blocks its keys for this long. Unrelated to leader leases.
 */
export const TXN_LEASE_MS = 2_000;
/** For a long command, a request of `LARGE_REQUEST_BYTES`, and a retry after an expired lease. */
export const LONG_TXN_LEASE_MS = 2 * TXN_LEASE_MS;
export const LARGE_REQUEST_BYTES = 128 * KIB;
/** How often a long command renews its grants. */
export const RENEWAL_MS = LONG_TXN_LEASE_MS / 8;
/** Minimum timeout of a long command's operations. It outlasts the lock of a crashed coordinator. */
export const LONG_OPERATION_TIMEOUT_MS = LONG_TXN_LEASE_MS;
/** Time allowed for staging a long command's chunks, after its time limit. */
export const STAGING_MS = 60_000;
/**
 * How many resolves a long command keeps in flight. The leader then evaluates one while
 * another is replicated. Every further one would add to the wait of other writes to the shard.
 */
export const RESOLVES_IN_FLIGHT = 2;
/** Timeout of a resolve, inquire or forget. Recovery repeats the ones that fail. */
export const RESOLVE_TIMEOUT_MS = TXN_LEASE_MS;
/** How often a leader looks for abandoned transactions. */
export const SWEEP_INTERVAL_MS = TXN_LEASE_MS / 8;
/**
 * Commit markers are deleted in batches, but soon, so that a flush finds few of them: together with
 * the first resolve after `min`, or else in entries of their own after `max`.
 */
export const FORGET_DELAY_MS = { min: 20, max: TXN_LEASE_MS / 4 } as const;
/**
 * How long recovery leaves a commit marker alone after the lease of its intent. A marker blocks nothing,
 * and recovering those of slow coordinators would double the operations of an overloaded cluster.
 */
export const MARKER_GRACE_MS = TXN_LEASE_MS;
/** No attempt prepares after this share of the timeout, since its answer would come too late. */
export const PREPARE_BY_FRACTION = 0.85;

export const CONFLICT_BACKOFF = new Backoff(1, 32);
/** Delay between polls of a shard whose log time is behind the attempt's time. */
export const LOG_TIME_BACKOFF = new Backoff(1, 100);
/** Delay between polls of a key that a long command holds. */
export const BUSY_BACKOFF = new Backoff(10, BUSY_AFTER_MS);
/** Doubling the delay only every third poll keeps it near a quarter of the time already waited. */
export const BUSY_POLLS_PER_DOUBLING = 3;

/** A request that exceeds any of these on the event loop runs again as a long command. */
export const EVENT_LOOP_LIMITS = {
  keys: 16 * 1024,
  /** Size of the key names in an intent. */
  lockedBytes: MAX_REPLY_BYTES,
  fetchedBytes: 2 * MAX_REPLY_BYTES,
  /** A key query visits every shard, so many queries could outlast the lease. */
  queries: 6,
  /** Total number of keys that the queries return. */
  listedKeys: 4096,
  /** Runs of the handler. A read that depends on an earlier remote read needs another run. */
  runs: 24,
} as const;
/**
 * A request also becomes long if it still lacks data after reaching all of these, counted from its first
 * run. Many fetches from slow disks would otherwise outlast its lease and its timeout, although no
 * shard finds its own part too slow. `records` counts keys and pages.
 */
export const SLOW_FETCH_LIMITS = { ms: TXN_LEASE_MS / 2, runs: 3, records: 16 } as const;
/** After this many runs, a group commits the prefix of its members that has all its data. */
export const MAX_WHOLE_GROUP_RUNS = EVENT_LOOP_LIMITS.runs / 4;
/** How many of an attempt's first incomplete runs let its time advance. See `AttemptClock.onRerun`. */
export const FREE_RERUNS = 3;
/** An attempt that picks a future time allows this multiple of what its last run took to get its locks. */
export const LEAD_GROWTH = 2;
/** A long command's total execution time, as a multiple of its time limit. See `renewTimeLimit`. */
export const MAX_TIME_LIMITS = 4;
/** Every write checks each locked range. Beyond this many, a query locks its whole ACL key pattern. */
export const MAX_RANGES = 32;
/** Limit on exact and widened ranges together, which keeps an intent within a log entry. */
export const MAX_TOTAL_RANGES = 4 * MAX_RANGES;
/** Covers the buckets and key ranges that an intent lists. */
export const INTENT_OVERHEAD_BYTES = 8 * KIB;
/** Only keys that are renamed to each other can make a chunk this large. */
export const MAX_CHUNK_BYTES = 12 * MIB;
/** A larger reply of a long command is logged only if a client may retry the request. */
export const MAX_STORED_REPLY_BYTES = 64 * KIB;

/** For a group of queued requests. `bytes` is generous, since each script call counts its source. */
export const REQUEST_GROUP_LIMITS = { bytes: 4 * MIB, items: EVENT_LOOP_LIMITS.keys / 4 } as const;
/** Entering the queue cannot be time-sliced. Beyond this many keys, only the locks order requests. */
export const MAX_QUEUED_KEYS = EVENT_LOOP_LIMITS.keys / 2;

assert(
  FORGET_DELAY_MS.max < TXN_LEASE_MS,
  'a marker is forgotten before recovery would look at it',
);
assert(2 * BUSY_AFTER_MS <= MAX_RESERVATION_MS, 'a reservation survives a late poll');
assert(MAX_RESERVATION_MS < LONG_OPERATION_TIMEOUT_MS, 'a lock request outlasts a reservation');
assert(
  LOCK_RESEND_MS + RENEWAL_MS < LONG_TXN_LEASE_MS,
  "a crashed coordinator's lock request leaves the queue before its leases end",
);
assert(MAX_STORED_ELEMENT_BYTES + MIB < MAX_CHUNK_BYTES, 'the largest element can end a chunk');
assert(EVENT_LOOP_LIMITS.queries <= MAX_RANGES, 'only a long command widens its ranges');
assert(
  Math.max(EVENT_LOOP_LIMITS.lockedBytes, MAX_CHUNK_BYTES) + INTENT_OVERHEAD_BYTES <=
    MAX_BATCH_BYTES,
  "a shard's locks, and any chunk, fit in one log entry",
);
