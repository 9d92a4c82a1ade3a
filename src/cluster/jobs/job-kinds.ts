/**
 * What each kind of job needs, works on and does next. `next` looks at the catalogue alone: a step
 * that has happened shows there, so nothing is done twice and nothing depends on who asks.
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

/** A wish for a shard that has none, or the end. */
export type Step =
  | { readonly do: 'cut'; readonly shard: number; readonly at: number }
  | { readonly do: 'place'; readonly shard: number; readonly wanted: readonly Placement[] }
  /** For something that will show in the catalogue. */
  | { readonly do: 'wait'; readonly why: string }
  | { readonly do: 'merge'; readonly target: number; readonly source: number }
  | { readonly do: 'finish' }
  | { readonly do: 'fail'; readonly why: string };

export interface KindRules<K extends JobKind> {
  /** Why it cannot be done as things are; asked when it is requested and again when it begins. */
  check(metadata: ClusterMetadata, args: JobArgsOf[K]): Refusal | null;
  shards(metadata: ClusterMetadata, args: JobArgsOf[K]): readonly number[];
  /** Where it will cut, settled when it begins. */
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
const gone = (shard: number): Step => ({ do: 'fail', why: `shard ${shard} is gone` });
const none = (): readonly number[] => [];

/** The last cut that is still due comes first: so the shard keeps all that lie before it. */
function nextCut(shards: readonly ShardRecord[], cuts: readonly number[]): Step | null {
  for (const at of [...cuts].reverse()) {
    const shard = shards.find(({ range }) => range.first < at && at <= range.last);
    if (shard !== undefined) return { do: 'cut', shard: shard.id, at };
  }
  return null;
}

function place(metadata: ClusterMetadata, shard: ShardRecord, wanted: readonly Placement[]): Step {
  if (isPlaced(shard, wanted)) return { do: 'finish' };
  const lost = wanted.find((one) => nodeOf(metadata, one.node) === undefined);
  if (lost !== undefined) return { do: 'fail', why: `node ${lost.node} was removed meanwhile` };
  const gone = wanted.find((one) => nodeOf(metadata, one.node)?.duty === 'lost');
  if (gone !== undefined) return { do: 'fail', why: `node ${gone.node} has lost its disk` };
  const held = new Set(shard.members.map((member) => member.node));
  // A new learner there would be taken back as soon as it has come.
  const odd = wanted.find((one) => !held.has(one.node) && isUnderWay(metadata, one));
  if (odd !== undefined) return { do: 'fail', why: `node ${odd.node} takes replicas that vote` };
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
      return conflict(`shard ${id} has ${buckets} x 64 slots: it cannot become ${into} shards`);
    }
    if (first < at && at <= last) return null;
    if (at === first) return conflict(`shard ${id} begins at slot ${firstSlot(at)} already`);
    return conflict(`slot ${firstSlot(at)} is not in shard ${id}, which has ${slots(shard.range)}`);
  },
  shards: (_, { shard }) => [shard],
  cuts(metadata, { shard: id, at, into }) {
    if (at !== null) return [at];
    const shard = shardOf(metadata, id);
    assert(shard !== undefined, 'a split that begins has its shard');
    const { first, last } = shard.range;
    const buckets = last - first + 1;
    return Array.from(
      { length: into - 1 },
      (__, i) => first + Math.floor(((i + 1) * buckets) / into),
    );
  },
  next(metadata, { shard: id }, cuts, shards) {
    if (shardOf(metadata, id) === undefined) return gone(id);
    // An earlier split, cancelled too late, may have left some of its cuts to another part.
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
      return conflict(`node ${from} has no replica of shard ${id}: nodes ${nodes.join(', ')} have`);
    }
    if (nodes.includes(to)) return conflict(`node ${to} has a replica of shard ${id} already`);
    return cannotHold(metadata, { node: to, role: leaving.role });
  },
  shards: (_, { shard }) => [shard],
  cuts: none,
  next(metadata, { shard: id, from, to }) {
    const shard = shardOf(metadata, id);
    if (shard === undefined) return gone(id);
    if (!shard.members.some(({ node }) => node === from || node === to)) {
      return { do: 'fail', why: `shard ${id} has left node ${from} for another` };
    }
    return place(metadata, shard, replaceNode(placementOf(shard), from, to));
  },
};

const drain: KindRules<'drain'> = {
  check(metadata, { node: id }) {
    if (nodeOf(metadata, id) === undefined) return absent(`node ${id}`);
    // What is on its way now has come, or gone, when this begins.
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
      return place(metadata, shard, without(shard, node));
    }
    if (to === null) {
      const why = `no other node can take shard ${shard.id}`;
      const silent = silentBeside(metadata, node);
      return silent.length === 0 ? { do: 'fail', why } : { do: 'wait', why };
    }
    return place(metadata, shard, replaceNode(placementOf(shard), node, to.id));
  },
};

