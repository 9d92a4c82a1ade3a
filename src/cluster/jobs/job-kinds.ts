/**
 * Validation and step logic for each kind of job. `next` depends only on the cluster metadata,
 * which reflects completed steps, so no step is repeated and every replica computes the same one.
 */
import { assert } from '../../common/assert.js';
import { effectiveReplicationFactor } from '../../common/shard/bootstrap.js';
import { areAdjacent } from '../../common/shard/merge.js';
import { SLOTS_PER_BUCKET } from '../../common/shard/slot.js';
import {
  type ClusterMetadata,
  mayVote,
  nodeOf,
  type Placement,
  type ShardRecord,
  shardOf,
  shardsOf,
} from '../metadata/cluster-metadata.js';
import {
  heldOn,
  isPlaced,
  isReader,
  isUnderWay,
  newNodesOf,
  placementOf,
  replaceNode,
  shardsOn,
  successorOf,
  whenPlaced,
} from '../metadata/places.js';
import {
  absent,
  cannotHold,
  cannotLiveOn,
  conflict,
  firstRefusal,
  votersOn,
} from '../metadata/refusals.js';
import type { Refusal } from '../metadata/result.js';
import {
  isBeingReplaced,
  type JobArgsOf,
  type JobKind,
  type JobPlan,
  type JobRecord,
} from './job.js';

/** What a job does next. */
export type Step =
  | { readonly do: 'split'; readonly shard: number; readonly at: number }
  | { readonly do: 'place'; readonly shard: number; readonly wanted: readonly Placement[] }
  /** Wait for a later metadata change. */
  | { readonly do: 'wait'; readonly why: string }
  | { readonly do: 'merge'; readonly target: number; readonly source: number }
  | { readonly do: 'finish' }
  | { readonly do: 'fail'; readonly why: string };

export interface KindRules<K extends JobKind> {
  /**
   * Returns why the job cannot run, or null. Called on submission and again when the job starts.
   */
  check(metadata: ClusterMetadata, args: JobArgsOf[K]): Refusal | null;
  shards(metadata: ClusterMetadata, args: JobArgsOf[K]): readonly number[];
  /** The buckets to split at. Computed once, when the job starts. */
  cuts(metadata: ClusterMetadata, args: JobArgsOf[K]): readonly number[];
  next(
    metadata: ClusterMetadata,
    args: JobArgsOf[K],
    cuts: readonly number[],
    shards: readonly number[],
  ): Step;
}

const firstSlot = (bucket: number): number => bucket * SLOTS_PER_BUCKET;
const slots = ({ first, last }: ShardRecord['range']): string =>
  `${firstSlot(first)}-${firstSlot(last + 1) - 1}`;
const gone = (shard: number): Step => ({ do: 'fail', why: `shard ${shard} no longer exists` });
const none = (): readonly number[] => [];

/**
 * Splits at the highest remaining point first, so that the lower points stay in the parent shard.
 */
function nextCut(shards: readonly ShardRecord[], cuts: readonly number[]): Step | null {
  for (const at of [...cuts].reverse()) {
    const shard = shards.find(({ range }) => range.first < at && at <= range.last);
    if (shard !== undefined) return { do: 'split', shard: shard.id, at };
  }
  return null;
}

function placementStep(
  metadata: ClusterMetadata,
  shard: ShardRecord,
  wanted: readonly Placement[],
): Step {
  if (isPlaced(shard, wanted)) return { do: 'finish' };
  const lost = wanted.find((one) => nodeOf(metadata, one.node) === undefined);
  if (lost !== undefined)
    return { do: 'fail', why: `node ${lost.node} was removed while the job was running` };
  const diskless = wanted.find((one) => nodeOf(metadata, one.node)?.duty === 'lost');
  if (diskless !== undefined) return { do: 'fail', why: `node ${diskless.node} has lost its disk` };
  const held = new Set(shard.members.map((member) => member.node));
  // A new learner on a voting node would be removed again as an orphan.
  const odd = wanted.find((one) => !held.has(one.node) && isUnderWay(metadata, one));
  if (odd !== undefined)
    return { do: 'fail', why: `node ${odd.node} is a voting node and cannot host a read replica` };
  const leaving = newNodesOf({ ...shard, wanted }).find(
    (node) => nodeOf(metadata, node)?.duty === 'draining',
  );
  if (leaving !== undefined) {
    return { do: 'fail', why: `node ${leaving} is being drained` };
  }
  return { do: 'place', shard: shard.id, wanted };
}

