/**
 * The balancer's planner. It places voters and read replicas, and orders those steps with splits,
 * leader transfers and merges. Each step is computed from the simulated result of the previous one.
 * The functions are pure, so `--dry-run` shows what the balancer would do.
 */

import type { BalanceStep } from '../../api/balance.js';
import { must } from '../../common/assert.js';
import { minBy } from '../../common/ranking.js';
import { SLOTS_PER_BUCKET } from '../../shard/slot.js';
import {
  findShard,
  isFinished,
  mayVote,
  type ShardRecord,
  upsertById,
  withShard,
} from '../metadata/cluster-metadata.js';
import { includesNode, inheritedPreference, isReadReplica, shardsOn } from '../metadata/shards.js';
import { type ClusterView, isAutomaticJob, PlannerIndex, shardStats } from './cluster-view.js';
import { LeaderPlanner, preferredLeaderNode, toPreference } from './leaders.js';
import { nextMerges } from './merges.js';
import { splitForDiskSpace, splitForLoad, splitForSize } from './splits.js';
import { type Item, spread } from './spread.js';

type Planner = (view: ClusterView) => readonly BalanceStep[];

/** Combines planners, of which the first that has steps decides. */
const firstOf =
  (...planners: readonly Planner[]): Planner =>
  (view) => {
    for (const planner of planners) {
      const steps = planner(view);
      if (steps.length > 0) return steps;
    }
    return [];
  };

/** Returns the next splits or replica changes. Moves precede the splits that they may make unnecessary. */
export const nextMoves = firstOf(
  replaceLostVoter,
  splitForSize,
  spreadReplicas,
  splitForDiskSpace,
  nextReadReplica,
  splitForLoad,
);

export const nextLeaderTransfers: Planner = (view) => new LeaderPlanner(view).nextTransfers();

/** Returns the next steps, or none if the cluster is balanced. Merges are never urgent. */
export const nextSteps = firstOf(nextMoves, nextLeaderTransfers, nextMerges);

function simulateShardStep(
  shard: ShardRecord,
  step: Exclude<BalanceStep, { readonly do: 'split' | 'merge' }>,
): ShardRecord {
  const { to } = step;
  if (step.do === 'lead') return { ...shard, preferredLeader: toPreference(step) };
  const replica = Math.max(...shard.members.map((member) => member.replica)) + 1;
  if (step.do === 'copy') {
    return { ...shard, members: [...shard.members, { replica, node: to, role: 'learner' }] };
  }
  const { from } = step;
  const members = shard.members.map((member) =>
    member.node === from ? { ...member, replica, node: to } : member,
  );
  const preferredLeader = shard.preferredLeader?.node === from ? null : shard.preferredLeader;
  return { ...shard, members, preferredLeader };
}

/** Assumes that size and load are uniform over the buckets. */
function simulateSplit(view: ClusterView, shard: ShardRecord, at: number): ClusterView {
  const { metadata } = view;
  const child = metadata.nextShard;
  const { bytes, load, leader } = shardStats(view, shard.id);
  const part = (fraction: number) => ({
    bytes: Math.ceil(bytes * fraction),
    load: Math.ceil(load * fraction),
    loadSplit: null,
    leader: leader && { ...leader, cpuPercent: leader.cpuPercent * fraction },
  });
  const kept = (at - shard.range.first) / (shard.range.last - shard.range.first + 1);
  const parent = { ...shard, range: { first: shard.range.first, last: at - 1 } };
  const range = { first: at, last: shard.range.last };
  const preferredLeader = inheritedPreference(shard);
  const shards = upsertById(upsertById(metadata.shards, parent), {
    ...shard,
    id: child,
    range,
    preferredLeader,
  });
  const autoSplitBoundaries = [...metadata.autoSplitBoundaries, at];
  return {
    ...view,
    metadata: { ...metadata, shards, nextShard: child + 1, autoSplitBoundaries },
    shards: new Map([...view.shards, [shard.id, part(kept)], [child, part(1 - kept)]]),
  };
}

