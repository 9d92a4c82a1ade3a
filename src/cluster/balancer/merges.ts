/**
 * Neighbours that have become small together: one shard again. The balancer takes back its own
 * cuts and no others, so what a cluster was born with, or a person has split, stays (and there are
 * never fewer shards than that). Pure.
 *
 * Split and merge never follow each other in circles: what is made here is small by every limit
 * that splits, and has been so for a while (`Sight.calm`).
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
  /** First bucket of the right one: the cut that is taken back. */
  readonly border: number;
}

/** Of what splits a shard, two may have at most this part to become one. */
const SMALL = 0.25;

/** All that would be small as one shard, whether it has been for long or not. */
export function smallNeighbours(sight: Sight): readonly Merge[] {
  const { metadata, rules } = sight;
  // Without a size that splits, nothing says what small is.
  if (rules.mergeAfterMs === 0 || rules.splitBytes === 0) return [];
  const shards = [...metadata.shards].sort((a, b) => a.range.first - b.range.first);
  return shards.flatMap((right, i): readonly Merge[] => {
    const left = shards[i - 1];
    const border = right.range.first;
    if (left === undefined || left.range.last + 1 !== border) return [];
    if (!metadata.ownCuts.includes(border) || !isSmall(sight, left, right)) return [];
    // The elder keeps its name: the one that the other was split off from.
    const [target, source] = left.id < right.id ? [left, right] : [right, left];
    return [{ target, source, border }];
  });
}

function isSmall(sight: Sight, left: ShardRecord, right: ShardRecord): boolean {
  const { splitBytes, splitLoad } = sight.rules;
  const [a, b] = [sight.shards.get(left.id), sight.shards.get(right.id)];
  // Nobody has told of it: that does not make it small.
  if (a === undefined || b === undefined) return false;
  const isIdle = splitLoad === 0 || a.load + b.load <= splitLoad * SMALL;
  return isIdle && a.bytes + b.bytes <= splitBytes * SMALL;
}

/** One at a time, and only when nobody has anything else to do. */
export function nextMerge(sight: Sight): Merge | null {
  if (!sight.metadata.jobs.every(isOver)) return null;
  const ground = new Ground(sight);
  const isFree = (shard: ShardRecord): boolean =>
    !ground.isBusy(shard) &&
    // Somebody wants it where it is.
    shard.leaderWish?.by !== 'person' &&
    shard.members.every(({ node }) => ground.isUp(node));
  // Each attempt holds up writes for a moment, and what it is for can wait.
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
  // Those that live together need no copies.
  const together = free.find(({ target, source }) => isPlaced(source, placementOf(target)));
  return together ?? free.find((merge) => canMove(sight, ground, merge)) ?? null;
}

/** The source can come to where the target is. */
function canMove(sight: Sight, ground: Ground, { target, source }: Merge): boolean {
  const { bytes } = sizeOf(sight, source.id);
  const held = new Set(source.members.map(({ node }) => node));
  return target.members.every(({ node }) => held.has(node) || ground.hasRoom(node, bytes));
}