const split: KindRules<'split'> = {
  check(metadata, { shard: id, at, into }) {
    const shard = shardOf(metadata, id);
    if (shard === undefined) return absent(`shard ${id}`);
    const { first, last } = shard.range;
    if (at === null) {
      const buckets = last - first + 1;
      if (into >= 2 && into <= buckets) return null;
      return conflict(
        `shard ${id} has only ${buckets} x 64 slots and cannot be split into ${into} shards`,
      );
    }
    if (first < at && at <= last) return null;
    if (at === first)
      return conflict(`shard ${id} already starts at slot ${firstSlot(at)}; choose a higher slot`);
    return conflict(`slot ${firstSlot(at)} is not in shard ${id}, which has ${slots(shard.range)}`);
  },
  shards: (_, { shard }) => [shard],
  cuts(metadata, { shard: id, at, into }) {
    if (at !== null) return [at];
    const shard = shardOf(metadata, id);
    assert(shard !== undefined, 'the shard must exist when its split starts');
    const { first, last } = shard.range;
    const buckets = last - first + 1;
    return Array.from(
      { length: into - 1 },
      (__, i) => first + Math.floor(((i + 1) * buckets) / into),
    );
  },
  next(metadata, { shard: id }, cuts, shards) {
    if (shardOf(metadata, id) === undefined) return gone(id);
    // An earlier split that was canceled too late may have moved some split points to another
    // shard.
    const parts = shardsOf(metadata, shards);
    return nextCut(parts, cuts) ?? { do: 'finish' };
  },
};

const move: KindRules<'move'> = {
  check(metadata, { shard: id, from, to }) {
    const shard = shardOf(metadata, id);
    if (shard === undefined) return absent(`shard ${id}`);
    if (nodeOf(metadata, from) === undefined) return absent(`node ${from}`);
    const nodes = shard.members.map((member) => member.node);
    const leaving = shard.members.find((member) => member.node === from);
    if (leaving === undefined) {
      return conflict(
        `node ${from} has no replica of shard ${id}; its replicas are on nodes ` +
          `${nodes.join(', ')}`,
      );
    }
    if (nodes.includes(to))
      return conflict(`node ${to} already has a replica of shard ${id}; choose another node`);
    return cannotHold(metadata, { node: to, role: leaving.role });
  },
  shards: (_, { shard }) => [shard],
  cuts: none,
  next(metadata, { shard: id, from, to }) {
    const shard = shardOf(metadata, id);
    if (shard === undefined) return gone(id);
    if (!shard.members.some(({ node }) => node === from || node === to)) {
      return {
        do: 'fail',
        why: `shard ${id} has already moved from node ${from} to a different node`,
      };
    }
    return placementStep(metadata, shard, replaceNode(placementOf(shard), from, to));
  },
};

const drain: KindRules<'drain'> = {
  check(metadata, { node: id }) {
    if (nodeOf(metadata, id) === undefined) return absent(`node ${id}`);
    // Check the desired placements: pending moves finish before the drain starts.
    const stuck = heldOn(metadata, id)
      .map(whenPlaced)
      .filter(({ members }) => members.some((member) => member.node === id))
      .find((shard) => successorOf(metadata, shard, id) === null && !isReadAt(metadata, shard, id));
    if (stuck === undefined) return null;
    const silent = silentBeside(metadata, id);
    const what = silent.length === 0 ? 'add a node' : `start node ${silent.join(', ')}`;
    return conflict(`no other node can take shard ${stuck.id} from node ${id}: ${what} first`);
  },
  shards: (metadata, { node }) => heldOn(metadata, node).map((shard) => shard.id),
  cuts: none,
  next(metadata, { node }) {
    const [shard] = heldOn(metadata, node);
    if (shard === undefined) return whenNoneComes(metadata, node);
    const to = successorOf(metadata, shard, node);
    if (to === null && isReadAt(metadata, shard, node)) {
      return placementStep(metadata, shard, without(shard, node));
    }
    if (to === null) {
      const why = `no other node can take shard ${shard.id}`;
      const silent = silentBeside(metadata, node);
      return silent.length === 0 ? { do: 'fail', why } : { do: 'wait', why };
    }
    return placementStep(metadata, shard, replaceNode(placementOf(shard), node, to.id));
  },
};

