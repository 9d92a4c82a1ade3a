/**
 * The life of a job: the metadata commands that start, cancel and fail it, and `reconcile`, which
 * runs after every metadata command.
 *
 * `reconcile` reacts to nodes that come and go by canceling and starting jobs, and advances every
 * job: once its shards have no pending change, a job sets the next desired state or finishes. This
 * happens during apply, so it must be deterministic.
 */

import { must } from '../../common/assert.js';
import { contains } from '../../shard/descriptor.js';
import { SLOTS_PER_BUCKET } from '../../shard/slot.js';
import { isAutomaticJob } from '../balancer/cluster-view.js';
import {
  type ClusterMetadata,
  conflict,
  findJob,
  findNode,
  findNodeJob,
  findShard,
  findShards,
  isCordoned,
  isFinished,
  isRejection,
  type JobPlan,
  type JobRecord,
  type MetaResult,
  type NodeLifecycle,
  notFound,
  type PendingSplit,
  type Placement,
  reject,
  type ShardRecord,
  withJob,
  withLifecycle,
  withShard,
} from '../metadata/cluster-metadata.js';
import {
  currentPlacement,
  currentReplicationFactor,
  establishedShardsOn,
  hasUnreachableTarget,
  includesNode,
  isPlaced,
  isPlacementCommitted,
  isReadReplica,
  isTransientLearner,
  pickTargetNode,
  targetNodes,
  voterEligibleNodes,
} from '../metadata/shards.js';
import {
  affectedShards,
  checkPlan,
  isKeyspaceSplit,
  nextStep,
  planSplitPoints,
} from './job-kinds.js';
import { abortMerge, beginMerge, clearFinishedMerges, findMerge } from './merges.js';

/** Limit on queued plus running jobs. */
export const MAX_OPEN_JOBS = 64;

/** Finds the job with this idempotency key, or the node's unfinished job of the same kind. */
export const findRequestedJob = (
  metadata: ClusterMetadata,
  { request, plan }: { readonly request: string; readonly plan: JobPlan },
): JobRecord | undefined =>
  metadata.jobs.find((job) => job.request === request) ??
  (plan.kind === 'drain' || plan.kind === 'replace'
    ? findNodeJob(metadata, plan.kind, plan.args.node)
    : undefined);

export function startJob(metadata: ClusterMetadata, request: string, plan: JobPlan): MetaResult {
  const existing = findRequestedJob(metadata, { request, plan });
  if (existing !== undefined) return handleDuplicateStart(metadata, existing, request);
  if (metadata.jobs.filter((job) => !isFinished(job)).length >= MAX_OPEN_JOBS) {
    const message = `${MAX_OPEN_JOBS} jobs are already queued or running; wait for some to finish or cancel them`;
    return reject('OVERLOADED', message);
  }
  const rejection = checkPlan(metadata, plan);
  if (rejection !== null) return rejection;
  const job: JobRecord = {
    ...plan,
    id: metadata.nextJob,
    request,
    state: 'queued',
    step: 'waiting',
    shards: affectedShards(metadata, plan),
    splitPoints: [],
    tries: 0,
    error: null,
  };
  const before =
    plan.kind === 'replace' ? failJobsWaitingForNode(metadata, plan.args.node) : metadata;
  const jobs = [...before.jobs, job];
  return { ...before, jobs, nextJob: job.id + 1 };
}

/** The conditions keep a delayed or repeated command from declaring a healthy disk lost. */
export function replaceDisk(
  metadata: ClusterMetadata,
  id: number,
  diskId: string | null,
): MetaResult {
  const node = findNode(metadata, id);
  if (node?.diskId !== diskId || !metadata.unreachableNodes.includes(id))
    return reject('NOT_READY', `node ${id} is no longer down with the same disk`);
  if (node.lifecycle === 'draining')
    return reject('NOT_READY', `node ${id} is drained; remove it, or undo the drain`);
  // During maintenance, an empty data directory may only mean that the disk is not mounted.
  if (isCordoned(metadata, id) && findNodeJob(metadata, 'replace', id) === undefined)
    return reject(
      'NOT_READY',
      `node ${id} is cordoned; if its disk is lost, run: rkv node uncordon ${id}`,
    );
  const plan = { kind: 'replace', args: { node: id } } as const;
  return startJob(metadata, `replace-${diskId}-${metadata.nextJob}`, plan);
}

