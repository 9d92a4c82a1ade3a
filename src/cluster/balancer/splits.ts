/**
 * Plans splits (ADR 35). Requests that span shards are expensive, so a shard splits only for its size,
 * for its nodes' disks, or for load that would stay within the new shards.
 */
import type { BalanceStep } from '../../api/balance.js';
import { minBy } from '../../common/ranking.js';
import { SLOTS_PER_BUCKET } from '../../shard/slot.js';
import type { ShardRecord } from '../metadata/cluster-metadata.js';
import { includesNode } from '../metadata/shards.js';
import { type ClusterView, PlannerIndex, shardStats } from './cluster-view.js';
import { LeaderPlanner } from './leaders.js';
import { canAffordMoreShards } from './workload.js';

export const SPLIT_REASONS = {
  bytes: 'too large to copy in reasonable time (--split-bytes)',
  disk: 'it fills the disk of one of its nodes, and another node has room',
  load: 'its leader is saturated, another node has room, and most requests stay within a shard',
} as const;

/** @param at - First bucket of the new shard. Defaults to the middle. */
function split(
  { id, range: { first, last } }: ShardRecord,
  reason: keyof typeof SPLIT_REASONS,
  at = first + Math.ceil((last - first) / 2),
): BalanceStep {
  return { do: 'split', shard: id, at: at * SLOTS_PER_BUCKET, why: SPLIT_REASONS[reason] };
}

const splittableShards = ({ metadata }: ClusterView, index: PlannerIndex): ShardRecord[] =>
  metadata.shards.filter(
    (shard) => shard.range.first < shard.range.last && index.isAvailable(shard),
  );

const largestOf = (view: ClusterView, shards: readonly ShardRecord[]) =>
  minBy(shards, ({ id }) => [-shardStats(view, id).bytes]);

/** Halves the largest shard if it exceeds `splitBytes`. */
export function splitForSize(view: ClusterView): readonly BalanceStep[] {
  const { splitBytes } = view.policy;
  const largest = largestOf(view, splittableShards(view, new PlannerIndex(view)));
  if (largest === undefined || splitBytes === 0) return [];
  return shardStats(view, largest.id).bytes > splitBytes ? [split(largest, 'bytes')] : [];
}

/** Moving half of a smaller shard would free too little, in bytes or relative to the node's data. */
const MIN_DISK_SPLIT = { bytes: 32 * 1024 * 1024, fraction: 1 / 4 };

/** Whether a node's data takes over half of its space, and a shard of `bytes` is a large part of it. */
export const fillsDisk = (bytes: number, storedBytes: number, availableBytes: number): boolean =>
  availableBytes < storedBytes &&
  bytes > Math.max(MIN_DISK_SPLIT.bytes, storedBytes * MIN_DISK_SPLIT.fraction);

/** Halves a shard that fills a node's disk, if a node with less data could take one half. */
export function splitForDiskSpace(view: ClusterView): readonly BalanceStep[] {
  const index = new PlannerIndex(view);
  if (view.policy.splitBytes === 0 || !index.mayRebalance) return [];
  const relievesNode = ({ id, members }: ShardRecord, node: number): boolean => {
    const { bytes } = shardStats(view, id);
    if (!fillsDisk(bytes, index.storedBytes(node), index.availableBytes(node))) return false;
    const others = members.filter((member) => member.node !== node && member.role === 'voter');
    return index.eligibleNodes.some(
      (to) =>
        !includesNode(members, to) &&
        index.canAcceptVoter(to, bytes / 2) &&
        index.overlap(to, others) <= index.overlap(node, others) &&
        index.storedBytes(to) + bytes / 2 < index.storedBytes(node),
    );
  };
  const filling = splittableShards(view, index).filter((shard) =>
    shard.members.some(({ node }) => index.canKeepVoter(node) && relievesNode(shard, node)),
  );
  const largest = largestOf(view, filling);
  return largest === undefined ? [] : [split(largest, 'disk')];
}

/**
 * A shard with more than this many fair shares is too much for one leader. A fair share is the
 * cluster's load divided by the nodes that may lead.
 */
