/** Plans replica placement: replaces lost voters, spreads replicas, and places read replicas. */

import type { BalanceStep } from '../../api/balance.js';
import { minBy } from '../../common/ranking.js';
import { isFinished, mayVote, type ShardRecord } from '../metadata/cluster-metadata.js';
import { includesNode, isReadReplica, shardsOn } from '../metadata/shards.js';
import { type ClusterView, isAutomaticJob, PlannerIndex, shardStats } from './cluster-view.js';
import { preferredLeaderNode } from './leader-loads.js';
import { type Item, spread } from './spread.js';

export const MOVE_REASONS = {
  place: 'replicas over zones and hosts',
  lost: 'replica off a lost node',
  count: 'replicas by number',
  bytes: 'replicas by size',
  load: 'replicas by load',
} as const;

/** Larger than any overlap of zones and hosts. */
const INELIGIBLE_NODE_PENALTY = 10;

function replicaItem(
  view: ClusterView,
  index: PlannerIndex,
  shard: ShardRecord,
  node: number,
): Item {
  const size = shardStats(view, shard.id);
  const others = shard.members.filter((other) => other.node !== node);
  const voters = others.filter(({ role }) => role === 'voter');
  const isHealthy = shard.members.every(
    (replica) =>
      index.isUp(replica.node) && (replica.role === 'voter' || !index.mayVote(replica.node)),
  );
  const isImmovable = !isHealthy || index.isHeldByJob(shard);
  return {
    shard: shard.id,
    node,
    ...size,
    // Prefer followers (no leader transfer needed), then small replicas (faster to copy).
    moveCost: size.bytes + (preferredLeaderNode(shard) === node ? Number.MAX_SAFE_INTEGER / 4 : 0),
    penaltyAt(candidate) {
      if (candidate === node)
        return index.mayVote(node) ? index.overlap(node, voters) : INELIGIBLE_NODE_PENALTY;
      if (isImmovable || includesNode(others, candidate)) return null;
      return index.canAcceptVoter(candidate, size.bytes) ? index.overlap(candidate, voters) : null;
    },
  };
}

/** Ends the idempotency key of a job that replaces a voter on this lost node. */
export const replacementSuffix = (node: number): string => `-off-${node}`;

/**
 * Plans to replace a voter on a lost node, preferably on a spare. The shard must have a quorum, and stays
 * spread over as many zones and hosts, so the loss of a whole zone does not fill the other zones' disks.
 */
export function replaceLostVoter(view: ClusterView): readonly BalanceStep[] {
  const index = new PlannerIndex(view);
  const jobsOf = ({ id }: ShardRecord) =>
    view.metadata.jobs.filter((job) => job.shards.includes(id));
  const shards = view.metadata.shards.filter((shard) => index.hasQuorum(shard));
  // One copy runs at a time, but a job on a shard without a quorum may never finish.
  if (shards.flatMap(jobsOf).some((job) => isAutomaticJob(job) && !isFinished(job))) return [];
  for (const shard of shards) {
    const jobs = jobsOf(shard);
    if (shard.desired !== null || !jobs.every(isFinished)) continue;
    const voters = shard.members.filter(({ role }) => role === 'voter');
    for (const { node: from } of voters.filter(({ node }) => index.isDead(node))) {
      // Only canceling this very replacement prevents it.
      const suffix = replacementSuffix(from);
      if (jobs.some((job) => job.state === 'cancelled' && job.request.endsWith(suffix))) continue;
      const others = voters.filter(({ node }) => node !== from);
      // A large shard needs no room for a second copy, since it splits once all its nodes are up.
      const { bytes } = shardStats(view, shard.id);
      const neededBytes = bytes + Math.min(bytes, view.policy.movableShardBytes);
      const candidates = index.eligibleNodes.filter(
        (node) =>
          !includesNode(shard.members, node) &&
          index.canAcceptVoter(node, 0) &&
          index.availableBytes(node) > neededBytes &&
          index.overlap(node, others) <= index.overlap(from, others),
      );
      const to = minBy(candidates, (node) => [
        index.overlap(node, others),
        shardsOn(view.metadata, node).length,
      ]);
      if (to !== undefined)
        return [{ do: 'move', shard: shard.id, from, to, why: MOVE_REASONS.lost }];
    }
  }
  return [];
}

/** Plans replica moves that spread each shard's voters across zones and hosts, and balance the nodes. */
export function spreadReplicas(view: ClusterView): readonly BalanceStep[] {
  const index = new PlannerIndex(view);
  const { eligibleNodes } = index;
  if (!index.mayRebalance) return [];
  const items = view.metadata.shards.flatMap((shard) =>
    shard.members
      .filter(({ node }) => !index.isCordoned(node))
      // Include voters on non-voting nodes, because they must be moved off.
      .filter(
        ({ node, role }) => role === 'voter' && (index.canKeepVoter(node) || !index.mayVote(node)),
      )
      .map(({ node }) => replicaItem(view, index, shard, node)),
  );
  const change = spread(items, eligibleNodes);
  if (change === null) return [];
  const why = MOVE_REASONS[change.reason];
  return change.moves.map(({ item: { shard, node }, to }) => ({
    do: 'move',
    shard,
    from: node,
    to,
    why,
  }));
}

/** Plans read replicas: each shard gets one learner in every zone that has non-voting nodes. */
export function addReadReplica(view: ClusterView): readonly BalanceStep[] {
  const { metadata } = view;
  const index = new PlannerIndex(view);
  const nodes = metadata.nodes.filter((node) => !mayVote(node)).map(({ id }) => id);
  if (nodes.length === 0) return [];
  const readReplicaNodes = (shard: ShardRecord): readonly number[] =>
    shard.members.filter((member) => isReadReplica(metadata, member)).map(({ node }) => node);
  const hostingNodes = metadata.shards.flatMap(readReplicaNodes);
  const replicaCount = (node: number): number => hostingNodes.filter((id) => id === node).length;
  for (const shard of metadata.shards) {
    if (index.isHeldByJob(shard)) continue;
    const zones = new Set(readReplicaNodes(shard).map((node) => index.zone(node)));
    const candidates = nodes.filter(
      (node) =>
        !zones.has(index.zone(node)) &&
        !includesNode(shard.members, node) &&
        index.hasCapacity(node, shardStats(view, shard.id).bytes),
    );
    const to = minBy(candidates, (node) => [replicaCount(node), node]);
    if (to !== undefined)
      return [{ do: 'copy', shard: shard.id, to, why: 'one read replica per zone' }];
  }
  return [];
}