/** Changes nothing, except that a replace job restarts if the replacement disk was lost as well. */
function handleDuplicateStart(
  metadata: ClusterMetadata,
  job: JobRecord,
  request: string,
): MetaResult {
  if (job.request === request || job.kind !== 'replace' || job.state !== 'running') return metadata;
  const { node } = job.args;
  if (findNode(metadata, node)?.lifecycle !== 'serving') return metadata;
  if (!metadata.unreachableNodes.includes(node)) {
    const reason = `node ${node} has just rejoined with a new disk; if that disk is also lost, retry in 10 s`;
    return reject('NOT_READY', reason);
  }
  const shards = [...new Set([...job.shards, ...affectedShards(metadata, job)])];
  const lost = withLifecycle(clearDesiredState(metadata, job), node, 'lost');
  return failJobsWaitingForNode(withJob(lost, { ...job, request, shards }), node);
}

/** A membership change that the shard has committed cannot be rolled back. */
const isPastRollback = (shard: ShardRecord): boolean =>
  shard.desired !== null && isPlacementCommitted(shard, shard.desired);

/** Withdraws a running job's desired placements and pending splits, where still possible. */
function clearDesiredState(metadata: ClusterMetadata, job: JobRecord): ClusterMetadata {
  let next = metadata;
  for (const shard of findShards(metadata, job.shards)) {
    if (!isPastRollback(shard))
      next = withShard(next, { ...shard, desired: null, pendingSplit: null });
  }
  return next;
}

/** Fails the jobs and aborts the merges that need a replica on a node whose disk is lost. */
function failJobsWaitingForNode(metadata: ClusterMetadata, node: number): ClusterMetadata {
  const reason = `node ${node} has lost its disk`;
  let current = metadata;
  for (const { id, state, shards } of metadata.jobs) {
    const waits = findShards(metadata, shards).some(({ desired }) => includesNode(desired, node));
    if (state === 'running' && waits) current = failJob(current, id, reason);
  }
  for (const { attempt, target } of metadata.merges) {
    if (includesNode(findShard(metadata, target)?.members ?? null, node))
      current = abortMerge(current, attempt, reason);
  }
  return current;
}

/**
 * Rolls a job back like `cancelJob` and marks it failed. Does nothing if it is too late to cancel.
 * An automatic job releases its idempotency key, so that it can be started again.
 */
function failJob(metadata: ClusterMetadata, id: number, reason: string): ClusterMetadata {
  const current = cancelJob(metadata, id);
  if (isRejection(current)) return metadata;
  const job = must(findJob(current, id), 'the canceled job');
  const request = isAutomaticJob(job) ? `${job.request}#${id}` : job.request;
  return markFailed(current, { ...job, request }, reason);
}

/**
 * Cancels a job. Completed steps stay and the current step is rolled back, except for a committed
 * membership change: undoing that would copy all the data again.
 */
export function cancelJob(metadata: ClusterMetadata, id: number): MetaResult {
  const job = findJob(metadata, id);
  if (job === undefined) return notFound(`job ${id}`);
  if (job.state === 'cancelled') return metadata;
  if (isFinished(job))
    return conflict(`cannot cancel job ${id}: it has already finished (${job.state})`);
  if (job.state === 'queued') return markCanceled(metadata, job);
  const tooLate = (reason: string) => conflict(`too late to cancel job ${id}: ${reason}`);
  const decided = findShards(metadata, job.shards).find(isPastRollback);
  // A drain can still be canceled: that one move completes and the other shards stay.
  if (decided !== undefined && job.kind !== 'drain')
    return tooLate(`shard ${decided.id} has committed its new members`);
  const merge = metadata.merges.find((candidate) => candidate.job === id);
  if (merge?.phase === 'commit')
    return tooLate(`shards ${merge.target} and ${merge.source} are merging`);
  let next = clearDesiredState(metadata, job);
  if (merge !== undefined) next = abortMerge(next, merge.attempt, 'the job was canceled');
  const during = lifecycleDuringJob(job);
  // After a canceled replace, this lets the node return with its original disk.
  if (during !== null && findNode(next, during.node)?.lifecycle === during.lifecycle)
    next = withLifecycle(next, during.node, 'serving');
  return markCanceled(next, job);
}

