/** Applies write batches to a replica's store. No command runs here. */

import { MAX_WATCH_VALUE_BYTES } from '../api/watch.js';
import { assert, must } from '../common/assert.js';
import { applyPatches } from '../common/bytes.js';
import type { Revision } from '../shard/ids.js';
import type { KeyMeta, KeyRef, ShardState } from '../storage/store/types.js';
import { countCells } from '../storage/tree/cells.js';
import { joinSegments, readSegments } from '../storage/tree/chunks.js';
import { Tree } from '../storage/tree/tree.js';
import type { ChangeRevisions } from './change-revisions.js';
import type { KeyWrite, TreeResult, WriteBatch } from './entry/types.js';
import type { TreeSource } from './handler/source.js';
import { toTreeResult } from './handler/tree-write.js';
import { NONE } from './handler/txn.js';
import { databasesWithSeveral, type KeySetChanges } from './key-set.js';
import { IntentData } from './locks/intent-data.js';
import { type LockTable, selectResolved } from './locks/lock-table.js';
import type { Sessions } from './sessions/sessions.js';
import type { WatchHistory } from './watch/history.js';

const NOTHING: readonly never[] = [];

/**
 * Returns an upper estimate of the expiry work that clients have caused. It counts every write to a
 * key that has a TTL, and every edited or appended element of a collection in which any element has one.
 */
export function countExpiringWrites(batches: readonly WriteBatch[]): number {
  let count = 0;
  for (const { requestId, extra, writes } of batches) {
    const isPurge = requestId === null && extra === undefined;
    if (isPurge) continue;
    for (const { expiresAt, tree } of writes) {
      if (expiresAt !== null) count++;
      if (tree === null || tree.nextElementExpiry === null) continue;
      for (const { cells } of tree.edits) count += cells === undefined ? 1 : countCells(cells);
    }
  }
  return count;
}

/** What a replica's applied entries have built. A split or merge replaces `locks` and `watches`. */
export interface AppliedState {
  readonly state: ShardState;
  readonly sessions: Sessions;
  readonly locks: LockTable;
  readonly watches: WatchHistory;
  readonly changes: ChangeRevisions;
  readonly keySets: KeySetChanges;
  readonly commitListeners: Set<CommitListener>;
}

/** Follows the outcome of cross-shard transactions, for a query that must include their writes. */
export interface CommitListener {
  /** Called right after an attempt has written these keys, before any other write is applied. */
  onCommitted(attemptId: string, keys: readonly KeyRef[]): void;
  onEntryApplied(): void;
}

/** Returns the batches with any omitted data, and how many expired keys were removed or replaced. */
export function applyBatches(
  { state, sessions, locks, watches, changes, keySets, commitListeners }: AppliedState,
  logged: readonly WriteBatch[],
): { batches: WriteBatch[]; expiredKeys: number } {
  let { revision } = state.descriptor;
  let expiredKeys = 0;
  const batches: WriteBatch[] = [];
  let intentData: IntentData | undefined;
  let committingId = '';
  /** From the intents whose writes the batches apply. */
  const crossShardChanges = new Set<number>();
  for (let batch of logged) {
    if (batch.intentData === 'omitted') {
      // The first batch of a commit names the intents, and removes them.
      const change = batch.extra?.changes[0];
      if (change?.kind === 'commit') {
        const intents = must(locks.intents.get(change.id), 'the intents to commit');
        intentData = new IntentData(selectResolved(intents, change.buckets).resolved);
      }
      batch = must(intentData, 'a commit').complete(batch);
    }
    batches.push(batch);
    const { requestId, writes, clears, extra } = batch;
    if (writes.length + clears.length > 0)
      revision = Math.max(revision + 1, extra?.keyRevision ?? 0) as Revision;
    // The start of a restore raises the revision without writing a key.
    else if (extra?.keyRevision === batch.revision && batch.revision > revision)
      revision = batch.revision;
    assert(batch.revision === revision, 'a batch must be applied to the state it was evaluated on');
    changes.onApplied(batch);
    // A rename makes one write depend on a key that another write of the batch replaces.
    const trees = writes.map((write) => applyTree(state, write));
    if (writes.length > 1) {
      const changed = writes.filter((write) => isCreationOrDeletion(state, write));
      for (const database of databasesWithSeveral(changed))
        keySets.record(database, revision, false);
    }
    for (const [i, write] of writes.entries()) {
      const tree = trees[i] ?? null;
      const value = tree?.value ?? newValue(state, write);
      watches.recordWrite(batch, write, tree ? watchedString(state, watches, write, tree) : value);
      if (applyWrite(state, write, value, tree, revision, extra?.keyRevision ?? revision))
        expiredKeys++;
    }
    for (const change of extra?.changes ?? NOTHING) {
      const isApplying = change.kind === 'commit' || change.kind === 'end-chunk';
      for (const intent of (isApplying && locks.intents.get(change.id)) || NOTHING)
        for (const database of intent.keySetChanges ?? NOTHING) crossShardChanges.add(database);
      locks.apply(change, state);
    }
    if (commitListeners.size > 0 && batch.intentData !== undefined) {
      if (extra?.changes[0]?.kind === 'commit') committingId = extra.changes[0].id;
      for (const listener of commitListeners) listener.onCommitted(committingId, writes);
    }
    for (const clear of clears) {
      const watermark =
        batch.flushId === undefined ? revision : must(extra, 'a commit').keyRevision;
      state.clearDatabase(clear.database, watermark, clear);
      keySets.record(clear.database, revision, batch.flushId !== undefined);
      watches.recordClear(clear, revision);
    }
    if (batch.watch !== undefined) watches.register(batch.watch, revision);
    if (requestId !== null) sessions.record(requestId, batch.replies);
  }
  for (const database of crossShardChanges) keySets.record(database, revision, true);
  sessions.enforceLimits();
  state.update({ revision });
  for (const listener of commitListeners) listener.onEntryApplied();
  return { batches, expiredKeys };
}

