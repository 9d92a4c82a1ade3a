/**
 * Where shards live, before a node with a new disk is let in again. A shard's leader may have given
 * the lost disk a replica of which the catalogue has not heard yet: let in now, the node would be
 * spoken to as that replica, without its memory.
 */

import type { ClusterMetadata } from '../../../cluster/metadata/cluster-metadata.js';
import { hasEpochsAtLeast } from '../../../cluster/metadata/shards.js';
import { type GroupId, groupId, type MonoMs } from '../../../common/ids.js';
import { findUpToDateNode, type MetadataReadDeps } from '../confirmed.js';
import { collectReports, type ReportDeps } from '../gather.js';

/**
 * Finds a shard that is ahead of the metadata or cannot be reached, or returns null.
 *
 * Such a shard may have added a replica on the lost disk without reporting it. If the node rejoined
 * now, it would be addressed as that replica without having its log or vote.
 */
export async function findUnreportedShard(
  deps: MetadataReadDeps & ReportDeps,
  { shards }: ClusterMetadata,
  timeoutMs: number,
): Promise<GroupId | null> {
  const deadline = (deps.clock.monotonic() + timeoutMs) as MonoMs;
  const upToDateNodes = await Promise.all(
    shards.map((shard) => findUpToDateNode(deps, groupId(shard.id), deadline)),
  );
  // Reports collected after the barrier reads include everything acknowledged before them.
  const reports = await collectReports(deps, timeoutMs);
  const unreported = shards.find((shard, i) => {
    const node = upToDateNodes[i] ?? null;
    const groups = node === null ? [] : (reports.get(node)?.groups ?? []);
    const report = groups.find(({ group }) => group === shard.id);
    return report === undefined || !hasEpochsAtLeast(shard, report);
  });
  return unreported === undefined ? null : groupId(unreported.id);
}
