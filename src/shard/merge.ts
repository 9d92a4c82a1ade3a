/**
 * Pure logic for merging two adjacent shards. The target is held, the source is frozen, and once
 * the metadata group commits the attempt, the target absorbs the source's frozen state. Every
 * replica computes the same result, apart from its node-local spans.
 *
 * The metadata group numbers the attempts. Each shard records the latest one it has seen, so
 * delayed or duplicate entries from a finished attempt are no-ops.
 */
import { assert } from '../common/assert.js';
import { epochMs } from '../common/time.js';
import type { BucketRange, Descriptor, MergeState, Span } from './descriptor.js';
import type { Epoch, LogIndex, ShardId, Term } from './ids.js';
import { epoch, nodeId, replicaId, revision, shardId } from './ids.js';
import type { ReplicaLocation } from './members.js';
import { isJoint } from './split.js';

interface MergePreparation {
  /** `hold` for the target, `freeze` for the source. */
  readonly step: 'hold' | 'freeze';
  readonly attempt: number;
  readonly partner: ShardId;
}

export type MergeStepRequest =
  /** With the epochs at proposal time. The request is a no-op if either has changed. */
  | (MergePreparation & Pick<Descriptor, 'rangeEpoch' | 'membersEpoch'>)
  /** Rolls back the attempt on either shard. Later entries of that attempt are no-ops. */
  | { readonly step: 'release'; readonly attempt: number };

/** Tells each target replica to absorb the source replica on its node. */
export interface CommitMergeRequest {
  readonly attempt: number;
  readonly source: ShardId;
  /** The source's replicas, which the merge destroys permanently. */
  readonly placed: readonly ReplicaLocation[];
  /** Position of the source's freeze entry. Later entries have no effect. */
  readonly frozenAt: { readonly index: LogIndex; readonly term: Term };
  /** The source's range and epoch at the freeze. */
  readonly range: BucketRange;
  readonly rangeEpoch: Epoch;
}

/** The frozen source shard, as recorded in the cluster metadata. */
export interface FrozenSource {
  readonly id: number;
  readonly range: BucketRange;
  readonly rangeEpoch: number;
  readonly members: readonly { readonly replica: number; readonly node: number }[];
  readonly mergeState: MergeState;
}

/** The result of applying a commit-merge entry on one node. */
export interface AppliedMerge {
  readonly request: CommitMergeRequest;
  /** Final descriptor of the local source replica. */
  readonly source: Descriptor;
  /** The target's descriptor before the merge. */
  readonly targetBefore: Descriptor;
}

const canPrepareMerge = (shard: Descriptor, attempt: number): boolean =>
  shard.mergeState.kind === 'none' && attempt > shard.mergeState.attempt && !isJoint(shard);

export const areAdjacent = (a: BucketRange, b: BucketRange): boolean =>
  a.last + 1 === b.first || b.last + 1 === a.first;

/**
 * Builds the hold or freeze request for the leader to propose. Returns null if the shard is already
 * merging, is in a joint configuration, or has seen this attempt.
 */
export function createPrepareMergeRequest(
  shard: Descriptor,
  { step, attempt, partner }: MergePreparation,
): MergeStepRequest | null {
  const { rangeEpoch, membersEpoch } = shard;
  return canPrepareMerge(shard, attempt)
    ? { step, attempt, partner, rangeEpoch, membersEpoch }
    : null;
}

/** Returns the descriptor changes for a request applied at `at`, or null if it is a no-op. */
export function planMergeStep(
  shard: Descriptor,
  request: MergeStepRequest,
  at: Descriptor['applied'],
): Partial<Pick<Descriptor, 'mergeState' | 'rangeEpoch'>> | null {
  const { attempt, step } = request;
  if (step === 'release') return release(shard, attempt);
  const epochsMatch =
    shard.rangeEpoch === request.rangeEpoch && shard.membersEpoch === request.membersEpoch;
  if (!epochsMatch || !canPrepareMerge(shard, attempt)) return null;
  const { partner } = request;
  if (step === 'hold') return { mergeState: { kind: 'held', attempt, partner } };
  return {
    mergeState: { kind: 'frozen', attempt, partner, at },
    rangeEpoch: epoch(shard.rangeEpoch + 1),
  };
}

