/**
 * Metadata commands that start, cancel and fail jobs. See advance-jobs.ts for how jobs progress.
 */
import { isOwn } from '../balancer/sight.js';
import {
  type ClusterMetadata,
  type Duty,
  jobOf,
  nodeOf,
  type ShardRecord,
  shardOf,
  shardsOf,
  withDuty,
  withJob,
  withShard,
} from '../metadata/cluster-metadata.js';
import { isDecided } from '../metadata/places.js';
import { changed, type MetaResult, refuse, unchanged } from '../metadata/result.js';
import { isOver, type JobPlan, type JobRecord } from './job.js';
import { checkPlan, shardsOfPlan } from './job-kinds.js';
import { abortMerge } from './merges.js';

/** Limit on queued plus running jobs. */
export const OPEN_JOBS = 64;

export function startJob(metadata: ClusterMetadata, request: string, plan: JobPlan): MetaResult {
  const same = metadata.jobs.find((job) => job.request === request || isSameErrand(job, plan));
  if (same !== undefined) return startAgain(metadata, same, request);
  if (metadata.jobs.filter((job) => !isOver(job)).length >= OPEN_JOBS) {
    return refuse(
      metadata,
      'OVERLOADED',
      `${OPEN_JOBS} jobs are already queued or running; wait for some to finish or cancel them`,
    );
  }
  const refusal = checkPlan(metadata, plan);
  if (refusal !== null) return refuse(metadata, refusal.code, refusal.message);
  const job: JobRecord = {
    ...plan,
    id: metadata.nextJob,
    request,
    state: 'queued',
    step: 'waiting',
    shards: shardsOfPlan(metadata, plan),
    cuts: [],
    tries: 0,
    error: null,
  };
  const before = plan.kind === 'replace' ? failWaitingFor(metadata, plan.args.node) : metadata;
  const jobs = [...before.jobs, job];
  return changed({ ...before, jobs, nextJob: job.id + 1 }, { job: job.id });
}

/** A node has at most one unfinished drain job and one unfinished replace job. */
const isSameErrand = (job: JobRecord, plan: JobPlan): boolean =>
  (plan.kind === 'drain' || plan.kind === 'replace') &&
  job.kind === plan.kind &&
  job.args.node === plan.args.node &&
  !isOver(job);

/** Returns the existing job. A replace job restarts if the replacement disk was lost as well. */
function startAgain(metadata: ClusterMetadata, job: JobRecord, request: string): MetaResult {
  const goesOn = unchanged(metadata, { job: job.id });
  if (job.request === request || job.kind !== 'replace' || job.state !== 'running') return goesOn;
  const { node } = job.args;
  if (nodeOf(metadata, node)?.duty !== 'serving') return goesOn;
  if (!metadata.silentNodes.includes(node)) {
    const why = `node ${node} has just rejoined with a new disk; if that disk is also lost, retry in 10 s`;
    return refuse(metadata, 'NOT_READY', why);
  }
  const shards = [...new Set([...job.shards, ...shardsOfPlan(metadata, job)])];
  const lost = withDuty(withoutWishes(metadata, job), node, 'lost');
  return changed(failWaitingFor(withJob(lost, { ...job, request, shards }), node), { job: job.id });
}

/** A membership change that the shard has committed cannot be rolled back. */
const goesForward = (shard: ShardRecord): boolean =>
  shard.wanted !== null && isDecided(shard, shard.wanted);

/** Withdraws a running job's desired placements and pending splits, where still possible. */
function withoutWishes(metadata: ClusterMetadata, job: JobRecord): ClusterMetadata {
  let next = metadata;
  for (const shard of shardsOf(metadata, job.shards)) {
    if (!goesForward(shard)) next = withShard(next, { ...shard, wanted: null, cut: null });
  }
  return next;
}