/** Returns a drained node to service. The balancer moves replicas back as needed. */
export function undrainNode(metadata: ClusterMetadata, id: number): MetaResult {
  const node = findNode(metadata, id);
  if (node === undefined) return notFound(`node ${id}`);
  if (node.lifecycle === 'lost')
    return conflict(`node ${id} has lost its disk and is being replaced`);
  const drain = findNodeJob(metadata, 'drain', id);
  if (drain !== undefined) return cancelJob(metadata, drain.id);
  return node.lifecycle === 'serving' ? metadata : withLifecycle(metadata, id, 'serving');
}

const markCanceled = (metadata: ClusterMetadata, job: JobRecord): ClusterMetadata =>
  withJob(metadata, { ...job, state: 'cancelled', step: 'cancelled' });

const markFailed = (metadata: ClusterMetadata, job: JobRecord, error: string): ClusterMetadata =>
  withJob(metadata, { ...job, state: 'failed', step: 'failed', error });

/** The lifecycle state that a job puts its node in when it starts, if any. */
function lifecycleDuringJob(
  job: JobPlan,
): { readonly node: number; readonly lifecycle: NodeLifecycle } | null {
  if (job.kind === 'drain') return { node: job.args.node, lifecycle: 'draining' };
  return job.kind === 'replace' ? { node: job.args.node, lifecycle: 'lost' } : null;
}

/** Number of most recently finished jobs kept as history. */
export const MAX_FINISHED_JOBS = 64;

/** Starts and advances the jobs that the metadata calls for. */
export function reconcile(metadata: ClusterMetadata): ClusterMetadata {
  const valid = metadata.shards.reduce(cancelInvalidMove, metadata);
  return advanceJobs(upReplicateShards(restartIncompleteDrains(valid)));
}

/** Advances every job as far as possible. Returns the same object if nothing changed. */
export function advanceJobs(metadata: ClusterMetadata): ClusterMetadata {
  let current = removeOrphanedLearners(
    resetUnreachableDrainTargets(clearFinishedMerges(clearFulfilled(metadata))),
  );
  const jobByShard = new Map<number, number>();
  for (const { id } of metadata.jobs) {
    const job = must(findJob(current, id), 'job');
    if (isFinished(job)) continue;
    current =
      job.state === 'queued' ? beginJob(current, job, jobByShard) : advanceJob(current, job);
    const after = must(findJob(current, id), 'job');
    if (!isFinished(after))
      for (const shard of after.shards) jobByShard.set(shard, jobByShard.get(shard) ?? id);
  }
  return pruneFinishedJobs(current);
}

/** Clears desired placements and pending splits that the shard reports show as complete. */
function clearFulfilled(metadata: ClusterMetadata): ClusterMetadata {
  let current = metadata;
  for (const shard of metadata.shards) {
    const { desired } = shard;
    if (desired !== null && isPlaced(shard, desired))
      current = withShard(current, { ...shard, desired: null });
  }
  for (const shard of current.shards) {
    const { pendingSplit } = shard;
    const owner = pendingSplit === null ? undefined : findSplitChild(current, shard, pendingSplit);
    if (pendingSplit === null || owner === undefined) continue;
    current = withShard(current, { ...shard, pendingSplit: null });
    current = substituteSplitChild(current, pendingSplit.child, owner.id);
  }
  return current;
}

/**
 * Finds the shard that owns the split-off range. It may differ from the planned child, because a
 * canceled split can still commit. Undefined until that shard reports; the parent may report first.
 */
const findSplitChild = (
  { shards }: ClusterMetadata,
  { id }: ShardRecord,
  { at, child }: PendingSplit,
) =>
  shards.find((shard) => shard.id === child) ??
  shards.find((shard) => shard.id !== id && contains(shard.range, at));

