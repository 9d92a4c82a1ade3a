/**
 * What a leader asserts before it logs a chunk or an intent.
 *
 * That is the last point at which a crash is harmless: the grant is lost with the leader, and the attempt
 * aborts. An assertion in a resolve would crash each new leader as recovery repeats the operation, and one
 * in log application would crash every replica. Those paths assert only that `LockTable`'s in-memory index is consistent.
 *
 * Call these only once the operation's token has been checked. A grant only grows while it keeps its
 * token, so they then hold however late or often the operation arrives.
 *
 * @see docs/internals/transactions.md, "Assertions"
 */

import { assert } from '../../common/assert.js';
import { type KeyId, type LockScope, toKeyId } from '../entry/intent.js';
import type { Grant, LockTable } from '../locks/lock-table.js';
import type { OperationOf } from '../operation.js';

/** The keys were free when they were granted, and every lock that was granted since had to respect them. */
function assertNoConflict(
  locks: LockTable,
  { id }: Grant,
  { keys, sharedKeys }: Omit<LockScope, 'ranges'>,
): void {
  // Checking the ranges too would visit every locked key of the shard.
  const conflict = locks.findConflict(id, { keys, sharedKeys, ranges: [] });
  assert(conflict === undefined, 'two attempts must not hold conflicting locks');
}

/** @param keys - Those of a chunk that is about to be logged. */
export function assertMayStage(locks: LockTable, grant: Grant, keys: readonly KeyId[]): void {
  for (const key of keys)
    assert(locks.isExclusive(grant, key), 'a chunk must lock only keys of its grant');
  assertNoConflict(locks, grant, { keys, sharedKeys: [] });
}

/** @param scope - The keys that pass from the grant to the intent. */
export function assertMayPrepare(
  locks: LockTable,
  grant: Grant,
  scope: Omit<LockScope, 'ranges'>,
  { participants, items, databaseEffects }: OperationOf<'prepare'>,
): void {
  assert(!grant.isReadOnly, 'a read-only attempt must not log an intent');
  assertNoConflict(locks, grant, scope);
  for (const database of databaseEffects?.flushes ?? [])
    assert(grant.flushes?.includes(database), 'a flushed database must be locked');
  for (const { bucket, writes, replies } of items) {
    // Recovery asks only the participants, and would decide without this bucket.
    assert(participants?.includes(bucket), 'a prepared bucket must be a participant');
    // An intent is stored by bucket, which would drop a write or a reply that belongs to another.
    for (const { mutation } of writes) {
      assert(mutation.ref.bucket === bucket, 'a write must be prepared in its own bucket');
      assert(locks.isExclusive(grant, toKeyId(mutation.ref)), 'a written key must be locked');
    }
    for (const reply of replies)
      assert(reply.bucket === bucket, 'a reply must be prepared in its primary bucket');
  }
}
