/**
 * Validation and step logic for each kind of job. `next` depends only on the cluster metadata,
 * which reflects completed steps, so no step is repeated and every replica computes the same one.
 */

import { must } from '../../common/assert.js';
import { effectiveReplicationFactor } from '../../shard/bootstrap.js';
import { type BucketRange, slotRange } from '../../shard/descriptor.js';
import { areAdjacent } from '../../shard/merge.js';
import { BUCKETS, SLOTS_PER_BUCKET } from '../../shard/slot.js';
import {
  type ClusterMetadata,
  conflict,
  findNode,
  findShard,
  findShards,
  isBeingReplaced,
  isCordoned,
  type JobArgsByKind,
  type JobKind,
  type JobPlan,
  type JobRecord,
  mayVote,
  notFound,
  type Placement,
  type Rejection,
  reject,
  type ShardRecord,
} from '../metadata/cluster-metadata.js';
import {
  currentPlacement,
  currentReplicationFactor,
  establishedShardsOn,
  includesNode,
  isPlaced,
  isReadReplica,
  isTransientLearner,
  ownsAllBuckets,
  pickTargetNode,
  replaceNode,
  shardsOn,
  shardsOnOrMovingTo,
  targetNodes,
  withDesiredMembers,
} from '../metadata/shards.js';

// Validation shared by several job kinds. Each check returns a rejection, or null if it passes.

/** Checks that the node can accept a replica in the given role. */
function checkTarget(metadata: ClusterMetadata, { node: id, role }: Placement): Rejection | null {
  const node = findNode(metadata, id);
  if (node === undefined) return notFound(`node ${id}`);
  if (node.lifecycle === 'lost') return conflict(`node ${id} has lost its disk`);
  if (node.lifecycle === 'draining') return conflict(`node ${id} is being drained`);
  if (isCordoned(metadata, id)) return conflict(`node ${id} is cordoned; uncordon it first`);
  if (role === 'learner' || mayVote(node)) return null;
  return conflict(`node ${id} cannot host a voting replica because it is labeled votes=no`);
}

const checkTargets = (
  metadata: ClusterMetadata,
  placements: readonly Placement[],
): Rejection | null =>
  placements
    .map((placement) => checkTarget(metadata, placement))
    .find((rejection) => rejection !== null) ?? null;

const votersOn = (nodes: readonly number[]): readonly Placement[] =>
  nodes.map((node) => ({ node, role: 'voter' }));

/** Checks that a shard can have its voters on exactly these nodes. */
function checkVoterNodes(metadata: ClusterMetadata, nodes: readonly number[]): Rejection | null {
  const { length } = nodes;
  const duplicate = nodes.find((node, i) => nodes.indexOf(node) < i);
  if (duplicate !== undefined) return reject('USAGE', `node ${duplicate} is listed twice`);
  if (length % 2 === 0)
    return reject('USAGE', `a shard needs an odd number of voting replicas, not ${length}`);
  // With too few nodes, up-replication would add the missing replicas immediately.
  const factor = currentReplicationFactor(metadata);
  if (length >= factor) return checkTargets(metadata, votersOn(nodes));
  return conflict(
    `shards in this cluster have ${factor} replicas; list ${factor} nodes, not ${length}`,
  );
}

/** What a job does next. */
export type Step =
  | { readonly do: 'split'; readonly shard: number; readonly at: number }
  | { readonly do: 'place'; readonly shard: number; readonly desired: readonly Placement[] }
  /** Wait for a later metadata change. */
  | { readonly do: 'wait'; readonly reason: string }
  | { readonly do: 'merge'; readonly target: number; readonly source: number }
  | { readonly do: 'finish' }
  | { readonly do: 'fail'; readonly reason: string };

export interface JobHandler<K extends JobKind> {
  /** Returns why the job cannot run, or null. Called on submission and when the job starts. */
  check(metadata: ClusterMetadata, args: JobArgsByKind[K]): Rejection | null;
  shards(metadata: ClusterMetadata, args: JobArgsByKind[K]): readonly number[];
  /** The buckets to split at. Computed once, when the job starts. */
  splitPoints?(metadata: ClusterMetadata, args: JobArgsByKind[K]): readonly number[];
  next(
    metadata: ClusterMetadata,
    args: JobArgsByKind[K],
    splitPoints: readonly number[],
    shards: readonly number[],
  ): Step;
}

const firstSlot = (bucket: number): number => bucket * SLOTS_PER_BUCKET;
const formatSlots = (range: BucketRange): string => slotRange(range).join('-');
const fail = (reason: string): Step => ({ do: 'fail', reason });
const missingShardStep = (shard: number): Step => fail(`shard ${shard} no longer exists`);

