/** Reads the checkpoints of online restores and imports from a local replica, which needs no quorum. */

import { RESTORE_PROGRESS_KEY } from '../../api/backup.js';
import { USER_DATABASES } from '../../api/limits.js';
import { AssertionError } from '../../common/assert.js';
import { fromByteKey, toByteKey } from '../../common/bytes.js';
import { CHECKPOINT_KEY } from '../../kv/commands/import.js';
import type { Replica } from '../../raftstore/replica/replica.js';
import { contains } from '../../shard/descriptor.js';
import { META_GROUP } from '../../shard/ids.js';
import { keyBucket } from '../../shard/slot.js';

/** Returns null unless the replica has the key. */
function localValue(
  { group, stateMachine, unavailable }: Replica,
  database: number,
  key: string,
): Uint8Array | null {
  if (group === META_GROUP || !stateMachine || unavailable) return null;
  const { state } = stateMachine;
  const bucket = keyBucket(fromByteKey(key));
  if (!contains(state.descriptor.range, bucket)) return null;
  try {
    return state.keyRecord({ bucket, database, key })?.value ?? null;
  } catch (error) {
    if (error instanceof AssertionError) throw error;
    // A damaged store must not fail the status or the scrape that reports it.
    return null;
  }
}

/** Each lookup of an absent key is a cache miss, which would distort the hit rate of a quiet node. */
const lastLookups = new WeakMap<Replica, { applied: number; isFound: boolean }>();

export function hasOnlineRestore(replica: Replica): boolean {
  const { applied, unavailable } = replica;
  if (unavailable) return false;
  const last = lastLookups.get(replica);
  if (last?.applied === applied) return last.isFound;
  const isFound = USER_DATABASES.some(
    (database) => localValue(replica, database, RESTORE_PROGRESS_KEY) !== null,
  );
  lastLookups.set(replica, { applied, isFound });
  return isFound;
}

/**
 * Returns the time up to which import `id` has applied its source's writes, in Unix milliseconds on
 * the importer's clock. Returns 0 during the copy, or if the replica lacks the checkpoint.
 */
export function importAppliedUntil(replica: Replica, id: number): number {
  const value = localValue(replica, CHECKPOINT_KEY.database, toByteKey(CHECKPOINT_KEY.key));
  const [text, prefix] = [value === null ? '' : toByteKey(value), `${id} `];
  if (!text.startsWith(prefix)) return 0;
  try {
    const { phase, appliedUntil } = JSON.parse(text.slice(prefix.length));
    return phase === 'following' && Number.isFinite(appliedUntil) ? appliedUntil : 0;
  } catch {
    // RKV.IMPORT accepts any bytes as a checkpoint.
    return 0;
  }
}
