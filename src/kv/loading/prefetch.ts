/**
 * Loads what applying log entries will read: the old metadata of the written keys, and on a follower
 * the roots and pages of the trees whose edits it repeats.
 *
 * @see docs/internals/storage.md#cold-data
 */

import { contains } from '../../shard/descriptor.js';
import type { KeyRef, PrefetchRequest, ShardState } from '../../storage/store/types.js';
import type { AppliedState } from '../apply.js';
import { type Intent, writesOf } from '../entry/intent.js';
import type { WriteBatch } from '../entry/types.js';
import { selectResolved } from '../locks/lock-table.js';
import { Loader, type PageWalk, type PendingEdits, type StoredRoot, walkEdits } from './loader.js';

/** The entry that waits also loads for about this many writes of the entries after it. */
const LOOK_AHEAD_WRITES = 256;

/**
 * @param batches - Those of the next entry to apply.
 * @param following - Yields the batches of the entries after it. Called only if data is cold.
 * @returns Undefined if the entry can be applied at once.
 * @throws {RkvError} `CORRUPT` if stored data fails verification. The promise can reject with it too.
 */
export function prefetchBatches(
  shard: AppliedState,
  batches: readonly WriteBatch[],
  following: () => Iterable<readonly WriteBatch[]>,
): Promise<void> | undefined {
  const loadingKeys = shard.state.load(keysToPrefetch(batches));
  if (loadingKeys === undefined) {
    const walk = walkRepeatedEdits(shard, batches);
    if (walk === null || new Loader(shard.state).findColdPages(walk).length === 0) return undefined;
  }
  return loadWithFollowing(shard, batches, takeBatches(following()), loadingKeys);
}

/** One entry has too few writes to keep the disk busy, and the follower would fall behind. */
async function loadWithFollowing(
  shard: AppliedState,
  batches: readonly WriteBatch[],
  later: readonly WriteBatch[],
  loadingKeys: Promise<void> | undefined,
): Promise<void> {
  const { state } = shard;
  // The `previous` of a later entry describes a later state, and must not be cached yet.
  const laterKeys = keysToPrefetch(later)
    .filter(({ need, previous }) => need === 'value' || previous === undefined)
    .map((request) => ({ ...request, previous: undefined }));
  await Promise.all([loadingKeys, state.load(laterKeys)]);
  const walk = state.detached ? null : walkRepeatedEdits(shard, batches.concat(later));
  if (walk === null) return;
  await new Loader(state).loadWalk(walk);
  // Logged metadata that was evicted in the meantime would have to be read from the disk.
  if (!state.detached) await state.load(keysToPrefetch(batches));
}

function takeBatches(entries: Iterable<readonly WriteBatch[]>): WriteBatch[] {
  const taken: WriteBatch[] = [];
  let writeCount = 0;
  for (const batches of entries) {
    for (const batch of batches) {
      writeCount += Math.max(batch.writes.length, 1);
      for (const { tree } of batch.writes) writeCount += Math.max((tree?.edits.length ?? 0) - 1, 0);
      if (writeCount > LOOK_AHEAD_WRITES) return taken;
      taken.push(batch);
    }
  }
  return taken;
}

/**
 * The store needs a key's old metadata to update its counters, and reads it unless `KeyWrite.previous`
 * serves as `PrefetchRequest.previous`.
 */
function keysToPrefetch(batches: readonly WriteBatch[]): PrefetchRequest[] {
  const requests: PrefetchRequest[] = [];
  for (const { writes } of batches) {
    for (const write of writes) {
      const { patches, tree } = write;
      requests.push(patches === null ? write : { need: 'value', ...write });
      if (tree?.base.kind === 'key' && tree.result === undefined)
        requests.push({ need: 'value', ...tree.base.ref });
    }
  }
  return requests;
}

/** Returns null if the batches edit no tree that has pages. Their keys must have been loaded. */
function walkRepeatedEdits(
  { state, locks }: AppliedState,
  batches: readonly WriteBatch[],
): PageWalk | null {
  const pending: PendingEdits[] = [];
  /** The intents of the current commit, which hold its edits. Decoded only if a tree has pages, and once. */
  let intents: readonly Intent[] = [];
  for (const { writes, extra, intentData } of batches) {
    const change = extra?.changes[0];
    if (intentData === 'omitted' && change?.kind === 'commit')
      intents = selectResolved(locks.intents.get(change.id) ?? [], change.buckets).resolved;
    for (const { tree } of writes) {
      if (tree?.base.kind !== 'key' || tree.result !== undefined) continue;
      if (!hasPages(state, tree.base.ref)) continue;
      if (intentData !== 'omitted') pending.push({ base: tree.base.ref, edits: tree.edits });
      else {
        const prepared = intents.flatMap(writesOf).sort((a, b) => a.revision - b.revision);
        for (const { mutation } of prepared)
          if (mutation.kind === 'tree' && mutation.base !== null)
            pending.push({ base: mutation.base, edits: mutation.edits });
        intents = [];
      }
    }
  }
  return pending.length === 0 ? null : walkEdits(pending, (base) => findRoot(state, base));
}

/** A later entry's key can belong to a shard that has yet to be merged into this one. */
const hasPages = (state: ShardState, ref: KeyRef): boolean =>
  contains(state.descriptor.range, ref.bucket) && state.meta(ref)?.tree?.hasPages === true;

function findRoot(state: ShardState, ref: KeyRef): StoredRoot | null {
  const record = hasPages(state, ref) ? state.keyRecord(ref) : null;
  if (!record?.tree) return null;
  return { tree: { bucket: ref.bucket, id: record.tree.id }, value: record.value };
}
