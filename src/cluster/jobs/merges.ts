/**
 * Merges as the catalogue decides them (DESIGN section 7, "Merge"). An attempt binds two
 * neighbours; their leaders prepare it, and whether it comes to be is settled here, once: whoever
 * asks later finds it settled. It is forgotten when the reports show that both have acted on it.
 * Pure.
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

/** Attempts of one job that may be given up before it is. */
export const MAX_TRIES = 5;
/** Shards that are part of others by now, and still known by name. */
const REMEMBERED = 256;

/** The attempt that binds a shard. */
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

/** `source`: as it froze; every replica of it holds that freeze. The target is known to be held. */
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
    // Only a catalogue that was recovered can be behind what it had decided.
    return isPast(target, attempt)
      ? abortMerge(metadata, attempt, 'the target was let go')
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

/** What bound them could not see of each other: a change decided just before. */
function obstacle(target: ShardFacts, source: ShardFacts): string | null {
  if (!areAdjacent(target.range, source.range)) return 'they are no neighbours any more';
  const places = ({ members }: ShardFacts): string =>
    members
      .map(({ node, role }) => `${node} ${role}`)
      .sort()
      .join();
  return places(target) === places(source) ? null : 'their replicas are on different nodes';
}

/** No entry of this attempt can do anything to the shard any more. */
const isPast = (shard: ShardFacts | undefined, attempt: number): boolean =>
  shard === undefined || (shard.pact.kind === 'none' && shard.pact.attempt >= attempt);

/**
 * A catalogue that was recovered may have forgotten what binds two shards: it goes on from where
 * they stand. It gives out no attempt that one of them has heard of: that shard would neither merge
 * by it nor be split.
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

/** Attempts that both shards have acted on are none any more. */
export function clearMerges(metadata: ClusterMetadata): ClusterMetadata {
  let now = recall(metadata);
  for (const merge of now.merges) {
    const { attempt, target, source, phase } = merge;
    if (!isPast(shardOf(now, target), attempt)) continue;
    // Taken over, as a catalogue that was recovered did not know.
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

/** Its job tries again, some times. */
function givenUp(metadata: ClusterMetadata, merge: MergeRecord): ClusterMetadata {
  const job = jobOf(metadata, merge.job);
  if (job === undefined || isOver(job)) return metadata;
  const tries = job.tries + 1;
  const why = merge.why ?? 'given up';
  const error = `${tries} attempts were given up, the last one because ${why}`;
  const next: JobRecord =
    tries >= MAX_TRIES
      ? { ...job, tries, state: 'failed', step: 'failed', error }
      : { ...job, tries, step: `tries again: ${why}` };
  return withJob(metadata, next);
}
