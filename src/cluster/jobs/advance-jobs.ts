/**
 * Advances jobs after every metadata command. Once a job's shards have no pending change, the job
 * sets the next desired state or finishes. Runs during apply, so it must be deterministic.
 */
import { must } from '../../common/assert.js';
import { contains } from '../../common/shard/descriptor.js';
import { SLOTS_PER_BUCKET } from '../../common/shard/slot.js';
import { isOwn } from '../balancer/sight.js';
import {
  type ClusterMetadata,
  jobOf,
  type ShardCut,
  type ShardRecord,
  shardOf,
  withDuty,
  withJob,
  withShard,
} from '../metadata/cluster-metadata.js';
import { isPlaced, isUnderWay, placementOf, waitsForSilent } from '../metadata/places.js';
import { isOver, type JobPlan, type JobRecord } from './job.js';
import { checkPlan, cutsOfPlan, nextStep, type Step, shardsOfPlan } from './job-kinds.js';
import { dutyWhile, failWaitingFor, markFailed } from './jobs.js';
import { beginMerge, clearMerges, mergeOf } from './merges.js';

/** Number of most recently finished jobs kept as history. */
export const FINISHED_JOBS = 64;

/** Advances every job as far as possible. Returns the same object if nothing changed. */
export function advanceJobs(metadata: ClusterMetadata): ClusterMetadata {
  let now = takeBack(chooseAgain(clearMerges(clearFulfilled(metadata))));
  const taken = new Map<number, number>();
  for (const { id } of metadata.jobs) {
    const job = must(jobOf(now, id), 'job');
    if (isOver(job)) continue;
    now = job.state === 'queued' ? begin(now, job, taken) : proceed(now, job);
    const after = must(jobOf(now, id), 'job');
    if (!isOver(after)) for (const shard of after.shards) taken.set(shard, taken.get(shard) ?? id);
  }
  return forgetOldJobs(now);
}

/** Clears desired placements and pending splits that the shard reports show as complete. */
function clearFulfilled(metadata: ClusterMetadata): ClusterMetadata {
  let now = metadata;
  for (const shard of metadata.shards) {
    const { wanted } = shard;
    if (wanted !== null && isPlaced(shard, wanted))
      now = withShard(now, { ...shard, wanted: null });
  }
  for (const shard of now.shards) {
    const { cut } = shard;
    const heir = cut === null ? undefined : heirOf(now, shard, cut);
    if (cut === null || heir === undefined) continue;
    now = withHeir(withShard(now, { ...shard, cut: null }), cut.child, heir.id);
  }
  return now;
}

/**
 * Finds the shard that owns the split-off range. It may differ from the planned child, because a
 * canceled split can still commit. Undefined until that shard reports; the parent may report first.
 */
const heirOf = ({ shards }: ClusterMetadata, { id }: ShardRecord, { at, child }: ShardCut) =>
  shards.find((one) => one.id === child) ??
  shards.find((one) => one.id !== id && contains(one.range, at));

/**
 * If the planned child will never exist, points its job at the shard that owns the range instead.
 */
function withHeir(metadata: ClusterMetadata, child: number, heir: number): ClusterMetadata {
  const job = metadata.jobs.find((one) => !isOver(one) && one.shards.includes(child));
  if (job === undefined || child === heir) return metadata;
  const shards = new Set(job.shards.map((id) => (id === child ? heir : id)));
  return withJob(metadata, { ...job, shards: [...shards] });
}

/**
 * Clears a drain's desired placement if the target became unreachable, so that it picks another.
 */
function chooseAgain(metadata: ClusterMetadata): ClusterMetadata {
  let now = metadata;
  for (const { kind, state, shards } of metadata.jobs) {
    for (const id of kind === 'drain' && state === 'running' ? shards : []) {
      const shard = shardOf(now, id);
      if (shard === undefined || !waitsForSilent(now, shard)) continue;
      now = withShard(now, { ...shard, wanted: null });
    }
  }
  return now;
}

const isWished = (metadata: ClusterMetadata, shard: ShardRecord): boolean =>
  shard.wanted !== null || shard.cut !== null || mergeOf(metadata, shard.id) !== undefined;

/**
 * Removes learners that are no longer going to be promoted. This uses the reported members, not the
 * canceled job's plan: the leader may have added a learner before it saw the cancellation and
 * report it much later, and a split may have copied the learner to the child.
 */
function takeBack(metadata: ClusterMetadata): ClusterMetadata {
  let now = metadata;
  for (const shard of metadata.shards) {
    if (isWished(metadata, shard)) continue;
    const places = placementOf(shard);
    const wanted = places.filter((place) => !isUnderWay(metadata, place));
    if (wanted.length < places.length) now = withShard(now, { ...shard, wanted });
  }
  return now;
}

