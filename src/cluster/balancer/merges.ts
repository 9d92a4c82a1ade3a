/**
 * Plans merges (docs/internals/sharding.md#when-to-split). The balancer merges across its own
 * boundaries once no reason for a split applies. Boundaries that an operator chose stay.
 *
 * Hysteresis prevents split/merge cycles: the merged shard must be well below the size and CPU
 * thresholds, and must have been so for a while (`ClusterView.mergeableBoundaries`).
 */

import type { BalanceStep } from '../../api/balance.js';
import { MAX_MERGE_ATTEMPTS } from '../jobs/merges.js';
import { isFinished, type ShardRecord } from '../metadata/cluster-metadata.js';
import { currentPlacement, includesNode, isPlaced } from '../metadata/shards.js';
import { type ClusterView, PlannerIndex, shardStats } from './cluster-view.js';
import { LeaderLoads } from './leader-loads.js';
import { GATHER_PERCENT } from './leaders.js';
import { fillsDisk, maxShardBytes } from './splits.js';

const MERGE_REASON = 'no longer needed for size or for load';

export interface Merge {
  readonly target: ShardRecord;
  readonly source: ShardRecord;
  /** First bucket of the right-hand shard. */
  readonly boundary: number;
}

/** Two shards merge only if their total size is at most this fraction of one that would split. */
const MERGE_BYTES_RATIO = 0.75;
/** Load returns sooner than data does, so a split for load lasts this many times longer. */
const LOAD_MERGE_DELAY_FACTOR = 20;
/** A day by default. The automatic size limit falls as the write rate rises, which it does daily. */
const LARGE_MERGE_DELAY_FACTOR = 2880;

/** How long a boundary must stay a merge candidate, in milliseconds. */
export function mergeDelayMs(view: ClusterView, boundary: number): number {
  const { metadata, policy } = view;
  const mergedBytes = metadata.shards
    .filter(({ range }) => range.first === boundary || range.last + 1 === boundary)
    .reduce((sum, { id }) => sum + shardStats(view, id).bytes, 0);
  if (policy.splitBytes === 'auto' && mergedBytes > MERGE_BYTES_RATIO * policy.movableShardBytes)
    return policy.mergeAfterMs * LARGE_MERGE_DELAY_FACTOR;
  const job = metadata.jobs.findLast(({ splitPoints }) => splitPoints.includes(boundary));
  // The job history is short, and merging too early costs more than merging late.
  const mayBeForLoad = job?.kind !== 'split' || job.args.isForLoad;
  return policy.mergeAfterMs * (mayBeForLoad ? LOAD_MERGE_DELAY_FACTOR : 1);
}

/** Adjacent pairs that currently have no reason to be apart, regardless of for how long. */
export function mergeCandidates(view: ClusterView): readonly Merge[] {
  const { metadata, policy } = view;
  if (policy.mergeAfterMs === 0) return [];
  const loads = new LeaderLoads(view);
  const { index } = loads;
  const shards = [...metadata.shards].sort((a, b) => a.range.first - b.range.first);
  return shards.flatMap((right, i): readonly Merge[] => {
    const left = shards[i - 1];
    const boundary = right.range.first;
    if (left === undefined || left.range.last + 1 !== boundary) return [];
    if (!metadata.autoSplitBoundaries.includes(boundary) || !fitsOneShard(view, index, left, right))
      return [];
    // The older shard (the parent of the split) keeps its ID.
    const [target, source] = left.id < right.id ? [left, right] : [right, left];
    return fitsOneLeader(loads, target, source) ? [{ target, source, boundary }] : [];
  });
}

