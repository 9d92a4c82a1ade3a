/**
 * What is said to the meta group about jobs (DESIGN section 7): one is started, cancelled, or fails
 * because of something else. How they move on is in advance-jobs.ts. Pure, and the same on every
 * replica.
 */
import { isOwn } from '../balancer/sight.js';
import {
  type ClusterMetadata,
  type Duty,
  jobOf,
  nodeOf,
  SECOND_RULES,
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

/** Above it a new job is refused. */
export const OPEN_JOBS = 64;

export function startJob(metadata: ClusterMetadata, request: string, plan: JobPlan): MetaResult {
  const same = metadata.jobs.find((job) => job.request === request || isSameErrand(job, plan));
  if (same !== undefined) return startAgain(metadata, same, request);
  if (metadata.jobs.filter((job) => !isOver(job)).length >= OPEN_JOBS) {
    return refuse(metadata, 'OVERLOADED', `${OPEN_JOBS} jobs are waiting or running`);
  }
  const refusal = checkPlan(metadata, plan);
  if (refusal !== null) return refuse(metadata, refusal.code, refusal.message);
  const job: JobRecord = {
    ...plan,
    id: metadata.nextJob,
    request,
    state: 'queued',
    step: 'waits',
    shards: shardsOfPlan(metadata, plan),
    cuts: [],
    tries: 0,
    error: null,
  };
  const before = plan.kind === 'replace' ? failWaitingFor(metadata, plan.args.node) : metadata;
  const jobs = [...before.jobs, job];
  return changed({ ...before, jobs, nextJob: job.id + 1 }, { job: job.id });
}

/** A node is drained, and a lost disk replaced, once, however often somebody says so. */
const isSameErrand = (job: JobRecord, plan: JobPlan): boolean =>
  (plan.kind === 'drain' || plan.kind === 'replace') &&
  job.kind === plan.kind &&
  job.args.node === plan.args.node &&
  !isOver(job);

/** The disk that came for the lost one may be lost as well: its replacement begins anew. */
function startAgain(metadata: ClusterMetadata, job: JobRecord, request: string): MetaResult {
  const goesOn = unchanged(metadata, { job: job.id });
  if (job.request === request || job.kind !== 'replace' || job.state !== 'running') return goesOn;
  const { node } = job.args;
  if (nodeOf(metadata, node)?.duty !== 'serving') return goesOn;
  if (!metadata.silentNodes.includes(node)) {
    const why = `node ${node} has just got another disk: say in 10 s that this one is lost, too`;
    return refuse(metadata, 'NOT_READY', why);
  }
  const shards = [...new Set([...job.shards, ...shardsOfPlan(metadata, job)])];
  const lost = withDuty(withoutWishes(metadata, job), node, 'lost');
  return changed(failWaitingFor(withJob(lost, { ...job, request, shards }), node), { job: job.id });
}

/** A change of members that the shard has decided can only go forward. */
const goesForward = (shard: ShardRecord): boolean =>
  shard.wanted !== null && isDecided(shard, shard.wanted);

/** What a running job has begun with its shards is taken back. */
function withoutWishes(metadata: ClusterMetadata, job: JobRecord): ClusterMetadata {
  let next = metadata;
  for (const shard of shardsOf(metadata, job.shards)) {
    if (!goesForward(shard)) next = withShard(next, { ...shard, wanted: null, cut: null });
  }
  return next;
}

/** Jobs that would wait for a lost node to take a replica end, and merges that need one there. */
export function failWaitingFor(metadata: ClusterMetadata, node: number): ClusterMetadata {
  const isThere = (place: { readonly node: number }): boolean => place.node === node;
  const why = `node ${node} has lost its disk`;
  let now = metadata;
  for (const { id, state, shards } of metadata.jobs) {
    const waits = shards.some((shard) => shardOf(metadata, shard)?.wanted?.some(isThere));
    if (state !== 'running' || !waits) continue;
    now = failJob(now, id, why, metadata.clusterVersion < SECOND_RULES);
  }
  for (const { attempt, target } of metadata.merges) {
    if (shardOf(metadata, target)?.members.some(isThere) !== true) continue;
    now = abortMerge(now, attempt, why).metadata;
  }
  return now;
}

/**
 * As if cancelled, which nobody has wanted; as it is when it ends in a moment anyway. What the
 * cluster has given itself may begin anew, as often as that happens: its name is free for the next,
 * unless it `keepsName`.
 */
export function failJob(
  metadata: ClusterMetadata,
  id: number,
  why: string,
  keepsName = false,
): ClusterMetadata {
  const now = cancelJob(metadata, id).metadata;
  const job = jobOf(now, id);
  if (job?.state !== 'cancelled') return metadata;
  const request = isOwn(job) && !keepsName ? `${job.request}#${id}` : job.request;
  return markFailed(now, { ...job, request }, why);
}

/**
 * What is done stays done; what was begun is taken back, except a change of members that a shard
 * has decided: that would copy everything once more.
 */
export function cancelJob(metadata: ClusterMetadata, id: number): MetaResult {
  const job = jobOf(metadata, id);
  if (job === undefined) return refuse(metadata, 'NOT_FOUND', `there is no job ${id}`);
  if (job.state === 'cancelled') return unchanged(metadata, { job: id });
  if (isOver(job)) return refuse(metadata, 'CONFLICT', `job ${id} is over: ${job.state}`);
  let next = metadata;
  if (job.state === 'running') {
    const decided = shardsOf(metadata, job.shards).find(goesForward);
    // Of a drain only that one shard goes on: the others stay.
    if (decided !== undefined && job.kind !== 'drain') {
      const message = `shard ${decided.id} has decided its new members: job ${id} ends in a moment`;
      return refuse(metadata, 'CONFLICT', message);
    }
    const merge = metadata.merges.find((one) => one.job === id);
    if (merge?.phase === 'commit') {
      const message = `shards ${merge.target} and ${merge.source} are merging: job ${id} ends soon`;
      return refuse(metadata, 'CONFLICT', message);
    }
    if (merge !== undefined) {
      next = abortMerge(metadata, merge.attempt, 'it was cancelled').metadata;
    }
    next = withoutWishes(next, job);
    const duty = dutyWhile(job);
    const isSo = duty !== null && nodeOf(next, duty.node)?.duty === duty.duty;
    // A disk that was taken for lost may come back then.
    if (isSo) next = withDuty(next, duty.node, 'serving');
  }
  return changed(withJob(next, { ...job, state: 'cancelled', step: 'cancelled' }), { job: id });
}

/** What a drain has moved away comes back when the balancer finds it right. */
export function serveNode(metadata: ClusterMetadata, id: number): MetaResult {
  const node = nodeOf(metadata, id);
  if (node === undefined) return refuse(metadata, 'NOT_FOUND', `there is no node ${id}`);
  if (node.duty === 'lost') {
    return refuse(metadata, 'CONFLICT', `node ${id} has lost its disk, and is being replaced`);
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

/** What a node is as soon as the job has begun. */
export function dutyWhile(job: JobPlan): { readonly node: number; readonly duty: Duty } | null {
  if (job.kind === 'drain') return { node: job.args.node, duty: 'draining' };
  return job.kind === 'replace' ? { node: job.args.node, duty: 'lost' } : null;
}
