/**
 * What the merge of two neighbours is, as their logs decide it (DESIGN section 7): the target is
 * held, the source is frozen, and when the meta group has decided for this attempt, the target
 * takes over all that the source was at its freeze. Pure, and the same on every replica but for
 * where its pieces lie.
 *
 * Attempts are numbered by the catalogue. A shard knows the newest one it has taken part in, so a
 * late entry of an attempt that is over does nothing, however often it was proposed.
 */
import { assert } from '../assert.js';
import type { Epoch, LogIndex, ShardId, Term } from '../ids.js';
import { epoch, epochMs, nodeId, replicaId, revision, shardId } from '../ids.js';
import type { BucketRange, Descriptor, Pact, Piece } from './descriptor.js';
import type { Placed } from './members.js';
import { isJoint } from './split.js';

export type PactOrder =
  | {
      /** `hold` for the target, `freeze` for the source. */
      readonly step: 'hold' | 'freeze';
      readonly attempt: number;
      readonly partner: ShardId;
      /** As the proposer saw them: void if one has moved since. */
      readonly rangeEpoch: Epoch;
      readonly membersEpoch: Epoch;
    }
  /** The attempt is over without a takeover, on either side; no later entry of it does anything. */
  | { readonly step: 'release'; readonly attempt: number };

/** All that a replica of the target must know of the source to take over its own node's replica. */
export interface TakeoverOrder {
  readonly attempt: number;
  readonly source: ShardId;
  /** The source's replicas: none of them is ever again. */
  readonly placed: readonly Placed[];
  /** Where the source's log froze: nothing behind it counts. */
  readonly frozenAt: { readonly index: LogIndex; readonly term: Term };
  /** The source's, as frozen. */
  readonly range: BucketRange;
  readonly rangeEpoch: Epoch;
}

/** The source as it froze, as the catalogue tells of it. */
export interface FrozenSource {
  readonly id: number;
  readonly range: BucketRange;
  readonly rangeEpoch: number;
  readonly members: readonly { readonly replica: number; readonly node: number }[];
  readonly pact: Pact;
}

/** What the target's descriptor says from the takeover on. */
export type Merged = Pick<
  Descriptor,
  'range' | 'pieces' | 'rangeEpoch' | 'revision' | 'clusterTime' | 'sessionHorizon' | 'pact'
>;

/** What applying it has come to on one node. */
export interface AppliedMerge {
  readonly order: TakeoverOrder;
  /** The source's replica as it stood here; it is no more. */
  readonly source: Descriptor;
}

const isFree = (shard: Descriptor, attempt: number): boolean =>
  shard.pact.kind === 'none' && attempt > shard.pact.attempt && !isJoint(shard);

export const areNeighbours = (one: BucketRange, other: BucketRange): boolean =>
  one.last + 1 === other.first || other.last + 1 === one.first;

/** The hold or freeze a leader proposes; null: the shard cannot be bound now, or is already. */
export function orderPact(
  shard: Descriptor,
  {
    step,
    attempt,
    partner,
  }: {
    readonly step: 'hold' | 'freeze';
    readonly attempt: number;
    readonly partner: ShardId;
  },
): PactOrder | null {
  const { rangeEpoch, membersEpoch } = shard;
  return isFree(shard, attempt) ? { step, attempt, partner, rangeEpoch, membersEpoch } : null;
}

/** What the order at this place of the log changes; null: it is void. */
export function planPact(
  shard: Descriptor,
  order: PactOrder,
  at: Descriptor['applied'],
): Partial<Pick<Descriptor, 'pact' | 'rangeEpoch'>> | null {
  const { attempt, step } = order;
  if (step === 'release') return release(shard, attempt);
  const isAsSeen =
    shard.rangeEpoch === order.rangeEpoch && shard.membersEpoch === order.membersEpoch;
  if (!isAsSeen || !isFree(shard, attempt)) return null;
  const { partner } = order;
  if (step === 'hold') return { pact: { kind: 'held', attempt, partner } };
  return {
    pact: { kind: 'frozen', attempt, partner, at },
    rangeEpoch: epoch(shard.rangeEpoch + 1),
  };
}

/** An attempt that this shard never heard of is barred all the same: its hold may yet come. */
function release({ pact, rangeEpoch }: Descriptor, attempt: number): ReturnType<typeof planPact> {
  if (pact.kind === 'none') {
    return attempt > pact.attempt ? { pact: { kind: 'none', attempt } } : null;
  }
  if (pact.attempt !== attempt) return null;
  const over: Pact = { kind: 'none', attempt };
  return pact.kind === 'held' ? { pact: over } : { pact: over, rangeEpoch: epoch(rangeEpoch + 1) };
}

/** The takeover that the target's leader proposes once it is decided. */
export function orderTakeover(source: FrozenSource): TakeoverOrder {
  const { id, range, rangeEpoch, members, pact } = source;
  assert(pact.kind === 'frozen', 'a merge is decided when its source is frozen');
  const placed = members.map(({ replica, node }) => {
    return { replica: replicaId(replica), node: nodeId(node) };
  });
  return {
    attempt: pact.attempt,
    source: shardId(id),
    placed,
    frozenAt: pact.at,
    range,
    rangeEpoch: epoch(rangeEpoch),
  };
}

/** Whether a takeover does anything: the target alone decides it, alike on all its replicas. */
export const isDue = ({ pact, range }: Descriptor, order: TakeoverOrder): boolean =>
  pact.kind === 'held' &&
  pact.attempt === order.attempt &&
  pact.partner === order.source &&
  areNeighbours(range, order.range);

/**
 * What the order comes to beside a replica of the source that stands at its freeze, or behind it,
 * where nothing changed any more; null: it is void. Revisions, time and horizon go on from the
 * larger, so that no key's revision ever goes back and no settled request runs again.
 */
export function planMerge(
  target: Descriptor,
  source: Descriptor,
  order: TakeoverOrder,
): Merged | null {
  if (!isDue(target, order)) return null;
  const { pact } = source;
  assert(source.shard === order.source, 'the source is the one that is named');
  assert(pact.kind === 'frozen' && pact.attempt === order.attempt, 'it is frozen for this merge');
  assert(pact.at.index === order.frozenAt.index, 'it is frozen where the order says');
  assert(pact.at.term === order.frozenAt.term, 'it has the log that the order speaks of');
  const [low, high] = target.range.first < source.range.first ? [target, source] : [source, target];
  return {
    range: { first: low.range.first, last: high.range.last },
    pieces: joined([...low.pieces, ...high.pieces]),
    rangeEpoch: epoch(Math.max(target.rangeEpoch, source.rangeEpoch) + 1),
    revision: revision(Math.max(target.revision, source.revision)),
    clusterTime: epochMs(Math.max(target.clusterTime, source.clusterTime)),
    sessionHorizon: epochMs(Math.max(target.sessionHorizon, source.sessionHorizon)),
    pact: { kind: 'none', attempt: order.attempt },
  };
}

/** Pieces that a split had cut apart are one again, or splits and merges would add up to many. */
function joined(pieces: readonly Piece[]): readonly Piece[] {
  const all: Piece[] = [];
  for (const piece of pieces) {
    const last = all.at(-1);
    const goesOn = last?.space === piece.space && last.range.last + 1 === piece.range.first;
    if (!goesOn) all.push(piece);
    else all[all.length - 1] = { ...last, range: { ...last.range, last: piece.range.last } };
  }
  return all;
}