/** Fails the jobs and aborts the merges that need a replica on a node whose disk is lost. */
export function failWaitingFor(metadata: ClusterMetadata, node: number): ClusterMetadata {
  const isThere = (place: { readonly node: number }): boolean => place.node === node;
  const why = `node ${node} has lost its disk`;
  let now = metadata;
  for (const { id, state, shards } of metadata.jobs) {
    const waits = shards.some((shard) => shardOf(metadata, shard)?.wanted?.some(isThere));
    if (state !== 'running' || !waits) continue;
    now = failJob(now, id, why);
  }
  for (const { attempt, target } of metadata.merges) {
    if (shardOf(metadata, target)?.members.some(isThere) !== true) continue;
    now = abortMerge(now, attempt, why).metadata;
  }
  return now;
}

/**
 * Rolls a job back like `cancelJob` and marks it failed. Does nothing if it is too late to cancel.
 * An automatic job releases its idempotency key, so that it can be started again.
 */
export function failJob(metadata: ClusterMetadata, id: number, why: string): ClusterMetadata {
  const now = cancelJob(metadata, id).metadata;
  const job = jobOf(now, id);
  if (job?.state !== 'cancelled') return metadata;
  const request = isOwn(job) ? `${job.request}#${id}` : job.request;
  return markFailed(now, { ...job, request }, why);
}

/**
 * Cancels a job. Completed steps stay and the current step is rolled back, except for a committed
 * membership change: undoing that would copy all the data again.
 */
export function cancelJob(metadata: ClusterMetadata, id: number): MetaResult {
  const job = jobOf(metadata, id);
  if (job === undefined) return refuse(metadata, 'NOT_FOUND', `there is no job ${id}`);
  if (job.state === 'cancelled') return unchanged(metadata, { job: id });
  if (isOver(job))
    return refuse(
      metadata,
      'CONFLICT',
      `cannot cancel job ${id}: it has already finished (${job.state})`,
    );
  let next = metadata;
  if (job.state === 'running') {
    const decided = shardsOf(metadata, job.shards).find(goesForward);
    // A drain can still be canceled: that one move completes and the other shards stay.
    if (decided !== undefined && job.kind !== 'drain') {
      const message = `too late to cancel job ${id}: shard ${decided.id} has committed its new members`;
      return refuse(metadata, 'CONFLICT', message);
    }
    const merge = metadata.merges.find((one) => one.job === id);
    if (merge?.phase === 'commit') {
      const message = `too late to cancel job ${id}: shards ${merge.target} and ${merge.source} are merging`;
      return refuse(metadata, 'CONFLICT', message);
    }
    if (merge !== undefined) {
      next = abortMerge(metadata, merge.attempt, 'the job was canceled').metadata;
    }
    next = withoutWishes(next, job);
    const duty = dutyWhile(job);
    const isSo = duty !== null && nodeOf(next, duty.node)?.duty === duty.duty;
    // After a canceled replace, this lets the node return with its original disk.
    if (isSo) next = withDuty(next, duty.node, 'serving');
  }
  return changed(withJob(next, { ...job, state: 'cancelled', step: 'cancelled' }), { job: id });
}

/** Returns a drained node to service. The balancer moves replicas back as needed. */
export function serveNode(metadata: ClusterMetadata, id: number): MetaResult {
  const node = nodeOf(metadata, id);
  if (node === undefined) return refuse(metadata, 'NOT_FOUND', `there is no node ${id}`);
  if (node.duty === 'lost') {
    return refuse(metadata, 'CONFLICT', `node ${id} has lost its disk and is being replaced`);
  }
  const drain = metadata.jobs.find(
    (job) => job.kind === 'drain' && job.args.node === id && !isOver(job),
  );
  if (drain !== undefined) return cancelJob(metadata, drain.id);
  return node.duty === 'serving' ? unchanged(metadata) : changed(withDuty(metadata, id, 'serving'));
}

export const markFailed = (
  metadata: ClusterMetadata,
  job: JobRecord,
  error: string,
): ClusterMetadata => withJob(metadata, { ...job, state: 'failed', step: 'failed', error });

/** The lifecycle state that a job puts its node in when it starts, if any. */
export function dutyWhile(job: JobPlan): { readonly node: number; readonly duty: Duty } | null {
  if (job.kind === 'drain') return { node: job.args.node, duty: 'draining' };
  return job.kind === 'replace' ? { node: job.args.node, duty: 'lost' } : null;
}