function begin(
  metadata: ClusterMetadata,
  job: JobRecord,
  taken: ReadonlyMap<number, number>,
): ClusterMetadata {
  const shards = shardsOfPlan(metadata, job);
  const ahead = shards.map((shard) => taken.get(shard)).find((id) => id !== undefined);
  if (ahead !== undefined) return wait(metadata, job, shards, `waiting for job ${ahead}`);
  const unsettled = shards.find((id) => {
    const shard = shardOf(metadata, id);
    return shard !== undefined && isWished(metadata, shard);
  });
  if (unsettled !== undefined) {
    return wait(metadata, job, shards, `waiting for a pending change to shard ${unsettled}`);
  }
  const refusal = checkPlan(metadata, job);
  if (refusal !== null) return markFailed(metadata, job, refusal.message);
  const cuts = cutsOfPlan(metadata, job);
  const begun = withJob(madeRoom(metadata, job), { ...job, state: 'running', shards, cuts });
  const duty = dutyWhile(job);
  const ready = duty === null ? begun : withDuty(begun, duty.node, duty.duty);
  return proceed(ready, { ...job, state: 'running', shards, cuts });
}

/** Ends other jobs that could never finish once this one runs. */
function madeRoom(metadata: ClusterMetadata, job: JobPlan): ClusterMetadata {
  // Stop waiting for a replacement disk on a node that is leaving.
  if (job.kind === 'drain') return unawaited(metadata, job.args.node);
  // Other jobs may have started while this one was queued.
  return job.kind === 'replace' ? failWaitingFor(metadata, job.args.node) : metadata;
}

const isLossOf = (job: JobRecord, node: number): boolean =>
  job.kind === 'replace' && job.args.node === node;

function unawaited(metadata: ClusterMetadata, node: number): ClusterMetadata {
  const waiting = metadata.jobs.find((job) => job.state === 'running' && isLossOf(job, node));
  if (waiting === undefined) return metadata;
  return withJob(metadata, { ...waiting, state: 'cancelled', step: 'cancelled' });
}

function wait(
  metadata: ClusterMetadata,
  job: JobRecord,
  shards: readonly number[],
  step: string,
): ClusterMetadata {
  if (job.step === step && job.shards.join() === shards.join()) return metadata;
  return withJob(metadata, { ...job, shards, step });
}

/** Takes the job's next step, unless a shard leader is still working on the previous one. */
function proceed(metadata: ClusterMetadata, job: JobRecord): ClusterMetadata {
  const busy = job.shards.some((id) => {
    const shard = shardOf(metadata, id);
    return shard !== undefined && isWished(metadata, shard);
  });
  if (busy) return metadata;
  const step = nextStep(metadata, job);
  switch (step.do) {
    case 'finish':
      return withJob(metadata, { ...job, state: 'done', step: 'done' });
    case 'fail':
      return markFailed(metadata, job, step.why);
    case 'wait':
      return job.step === step.why ? metadata : withJob(metadata, { ...job, step: step.why });
    default:
      return wish(metadata, job, step);
  }
}

function wish(
  metadata: ClusterMetadata,
  job: JobRecord,
  step: Extract<Step, { readonly do: 'split' | 'place' | 'merge' }>,
): ClusterMetadata {
  if (step.do === 'merge') {
    const text = `merging shard ${step.source} into shard ${step.target}`;
    return withJob(beginMerge(metadata, job, step), { ...job, step: text });
  }
  const shard = must(shardOf(metadata, step.shard), 'shard of the job step');
  // The shard may have reached the draining node after the job began. Let its pending change
  // finish.
  if (isWished(metadata, shard)) return metadata;
  const shards = [...new Set([...job.shards, shard.id])];
  if (step.do === 'place') {
    const nodes = step.wanted.map((one) => one.node).sort((a, b) => a - b);
    const text = `moving shard ${shard.id} to nodes ${nodes.join(', ')}`;
    const placed = withShard(metadata, { ...shard, wanted: step.wanted });
    return withJob(placed, { ...job, shards, step: text });
  }
  const child = metadata.nextShard;
  const cut = withShard(metadata, {
    ...shard,
    cut: { at: step.at, child, attempt: metadata.nextAttempt },
  });
  const text = `splitting shard ${shard.id} at slot ${step.at * SLOTS_PER_BUCKET}`;
  const next = withJob(cut, { ...job, shards: [...shards, child], step: text });
  return { ...next, nextShard: child + 1, ownCuts: updateAutoBoundaries(metadata, job, step.at) };
}

/** The most recent split at a boundary determines whether the balancer may merge across it. */
function updateAutoBoundaries(
  { ownCuts }: ClusterMetadata,
  job: JobRecord,
  at: number,
): readonly number[] {
  const others = ownCuts.filter((one) => one !== at);
  return isOwn(job) ? [...others, at].sort((a, b) => a - b) : others;
}

/**
 * Prunes by finish order, not by ID, so that a client watching a long job still sees its result.
 */
function forgetOldJobs(metadata: ClusterMetadata): ClusterMetadata {
  const over = metadata.jobs.filter(isOver);
  let ends = Math.max(0, ...over.map(({ ended = 0 }) => ended));
  let now = metadata;
  for (const job of over) {
    if (job.ended === undefined) now = withJob(now, { ...job, ended: ++ends });
  }
  if (over.length <= FINISHED_JOBS) return now;
  const newestFirst = now.jobs.filter(isOver).sort((a, b) => (b.ended ?? 0) - (a.ended ?? 0));
  const old = new Set(newestFirst.slice(FINISHED_JOBS));
  return { ...now, jobs: now.jobs.filter((job) => !old.has(job)) };
}