const OVERLOAD_SHARES = 1.25;
/** A shard with less load is never split, which bounds the number of shards per node. */
const MIN_SPLIT_SHARES = 0.5;
/** Minimum share of the load for the lighter half. Splitting does not help a single hot key. */
const MIN_HALF_FRACTION = 0.25;
/** Load counts as uniform if its sampled median is within this fraction of the shard's middle. */
const UNIFORM_TOLERANCE = 0.15;
/** A load within this fraction of a whole number of shares is rounded, to avoid a tiny last part. */
const ROUNDING_TOLERANCE = 1 / 8;
/** A large cluster is taken into use in stages, so that a slight overload does not move all data. */
const MAX_REPLICA_SETS = 4;
/** Each split is a job, and most of the job queue is left to operators. */
const MAX_SPLITS_PER_ROUND = 16;

/** Splits the shards that saturate their leaders. A shard's steps must run in the order given. */
export function splitForLoad(view: ClusterView): readonly BalanceStep[] {
  const { metadata, policy } = view;
  if (policy.splitLoad === 0) return [];
  const leaders = new LeaderPlanner(view);
  // Moving an existing leader, such as that of the previous split, may be relief enough.
  if (leaders.nextTransfers().length > 0) return [];
  const index = new PlannerIndex(view);
  if (!canAffordMoreShards(index.eligibleNodes.flatMap((id) => view.nodes.get(id)?.load ?? [])))
    return [];
  const total = metadata.shards.reduce((sum, { id }) => sum + shardStats(view, id).load, 0);
  const steps = splittableShards(view, index).flatMap((shard) => {
    const { load } = shardStats(view, shard.id);
    if (load <= policy.splitLoad || !leaders.needsRelief(shard)) return [];
    const nodes = leaders.possibleLeaders(shard);
    const shares = (load / total) * nodes.length;
    const helps =
      shares > OVERLOAD_SHARES
        ? nodes.some(({ hasHeadroom }) => hasHeadroom)
        : shares > MIN_SPLIT_SHARES && leaders.canSpreadHalf(shard);
    return helps ? loadSplitPoints(view, shard, shares).map((at) => split(shard, 'load', at)) : [];
  });
  return steps.slice(0, MAX_SPLITS_PER_ROUND);
}

/** Returns buckets in descending order, because the shard keeps the lower part of each split. */
function loadSplitPoints(view: ClusterView, shard: ShardRecord, shares: number): number[] {
  const { loadSplit } = shardStats(view, shard.id);
  if (loadSplit === null || loadSplit.lighterFraction < MIN_HALF_FRACTION) return [];
  const { first, last } = shard.range;
  const width = last - first + 1;
  const isUniform = Math.abs((loadSplit.bucket - first) / width - 1 / 2) <= UNIFORM_TOLERANCE;
  const voters = shard.members.filter(({ role }) => role === 'voter').length;
  // For uniform load, the number of buckets is more precise than a few hundred samples.
  const buckets =
    isUniform && shares > OVERLOAD_SHARES
      ? splitFractions(shares, voters).map((fraction) => first + Math.round(fraction * width))
      : [loadSplit.bucket];
  // Samples taken before the last split may be outside the current range.
  return [...new Set(buckets)].filter((at) => first < at && at <= last).reverse();
}

/**
 * Divides a shard into parts of one fair share, and returns their boundaries as fractions of it.
 *
 * If the load is enough for several disjoint replica sets, there is one part per set instead. Those parts
 * move, and then split in place. That takes fewer moves, and each node replicates to fewer peers.
 * With three voters, 1.6 shares become 1 + 0.6, five become five parts, and seven become 3 + 4.
 */
function splitFractions(measuredShares: number, voters: number): number[] {
  const rounded = Math.round(measuredShares);
  const isWhole = Math.abs(measuredShares - rounded) <= measuredShares * ROUNDING_TOLERANCE;
  const shares = isWhole ? rounded : measuredShares;
  const sets = Math.floor(shares / voters);
  const parts = sets > 1 ? Math.min(sets, MAX_REPLICA_SETS) : Math.ceil(shares);
  const sharesBefore = (part: number): number =>
    sets > 1 ? voters * Math.floor((part * sets) / parts) : part;
  return Array.from({ length: parts - 1 }, (_, i) => sharesBefore(i + 1) / shares);
}