/** Splits at the last of `splitPoints` that is not a boundary yet. Null if none is left. */
function nextSplitStep(
  shards: readonly ShardRecord[],
  splitPoints: readonly number[],
): Step | null {
  for (const at of [...splitPoints].reverse()) {
    const shard = shards.find(({ range }) => range.first < at && at <= range.last);
    if (shard !== undefined) return { do: 'split', shard: shard.id, at };
  }
  return null;
}

function placementStep(
  metadata: ClusterMetadata,
  shard: ShardRecord,
  desired: readonly Placement[],
): Step {
  if (isPlaced(shard, desired)) return { do: 'finish' };
  const targets = targetNodes({ ...shard, desired });
  for (const placement of desired) {
    const { node } = placement;
    const lifecycle = findNode(metadata, node)?.lifecycle;
    if (lifecycle === undefined) return fail(`node ${node} was removed while the job was running`);
    if (lifecycle === 'lost') return fail(`node ${node} has lost its disk`);
    // A new learner on a voting node would be removed again as an orphan.
    if (!includesNode(shard.members, node) && isTransientLearner(metadata, placement))
      return fail(`node ${node} is a voting node and cannot host a read replica`);
    if (lifecycle === 'draining' && targets.includes(node))
      return fail(`node ${node} is being drained`);
  }
  return { do: 'place', shard: shard.id, desired };
}

const bucketCount = ({ first, last }: BucketRange): number => last - first + 1;

const evenSplitPoints = (range: BucketRange, parts: number): number[] =>
  Array.from(
    { length: parts - 1 },
    (_, i) => range.first + Math.floor(((i + 1) * bucketCount(range)) / parts),
  );

export const isKeyspaceSplit = (job: JobPlan): boolean =>
  job.kind === 'split' && job.args.shard === null;

function checkKeyspaceSplit({ shards, jobs }: ClusterMetadata, count: number): Rejection | null {
  // A keyspace split that moves boundaries has surplus shards until it is done. They must not
  // prevent a concurrent request, or a repeat after a failure.
  const last = jobs.findLast((job) => isKeyspaceSplit(job) && job.splitPoints.length > 0);
  const isIncomplete =
    last !== undefined &&
    last.state !== 'done' &&
    shards.every(({ id }) => last.shards.includes(id));
  if (shards.length <= count || (isIncomplete && last.splitPoints.length < count)) return null;
  return conflict(
    `the keyspace already has ${shards.length} shards, more than ${count}; split one shard with ` +
      '`rkv shard split --shard ID`, or reduce their number with `rkv shard merge`',
  );
}

/** A boundary stays if it is within this fraction of a shard's width of its ideal position. */
const BOUNDARY_TOLERANCE = 0.1;

/**
 * Divides by slots, not by stored bytes: keys hash evenly over the slots, whereas the first few keys
 * of a cluster say nothing about later ones.
 */
function keyspaceSplitPoints({ shards }: ClusterMetadata, count: number): number[] {
  const boundaries = shards.map(({ range }) => range.first);
  const tolerance = (BUCKETS / count) * BOUNDARY_TOLERANCE;
  return evenSplitPoints({ first: 0, last: BUCKETS - 1 }, count).map(
    (ideal) => boundaries.find((at) => Math.abs(at - ideal) <= tolerance) ?? ideal,
  );
}

/** Splits at every point, and then merges across all other boundaries. */
function nextKeyspaceStep(metadata: ClusterMetadata, splitPoints: readonly number[]): Step {
  const shards = metadata.shards.toSorted((a, b) => a.range.first - b.range.first);
  if (!ownsAllBuckets(metadata))
    return { do: 'wait', reason: 'waiting for a new shard to report its slots' };
  // Starting at the lowest point numbers the new shards in slot order.
  const splitStep = nextSplitStep(shards, splitPoints.toReversed());
  if (splitStep !== null) return splitStep;
  const surplus = shards.findIndex(({ range }, i) => i > 0 && !splitPoints.includes(range.first));
  const [left, right] = [shards[surplus - 1], shards[surplus]];
  if (left === undefined || right === undefined) return { do: 'finish' };
  // The narrower shard is the source, because its data may have to be copied to other nodes.
  return bucketCount(left.range) < bucketCount(right.range)
    ? mergeStep(metadata, right, left)
    : mergeStep(metadata, left, right);
}

