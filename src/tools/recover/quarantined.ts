/**
 * Reviews quarantined replicas. The flag has no stored reason, and checksums cannot clear a replica
 * that diverged from its peers, so using one takes `--force`.
 */
import { decodeEntry } from '../../kv/entry/codec.js';
import { NONE } from '../../kv/handler/txn.js';
import type { GroupId } from '../../shard/ids.js';
import { logIndex } from '../../shard/ids.js';
import type { Survivor } from './survivor.js';

/** Why a replica without any detectable damage is left out of a plan. */
export const UNTRUSTED =
  'the replica is quarantined, but its checksums are correct; --force uses it';

/**
 * Verifies every stored record of a replica, and returns the damage, or null if there is none.
 *
 * @throws {StoreFailed} If a table is damaged or unreadable.
 */
export async function findDamage(survivor: Survivor, group: GroupId): Promise<string | null> {
  const { problem } = await survivor.state.verify(group);
  if (problem !== null) return problem;
  return (await isHalfApplied(survivor, group)) ? 'a log entry is partly applied' : null;
}

/**
 * A replica that was quarantined in the middle of an entry has stored the first writes of that entry,
 * with correct checksums. Replaying it would repeat them, and append to a list twice, for example.
 */
async function isHalfApplied({ state, log }: Survivor, group: GroupId): Promise<boolean> {
  const shard = state.shard(group);
  const { applied, clusterTime } = shard.descriptor;
  const next = logIndex(applied.index + 1);
  if (next > (log.restored.groups.get(group)?.last.index ?? 0)) return false;
  const [entry] = (await log.entries(group, next, next, Infinity)) ?? [];
  const payload = entry?.kind === 'normal' ? decodeEntry(entry.bytes) : null;
  // Applying an entry first advances the log time.
  if (payload?.kind !== 'writes' || payload.timestamp > clusterTime) return false;
  const first = payload.batches.find(({ writes }) => writes.length > 0)?.writes[0];
  const hasExisted = first !== undefined && (first.type === NONE || Boolean(first.previous));
  if (hasExisted && shard.meta(first) === null) return true;
  return payload.batches.some(({ writes, revision, extra }) =>
    writes.some((write) => (shard.meta(write)?.revision ?? -1) >= (extra?.keyRevision ?? revision)),
  );
}
