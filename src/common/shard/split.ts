/**
 * What the split of a shard is, as its log decides it: the buckets from `at` on leave for a child
 * that lives on the same nodes and in the same spaces; no data moves. Pure, and the same on every
 * replica but for where its pieces lie (DESIGN section 7).
 */
import type { Bucket, Epoch, NodeId, ReplicaId, ShardId } from '../ids.js';
import { epoch, logIndex, replicaId, term } from '../ids.js';
import { BIRTH_INDEX, BIRTH_TERM, FIRST_EPOCH } from './bootstrap.js';
import type { Descriptor, Member, Piece } from './descriptor.js';
import type { Placed } from './members.js';

export interface SplitOrder {
  /** The first bucket that leaves. */
  readonly at: Bucket;
  readonly child: ShardId;
  /** The child's replicas, one for each of the parent's members, on the same node. */
  readonly placed: readonly Placed[];
  /** As the proposer saw them: void if one has moved since. */
  readonly rangeEpoch: Epoch;
  readonly membersEpoch: Epoch;
}

export interface Split {
  readonly parent: Pick<Descriptor, 'range' | 'pieces' | 'rangeEpoch'>;
  /** Of the replica that lives where the parent's does. */
  readonly child: Descriptor;
}

/** Whether its members are between two configurations: nothing else about it may change then. */
export const isJoint = ({ members }: Pick<Descriptor, 'members'>): boolean =>
  members.some(({ role, outgoing }) => role === null || outgoing !== null);

/** No merge binds it, and its members are not between two configurations. */
const mayChange = (shard: Descriptor): boolean => shard.pact.kind === 'none' && !isJoint(shard);

/** The order a leader proposes; null: this shard cannot be split there now. */
export function orderSplit(parent: Descriptor, at: number, child: ShardId): SplitOrder | null {
  const { range, members, rangeEpoch, membersEpoch } = parent;
  if (at <= range.first || at > range.last || !mayChange(parent)) return null;
  const placed = members.map(({ node }, i) => ({ replica: replicaId(i + 1), node }));
  return { at: at as Bucket, child, placed, rangeEpoch, membersEpoch };
}

/**
 * What the order comes to at its index; null: it is void. Revision counter, time and horizon are
 * the parent's as of that entry: whoever applies it puts them in.
 */
export function planSplit(parent: Descriptor, order: SplitOrder): Split | null {
  const { range, pieces, members } = parent;
  const { at, placed } = order;
  const isAsSeen =
    parent.rangeEpoch === order.rangeEpoch && parent.membersEpoch === order.membersEpoch;
  if (!isAsSeen || !mayChange(parent) || at <= range.first || at > range.last) return null;
  const replicas = new Map<NodeId, ReplicaId>(placed.map(({ node, replica }) => [node, replica]));
  const own = members.find(({ replica }) => replica === parent.replica);
  const replica = own === undefined ? undefined : replicas.get(own.node);
  if (replica === undefined) return null;
  const rangeEpoch = epoch(parent.rangeEpoch + 1);
  const [stay, leave] = cut(pieces, at);
  return {
    parent: { range: { first: range.first, last: at - 1 }, pieces: stay, rangeEpoch },
    child: {
      ...parent,
      shard: order.child,
      replica,
      nextReplica: replicaId(Math.max(...replicas.values()) + 1),
      range: { first: at, last: range.last },
      pieces: leave,
      rangeEpoch,
      membersEpoch: FIRST_EPOCH,
      members: members.map((member): Member => {
        return { ...member, replica: replicas.get(member.node) as ReplicaId };
      }),
      applied: { index: logIndex(BIRTH_INDEX), term: term(BIRTH_TERM) },
      state: 'live',
    },
  };
}

/** The pieces before a bucket, and those from it on. */
function cut(pieces: readonly Piece[], at: number): readonly [Piece[], Piece[]] {
  const before: Piece[] = [];
  const behind: Piece[] = [];
  for (const { range, space } of pieces) {
    const { first, last } = range;
    if (first < at) before.push({ range: { first, last: Math.min(last, at - 1) }, space });
    if (last >= at) behind.push({ range: { first: Math.max(first, at), last }, space });
  }
  return [before, behind];
}