function mergeStep(metadata: ClusterMetadata, target: ShardRecord, source: ShardRecord): Step {
  // Each target replica absorbs the source replica on its node, so the shards must be colocated.
  const placements = currentPlacement(target);
  // Fail to avoid a deadlock: the replace job is queued behind this one.
  const lost = placements.find(({ node }) => isBeingReplaced(metadata, node));
  if (lost !== undefined) return fail(`node ${lost.node} has lost its disk`);
  return isPlaced(source, placements)
    ? { do: 'merge', target: target.id, source: source.id }
    : placementStep(metadata, source, placements);
}

const split: JobHandler<'split'> = {
  check(metadata, { shard: id, at, into }) {
    if (id === null) return checkKeyspaceSplit(metadata, into);
    const shard = findShard(metadata, id);
    if (shard === undefined) return notFound(`shard ${id}`);
    const { first, last } = shard.range;
    if (at === null) {
      const buckets = bucketCount(shard.range);
      if (into >= 2 && into <= buckets) return null;
      return conflict(
        `shard ${id} can be split into at most ${buckets} shards of 64 slots each, not ${into}`,
      );
    }
    if (first < at && at <= last) return null;
    if (at === first)
      return conflict(`shard ${id} already starts at slot ${firstSlot(at)}; choose a higher slot`);
    return conflict(
      `slot ${firstSlot(at)} is not in shard ${id}, which has ${formatSlots(shard.range)}`,
    );
  },
  shards: ({ shards }, { shard }) => (shard === null ? shards.map(({ id }) => id) : [shard]),
  splitPoints(metadata, { shard: id, at, into }) {
    if (id === null) return keyspaceSplitPoints(metadata, into);
    if (at !== null) return [at];
    return evenSplitPoints(must(findShard(metadata, id), 'the shard to split').range, into);
  },
  next(metadata, { shard: id }, splitPoints, shards) {
    if (id === null) return nextKeyspaceStep(metadata, splitPoints);
    if (findShard(metadata, id) === undefined) return missingShardStep(id);
    // A split that was canceled too late may have moved some split points to another shard.
    return nextSplitStep(findShards(metadata, shards), splitPoints) ?? { do: 'finish' };
  },
};

const move: JobHandler<'move'> = {
  check(metadata, { shard: id, from, to }) {
    const shard = findShard(metadata, id);
    if (shard === undefined) return notFound(`shard ${id}`);
    if (findNode(metadata, from) === undefined) return notFound(`node ${from}`);
    const nodes = shard.members.map((member) => member.node);
    const leaving = shard.members.find((member) => member.node === from);
    if (leaving === undefined)
      return conflict(
        `node ${from} has no replica of shard ${id}; its replicas are on nodes ${nodes.join(', ')}`,
      );
    if (nodes.includes(to))
      return conflict(`node ${to} already has a replica of shard ${id}; choose another node`);
    return checkTarget(metadata, { node: to, role: leaving.role });
  },
  shards: (_, { shard }) => [shard],
  next(metadata, { shard: id, from, to }) {
    const shard = findShard(metadata, id);
    if (shard === undefined) return missingShardStep(id);
    if (!shard.members.some(({ node }) => node === from || node === to))
      return fail(`shard ${id} has already moved from node ${from} to a different node`);
    return placementStep(metadata, shard, replaceNode(currentPlacement(shard), from, to));
  },
};

const drain: JobHandler<'drain'> = {
  check(metadata, { node: id }) {
    if (findNode(metadata, id) === undefined) return notFound(`node ${id}`);
    // Check the desired placements: pending moves finish before the drain starts.
    const stuck = establishedShardsOn(metadata, id)
      .map(withDesiredMembers)
      .filter(({ members }) => includesNode(members, id))
      .find(
        (shard) =>
          pickTargetNode(metadata, shard, id) === null && !hasReadReplicaOn(metadata, shard, id),
      );
    if (stuck === undefined) return null;
    const remedy = drainRemedy(metadata, stuck, id) ?? 'add a node';
    return conflict(`no other node can take shard ${stuck.id} from node ${id}: ${remedy} first`);
  },
  shards: (metadata, { node }) => establishedShardsOn(metadata, node).map((shard) => shard.id),
  next(metadata, { node }) {
    const [shard] = establishedShardsOn(metadata, node);
    if (shard === undefined) {
      const [incoming] = shardsOnOrMovingTo(metadata, node);
      if (incoming === undefined) return { do: 'finish' };
      return { do: 'wait', reason: `waiting for a pending change to shard ${incoming.id}` };
    }
    const to = pickTargetNode(metadata, shard, node);
    if (to !== null)
      return placementStep(metadata, shard, replaceNode(currentPlacement(shard), node, to.id));
    if (hasReadReplicaOn(metadata, shard, node))
      return placementStep(metadata, shard, placementWithout(shard, node));
    const reason = `no other node can take shard ${shard.id}`;
    return { do: drainRemedy(metadata, shard, node) === null ? 'fail' : 'wait', reason };
  },
};

