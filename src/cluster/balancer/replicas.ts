/**
 * Plans replica moves that spread each shard's voters across zones and balance the nodes. Nothing
 * moves while a node is unreachable: the cluster is already degraded, and the node may soon return.
 */
import type { ShardMember, ShardRecord } from '../metadata/cluster-metadata.js';
import { type ClusterView, shardStats } from './cluster-view.js';
import { INELIGIBLE_NODE_PENALTY, preferredLeaderNode } from './leaders.js';
import { PlannerIndex } from './planner-index.js';
import { type Change, type Item, spread } from './spread.js';

function replicaItem(
  view: ClusterView,
  index: PlannerIndex,
  shard: ShardRecord,
  member: ShardMember,
): Item {
  const { node } = member;
  const size = shardStats(view, shard.id);
  const others = shard.members.filter((other) => other.node !== node);
  const voters = others.filter(({ role }) => role === 'voter');
  const isHealthy = shard.members.every(
    (replica) =>
      index.isUp(replica.node) && (replica.role === 'voter' || !index.mayVote(replica.node)),
  );
  const isImmovable = !isHealthy || index.isBusy(shard);
  const votersInSameZone = (candidate: number): number => {
    const zone = index.zone(candidate);
    return zone === null ? 0 : voters.filter(({ node }) => index.zone(node) === zone).length;
  };
  return {
    shard: shard.id,
    node,
    ...size,
    pinned: false,
    // Prefer followers (no leader transfer needed), then small replicas (faster to copy).
    moveCost: size.bytes + (preferredLeaderNode(shard) === node ? Number.MAX_SAFE_INTEGER / 4 : 0),
    penaltyAt(candidate) {
      if (candidate === node)
        return index.mayVote(node) ? votersInSameZone(node) : INELIGIBLE_NODE_PENALTY;
      if (isImmovable || others.some((other) => other.node === candidate)) return null;
      return index.canAcceptVoter(candidate, size.bytes) ? votersInSameZone(candidate) : null;
    },
  };
}

export function spreadReplicas(view: ClusterView): Change | null {
  const index = new PlannerIndex(view);
  const { eligibleNodes } = index;
  if (!eligibleNodes.every((id) => index.isUp(id))) return null;
  const items = view.metadata.shards.flatMap((shard) =>
    shard.members
      // Include voters on non-voting nodes, because they must be moved off.
      .filter(
        ({ node, role }) => role === 'voter' && (index.canKeepVoter(node) || !index.mayVote(node)),
      )
      .map((member) => replicaItem(view, index, shard, member)),
  );
  return spread(items, eligibleNodes);
}
