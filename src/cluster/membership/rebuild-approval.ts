/**
 * Decides from status reports whether a node may replace its damaged store with an empty one. Its
 * WAL keeps every vote and entry, so this needs no quorum, only another copy of what it has applied.
 *
 * @see docs/internals/repair.md#damaged-stores
 */

import { groupName } from '../../api/status.js';
import { contains } from '../../shard/descriptor.js';
import { META_GROUP } from '../../shard/ids.js';
import type { ClusterMetadata, ShardMember, ShardRecord } from '../metadata/cluster-metadata.js';
import { includesNode } from '../metadata/shards.js';
import type { GroupReport, NodeReport } from '../status/reports.js';

export interface RebuildRequest {
  readonly node: number;
  /** Whether the node still runs on its store. Such nodes rebuild in the order of their IDs. */
  readonly isStoreOpen: boolean;
  readonly replicas: readonly {
    readonly group: number;
    /** The commit index in the node's log. 0 if the replica is uninitialized. */
    readonly commit: number;
    /** If set, the rebuild also waits until the group has a quorum without this node. */
    readonly isServing: boolean;
  }[];
}

/** Returns why the node must keep its store, or null if it may rebuild it. */
export function findRebuildBlocker(
  request: RebuildRequest,
  reports: ReadonlyMap<number, Pick<NodeReport, 'groups' | 'storeDamage' | 'hasFailingRead'>>,
  { merged, shards }: Pick<ClusterMetadata, 'merged' | 'shards'>,
): string | null {
  // Leave out damaged nodes with lower IDs, which rebuild first. A node reports its damage before it
  // asks, so two nodes never rely on each other.
  const staying = [...reports].filter(
    ([node, { storeDamage }]) =>
      node !== request.node && !(request.isStoreOpen && storeDamage && node < request.node),
  );
  // A replica without data has no report.
  const allCopies = staying.flatMap(([node, { groups, storeDamage, hasFailingRead }]) =>
    groups.map((copy) => ({ ...copy, node, storeDamage, hasFailingRead })),
  );
  const needed = [
    ...request.replicas.filter(({ commit }) => commit > 0),
    // The store may have such a shard's keys in a parent that it has yet to split.
    ...shards
      .filter(({ members }) => includesNode(members, request.node))
      .map(({ id }) => ({ group: id, commit: 0, isServing: false })),
  ];
  for (const { group, commit, isServing } of needed) {
    // The merge's target stands in for it, and must have the epoch that the metadata shows.
    if (merged.some(({ shard }) => shard === group)) continue;
    const shard = shards.find(({ id }) => id === group);
    const copies = allCopies.filter((copy) => copy.group === group || hasAbsorbed(copy, shard));
    const current = copies.filter(
      (copy) =>
        !copy.quarantined &&
        // Nodes notice a shared outage at different times, so this does not wait for `storeDamage`.
        !copy.hasFailingRead &&
        (copy.group !== group || copy.applied >= commit) &&
        copy.rangeEpoch >= (shard?.rangeEpoch ?? 0),
    );
    const voters = votersOf(current[0]?.members ?? []);
    const quorum = Math.floor(voters.length / 2) + 1;
    const countVoters = (some: typeof copies) =>
      some.filter(({ node }) => voters.includes(node)).length;
    const hasIntactStore = current.some(({ storeDamage }) => !storeDamage);
    // A compaction can stop a corrupt store at any time, so a verified copy alone is not enough.
    const isSafeInCorruptStores =
      current.some((copy) => copy.storeDamage?.verifiedGroups.includes(copy.group)) &&
      countVoters(current) >= quorum;
    if (!hasIntactStore && !isSafeInCorruptStores)
      return `no other running node has an intact and current copy of ${groupName(group)}`;
    // The other copy may have damage that no read has found yet.
    const otherVoters = voters.filter((node) => node !== request.node).length;
    if (isServing && countVoters(copies) < Math.min(quorum, otherVoters))
      return `other nodes of ${groupName(group)} are down, or rebuild their stores first`;
  }
  return null;
}

const votersOf = (members: readonly ShardMember[]): number[] =>
  members.flatMap(({ node, role }) => (role === 'voter' ? node : []));

/** Whether the replica has applied a merge of the shard that the metadata does not show yet. */
const hasAbsorbed = ({ group, range, rangeEpoch }: GroupReport, shard?: ShardRecord): boolean =>
  group !== META_GROUP &&
  shard?.mergeState.kind === 'frozen' &&
  rangeEpoch > shard.rangeEpoch &&
  contains(range, shard.range.first);