/** If the planned child will never exist, points its job at the range's actual owner. */
function substituteSplitChild(
  metadata: ClusterMetadata,
  child: number,
  owner: number,
): ClusterMetadata {
  const job = metadata.jobs.find(
    (candidate) => !isFinished(candidate) && candidate.shards.includes(child),
  );
  if (job === undefined || child === owner) return metadata;
  const shards = new Set(job.shards.map((id) => (id === child ? owner : id)));
  return withJob(metadata, { ...job, shards: [...shards] });
}

/** Clears a drain's desired placement if its target is unreachable, so that it picks another. */
function resetUnreachableDrainTargets(metadata: ClusterMetadata): ClusterMetadata {
  let current = metadata;
  for (const { kind, state, shards } of metadata.jobs) {
    for (const id of kind === 'drain' && state === 'running' ? shards : []) {
      const shard = findShard(current, id);
      if (shard === undefined || !hasUnreachableTarget(current, shard)) continue;
      current = withShard(current, { ...shard, desired: null });
    }
  }
  return current;
}

const hasPendingChange = (metadata: ClusterMetadata, shard: ShardRecord): boolean =>
  shard.desired !== null ||
  shard.pendingSplit !== null ||
  findMerge(metadata, shard.id) !== undefined;

const findBusyShard = (metadata: ClusterMetadata, ids: readonly number[]): number | undefined =>
  findShards(metadata, ids).find((shard) => hasPendingChange(metadata, shard))?.id;

/**
 * Removes learners that are no longer going to be promoted. This uses the reported members, not the
 * canceled job's plan: the leader may have added a learner before it saw the cancellation and
 * report it much later, and a split may have copied the learner to the child.
 */
function removeOrphanedLearners(metadata: ClusterMetadata): ClusterMetadata {
  let current = metadata;
  for (const shard of metadata.shards) {
    if (hasPendingChange(metadata, shard)) continue;
    const placements = currentPlacement(shard);
    const desired = placements.filter((placement) => !isTransientLearner(metadata, placement));
    if (desired.length < placements.length) current = withShard(current, { ...shard, desired });
  }
  return current;
}

function beginJob(
  metadata: ClusterMetadata,
  job: JobRecord,
  jobByShard: ReadonlyMap<number, number>,
): ClusterMetadata {
  const shards = affectedShards(metadata, job);
  const keepQueued = (step: string): ClusterMetadata =>
    job.step === step && job.shards.join() === shards.join()
      ? metadata
      : withJob(metadata, { ...job, shards, step });
  const blockingJob = shards.map((shard) => jobByShard.get(shard)).find((id) => id !== undefined);
  if (blockingJob !== undefined) return keepQueued(`waiting for job ${blockingJob}`);
  const busyShard = findBusyShard(metadata, shards);
  if (busyShard !== undefined)
    return keepQueued(`waiting for a pending change to shard ${busyShard}`);
  const rejection = checkPlan(metadata, job);
  if (rejection !== null) return markFailed(metadata, job, rejection.message);
  if (undoesOperatorSplit(metadata, job))
    return markFailed(metadata, job, 'an operator has chosen the boundary between these shards');
  const splitPoints = planSplitPoints(metadata, job);
  const running: JobRecord = { ...job, state: 'running', shards, splitPoints };
  let next = withJob(endConflictingJobs(claimBoundaries(metadata, running), job), running);
  const during = lifecycleDuringJob(job);
  if (during !== null) next = withLifecycle(next, during.node, during.lifecycle);
  return advanceJob(next, running);
}

/** The balancer may have planned its merge before a keyspace split claimed the boundary. */
function undoesOperatorSplit(metadata: ClusterMetadata, job: JobRecord): boolean {
  if (job.kind !== 'merge' || !isAutomaticJob(job)) return false;
  const starts = findShards(metadata, job.shards).map(({ range }) => range.first);
  return !metadata.autoSplitBoundaries.includes(Math.max(...starts));
}

/** Ends other jobs that could never finish once this one runs. */
function endConflictingJobs(metadata: ClusterMetadata, job: JobPlan): ClusterMetadata {
  // Other jobs may have started while this one was queued.
  if (job.kind === 'replace') return failJobsWaitingForNode(metadata, job.args.node);
  // Stop waiting for a replacement disk on a node that is leaving.
  const replace =
    job.kind === 'drain' ? findNodeJob(metadata, 'replace', job.args.node) : undefined;
  return replace?.state === 'running' ? markCanceled(metadata, replace) : metadata;
}

