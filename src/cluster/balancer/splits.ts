/**
 * Plans splits (docs/internals/sharding.md#when-to-split). Requests that span shards are expensive,
 * so a shard splits only for its size, for its nodes' disks, or for load that would stay within the
 * new shards.
 */
import type { BalanceStep } from '../../api/balance.js';
import { minBy } from '../../common/ranking.js';
import { FREE_DISK_SHARE } from '../../raftstore/catch-up.js';
import { SLOTS_PER_BUCKET } from '../../shard/slot.js';
import type { ShardRecord } from '../metadata/cluster-metadata.js';
import { includesNode } from '../metadata/shards.js';
import { type ClusterView, PlannerIndex, shardStats } from './cluster-view.js';
import { LeaderLoads } from './leader-loads.js';
import { nextLeaderTransfers } from './leaders.js';
import { isNearlyIdle } from './workload.js';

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

const voterCount = ({ members }: ShardRecord): number =>
  members.filter(({ role }) => role === 'voter').length;

/**
 * Bounds `auto`, in multiples of `movableShardBytes`: about an hour of copying. The write rate can rise
 * at any time, and a shard cannot split once one of its nodes is down.
 */
const MAX_AUTO_SIZE_FACTOR = 12;

/**
 * The uncompressed size above which a shard splits.
 *
 * While every node holds all data, smaller shards have nowhere to move. `auto` then only requires
 * that a snapshot can succeed: it must fit beside the copy that it replaces, and must arrive before
 * the leader discards the log that follows it. Neither bound changes with a split or merge.
 */
export function maxShardBytes(view: ClusterView, index: PlannerIndex, shard: ShardRecord): number {
  const { splitBytes, movableShardBytes, jobBytesPerSecond, snapshotBytesPerSecond } = view.policy;
  if (splitBytes !== 'auto') return splitBytes === 0 ? Infinity : splitBytes;
  if (index.eligibleNodes.length > voterCount(shard)) return movableShardBytes;
  let freeBytes = Infinity;
  let logFillPerSecond = 0;
  for (const { node } of shard.members) {
    const stats = view.nodes.get(node);
    // Without a report from this node, a larger shard might not fit its disk or log.
    if (stats?.logFillPerSecond === undefined) return movableShardBytes;
    logFillPerSecond += stats.logFillPerSecond;
    // A running snapshot is the second copy, so the space that it has taken still counts.
    freeBytes = Math.min(freeBytes, index.availableBytes(node) + (stats.incomingBytes ?? 0));
  }
  const storableBytes = freeBytes * (1 - FREE_DISK_SHARE);
  const sendableBytes = Math.min(jobBytesPerSecond, snapshotBytesPerSecond) / logFillPerSecond;
  const largestBytes = MAX_AUTO_SIZE_FACTOR * movableShardBytes;
  return Math.max(movableShardBytes, Math.min(storableBytes, sendableBytes, largestBytes));
}

/** Halves the largest shard that exceeds `maxShardBytes`. */
export function splitForSize(view: ClusterView): readonly BalanceStep[] {
  const index = new PlannerIndex(view);
  const oversized = splittableShards(view, index).filter(
    (shard) => shardStats(view, shard.id).bytes > maxShardBytes(view, index, shard),
  );
  const largest = largestOf(view, oversized);
  return largest === undefined ? [] : [split(largest, 'bytes')];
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

/** No part is made for less than this fraction of a leader's load. A hot key thus causes no split. */
const MIN_PART = 0.25;
/** Load counts as uniform if its sampled median is within this fraction of the shard's middle. */
const UNIFORM_TOLERANCE = 0.15;
/** Each split is a job, and most of the job queue is left to operators. */
const MAX_SPLITS_PER_ROUND = 16;

/** Splits the shards that saturate their leaders. A shard's steps must run in the order given. */
export function splitForLoad(view: ClusterView): readonly BalanceStep[] {
  const { splitLoad } = view.policy;
  // Moving an existing leader, such as that of the previous split, may be relief enough.
  if (splitLoad === 0 || nextLeaderTransfers(view).length > 0) return [];
  const loads = new LeaderLoads(view);
  if (!loads.index.mayRebalance) return [];
  return splittableShards(view, loads.index)
    .filter((shard) => shardStats(view, shard.id).load > splitLoad && loads.needsRelief(shard))
    .flatMap((shard) =>
      loadSplitPoints(view, shard, usefulLeaders(view, loads, shard)).map((at) =>
        split(shard, 'load', at),
      ),
    )
    .slice(0, MAX_SPLITS_PER_ROUND);
}

/**
 * How many leaders should share the shard's load, in proportion to its part of the cluster's load.
 *
 * Shards on the same nodes replicate the same writes in smaller batches, which cancels what the
 * added leaders gain. So a cluster gets one leader per disjoint set of replicas, such as three on nine
 * nodes. Only if following is nearly free, as when clients mostly read, does every node get one.
 */
function usefulLeaders(view: ClusterView, loads: LeaderLoads, shard: ShardRecord): number {
  const { eligibleNodes } = loads.index;
  const nodes = loads.eligibleAmong(eligibleNodes);
  if (!nodes.some(({ hasHeadroom }) => hasHeadroom)) return 1;
  const totalLoad = loads.shards.reduce((sum, { id }) => sum + shardStats(view, id).load, 0);
  const share = shardStats(view, shard.id).load / totalLoad;
  const replicaSets = Math.min(nodes.length, Math.floor(eligibleNodes.length / voterCount(shard)));
  if (share * replicaSets > 1 + MIN_PART) return share * replicaSets;
  const isFollowingCheap = loads.shards.some(
    (busy) => loads.needsRelief(busy) && loads.eligibleVoters(busy).some(isNearlyIdle),
  );
  return isFollowingCheap ? share * nodes.length : 1;
}

/**
 * Cuts off one leader's load at a time, so a shard for 2.5 leaders is cut at 40% and 80%. Returns
 * buckets in descending order, because the shard keeps the lower part of each split.
 */
function loadSplitPoints(view: ClusterView, shard: ShardRecord, leaders: number): number[] {
  const { loadSplit } = shardStats(view, shard.id);
  const parts = Math.ceil(leaders - MIN_PART);
  if (parts < 2 || loadSplit === null || loadSplit.lighterFraction < MIN_PART) return [];
  const { first, last } = shard.range;
  const width = last - first + 1;
  const evenCuts = new Set<number>();
  for (let part = 1; part < parts; part++)
    evenCuts.add(first + Math.round((width * part) / leaders));
  // For uniform load, the number of buckets is more precise than a few hundred samples.
  const isUniform = Math.abs((loadSplit.bucket - first) / width - 1 / 2) <= UNIFORM_TOLERANCE;
  const buckets = isUniform ? [...evenCuts] : [loadSplit.bucket];
  // Samples taken before the last split may be outside the current range.
  return buckets.filter((at) => first < at && at <= last).reverse();
}
