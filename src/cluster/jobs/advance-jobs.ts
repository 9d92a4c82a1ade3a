/**
 * Jobs move on by themselves (DESIGN section 7): after every command of the meta group each job
 * looks at what the shards' leaders have reported. When nothing is wished of its shards any more it
 * sets the next wish, or it is over. Pure, and the same on every replica.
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

/** Those that are over and still shown: the ones that ended last. */
export const FINISHED_JOBS = 64;

/** Moves every job on as far as the catalogue allows; the same catalogue when none can. */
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

/** A wish that the reports show fulfilled is none any more. */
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
 * Who has what was to be cut off: the child, or another one, since a split that was cancelled may
 * have been decided all the same. Undefined until one of them tells; their parent may be first.
 */
const heirOf = ({ shards }: ClusterMetadata, { id }: ShardRecord, { at, child }: ShardCut) =>
  shards.find((one) => one.id === child) ??
  shards.find((one) => one.id !== id && contains(one.range, at));

/** The job that was to make `child`, which will never be, goes on with what is there instead. */
function withHeir(metadata: ClusterMetadata, child: number, heir: number): ClusterMetadata {
  const job = metadata.jobs.find((one) => !isOver(one) && one.shards.includes(child));
  if (job === undefined || child === heir) return metadata;
  const shards = new Set(job.shards.map((id) => (id === child ? heir : id)));
  return withJob(metadata, { ...job, shards: [...shards] });
}

/** Where a drain moves a replica is its own choice: not to a node that has gone silent since. */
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
 * Learners that were to become voters go when nobody wishes that any more. By what the shards
 * report, not by what a cancelled job had wished: its leader may have added one before it heard of
 * the end, may tell of it much later, and a split may have given the child one, too.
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
  if (ahead !== undefined) return wait(metadata, job, shards, `waits for job ${ahead}`);
  const unsettled = shards.find((id) => {
    const shard = shardOf(metadata, id);
    return shard !== undefined && isWished(metadata, shard);
  });
  if (unsettled !== undefined) {
    return wait(metadata, job, shards, `waits until shard ${unsettled} has settled`);
  }
  const refusal = checkPlan(metadata, job);
  if (refusal !== null) return markFailed(metadata, job, refusal.message);
  const cuts = cutsOfPlan(metadata, job);
  const begun = withJob(madeRoom(metadata, job), { ...job, state: 'running', shards, cuts });
  const duty = dutyWhile(job);
  const ready = duty === null ? begun : withDuty(begun, duty.node, duty.duty);
  return proceed(ready, { ...job, state: 'running', shards, cuts });
}

/** Without the work of others that could not end beside this. */
function madeRoom(metadata: ClusterMetadata, job: JobPlan): ClusterMetadata {
  // Who leaves is not waited for any more.
  if (job.kind === 'drain') return unawaited(metadata, job.args.node);
  // Others may have begun while this one had to wait.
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

/** Sets the next wish, unless one stands: then the shard's leader is at work. */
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
  step: Extract<Step, { readonly do: 'cut' | 'place' | 'merge' }>,
): ClusterMetadata {
  if (step.do === 'merge') {
    const text = `merges shard ${step.source} into shard ${step.target}`;
    return withJob(beginMerge(metadata, job, step), { ...job, step: text });
  }
  const shard = must(shardOf(metadata, step.shard), 'shard of a wish');
  // A shard that came to a draining node since: whoever wishes something of it goes first.
  if (isWished(metadata, shard)) return metadata;
  const shards = [...new Set([...job.shards, shard.id])];
  if (step.do === 'place') {
    const nodes = step.wanted.map((one) => one.node).sort((a, b) => a - b);
    const text = `moves shard ${shard.id} to nodes ${nodes.join(', ')}`;
    const placed = withShard(metadata, { ...shard, wanted: step.wanted });
    return withJob(placed, { ...job, shards, step: text });
  }
  const child = metadata.nextShard;
  const cut = withShard(metadata, {
    ...shard,
    cut: { at: step.at, child, attempt: metadata.nextAttempt },
  });
  const text = `splits shard ${shard.id} at slot ${step.at * SLOTS_PER_BUCKET}`;
  const next = withJob(cut, { ...job, shards: [...shards, child], step: text });
  return { ...next, nextShard: child + 1, ownCuts: ownCuts(metadata, job, step.at) };
}

/** Who cuts last at a place says whose border it is. */
function ownCuts({ ownCuts }: ClusterMetadata, job: JobRecord, at: number): readonly number[] {
  const others = ownCuts.filter((one) => one !== at);
  return isOwn(job) ? [...others, at].sort((a, b) => a - b) : others;
}

/** Who waits for the end of a job finds it there, however long ago the job was started. */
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
