/**
 * Decides how a `LockingAttempt` locks, from the kind of request and from how its earlier attempts have
 * failed. Every attempt follows the same protocol, and these decisions are fixed when it starts.
 *
 * A request is *short* if its handler runs on the event loop, and *long* if it runs in a worker thread.
 * The four basic kinds are:
 *
 * | Request     | Example               | Locks     | Waits for   | Stages        | Its prepare        |
 * |-------------|-----------------------|-----------|-------------|---------------|--------------------|
 * | Short write | MSET                  | exclusive | no locks    | nothing       | logs an intent     |
 * | Short read  | MGET, after conflicts | shared    | first locks | nothing       | confirms the locks |
 * | Long write  | a large SUNIONSTORE   | exclusive | all locks   | expiring keys | logs an intent     |
 * | Long read   | a large SUNION        | shared    | all locks   | nothing       | confirms the locks |
 *
 * The usual exceptions are:
 *
 * - After a conflict, a short write waits for its first locks too.
 * - After `key-expired`, any request stages locks, and they are exclusive. See staged-locks.ts.
 * - A batch of an import ignores expiry, and so never stages its locks.
 *
 * @see docs/internals/transactions.md
 */

import type { RestoreRole } from '../../kv/operation.js';
import { isImportBatch } from '../../kv/request.js';
import { restoreRole } from '../../kv/source/restore-access.js';
import type { Staging } from './attempt-clock.js';
import type { Transaction } from './transaction.js';

/**
 * Which of an attempt's lock requests wait if another attempt's grant is in the way. The others fail with
 * a conflict. Waiting is what can deadlock:
 *
 * 1. The script T1 locks `a`, and the script T2 locks `b`.
 * 2. T1 runs, and turns out to need `b`. T2 turns out to need `a`.
 * 3. If both waited, neither would continue.
 *
 * - `no-locks`: the attempt asks all shards in parallel, which is fastest if there is no contention.
 * - `first-locks`: it waits for the keys that are known in advance. All attempts wait for those in bucket
 *   order, which cannot deadlock. In step 2, T1 fails instead, and its retry knows of both keys.
 * - `all-locks`: a long command is costly to repeat, so it waits in step 2 as well. Timeouts end a deadlock.
 */
type LockWaiting = 'no-locks' | 'first-locks' | 'all-locks';

/**
 * Whether a lock on a missing key may count from before it was taken. See `LockStart`.
 *
 * Some attempts have to commit after a key that they have read has expired. `AttemptClock.validUntil`
 * permits that only if it knows when the locks were really taken, so those attempts must not backdate.
 *
 * - `allowed`: a short attempt that stages nothing. If a key expires, it simply fails and is retried.
 * - `if-expiries-are-staged`: a long write. It protects its expiring keys by staging them, and a missing
 *   key is not among those. It stops backdating once it has an expiring key that is not staged.
 * - `never`: all other attempts.
 */
type Backdating = 'allowed' | 'if-expiries-are-staged' | 'never';

export interface LockingPolicy {
  /** Whether the handler runs in a worker thread. */
  readonly isLong: boolean;
  /** With `exclusive`, the runner can still mark single keys as shared. */
  readonly lockMode: 'shared' | 'exclusive';
  readonly waitsFor: LockWaiting;
  readonly staging: Staging;
  readonly backdating: Backdating;
  /** An import batch sees expired data as alive, so no expiry can invalidate what it has read. */
  readonly ignoresExpiry: boolean;
  /** Tells the shards whether the request may lock keys during a restore or an import. */
  readonly restoreRole: RestoreRole;
}

/**
 * Returns the policy of the transaction's next attempt.
 *
 * @param logsIntent - Whether the attempt commits like a write. See `LockingOptions.logsIntent`.
 */
export function chooseLockingPolicy(txn: Transaction, logsIntent: boolean): LockingPolicy {
  const { work } = txn.request;
  const isLong = txn.mode.kind === 'worker';
  const isLongWrite = isLong && logsIntent;
  const ignoresExpiry = isImportBatch(work);
  const staging = ignoresExpiry ? 'none' : chooseStaging(txn, isLongWrite);
  return {
    isLong,
    // A read that stages needs exclusive locks too, because a chunk cannot hold shared ones.
    lockMode: logsIntent || staging !== 'none' ? 'exclusive' : 'shared',
    waitsFor: chooseWaiting(txn, isLong),
    staging,
    backdating: chooseBackdating(txn, isLongWrite, staging),
    ignoresExpiry,
    restoreRole: restoreRole(work),
  };
}

function chooseStaging({ staging }: Transaction, isLongWrite: boolean): Staging {
  // A long write is too costly to repeat, so it does not wait for its first `key-expired`.
  return staging === 'none' && isLongWrite ? 'expiring' : staging;
}

function chooseWaiting({ isContended }: Transaction, isLong: boolean): LockWaiting {
  if (isLong) return 'all-locks';
  return isContended ? 'first-locks' : 'no-locks';
}

function chooseBackdating(
  { mode }: Transaction,
  isLongWrite: boolean,
  staging: Staging,
): Backdating {
  if (mode.kind === 'locking' && staging === 'none') return 'allowed';
  return isLongWrite && staging === 'expiring' ? 'if-expiries-are-staged' : 'never';
}
