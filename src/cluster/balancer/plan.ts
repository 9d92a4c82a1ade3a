/**
 * The balancer's planner. Each step is computed from the simulated result of the previous one. The
 * functions are pure, so `--dry-run` shows what the balancer would do.
 */
import type { BalanceStep } from '../../common/balance.js';
import { SLOTS_PER_BUCKET } from '../../common/shard/slot.js';
import { type ShardRecord, shardOf } from '../metadata/cluster-metadata.js';
import { byId } from '../metadata/result.js';
import { Ground } from './ground.js';
import { spreadLeaders } from './leaders.js';
import { nextMerge } from './merges.js';
import { nextReader } from './readers.js';
import { spreadReplicas } from './replicas.js';
import { type Sight, sizeOf } from './sight.js';
import { nextSplit } from './splits.js';
import type { Change, Reason } from './spread.js';

const WHY = {
  copy: { place: 'one read replica per zone' },
  split: { bytes: 'a large shard', load: 'a busy shard' },
  merge: { bytes: 'small adjacent shards' },
  lead: {
    place: 'leader on a serving node in the preferred zone',
    count: 'leaders by number',
    bytes: 'leaders by size',
    load: 'leaders by load',
  },
  move: {
    place: 'replicas over zones',
    count: 'replicas by number',
    bytes: 'replicas by size',
    load: 'replicas by load',
  },
} as const satisfies Record<BalanceStep['do'], Partial<Record<Reason, string>>>;

const stepsOf = (kind: 'lead' | 'move', change: Change | null): readonly BalanceStep[] =>
  change?.shifts.map(({ piece, to }) => ({
    do: kind,
    shard: piece.shard,
    from: piece.node,
    to,
    why: WHY[kind][change.reason],
  })) ?? [];

/** Returns the next split, set of related moves or new read replica, in that order of priority. */
export function nextMoves(sight: Sight): readonly BalanceStep[] {
  const split = nextSplit(sight);
  if (split !== null) {
    const { shard, at, reason } = split;
    return [{ do: 'split', shard, at: at * SLOTS_PER_BUCKET, why: WHY.split[reason] }];
  }
  const moves = stepsOf('move', spreadReplicas(sight));
  if (moves.length > 0) return moves;
  const copy = nextReader(sight, new Ground(sight));
  return copy === null ? [] : [{ do: 'copy', ...copy, why: WHY.copy.place }];
}

export const nextLeaders = (sight: Sight): readonly BalanceStep[] =>
  stepsOf('lead', spreadLeaders(sight));

/** Merges are never urgent, so they have the lowest priority. */
export function nextMerges(sight: Sight): readonly BalanceStep[] {
  const merge = nextMerge(sight);
  if (merge === null) return [];
  const { source, target } = merge;
  return [{ do: 'merge', shard: source.id, into: target.id, why: WHY.merge.bytes }];
}

/** Returns the next steps of any kind, or none if the cluster is balanced. */
export function nextSteps(sight: Sight): readonly BalanceStep[] {
  for (const next of [nextMoves, nextLeaders, nextMerges]) {
    const steps = next(sight);
    if (steps.length > 0) return steps;
  }
  return [];
}

function changed(
  shard: ShardRecord,
  step: Exclude<BalanceStep, { readonly do: 'split' | 'merge' }>,
): ShardRecord {
  const { to } = step;
  if (step.do === 'lead') return { ...shard, leaderWish: { node: to, by: 'balancer' } };
  const replica = Math.max(...shard.members.map((member) => member.replica)) + 1;
  if (step.do === 'copy') {
    return { ...shard, members: [...shard.members, { replica, node: to, role: 'learner' }] };
  }
  const { from } = step;
  const members = shard.members.map((member) =>
    member.node === from ? { ...member, replica, node: to } : member,
  );
  const { leaderWish } = shard;
  return { ...shard, members, leaderWish: leaderWish?.node === from ? null : leaderWish };
}

/** Assumes that size and load divide evenly. */
function divided(sight: Sight, shard: ShardRecord, at: number): Sight {
  const { metadata } = sight;
  const child = metadata.nextShard;
  const { bytes, load } = sizeOf(sight, shard.id);
  const half = { bytes: Math.ceil(bytes / 2), load: Math.ceil(load / 2), halves: null };
  const parent = { ...shard, range: { first: shard.range.first, last: at - 1 } };
  const range = { first: at, last: shard.range.last };
  const shards = byId(byId(metadata.shards, parent), { ...shard, id: child, range });
  const ownCuts = [...metadata.ownCuts, at];
  return {
    ...sight,
    metadata: { ...metadata, shards, nextShard: child + 1, ownCuts },
    shards: new Map([...sight.shards, [shard.id, half], [child, half]]),
  };
}

/** The target keeps its placement and gains the source's size and load. */
function joined(sight: Sight, source: ShardRecord, target: ShardRecord): Sight {
  const { metadata } = sight;
  const [a, b] = [sizeOf(sight, source.id), sizeOf(sight, target.id)];
  const size = { bytes: a.bytes + b.bytes, load: a.load + b.load, halves: null };
  const range = {
    first: Math.min(source.range.first, target.range.first),
    last: Math.max(source.range.last, target.range.last),
  };
  const left = metadata.shards.filter(({ id }) => id !== source.id);
  return {
    ...sight,
    metadata: { ...metadata, shards: byId(left, { ...target, range }) },
    shards: new Map([...sight.shards, [target.id, size]]),
  };
}

/** Returns the view as it will be after the steps complete. */
export function whenDone(sight: Sight, steps: readonly BalanceStep[]): Sight {
  let now = sight;
  for (const step of steps) {
    const shard = shardOf(now.metadata, step.shard);
    if (shard === undefined) continue;
    if (step.do === 'split') now = divided(now, shard, step.at / SLOTS_PER_BUCKET);
    else if (step.do === 'merge') {
      const target = shardOf(now.metadata, step.into);
      if (target !== undefined) now = joined(now, shard, target);
    } else {
      const shards = byId(now.metadata.shards, changed(shard, step));
      now = { ...now, metadata: { ...now.metadata, shards } };
    }
  }
  return now;
}

/** Upper bound on planning rounds in `planAll`. */
const MAX_STEPS = 1_000;

/** Generates the complete plan lazily, because each step is expensive to compute. */
export function* planAll(sight: Sight): Generator<BalanceStep> {
  let now = sight;
  for (let i = 0; i < MAX_STEPS; i++) {
    const steps = nextSteps(now);
    if (steps.length === 0) return;
    yield* steps;
    now = whenDone(now, steps);
  }
}
