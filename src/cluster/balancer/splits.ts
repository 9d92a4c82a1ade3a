/**
 * Plans splits of shards that are too large to copy quickly, or that carry more than a node's fair
 * share of the load, which moving whole shards cannot fix.
 */
import type { ShardRecord } from '../metadata/cluster-metadata.js';
import { Ground } from './ground.js';
import { type Sight, sizeOf } from './sight.js';

export interface Split {
  readonly shard: number;
  /** First bucket of the new shard. */
  readonly at: number;
  readonly reason: 'bytes' | 'load';
}

/** A shard is overloaded at this multiple of the mean load per node. */
const ABOVE = 1.25;
/** Minimum share of the load for the lighter half. Splitting does not help a single hot key. */
const LEAST_PART = 0.25;

/** Picks the largest oversized shard, or else the busiest overloaded one. */
export function nextSplit(sight: Sight): Split | null {
  const ground = new Ground(sight);
  const free = sight.metadata.shards.filter(
    (shard) =>
      shard.range.first < shard.range.last &&
      !ground.isBusy(shard) &&
      shard.members.every(({ node }) => ground.isUp(node)),
  );
  return byBytes(sight, free) ?? byLoad(sight, free, ground.counted.length);
}

const most = (
  shards: readonly ShardRecord[],
  weightOf: (shard: ShardRecord) => number,
): ShardRecord | undefined => [...shards].sort((a, b) => weightOf(b) - weightOf(a))[0];

function byBytes(sight: Sight, shards: readonly ShardRecord[]): Split | null {
  const { splitBytes } = sight.rules;
  const shard = most(shards, ({ id }) => sizeOf(sight, id).bytes);
  if (shard === undefined || splitBytes === 0 || sizeOf(sight, shard.id).bytes <= splitBytes) {
    return null;
  }
  const { first, last } = shard.range;
  return { shard: shard.id, at: first + Math.ceil((last - first) / 2), reason: 'bytes' };
}

function byLoad(sight: Sight, shards: readonly ShardRecord[], nodes: number): Split | null {
  const { metadata, rules } = sight;
  if (rules.splitLoad === 0) return null;
  const total = metadata.shards.reduce((sum, { id }) => sum + sizeOf(sight, id).load, 0);
  const limit = Math.max(rules.splitLoad, (total / nodes) * ABOVE);
  const split = shards.filter(({ id, range }) => {
    const { load, halves } = sizeOf(sight, id);
    if (load <= limit || halves === null || halves.part < LEAST_PART) return false;
    // Samples taken before the last split may be outside the current range.
    return range.first < halves.at && halves.at <= range.last;
  });
  const shard = most(split, ({ id }) => sizeOf(sight, id).load);
  const at = shard === undefined ? undefined : sizeOf(sight, shard.id).halves?.at;
  return shard === undefined || at === undefined ? null : { shard: shard.id, at, reason: 'load' };
}