/** Also records attempts the shard has not seen, because their hold entry may still arrive. */
function release(
  { mergeState, rangeEpoch }: Descriptor,
  attempt: number,
): ReturnType<typeof planMergeStep> {
  if (mergeState.kind === 'none') {
    return attempt > mergeState.attempt ? { mergeState: { kind: 'none', attempt } } : null;
  }
  if (mergeState.attempt !== attempt) return null;
  const released: MergeState = { kind: 'none', attempt };
  return mergeState.kind === 'held'
    ? { mergeState: released }
    : { mergeState: released, rangeEpoch: epoch(rangeEpoch + 1) };
}

/** Builds the request the target's leader proposes after the metadata group commits the merge. */
export function createCommitMergeRequest(source: FrozenSource): CommitMergeRequest {
  const { id, range, rangeEpoch, members, mergeState } = source;
  assert(mergeState.kind === 'frozen', 'the source must be frozen before the merge commits');
  const placed = members.map(({ replica, node }) => {
    return { replica: replicaId(replica), node: nodeId(node) };
  });
  return {
    attempt: mergeState.attempt,
    source: shardId(id),
    placed,
    frozenAt: mergeState.at,
    range,
    rangeEpoch: epoch(rangeEpoch),
  };
}

/** Whether the request takes effect. Depends only on the target, so all its replicas agree. */
export const canCommitMerge = (
  { mergeState, range }: Descriptor,
  request: CommitMergeRequest,
): boolean =>
  mergeState.kind === 'held' &&
  mergeState.attempt === request.attempt &&
  mergeState.partner === request.source &&
  areAdjacent(range, request.range);

/**
 * Computes the target's new fields, or null if the request is a no-op. `source` must have applied its
 * freeze entry. Revision, log time and session horizon take the maximum of both shards, so that
 * revisions never decrease and completed requests never run again.
 */
export function planMerge(target: Descriptor, source: Descriptor, request: CommitMergeRequest) {
  if (!canCommitMerge(target, request)) return null;
  const { mergeState } = source;
  assert(source.shard === request.source, 'the source shard must match the request');
  assert(
    mergeState.kind === 'frozen' && mergeState.attempt === request.attempt,
    'the source must be frozen for this merge attempt',
  );
  assert(mergeState.at.index === request.frozenAt.index, 'the freeze index must match the request');
  assert(mergeState.at.term === request.frozenAt.term, 'the freeze term must match the request');
  const [low, high] = target.range.first < source.range.first ? [target, source] : [source, target];
  return {
    range: { first: low.range.first, last: high.range.last },
    spans: coalesceSpans([...low.spans, ...high.spans]),
    rangeEpoch: epoch(Math.max(target.rangeEpoch, source.rangeEpoch) + 1),
    revision: revision(Math.max(target.revision, source.revision)),
    clusterTime: epochMs(Math.max(target.clusterTime, source.clusterTime)),
    sessionHorizon: epochMs(Math.max(target.sessionHorizon, source.sessionHorizon)),
    mergeState: { kind: 'none', attempt: request.attempt },
  } satisfies Partial<Descriptor>;
}

/**
 * Joins adjacent spans with the same prefix, so repeated splits and merges do not fragment them.
 */
function coalesceSpans(spans: readonly Span[]): readonly Span[] {
  const result: Span[] = [];
  for (const span of spans) {
    const last = result.at(-1);
    const isContiguous =
      last?.storagePrefix === span.storagePrefix && last.range.last + 1 === span.range.first;
    if (!isContiguous) result.push(span);
    else result[result.length - 1] = { ...last, range: { ...last.range, last: span.range.last } };
  }
  return result;
}

/** Whether the shard has finished this merge attempt or seen a later one. */
export const isAttemptFinished = (mergeState: MergeState, attempt: number): boolean =>
  mergeState.attempt > attempt || (mergeState.kind === 'none' && mergeState.attempt === attempt);