/** Takes the job's next step, unless a shard leader is still working on the previous one. */
function advanceJob(metadata: ClusterMetadata, record: JobRecord): ClusterMetadata {
  // A keyspace split also merges shards away, and must not list those in its result.
  const job = isKeyspaceSplit(record)
    ? { ...record, shards: affectedShards(metadata, record) }
    : record;
  if (findBusyShard(metadata, job.shards) !== undefined) return metadata;
  const step = nextStep(metadata, job);
  if (step.do === 'finish') return withJob(metadata, { ...job, state: 'done', step: 'done' });
  if (step.do === 'fail') return markFailed(metadata, job, step.reason);
  if (step.do === 'wait')
    return job.step === step.reason ? metadata : withJob(metadata, { ...job, step: step.reason });
  if (step.do === 'merge') {
    const text = `merging shard ${step.source} into shard ${step.target}`;
    return withJob(beginMerge(metadata, job, step), { ...job, step: text });
  }
  const shard = must(findShard(metadata, step.shard), 'shard of the job step');
  // The shard may have reached the draining node after the job began, with a change pending.
  if (hasPendingChange(metadata, shard)) return metadata;
  const shards = [...new Set([...job.shards, shard.id])];
  if (step.do === 'place') {
    const nodes = step.desired.map((placement) => placement.node).sort((a, b) => a - b);
    const text = `moving shard ${shard.id} to nodes ${nodes.join(', ')}`;
    const placed = withShard(metadata, { ...shard, desired: step.desired });
    return withJob(placed, { ...job, shards, step: text });
  }
  const child = metadata.nextShard;
  const pendingSplit = { at: step.at, child, attempt: metadata.nextAttempt };
  const withSplit = withShard(metadata, { ...shard, pendingSplit });
  const text = `splitting shard ${shard.id} at slot ${step.at * SLOTS_PER_BUCKET}`;
  const next = withJob(withSplit, { ...job, shards: [...shards, child], step: text });
  return { ...next, nextShard: child + 1 };
}

/** The most recent split at a boundary determines whether the balancer may merge across it. */
function claimBoundaries(metadata: ClusterMetadata, job: JobRecord): ClusterMetadata {
  const { splitPoints } = job;
  const boundaries = metadata.autoSplitBoundaries.filter((at) => !splitPoints.includes(at));
  if (isAutomaticJob(job)) boundaries.push(...splitPoints);
  return { ...metadata, autoSplitBoundaries: boundaries.sort((a, b) => a - b) };
}

/** Prunes by finish order, not ID, so that a client watching a long job still sees its result. */
function pruneFinishedJobs(metadata: ClusterMetadata): ClusterMetadata {
  const finished = metadata.jobs.filter(isFinished);
  let lastFinishOrder = Math.max(0, ...finished.map(({ finishOrder = 0 }) => finishOrder));
  let current = metadata;
  for (const job of finished) {
    if (job.finishOrder === undefined)
      current = withJob(current, { ...job, finishOrder: ++lastFinishOrder });
  }
  if (finished.length <= MAX_FINISHED_JOBS) return current;
  const newestFirst = current.jobs
    .filter(isFinished)
    .sort((a, b) => (b.finishOrder ?? 0) - (a.finishOrder ?? 0));
  const old = new Set(newestFirst.slice(MAX_FINISHED_JOBS));
  return { ...current, jobs: current.jobs.filter((job) => !old.has(job)) };
}

/** Cancels a replica move whose target node is draining or unreachable, and fails its job. */
function cancelInvalidMove(metadata: ClusterMetadata, { id }: ShardRecord): ClusterMetadata {
  // Failing an earlier shard's job may have changed this one.
  const shard = must(findShard(metadata, id), 'shard');
  const nodes = targetNodes(shard);
  const job = metadata.jobs.find(
    (candidate) => candidate.state === 'running' && candidate.shards.includes(id),
  );
  const draining = nodes.find((node) => findNode(metadata, node)?.lifecycle === 'draining');
  if (draining !== undefined) {
    // A drain job picks another target instead of failing.
    if (job !== undefined && job.kind !== 'drain')
      return failJob(metadata, job.id, `node ${draining} is being drained`);
    return withShard(metadata, { ...shard, desired: null });
  }
  const unreachable = nodes.find((node) => metadata.unreachableNodes.includes(node));
  // Keep operator-requested moves: the outage may be temporary.
  if (unreachable === undefined || job === undefined || !isAutomaticJob(job)) return metadata;
  return failJob(metadata, job.id, `node ${unreachable} is down`);
}

