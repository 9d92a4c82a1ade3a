/**
 * Plans merges of small adjacent shards. The balancer only undoes its own splits; initial and
 * operator-made boundaries stay.
 *
 * Hysteresis prevents split/merge cycles: the merged shard must be well below every split
 * threshold, and must have been so for a while (`ClusterView.stableBoundaries`).
 */

import { isOver } from '../jobs/job.js';
import { MAX_TRIES } from '../jobs/merges.js';
import type { ShardRecord } from '../metadata/cluster-metadata.js';
import { isPlaced, placementOf } from '../metadata/places.js';
import { Ground } from './ground.js';
import { type Sight, sizeOf } from './sight.js';

export interface Merge {
  readonly target: ShardRecord;
  readonly source: ShardRecord;
  /** First bucket of the right-hand shard. */
  readonly border: number;
}

/** Two shards merge only if their total is at most this fraction of the split thresholds. */
const SMALL = 0.25;

/** Adjacent pairs that are currently small enough to merge, regardless of for how long. */
export function smallNeighbours(sight: Sight): readonly Merge[] {
  const { metadata, rules } = sight;
  // The merge threshold is derived from the split size, so merging requires one.
  if (rules.mergeAfterMs === 0 || rules.splitBytes === 0) return [];
  const shards = [...metadata.shards].sort((a, b) => a.range.first - b.range.first);
  return shards.flatMap((right, i): readonly Merge[] => {
    const left = shards[i - 1];
    const border = right.range.first;
    if (left === undefined || left.range.last + 1 !== border) return [];
    if (!metadata.ownCuts.includes(border) || !isSmall(sight, left, right)) return [];
    // The older shard (the parent of the split) keeps its ID.
    const [target, source] = left.id < right.id ? [left, right] : [right, left];
    return [{ target, source, border }];
  });
}

function isSmall(sight: Sight, left: ShardRecord, right: ShardRecord): boolean {
  const { splitBytes, splitLoad } = sight.rules;
  const [a, b] = [sight.shards.get(left.id), sight.shards.get(right.id)];
  // A shard without a report has an unknown size.
  if (a === undefined || b === undefined) return false;
  const isIdle = splitLoad === 0 || a.load + b.load <= splitLoad * SMALL;
  return isIdle && a.bytes + b.bytes <= splitBytes * SMALL;
}

/** Picks one merge, and only when no job is queued or running. */
export function nextMerge(sight: Sight): Merge | null {
  if (!sight.metadata.jobs.every(isOver)) return null;
  const ground = new Ground(sight);
  const isFree = (shard: ShardRecord): boolean =>
    !ground.isBusy(shard) &&
    // Leave a shard alone if an operator chose its leader.
    shard.leaderWish?.by !== 'operator' &&
    shard.members.every(({ node }) => ground.isUp(node));
  // Each attempt briefly blocks writes, so do not repeat a merge that keeps aborting.
  const isVain = ({ target, source }: Merge): boolean =>
    sight.metadata.jobs.some(
      ({ kind, args, tries }) =>
        kind === 'merge' &&
        tries >= MAX_TRIES &&
        args.target === target.id &&
        args.source === source.id,
    );
  const { calm } = sight;
  const free = smallNeighbours(sight).filter(
    (merge) =>
      (calm === null || calm.has(merge.border)) &&
      isFree(merge.target) &&
      isFree(merge.source) &&
      !isVain(merge),
  );
  // Prefer colocated pairs: they need no data copied.
  const together = free.find(({ target, source }) => isPlaced(source, placementOf(target)));
  return together ?? free.find((merge) => canMove(sight, ground, merge)) ?? null;
}

/** Whether the target's nodes have capacity for the source's replicas. */
function canMove(sight: Sight, ground: Ground, { target, source }: Merge): boolean {
  const { bytes } = sizeOf(sight, source.id);
  const held = new Set(source.members.map(({ node }) => node));
  return target.members.every(({ node }) => held.has(node) || ground.hasRoom(node, bytes));
}
