/**
 * Plans splits of shards that are too large to copy quickly, or that carry more than a node's fair
 * share of the load, which moving whole shards cannot fix.
 */
import type { ShardRecord } from '../metadata/cluster-metadata.js';
import { type ClusterView, shardStats } from './cluster-view.js';
import { PlannerIndex } from './planner-index.js';

export interface Split {
  readonly shard: number;
  /** First bucket of the new shard. */
  readonly at: number;
  readonly reason: 'bytes' | 'load';
}

/** A shard is overloaded at this multiple of the mean load per node. */
const OVERLOAD_FACTOR = 1.25;
/** Minimum share of the load for the lighter half. Splitting does not help a single hot key. */
const MIN_HALF_FRACTION = 0.25;

/** Picks the largest oversized shard, or else the busiest overloaded one. */
export function nextSplit(view: ClusterView): Split | null {
  const index = new PlannerIndex(view);
  const available = view.metadata.shards.filter(
    (shard) =>
      shard.range.first < shard.range.last &&
      !index.isBusy(shard) &&
      shard.members.every(({ node }) => index.isUp(node)),
  );
  return splitBySize(view, available) ?? splitByLoad(view, available, index.eligibleNodes.length);
}

const maxBy = (
  shards: readonly ShardRecord[],
  weight: (shard: ShardRecord) => number,
): ShardRecord | undefined => [...shards].sort((a, b) => weight(b) - weight(a))[0];

function splitBySize(view: ClusterView, shards: readonly ShardRecord[]): Split | null {
  const { splitBytes } = view.policy;
  const shard = maxBy(shards, ({ id }) => shardStats(view, id).bytes);
  if (shard === undefined || splitBytes === 0 || shardStats(view, shard.id).bytes <= splitBytes) {
    return null;
  }
  const { first, last } = shard.range;
  return { shard: shard.id, at: first + Math.ceil((last - first) / 2), reason: 'bytes' };
}

function splitByLoad(
  view: ClusterView,
  shards: readonly ShardRecord[],
  nodeCount: number,
): Split | null {
  const { metadata, policy } = view;
  if (policy.splitLoad === 0) return null;
  const total = metadata.shards.reduce((sum, { id }) => sum + shardStats(view, id).load, 0);
  const limit = Math.max(policy.splitLoad, (total / nodeCount) * OVERLOAD_FACTOR);
  const candidates = shards.filter(({ id, range }) => {
    const { load, loadSplit } = shardStats(view, id);
    if (load <= limit || loadSplit === null || loadSplit.lighterFraction < MIN_HALF_FRACTION)
      return false;
    // Samples taken before the last split may be outside the current range.
    return range.first < loadSplit.bucket && loadSplit.bucket <= range.last;
  });
  const shard = maxBy(candidates, ({ id }) => shardStats(view, id).load);
  const at = shard === undefined ? undefined : shardStats(view, shard.id).loadSplit?.bucket;
  return shard === undefined || at === undefined ? null : { shard: shard.id, at, reason: 'load' };
}