/** Who leaves is not to be started first. */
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

/** The shard is whole without its replica there. */
const isReadAt = (metadata: ClusterMetadata, shard: ShardRecord, node: number): boolean =>
  shard.members.some((member) => member.node === node && isReader(metadata, member));

/**
 * First without the lost disk, shard after shard; then, when the node has come with another one,
 * each that is not whole without it gets a replica there again.
 */
const replace: KindRules<'replace'> = {
  check(metadata, { node: id }) {
    if (nodeOf(metadata, id) === undefined) return absent(`node ${id}`);
    const only = shardsOn(metadata, id).find(
      ({ members }) => !members.some(({ node, role }) => node !== id && role === 'voter'),
    );
    if (only === undefined) return null;
    return conflict(`shard ${only.id} was on node ${id} alone: nobody else has its data`);
  },
  shards: (metadata, { node }) => shardsOn(metadata, node).map((shard) => shard.id),
  cuts: none,
  next(metadata, { node: id }, _, shards) {
    const node = nodeOf(metadata, id);
    if (node === undefined) return { do: 'fail', why: `node ${id} was removed meanwhile` };
    if (node.duty === 'draining') return { do: 'fail', why: `node ${id} is being drained` };
    const [held] = shardsOn(metadata, id);
    if (node.duty === 'lost') {
      if (held === undefined) return { do: 'wait', why: `waits for node ${id} with a new disk` };
      return place(metadata, held, without(held, id));
    }
    const votes = mayVote(node);
    const bare = shardsOf(metadata, shards)
      .filter((shard) => !votes || !isWhole(metadata, shard))
      .find(({ members }) => !members.some((one) => one.node === id));
    if (bare === undefined) return { do: 'finish' };
    const back = { node: id, role: votes ? 'voter' : 'learner' } as const;
    return place(metadata, bare, [...placementOf(bare), back]);
  },
};

/** Of three voters, two of them lost, one is left: an odd number, and not whole. */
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
    if (shard === undefined) return conflict('no shard has these slots at the moment');
    if (within.length > 1) return conflict(divided(within));
    if (nodes === null) {
      const same = shard.range.first === first && shard.range.last === last;
      return same ? conflict(`shard ${shard.id} has exactly these slots already`) : null;
    }
    return cannotLiveOn(metadata, nodes);
  },
  shards: (metadata, { first, last }) =>
    overlapping(metadata, first, last).map((shard) => shard.id),
  cuts(metadata, { first, last }) {
    const [shard] = overlapping(metadata, first, last);
    assert(shard !== undefined, 'a shard that is cut out has one around it');
    return [first, last + 1].filter((at) => shard.range.first < at && at <= shard.range.last);
  },
  next(metadata, { first, last, nodes }, cuts) {
    const within = overlapping(metadata, first, last);
    // By an earlier split, cancelled too late.
    if (within.length > 1) return { do: 'fail', why: divided(within) };
    const cut = nextCut(within, cuts);
    if (cut !== null) return cut;
    const [shard] = within;
    if (shard === undefined) return { do: 'fail', why: 'no shard has these slots any more' };
    if (nodes === null) return { do: 'finish' };
    return place(metadata, shard, votersOn(nodes));
  },
};

const divided = (shards: readonly ShardRecord[]): string => {
  const ids = shards.map(({ id }) => id).join(', ');
  return `these slots are in shards ${ids}: a new shard is cut out of one`;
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
      return conflict(`shard ${id} needs a replica that votes`);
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
    return shard === undefined ? gone(id) : place(metadata, shard, wanted);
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
    return conflict(`shards ${target} and ${source} are no neighbours: ${have}`);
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
    // The target takes over what lies beside it, on each of its nodes.
    const places = placementOf(into);
    // The job that looks after the loss waits for this one.
    const lost = places.find(({ node }) => isBeingReplaced(metadata.jobs, node));
    if (lost !== undefined) return { do: 'fail', why: `node ${lost.node} has lost its disk` };
    return isPlaced(from, places) ? { do: 'merge', target, source } : place(metadata, from, places);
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

/** The compiler cannot see that a plan's kind and arguments belong together through a table. */
const rulesOf = (plan: JobPlan): KindRules<JobKind> => KINDS[plan.kind] as KindRules<JobKind>;

export const checkPlan = (metadata: ClusterMetadata, plan: JobPlan): Refusal | null =>
  rulesOf(plan).check(metadata, plan.args);
export const shardsOfPlan = (metadata: ClusterMetadata, plan: JobPlan): readonly number[] =>
  rulesOf(plan).shards(metadata, plan.args);
export const cutsOfPlan = (metadata: ClusterMetadata, plan: JobPlan): readonly number[] =>
  rulesOf(plan).cuts(metadata, plan.args);
export const nextStep = (metadata: ClusterMetadata, job: JobRecord): Step =>
  rulesOf(job).next(metadata, job.args, job.cuts, job.shards);