/** The purge of an expired key is neither. Call before the write is applied. */
function isCreationOrDeletion(state: ShardState, write: KeyWrite): boolean {
  const old = state.meta(write);
  const wasAlive = old !== null && !hasExpired(state, old);
  return wasAlive === (write.type === NONE);
}

const treeSource = (state: ShardState): TreeSource => ({
  meta: (ref) => state.meta(ref),
  value: (ref) => must(state.keyRecord(ref), 'the root of a tree').value,
  page: (tree, ref) => state.readPage(tree, ref),
});

/** Applies a write to its tree's pages. Returns what the key's record needs, or null without a tree. */
function applyTree(state: ShardState, { bucket, tree, value }: KeyWrite): TreeResult | null {
  if (tree === null) return null;
  const result = tree.result ?? toTreeResult(treeSource(state), tree, value);
  state.writePages({ bucket, id: result.stats.id }, result.change);
  return result;
}

/** Assembles a chunked string if a watch event will report it. */
function watchedString(
  state: ShardState,
  watches: WatchHistory,
  { bucket, database, key }: KeyWrite,
  { stats: { id, stringLength: length }, change }: TreeResult,
): Uint8Array | null {
  if (length === null || length > MAX_WATCH_VALUE_BYTES || !watches.isWatched(database, key))
    return null;
  const tree = new Tree(change.root, (ref) => state.readPage({ bucket, id }, ref));
  return joinSegments(readSegments(tree, 0, length), 0, length);
}

function newValue(state: ShardState, write: KeyWrite): Uint8Array {
  const { value, patches } = write;
  return patches === null
    ? value
    : applyPatches(must(state.keyRecord(write), 'the string to patch').value, patches);
}

/** Returns whether the stored key had expired. */
function applyWrite(
  state: ShardState,
  write: KeyWrite,
  value: Uint8Array,
  treeResult: TreeResult | null,
  shardRevision: Revision,
  revision: Revision,
): boolean {
  const { type, expiresAt, treeMoved } = write;
  if (type === NONE) {
    state.deleteKey(write, write.expiredRevision ?? shardRevision, treeMoved);
    return write.expiredRevision !== undefined;
  }
  const old = state.meta(write);
  const isNew = !old || hasExpired(state, old);
  if (isNew) state.recordCreation(write, shardRevision, revision);
  const created = isNew ? revision : old.created;
  const tree = treeResult?.stats ?? null;
  state.putKey(write, { type, flags: 0, revision, created, expiresAt, value, tree }, treeMoved);
  return isNew && Boolean(old);
}

/** Whether a key has expired in log time. */
const hasExpired = (state: ShardState, { expiresAt }: KeyMeta): boolean =>
  expiresAt !== null && expiresAt <= state.descriptor.clusterTime;
