/**
 * The metadata group's role in a shard merge: it is the coordinator of a two-phase commit. The
 * leaders of two adjacent shards prepare an attempt, and its outcome is decided here exactly once.
 * The record is deleted when the reports show that both shards have acted on the decision.
 */
import type { MergeState } from '../../common/shard/descriptor.js';
import { areAdjacent } from '../../common/shard/merge.js';
import {
  type ClusterMetadata,
  jobOf,
  type MergeRecord,
  type ShardFacts,
  shardOf,
  withJob,
} from '../metadata/cluster-metadata.js';
import { changed, type MetaResult, unchanged } from '../metadata/result.js';
import { reportShard } from '../metadata/shards.js';
import { isOver, type JobRecord } from './job.js';

/** A merge job fails after this many aborted attempts. */
export const MAX_TRIES = 5;
/** Number of merged-away shards kept in `ClusterMetadata.merged`. */
const REMEMBERED = 256;

/** Finds the merge attempt in which the shard is the source or the target. */
export const mergeOf = ({ merges }: ClusterMetadata, shard: number): MergeRecord | undefined =>
  merges.find(({ target, source }) => target === shard || source === shard);

export function beginMerge(
  metadata: ClusterMetadata,
  job: JobRecord,
  { target, source }: Pick<MergeRecord, 'target' | 'source'>,
): ClusterMetadata {
  const attempt = metadata.nextAttempt;
  const merge: MergeRecord = {
    attempt,
    job: job.id,
    tries: job.tries,
    target,
    source,
    phase: 'prepare',
    frozen: null,
    why: null,
  };
  return { ...metadata, merges: [...metadata.merges, merge], nextAttempt: attempt + 1 };
}

function settle(
  metadata: ClusterMetadata,
  attempt: number,
  outcome: Partial<MergeRecord> & Pick<MergeRecord, 'phase'>,
): ClusterMetadata {
  const merges = metadata.merges.map((merge) =>
    merge.attempt === attempt && merge.phase === 'prepare' ? { ...merge, ...outcome } : merge,
  );
  return { ...metadata, merges };
}

const isOpen = ({ merges }: ClusterMetadata, attempt: number): boolean =>
  merges.some((merge) => merge.attempt === attempt && merge.phase === 'prepare');

export function abortMerge(metadata: ClusterMetadata, attempt: number, why: string): MetaResult {
  if (!isOpen(metadata, attempt)) return unchanged(metadata);
  return changed(settle(metadata, attempt, { phase: 'abort', why }));
}

/**
 * Commits an attempt if the target is held and the source is frozen.
 *
 * @param source - The source as of its freeze entry, which all of its replicas must have.
 */
export function commitMerge(
  metadata: ClusterMetadata,
  attempt: number,
  source: ShardFacts,
): MetaResult {
  const merge = metadata.merges.find((one) => one.attempt === attempt);
  const target = merge && shardOf(metadata, merge.target);
  if (merge?.phase !== 'prepare' || merge.source !== source.id) return unchanged(metadata);
  if (target === undefined) return unchanged(metadata);
  if (!isBound(target.pact, 'held', attempt)) {
    // Only metadata restored by `rkv recover` can be behind its own earlier decision.
    return isPast(target, attempt)
      ? abortMerge(metadata, attempt, 'the target shard was released')
      : unchanged(metadata);
  }
  if (!isBound(source.pact, 'frozen', attempt)) return unchanged(metadata);
  const why = obstacle(target, source);
  if (why !== null) return abortMerge(metadata, attempt, why);
  const known = reportShard(metadata, source).metadata;
  return changed(settle(known, attempt, { phase: 'commit', frozen: source }));
}

const isBound = (pact: MergeState, kind: MergeState['kind'], attempt: number): boolean =>
  pact.kind === kind && pact.attempt === attempt;

/** Detects a split or membership change that committed just before the shards prepared. */
function obstacle(target: ShardFacts, source: ShardFacts): string | null {
  if (!areAdjacent(target.range, source.range)) return 'the shards are no longer adjacent';
  const places = ({ members }: ShardFacts): string =>
    members
      .map(({ node, role }) => `${node} ${role}`)
      .sort()
      .join();
  return places(target) === places(source) ? null : 'their replicas are on different nodes';
}

/** Whether log entries of this attempt can no longer affect the shard. */
const isPast = (shard: ShardFacts | undefined, attempt: number): boolean =>
  shard === undefined || (shard.pact.kind === 'none' && shard.pact.attempt >= attempt);

/**
 * Recreates merge records that disaster recovery lost, from the shards' reported merge states. Also
 * advances `nextAttempt` past every attempt that a shard has seen, because a shard ignores merges
 * and splits that carry an old attempt number.
 */
function recall(metadata: ClusterMetadata): ClusterMetadata {
  let { merges, nextAttempt } = metadata;
  for (const { id, pact } of metadata.shards) {
    nextAttempt = Math.max(nextAttempt, pact.attempt + 1);
    if (pact.kind === 'none' || merges.some(({ attempt }) => attempt === pact.attempt)) continue;
    const { attempt, partner } = pact;
    const [target, source] = pact.kind === 'held' ? [id, partner] : [partner, id];
    const none = { job: 0, tries: 0, frozen: null, why: null };
    merges = [...merges, { attempt, target, source, phase: 'prepare', ...none }];
  }
  const knew = merges === metadata.merges && nextAttempt === metadata.nextAttempt;
  return knew ? metadata : { ...metadata, merges, nextAttempt };
}

/** Deletes the attempts that both shards have acted on. */
export function clearMerges(metadata: ClusterMetadata): ClusterMetadata {
  let now = recall(metadata);
  for (const merge of now.merges) {
    const { attempt, target, source, phase } = merge;
    if (!isPast(shardOf(now, target), attempt)) continue;
    // A missing source in `prepare` means that the merge committed and recovery lost the decision.
    if (phase === 'prepare' && shardOf(now, source) !== undefined) continue;
    if (phase === 'abort' && !isPast(shardOf(now, source), attempt)) continue;
    now = { ...now, merges: now.merges.filter((one) => one !== merge) };
    now = phase === 'abort' ? givenUp(now, merge) : done(now, merge);
  }
  return now;
}

function done(metadata: ClusterMetadata, merge: MergeRecord): ClusterMetadata {
  const { attempt, target, source, frozen } = merge;
  const replicas = frozen?.members.map(({ replica }) => replica) ?? [];
  const merged = [...metadata.merged, { shard: source, into: target, attempt, replicas }];
  return {
    ...metadata,
    shards: metadata.shards.filter(({ id }) => id !== source),
    merged: merged.slice(-REMEMBERED),
  };
}

/** Lets the job retry, or fails it after `MAX_MERGE_ATTEMPTS`. */
function givenUp(metadata: ClusterMetadata, merge: MergeRecord): ClusterMetadata {
  const job = jobOf(metadata, merge.job);
  if (job === undefined || isOver(job)) return metadata;
  const tries = job.tries + 1;
  const why = merge.why ?? 'the attempt was aborted';
  const error = `${tries} merge attempts were aborted, the last one because ${why}`;
  const next: JobRecord =
    tries >= MAX_TRIES
      ? { ...job, tries, state: 'failed', step: 'failed', error }
      : { ...job, tries, step: `retrying: ${why}` };
  return withJob(metadata, next);
}