/** Excludes the drained node, since starting it would not provide a target. */
const silentBeside = (metadata: ClusterMetadata, node: number): readonly number[] =>
  metadata.silentNodes.filter((id) => id !== node);

function whenNoneComes(metadata: ClusterMetadata, node: number): Step {
  const isThere = (place: Placement): boolean => place.node === node;
  const coming = metadata.shards.find(
    ({ members, wanted }) => members.some(isThere) || wanted?.some(isThere),
  );
  if (coming === undefined) return { do: 'finish' };
  return { do: 'wait', why: `waits until shard ${coming.id} has settled` };
}

/** A read replica can be dropped without a replacement. */
const isReadAt = (metadata: ClusterMetadata, shard: ShardRecord, node: number): boolean =>
  shard.members.some((member) => member.node === node && isReader(metadata, member));

/**
 * Replaces a lost disk in two phases. First, remove the node's replicas, one shard at a time. Then,
 * once the node rejoins with a new disk, add replicas back to the shards that need them.
 */
const replace: KindRules<'replace'> = {
  check(metadata, { node: id }) {
    if (nodeOf(metadata, id) === undefined) return absent(`node ${id}`);
    const only = shardsOn(metadata, id).find(
      ({ members }) => !members.some(({ node, role }) => node !== id && role === 'voter'),
    );
    if (only === undefined) return null;
    return conflict(
      `cannot replace node ${id}: it had the only voting replica of shard ${only.id}`,
    );
  },
  shards: (metadata, { node }) => shardsOn(metadata, node).map((shard) => shard.id),
  cuts: none,
  next(metadata, { node: id }, _, shards) {
    const node = nodeOf(metadata, id);
    if (node === undefined)
      return { do: 'fail', why: `node ${id} was removed while the job was running` };
    if (node.duty === 'draining') return { do: 'fail', why: `node ${id} is being drained` };
    const [held] = shardsOn(metadata, id);
    if (node.duty === 'lost') {
      if (held === undefined)
        return { do: 'wait', why: `waiting for node ${id} to rejoin with a new disk` };
      return placementStep(metadata, held, without(held, id));
    }
    const votes = mayVote(node);
    const bare = shardsOf(metadata, shards)
      .filter((shard) => !votes || !isWhole(metadata, shard))
      .find(({ members }) => !members.some((one) => one.node === id));
    if (bare === undefined) return { do: 'finish' };
    const back = { node: id, role: votes ? 'voter' : 'learner' } as const;
    return placementStep(metadata, bare, [...placementOf(bare), back]);
  },
};

/** An odd voter count is not sufficient: losing two of three voters leaves one. */
function isWhole(metadata: ClusterMetadata, { members }: ShardRecord): boolean {
  const voters = members.filter(({ role }) => role === 'voter').length;
  const voting = metadata.nodes.filter((node) => node.duty === 'serving' && mayVote(node));
  return voters % 2 === 1 && voters >= effectiveReplicationFactor(voting.length, metadata.factor);
}

const without = (shard: ShardRecord, node: number): readonly Placement[] =>
  placementOf(shard).filter((one) => one.node !== node);

const create: KindRules<'create'> = {
  check(metadata, { first, last, nodes }) {
    const within = overlapping(metadata, first, last);
    const [shard] = within;
    if (shard === undefined) return conflict('no shard currently owns these slots; retry shortly');
    if (within.length > 1) return conflict(divided(within));
    if (nodes === null) {
      const same = shard.range.first === first && shard.range.last === last;
      return same ? conflict(`shard ${shard.id} already has exactly these slots`) : null;
    }
    return cannotLiveOn(metadata, nodes);
  },
  shards: (metadata, { first, last }) =>
    overlapping(metadata, first, last).map((shard) => shard.id),
  cuts(metadata, { first, last }) {
    const [shard] = overlapping(metadata, first, last);
    assert(shard !== undefined, 'the new shard must lie within an existing shard');
    return [first, last + 1].filter((at) => shard.range.first < at && at <= shard.range.last);
  },
  next(metadata, { first, last, nodes }, cuts) {
    const within = overlapping(metadata, first, last);
    // An earlier split that was canceled too late has divided the range.
    if (within.length > 1) return { do: 'fail', why: divided(within) };
    const cut = nextCut(within, cuts);
    if (cut !== null) return cut;
    const [shard] = within;
    if (shard === undefined) return { do: 'fail', why: 'no shard owns these slots anymore' };
    if (nodes === null) return { do: 'finish' };
    return placementStep(metadata, shard, votersOn(nodes));
  },
};

