/** Predicts the cluster's state after balancer steps, so that further steps can be planned from it. */
import type { BalanceStep } from '../../api/balance.js';
import { must } from '../../common/assert.js';
import { SLOTS_PER_BUCKET } from '../../shard/slot.js';
import {
  findShard,
  type ShardRecord,
  upsertById,
  withShard,
} from '../metadata/cluster-metadata.js';
import { inheritedPreference } from '../metadata/shards.js';
import { type ClusterView, shardStats } from './cluster-view.js';
import { toPreference } from './leaders.js';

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
