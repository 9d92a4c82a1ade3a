/**
 * Plans splits and merges (ADR 35). Requests that span shards are expensive, so the balancer splits
 * only for size or for load. It merges across its own boundaries once neither applies.
 * Boundaries that an operator chose stay.
 *
 * Hysteresis prevents split/merge cycles: the merged shard must be well below the size and CPU
 * thresholds, and must have been so for a while (`ClusterView.mergeableBoundaries`).
 */

import type { BalanceStep } from '../../api/balance.js';
import { minBy } from '../../common/ranking.js';
import { SLOTS_PER_BUCKET } from '../../shard/slot.js';
import { MAX_MERGE_ATTEMPTS } from '../jobs/merges.js';
import { isFinished, type ShardRecord } from '../metadata/cluster-metadata.js';
import { currentPlacement, includesNode, isPlaced } from '../metadata/shards.js';
import { type ClusterView, PlannerIndex, shardStats } from './cluster-view.js';
import { LeaderPlanner } from './leaders.js';

export const SPLIT_REASONS = {
  bytes: 'too large to copy in reasonable time (--split-bytes)',
  load: 'its leader is saturated, another node has room, and the clients would follow',
} as const;

const MERGE_REASON = 'no longer needed for size or for load';

/** A shard is overloaded at this multiple of the mean load per node. */
const OVERLOAD_FACTOR = 1.25;
/** Minimum share of the load for the lighter half. Splitting does not help a single hot key. */
const MIN_HALF_FRACTION = 0.25;

/** Picks the most urgent split. */
export function nextSplit(view: ClusterView): BalanceStep | null {
  const index = new PlannerIndex(view);
  const available = view.metadata.shards.filter(
    (shard) => shard.range.first < shard.range.last && index.isAvailable(shard),
  );
  return splitBySize(view, available) ?? splitByLoad(view, available, index.eligibleNodes.length);
}

function splitBySize(view: ClusterView, shards: readonly ShardRecord[]): BalanceStep | null {
  const { splitBytes } = view.policy;
  const bytes = ({ id }: ShardRecord): number => shardStats(view, id).bytes;
  const largest = minBy(shards, (shard) => [-bytes(shard)]);
  return largest && splitBytes > 0 && bytes(largest) > splitBytes ? split(largest, 'bytes') : null;
}

/** @param at - First bucket of the new shard. Defaults to the middle. */
function split(
  { id, range: { first, last } }: ShardRecord,
  reason: keyof typeof SPLIT_REASONS,
  at = first + Math.ceil((last - first) / 2),
): BalanceStep {
  return { do: 'split', shard: id, at: at * SLOTS_PER_BUCKET, why: SPLIT_REASONS[reason] };
}

function splitByLoad(
  view: ClusterView,
  shards: readonly ShardRecord[],
  nodeCount: number,
): BalanceStep | null {
  const { metadata, policy } = view;
  if (policy.splitLoad === 0) return null;
  const total = metadata.shards.reduce((sum, { id }) => sum + shardStats(view, id).load, 0);
  const limit = Math.max(policy.splitLoad, (total / nodeCount) * OVERLOAD_FACTOR);
  const leaders = new LeaderPlanner(view);
  // Moving an existing leader, such as that of the previous split, may be relief enough.
  if (!leaders.clientsFollow || leaders.nextTransfer() !== null) return null;
  const candidates = shards.filter((shard) => {
    const { id, range } = shard;
    const { load, loadSplit } = shardStats(view, id);
    if (load <= limit || loadSplit === null || loadSplit.lighterFraction < MIN_HALF_FRACTION)
      return false;
    if (leaders.spreadTarget(shard, loadSplit.lighterFraction) === undefined) return false;
    // Samples taken before the last split may be outside the current range.
    return range.first < loadSplit.bucket && loadSplit.bucket <= range.last;
  });
  const busiest = minBy(candidates, ({ id }) => [-shardStats(view, id).load]);
  return busiest ? split(busiest, 'load', shardStats(view, busiest.id).loadSplit?.bucket) : null;
}

export interface Merge {
  readonly target: ShardRecord;
  readonly source: ShardRecord;
  /** First bucket of the right-hand shard. */
  readonly boundary: number;
}

/** Two shards merge only if their total size is at most this fraction of `splitBytes`. */
const MERGE_BYTES_RATIO = 0.75;
/** Load returns sooner than data does, so a split for load lasts this many times longer. */
const LOAD_MERGE_DELAY_FACTOR = 20;

/** How long a boundary must stay a merge candidate, in milliseconds. */
export function mergeDelayMs({ metadata, policy }: ClusterView, boundary: number): number {
  const job = metadata.jobs.findLast(({ splitPoints }) => splitPoints.includes(boundary));
  const isForLoad = job?.kind === 'split' && job.args.isForLoad;
  return policy.mergeAfterMs * (isForLoad ? LOAD_MERGE_DELAY_FACTOR : 1);
}

/** Adjacent pairs that currently have no reason to be apart, regardless of for how long. */
export function mergeCandidates(view: ClusterView): readonly Merge[] {
  const { metadata, policy } = view;
  if (policy.mergeAfterMs === 0) return [];
  const leaders = new LeaderPlanner(view);
  const shards = [...metadata.shards].sort((a, b) => a.range.first - b.range.first);
  return shards.flatMap((right, i): readonly Merge[] => {
    const left = shards[i - 1];
    const boundary = right.range.first;
    if (left === undefined || left.range.last + 1 !== boundary) return [];
    if (!metadata.autoSplitBoundaries.includes(boundary) || !fitsOneShard(view, left, right))
      return [];
    // The older shard (the parent of the split) keeps its ID.
    const [target, source] = left.id < right.id ? [left, right] : [right, left];
    return leaders.canLeadBoth(target, source) ? [{ target, source, boundary }] : [];
  });
}

function fitsOneShard(view: ClusterView, left: ShardRecord, right: ShardRecord): boolean {
  const { splitBytes } = view.policy;
  const [a, b] = [view.shards.get(left.id), view.shards.get(right.id)];
  // A shard without a report has an unknown size.
  if (a === undefined || b === undefined) return false;
  return splitBytes === 0 || a.bytes + b.bytes <= splitBytes * MERGE_BYTES_RATIO;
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
      // An operator's choice of leader would disappear with the source.
      merge.source.preferredLeader?.by !== 'operator' &&
      !hasExhaustedAttempts(merge),
  );
  // Prefer colocated pairs, which need no data copied, and then narrow ones, which keep shards even.
  const width = ({ target: { range: a }, source: { range: b } }: Merge): number =>
    a.last - a.first + b.last - b.first;
  available.sort((a, b) => width(a) - width(b));
  const colocated = available.find(({ target, source }) =>
    isPlaced(source, currentPlacement(target)),
  );
  const best = colocated ?? available.find((merge) => canColocate(view, index, merge));
  if (best === undefined) return [];
  return [{ do: 'merge', shard: best.source.id, into: best.target.id, why: MERGE_REASON }];
}

/** Whether the target's nodes have capacity for the source's replicas. */
function canColocate(view: ClusterView, index: PlannerIndex, { target, source }: Merge): boolean {
  const { bytes } = shardStats(view, source.id);

  return target.members.every(
    ({ node }) => includesNode(source.members, node) || index.hasCapacity(node, bytes),
  );
}