const divided = (shards: readonly ShardRecord[]): string => {
  const ids = shards.map(({ id }) => id).join(', ');
  return `these slots are in shards ${ids}; choose a range within a single shard`;
};

const overlapping = (
  metadata: ClusterMetadata,
  first: number,
  last: number,
): readonly ShardRecord[] =>
  metadata.shards.filter(({ range }) => range.first <= last && first <= range.last);

const rebalance: KindRules<'rebalance'> = {
  check(metadata, { shard: id, wanted }) {
    const shard = shardOf(metadata, id);
    if (shard === undefined) return absent(`shard ${id}`);
    if (!wanted.some((one) => one.role === 'voter')) {
      return conflict(`shard ${id} needs at least one voting replica`);
    }
    const held = new Set(shard.members.map((member) => member.node));
    return firstRefusal(
      metadata,
      wanted.filter(({ node }) => !held.has(node)),
    );
  },
  shards: (_, { shard }) => [shard],
  cuts: none,
  next(metadata, { shard: id, wanted }) {
    const shard = shardOf(metadata, id);
    return shard === undefined ? gone(id) : placementStep(metadata, shard, wanted);
  },
};

const merge: KindRules<'merge'> = {
  check(metadata, { target, source }) {
    if (target === source) return conflict('a shard cannot be merged with itself');
    const [into, from] = [shardOf(metadata, target), shardOf(metadata, source)];
    if (into === undefined) return absent(`shard ${target}`);
    if (from === undefined) return absent(`shard ${source}`);
    if (areAdjacent(into.range, from.range)) return null;
    const have = `they have slots ${slots(into.range)} and ${slots(from.range)}`;
    return conflict(`shards ${target} and ${source} are not adjacent: ${have}`);
  },
  shards: (_, { target, source }) => [target, source],
  cuts: none,
  next(metadata, { target, source }) {
    const [into, from] = [shardOf(metadata, target), shardOf(metadata, source)];
    if (into === undefined) return gone(target);
    if (from === undefined) {
      const isPart = metadata.merged.some((one) => one.shard === source && one.into === target);
      return isPart ? { do: 'finish' } : gone(source);
    }
    // Each target replica absorbs the source replica on its node, so the shards must be colocated.
    const places = placementOf(into);
    // Fail to avoid a deadlock: the replace job is queued behind this one.
    const lost = places.find(({ node }) => isBeingReplaced(metadata.jobs, node));
    if (lost !== undefined) return { do: 'fail', why: `node ${lost.node} has lost its disk` };
    return isPlaced(from, places)
      ? { do: 'merge', target, source }
      : placementStep(metadata, from, places);
  },
};

const KINDS: { readonly [K in JobKind]: KindRules<K> } = {
  split,
  move,
  drain,
  replace,
  create,
  merge,
  rebalance,
};

/** The cast is needed because TypeScript cannot correlate `kind` and `args` through a lookup. */
const rulesOf = (plan: JobPlan): KindRules<JobKind> => KINDS[plan.kind] as KindRules<JobKind>;

export const checkPlan = (metadata: ClusterMetadata, plan: JobPlan): Refusal | null =>
  rulesOf(plan).check(metadata, plan.args);
export const shardsOfPlan = (metadata: ClusterMetadata, plan: JobPlan): readonly number[] =>
  rulesOf(plan).shards(metadata, plan.args);
export const cutsOfPlan = (metadata: ClusterMetadata, plan: JobPlan): readonly number[] =>
  rulesOf(plan).cuts(metadata, plan.args);
export const nextStep = (metadata: ClusterMetadata, job: JobRecord): Step =>
  rulesOf(job).next(metadata, job.args, job.cuts, job.shards);