/** How an existing node could become able to take the shard from `node`, or null if none could. */
function drainRemedy(metadata: ClusterMetadata, shard: ShardRecord, node: number): string | null {
  const cordoned = metadata.cordonedNodes?.find((id) => !includesNode(shard.members, id));
  if (cordoned !== undefined) return `uncordon node ${cordoned}`;
  const unreachable = otherUnreachableNodes(metadata, node);
  return unreachable.length === 0 ? null : `start node ${unreachable.join(', ')}`;
}

/** Excludes the drained node, since starting it would not provide a target. */
export const otherUnreachableNodes = (metadata: ClusterMetadata, node: number): readonly number[] =>
  metadata.unreachableNodes.filter((id) => id !== node);

/** A read replica can be dropped without a replacement. */
const hasReadReplicaOn = (metadata: ClusterMetadata, shard: ShardRecord, node: number): boolean =>
  shard.members.some((member) => member.node === node && isReadReplica(metadata, member));

/**
 * Replaces a lost disk in two phases. First, remove the node's replicas, one shard at a time. Then,
 * once the node rejoins with a new disk, add replicas back to the shards that need them.
 */
const replace: JobHandler<'replace'> = {
  check(metadata, { node: id }) {
    if (findNode(metadata, id) === undefined) return notFound(`node ${id}`);
    const unrecoverable = shardsOn(metadata, id).find(
      ({ members }) => !members.some(({ node, role }) => node !== id && role === 'voter'),
    );
    if (unrecoverable === undefined) return null;
    return conflict(
      `cannot replace node ${id}: it had the only voting replica of shard ${unrecoverable.id}`,
    );
  },
  shards: (metadata, { node }) => shardsOn(metadata, node).map((shard) => shard.id),
  next(metadata, { node: id }, _, shards) {
    const node = findNode(metadata, id);
    if (node === undefined) return fail(`node ${id} was removed while the job was running`);
    if (node.lifecycle === 'draining') return fail(`node ${id} is being drained`);
    const [hosted] = shardsOn(metadata, id);
    if (node.lifecycle === 'lost') {
      if (hosted === undefined)
        return { do: 'wait', reason: `waiting for node ${id} to rejoin with a new disk` };
      return placementStep(metadata, hosted, survivingPlacement(metadata, hosted, id));
    }
    const canVote = mayVote(node);
    const underReplicated = findShards(metadata, shards)
      .filter((shard) => !canVote || !isFullyReplicated(metadata, shard))
      .find(({ members }) => !includesNode(members, id));
    if (underReplicated === undefined) return { do: 'finish' };
    const restored = { node: id, role: canVote ? 'voter' : 'learner' } as const;
    const desired = [...currentPlacement(underReplicated), restored];
    return placementStep(metadata, underReplicated, desired);
  },
};

/**
 * The shard's replicas without those on lost disks, provided that a voter remains. A placement on a
 * lost disk fails its job, so two replace jobs that each removed one replica would fail each other.
 */
function survivingPlacement(
  metadata: ClusterMetadata,
  shard: ShardRecord,
  lostNode: number,
): readonly Placement[] {
  const others = placementWithout(shard, lostNode);
  const surviving = others.filter(({ node }) => findNode(metadata, node)?.lifecycle !== 'lost');
  return surviving.some(({ role }) => role === 'voter') ? surviving : others;
}

/** An odd voter count is not sufficient: losing two of three voters leaves one. */
function isFullyReplicated(metadata: ClusterMetadata, { members }: ShardRecord): boolean {
  const voters = members.filter(({ role }) => role === 'voter').length;
  const voting = metadata.nodes.filter((node) => node.lifecycle === 'serving' && mayVote(node));
  return (
    voters % 2 === 1 &&
    voters >= effectiveReplicationFactor(voting.length, metadata.replicationFactor)
  );
}

const placementWithout = (shard: ShardRecord, node: number): readonly Placement[] =>
  currentPlacement(shard).filter((replica) => replica.node !== node);