/** The target keeps its placement and gains the source's size and load. */
function simulateMerge(view: ClusterView, source: ShardRecord, target: ShardRecord): ClusterView {
  const { metadata } = view;
  const [a, b] = [shardStats(view, source.id), shardStats(view, target.id)];
  const leader = b.leader && {
    ...b.leader,
    cpuPercent: b.leader.cpuPercent + (a.leader?.cpuPercent ?? 0),
  };
  const size = { leader, bytes: a.bytes + b.bytes, load: a.load + b.load, loadSplit: null };
  const range = {
    first: Math.min(source.range.first, target.range.first),
    last: Math.max(source.range.last, target.range.last),
  };
  const remaining = metadata.shards.filter(({ id }) => id !== source.id);
  return {
    ...view,
    metadata: { ...metadata, shards: upsertById(remaining, { ...target, range }) },
    shards: new Map([...view.shards, [target.id, size]]),
  };
}

/** Returns the view as it will be after the steps complete. */
export const simulateSteps = (view: ClusterView, steps: readonly BalanceStep[]): ClusterView =>
  steps.reduce(simulateStep, view);

/**
 * Returns the view from which to spread the leaders of splits for load. Nodes that lead nothing count as
 * idle: even a busy follower must take its part, or one leader would have several shards' overhead.
 */
export function forecastSplits(view: ClusterView, splits: readonly BalanceStep[]): ClusterView {
  const leading = new Set([...view.shards.values()].map(({ leader }) => leader?.node));
  const nodes = new Map(view.nodes);
  for (const [id, node] of view.nodes) {
    if (node.load !== undefined && !leading.has(id))
      nodes.set(id, { ...node, load: { ...node.load, cpuPercent: 0 } });
  }
  return { ...simulateSteps(view, splits), nodes };
}

function simulateStep(view: ClusterView, step: BalanceStep): ClusterView {
  const shard = (id: number) => must(findShard(view.metadata, id), 'shard of a step');
  if (step.do === 'split')
    return simulateSplit(view, shard(step.shard), step.at / SLOTS_PER_BUCKET);
  if (step.do === 'merge') return simulateMerge(view, shard(step.shard), shard(step.into));
  return {
    ...view,
    metadata: withShard(view.metadata, simulateShardStep(shard(step.shard), step)),
  };
}

const MAX_PLANNING_ROUNDS = 1_000;

/** Generates the complete plan lazily, because each step is expensive to compute. */
export function* planAll(view: ClusterView): Generator<BalanceStep> {
  let current = view;
  for (let i = 0; i < MAX_PLANNING_ROUNDS; i++) {
    const steps = nextSteps(current);
    if (steps.length === 0) return;
    yield* steps;
    current = simulateSteps(current, steps);
  }
}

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
  const isImmovable = !isHealthy || index.isBusy(shard);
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
      const candidates = index.eligibleNodes.filter(
        (node) =>
          !includesNode(shard.members, node) &&
          index.canAcceptVoter(node, shardStats(view, shard.id).bytes) &&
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
function spreadReplicas(view: ClusterView): readonly BalanceStep[] {
  const index = new PlannerIndex(view);
  const { eligibleNodes } = index;
  if (!index.mayRebalance) return [];
  const items = view.metadata.shards.flatMap((shard) =>
    shard.members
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
function nextReadReplica(view: ClusterView): readonly BalanceStep[] {
  const { metadata } = view;
  const index = new PlannerIndex(view);
  const nodes = metadata.nodes.filter((node) => !mayVote(node)).map(({ id }) => id);
  if (nodes.length === 0) return [];
  const readReplicaNodes = (shard: ShardRecord): readonly number[] =>
    shard.members.filter((member) => isReadReplica(metadata, member)).map(({ node }) => node);
  const hostingNodes = metadata.shards.flatMap(readReplicaNodes);
  const replicaCount = (node: number): number => hostingNodes.filter((id) => id === node).length;
  for (const shard of metadata.shards) {
    if (index.isBusy(shard)) continue;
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
