/** Applies write batches to a replica's store. No command runs here. */

import { assert, must } from '../common/assert.js';
import { applyPatches } from '../common/bytes.js';
import type { Revision } from '../common/ids.js';
import { collectionRef } from '../storage/store/encoding/elements.js';
import type { PrefetchRequest, ShardState } from '../storage/store/types.js';
import type { KeyWrite, LockTableChange, WriteBatch } from './entry/types.js';
import type { LockTable } from './locks/lock-table.js';
import { hasExpired } from './scan.js';
import type { Sessions } from './sessions/sessions.js';
import { NONE } from './txn/txn.js';
import type { WatchHistory } from './watch/history.js';

/**
 * Lists the keys to load first. The store needs their old metadata to update its counters, and reads
 * it unless `KeyWrite.previous` serves as `PrefetchRequest.previous`.
 */
export function keysToPrefetch(batches: readonly WriteBatch[]): PrefetchRequest[] {
  const requests: PrefetchRequest[] = [];
  for (const { writes } of batches) {
    for (const write of writes)
      requests.push(write.patches === null ? write : { ...write, need: 'value' });
  }
  return requests;
}

export function applyBatches(
  state: ShardState,
  sessions: Sessions,
  locks: LockTable,
  watches: WatchHistory,
  batches: readonly WriteBatch[],
): void {
  let { revision } = state.descriptor;
  for (const batch of batches) {
    const { requestId, writes, clears, step } = batch;
    if (writes.length + clears.length > 0)
      revision = Math.max(revision + 1, step?.keyRevision ?? 0) as Revision;
    // The start of a restore raises the revision without writing a key.
    else if (step?.keyRevision === batch.revision && batch.revision > revision)
      revision = batch.revision;
    assert(batch.revision === revision, 'a batch must be applied to the state it was evaluated on');
    for (const write of writes) {
      const value = newValue(state, write);
      watches.recordWrite(batch, write, value);
      applyWrite(state, write, value, revision, step?.keyRevision ?? revision);
    }
    if (step !== undefined) applyLockWrites(state, locks, step);
    for (const clear of clears) {
      state.clearDatabase(clear.database, revision, clear);
      watches.recordClear(clear, revision);
    }
    if (batch.watch !== undefined) watches.register(batch.watch, revision);
    if (requestId !== null) sessions.record(requestId, batch.replies);
  }
  sessions.enforceLimits();
  state.update({ revision });
}

function applyLockWrites(
  state: ShardState,
  locks: LockTable,
  { lockWrites }: LockTableChange,
): void {
  for (const write of lockWrites) {
    const existed = locks.apply(write);
    if (write.value === null) state.deleteRecord('locks', write.bucket, write.key);
    else state.putRecord('locks', write.bucket, write.key, write.value, !existed);
  }
}

function newValue(state: ShardState, write: KeyWrite): Uint8Array {
  const { value, patches } = write;
  return patches === null
    ? value
    : applyPatches(must(state.readValue(write), 'the string to patch').value, patches);
}

function applyWrite(
  state: ShardState,
  write: KeyWrite,
  value: Uint8Array,
  shardRevision: Revision,
  revision: Revision,
): void {
  const { type, expiresAt, collection, elementsMoved } = write;
  if (type === NONE) {
    state.deleteKey(write, shardRevision, elementsMoved);
    return;
  }
  const old = state.meta(write);
  const created = old && !hasExpired(state, old) ? old.created : revision;
  const generation = collection?.generation ?? 0;
  const stats = collection?.stats ?? null;
  state.putKey(
    write,
    { type, flags: 0, revision, created, expiresAt, generation, value, stats },
    elementsMoved,
  );
  if (collection !== null)
    state.elements.write(
      collectionRef(write, collection),
      collection.elements,
      generation === shardRevision,
    );
}