const create: JobHandler<'create'> = {
  check(metadata, { first, last, nodes }) {
    const within = overlapping(metadata, first, last);
    const [shard] = within;
    if (shard === undefined) return conflict('no shard currently owns these slots; retry shortly');
    if (within.length > 1) return conflict(spansShardsMessage(within));
    if (nodes === null) {
      const same = shard.range.first === first && shard.range.last === last;
      return same ? conflict(`shard ${shard.id} already has exactly these slots`) : null;
    }
    return checkVoterNodes(metadata, nodes);
  },
  shards: (metadata, { first, last }) =>
    overlapping(metadata, first, last).map((shard) => shard.id),
  splitPoints(metadata, { first, last }) {
    const shard = must(overlapping(metadata, first, last)[0], 'a shard that contains the new one');
    return [first, last + 1].filter((at) => shard.range.first < at && at <= shard.range.last);
  },
  next(metadata, { first, last, nodes }, splitPoints) {
    const within = overlapping(metadata, first, last);
    // An earlier split that was canceled too late has divided the range.
    if (within.length > 1) return fail(spansShardsMessage(within));
    const splitStep = nextSplitStep(within, splitPoints);
    if (splitStep !== null) return splitStep;
    const [shard] = within;
    if (shard === undefined) return fail('no shard owns these slots anymore');
    if (nodes === null) return { do: 'finish' };
    return placementStep(metadata, shard, votersOn(nodes));
  },
};

const spansShardsMessage = (shards: readonly ShardRecord[]): string => {
  const ids = shards.map(({ id }) => id).join(', ');
  return `these slots are in shards ${ids}; choose a range within a single shard`;
};

const overlapping = ({ shards }: ClusterMetadata, first: number, last: number) =>
  shards.filter(({ range }) => range.first <= last && first <= range.last);

const rebalance: JobHandler<'rebalance'> = {
  check(metadata, { shard: id, desired }) {
    const shard = findShard(metadata, id);
    if (shard === undefined) return notFound(`shard ${id}`);
    if (!desired.some(({ role }) => role === 'voter'))
      return conflict(`shard ${id} needs at least one voting replica`);
    // The balancer may have planned this move before the cordon.
    const kept = shard.members.find(
      ({ node }) => isCordoned(metadata, node) && !includesNode(desired, node),
    );
    if (kept !== undefined) return conflict(`node ${kept.node} is cordoned`);
    const added = desired.filter(({ node }) => !includesNode(shard.members, node));
    return checkTargets(metadata, added);
  },
  shards: (_, { shard }) => [shard],
  next(metadata, { shard: id, desired }) {
    const shard = findShard(metadata, id);
    return shard === undefined ? missingShardStep(id) : placementStep(metadata, shard, desired);
  },
};

const merge: JobHandler<'merge'> = {
  check(metadata, { target, source }) {
    if (target === source) return conflict('a shard cannot be merged with itself');
    const [into, from] = [findShard(metadata, target), findShard(metadata, source)];
    if (into === undefined) return notFound(`shard ${target}`);
    if (from === undefined) return notFound(`shard ${source}`);
    if (areAdjacent(into.range, from.range)) return null;
    const ranges = `they have slots ${formatSlots(into.range)} and ${formatSlots(from.range)}`;
    return conflict(`shards ${target} and ${source} are not adjacent: ${ranges}`);
  },
  shards: (_, { target, source }) => [target, source],
  next(metadata, { target, source }) {
    const [into, from] = [findShard(metadata, target), findShard(metadata, source)];
    if (into === undefined) return missingShardStep(target);
    if (from === undefined) {
      const isMerged = metadata.merged.some((it) => it.shard === source && it.into === target);
      return isMerged ? { do: 'finish' } : missingShardStep(source);
    }
    return mergeStep(metadata, into, from);
  },
};

const HANDLERS = { split, move, drain, replace, create, merge, rebalance };

/** The cast is needed because TypeScript cannot correlate `kind` and `args` through a lookup. */
const handlerFor = (plan: JobPlan): JobHandler<JobKind> =>
  HANDLERS[plan.kind] as JobHandler<JobKind>;

export const checkPlan = (metadata: ClusterMetadata, plan: JobPlan): Rejection | null =>
  handlerFor(plan).check(metadata, plan.args);
export const affectedShards = (metadata: ClusterMetadata, plan: JobPlan): readonly number[] =>
  handlerFor(plan).shards(metadata, plan.args);
export const planSplitPoints = (metadata: ClusterMetadata, plan: JobPlan): readonly number[] =>
  handlerFor(plan).splitPoints?.(metadata, plan.args) ?? [];
export const nextStep = (metadata: ClusterMetadata, job: JobRecord): Step =>
  handlerFor(job).next(metadata, job.args, job.splitPoints, job.shards);