/** Whether one node could lead both shards without needing another split for load. */
function fitsOneLeader(loads: LeaderLoads, target: ShardRecord, source: ShardRecord): boolean {
  const leader = loads.leaderOf(target);
  if (leader === undefined) return false;
  // Cross-shard transactions cost more than a second leader contributes.
  if (loads.mostlySpansShards) return true;
  if (loads.needsRelief(target) || loads.needsRelief(source)) return false;
  if (leader === loads.leaderOf(source))
    return !loads.gainsFromSharding || leader.hasHeadroom || loads.isClientBound(leader);
  return leader.cpuPercent + loads.cpuPercentOf(source) <= GATHER_PERCENT;
}

function fitsOneShard(
  view: ClusterView,
  index: PlannerIndex,
  left: ShardRecord,
  right: ShardRecord,
): boolean {
  const [a, b] = [view.shards.get(left.id), view.shards.get(right.id)];
  // A shard without a report has an unknown size.
  if (a === undefined || b === undefined) return false;
  if (view.policy.splitBytes === 0) return true;
  // Leaves room to grow, so that the merged shard does not split again soon.
  const grownBytes = (a.bytes + b.bytes) / MERGE_BYTES_RATIO;
  if ([left, right].some((shard) => grownBytes > maxShardBytes(view, index, shard))) return false;
  // The merged shard may later move to any node.
  const wouldFill = (node: number): boolean => {
    const addedBytes =
      grownBytes -
      (includesNode(left.members, node) ? a.bytes : 0) -
      (includesNode(right.members, node) ? b.bytes : 0);
    return fillsDisk(
      grownBytes,
      index.storedBytes(node) + addedBytes,
      index.availableBytes(node) - addedBytes,
    );
  };
  const isOnEveryNode = index.eligibleNodes.every(
    (node) => includesNode(left.members, node) && includesNode(right.members, node),
  );
  return isOnEveryNode || !index.eligibleNodes.some(wouldFill);
}

/** Picks one merge, and only when no job is queued or running. */
export function nextMerges(view: ClusterView): readonly BalanceStep[] {
  if (!view.metadata.jobs.every(isFinished)) return [];
  const index = new PlannerIndex(view);
  // Each attempt briefly blocks writes, so do not repeat a merge that keeps aborting.
  const hasExhaustedAttempts = ({ target, source }: Merge): boolean =>
    view.metadata.jobs.some(
      ({ kind, args, tries }) =>
        kind === 'merge' &&
        tries >= MAX_MERGE_ATTEMPTS &&
        args.target === target.id &&
        args.source === source.id,
    );
  const { mergeableBoundaries } = view;
  const available = mergeCandidates(view).filter(
    (merge) =>
      (mergeableBoundaries === null || mergeableBoundaries.has(merge.boundary)) &&
      index.isAvailable(merge.target) &&
      index.isAvailable(merge.source) &&
      // A merge blocks writes until every replica has caught up.
      ![...merge.target.members, ...merge.source.members].some(
        ({ node }) => index.isSlow(node) || index.isCordoned(node),
      ) &&
      // An operator's choice of leader would disappear with the source.
      merge.source.preferredLeader?.by !== 'operator' &&
      !hasExhaustedAttempts(merge),
  );
  // Prefer colocated pairs, which need no data copied.
  const colocated = available.find(({ target, source }) =>
    isPlaced(source, currentPlacement(target)),
  );
  const best = colocated ?? available.find((merge) => canColocate(view, index, merge));
  if (best === undefined) return [];
  return [{ do: 'merge', shard: best.source.id, into: best.target.id, why: MERGE_REASON }];
}

/** Whether the source's replicas may be copied to the target's nodes. */
function canColocate(view: ClusterView, index: PlannerIndex, { target, source }: Merge): boolean {
  if (!index.mayRebalance) return false;
  // With splits disabled, nothing would take the vacated nodes into use again.
  if (view.policy.splitBytes === 0 || view.policy.splitLoad === 0) return false;
  const { bytes } = shardStats(view, source.id);
  return target.members.every(
    ({ node }) => includesNode(source.members, node) || index.hasCapacity(node, bytes),
  );
}