/** Starts a new drain if a replica arrived on a node after its drain finished. */
function restartIncompleteDrains(metadata: ClusterMetadata): ClusterMetadata {
  let current = metadata;
  for (const { id: node, lifecycle } of metadata.nodes) {
    if (lifecycle !== 'draining' || establishedShardsOn(metadata, node).length === 0) continue;
    const drains = current.jobs.filter((job) => job.kind === 'drain' && job.args.node === node);
    const last = drains.at(-1);
    if (last?.state !== 'done') continue;
    const plan = { kind: 'drain', args: { node } } as const;
    current = startJobIfValid(current, `${last.request}#${last.id}`, plan);
  }
  return current;
}

/** Leaves most of the job queue for operators. */
const UP_REPLICATION_JOB_LIMIT = MAX_OPEN_JOBS / 4;

/**
 * Starts a job for each shard that has fewer replicas than it could have, for example when a
 * single-node cluster grows to three.
 */
function upReplicateShards(metadata: ClusterMetadata): ClusterMetadata {
  const nodes = voterEligibleNodes(metadata);
  const factor = currentReplicationFactor(metadata);
  let current = metadata;
  for (const shard of metadata.shards) {
    const open = current.jobs.filter((job) => !isFinished(job));
    if (open.length >= UP_REPLICATION_JOB_LIMIT) break;
    const pruned = withoutRemovedNodes(metadata, shard);
    const members = pruned.members.filter((member) => !isReadReplica(metadata, member));
    // Any remaining learner is about to be promoted or removed.
    const allVoters = members.every(({ role }) => role === 'voter');
    const busy = open.some((job) => job.shards.includes(shard.id));
    if (members.length >= factor || !allVoters || busy) continue;
    const desired = addVoters({ ...current, nodes }, pruned, factor - members.length);
    if (desired === null) continue;
    // One job per membership epoch, so a job that an operator cancels is not restarted. A job that
    // failed because a node was lost or drained has released its key (see `failJob`). After any
    // other failure, try once per choice of nodes, since the same choice would fail again.
    const name = `grow-${shard.id}-${shard.membersEpoch}`;
    const hasFailed = current.jobs.some(
      ({ request, state }) => request === name && state === 'failed',
    );
    const request = hasFailed ? `${name}-${desired.map(({ node }) => node).join('-')}` : name;
    const plan = { kind: 'rebalance', args: { shard: shard.id, desired } } as const;
    current = startJobIfValid(current, request, plan);
  }
  return current;
}

/**
 * A late report can show a replica on a node that has since been removed. Ignore such replicas so
 * that they get replaced, unless no other voter is left.
 */
function withoutRemovedNodes(metadata: ClusterMetadata, shard: ShardRecord): ShardRecord {
  if (shard.desired !== null) return shard;
  const members = shard.members.filter(({ node }) => findNode(metadata, node) !== undefined);
  return members.some(({ role }) => role === 'voter') ? { ...shard, members } : shard;
}

/** Returns the current placement plus `count` voters, or null if there are too few nodes. */
function addVoters(
  metadata: ClusterMetadata,
  shard: ShardRecord,
  count: number,
): readonly Placement[] | null {
  let { members } = shard;
  for (let i = 0; i < count; i++) {
    const next = pickTargetNode(metadata, { ...shard, members }, 0);
    if (next === null) return null;
    members = [...members, { replica: 0, node: next.id, role: 'voter' }];
  }
  return currentPlacement({ ...shard, members });
}

function startJobIfValid(metadata: ClusterMetadata, request: string, plan: JobPlan) {
  const result = startJob(metadata, request, plan);
  return isRejection(result) ? metadata : result;
}
