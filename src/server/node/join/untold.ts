/**
 * Where shards live, before a node with a new disk is let in again. A shard's leader may have given
 * the lost disk a replica of which the catalogue has not heard yet: let in now, the node would be
 * spoken to as that replica, without its memory.
 */

import type { ClusterMetadata } from '../../../cluster/metadata/cluster-metadata.js';
import { hasEpochsAtLeast } from '../../../cluster/metadata/shards.js';
import { type GroupId, groupId, type MonoMs } from '../../../common/ids.js';
import { type ConfirmedParts, whoKnows } from '../confirmed.js';
import { type GatherParts, gatherReports } from '../gather.js';

/**
 * Finds a shard that is ahead of the metadata or cannot be reached, or returns null.
 *
 * Such a shard may have added a replica on the lost disk without reporting it. If the node rejoined
 * now, it would be addressed as that replica without having its log or vote.
 */
export async function untoldShard(
  parts: ConfirmedParts & GatherParts,
  { shards }: ClusterMetadata,
  timeoutMs: number,
): Promise<GroupId | null> {
  const deadline = (parts.clock.monotonic() + timeoutMs) as MonoMs;
  const knowing = await Promise.all(
    shards.map((shard) => whoKnows(parts, groupId(shard.id), deadline)),
  );
  // Reports collected after the barrier reads include everything acknowledged before them.
  const reports = await gatherReports(parts, timeoutMs);
  const untold = shards.find((shard, i) => {
    const node = knowing[i] ?? null;
    const groups = node === null ? [] : (reports.get(node)?.groups ?? []);
    const now = groups.find(({ group }) => group === shard.id);
    return now === undefined || !hasEpochsAtLeast(shard, now);
  });
  return untold === undefined ? null : groupId(untold.id);
}
