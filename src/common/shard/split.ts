/**
 * Pure split logic. The buckets from `at` onward go to a child shard on the same nodes and under
 * the same storage prefixes, so no data moves. Every replica computes the same result, apart from
 * its node-local spans.
 */
import type { Bucket, Epoch, NodeId, ReplicaId, ShardId } from '../ids.js';
import { epoch, logIndex, replicaId, term } from '../ids.js';
import { BIRTH_INDEX, BIRTH_TERM, FIRST_EPOCH } from './bootstrap.js';
import type { Descriptor, Member, Piece } from './descriptor.js';
import type { Placed } from './members.js';

export interface SplitOrder {
  /** The child's first bucket. */
  readonly at: Bucket;
  readonly child: ShardId;
  /** The child's replicas, each colocated with one member of the parent. */
  readonly placed: readonly Placed[];
  /** Epochs at proposal time. The request is a no-op if either has changed. */
  readonly rangeEpoch: Epoch;
  readonly membersEpoch: Epoch;
}

export interface Split {
  readonly parent: Pick<Descriptor, 'range' | 'pieces' | 'rangeEpoch'>;
  /** Descriptor of the child's replica on this node. */
  readonly child: Descriptor;
}

/** Whether the shard is in a joint configuration, which blocks splits and merges. */
export const isJoint = ({ members }: Pick<Descriptor, 'members'>): boolean =>
  members.some(({ role, outgoing }) => role === null || outgoing !== null);

const mayChange = (shard: Descriptor): boolean => shard.pact.kind === 'none' && !isJoint(shard);

/** Builds the request for the leader to propose, or null if the shard cannot split at `at` now. */
export function orderSplit(parent: Descriptor, at: number, child: ShardId): SplitOrder | null {
  const { range, members, rangeEpoch, membersEpoch } = parent;
  if (at <= range.first || at > range.last || !mayChange(parent)) return null;
  const placed = members.map(({ node }, i) => ({ replica: replicaId(i + 1), node }));
  return { at: at as Bucket, child, placed, rangeEpoch, membersEpoch };
}

/**
 * Computes the result of a committed split, or null if it is a no-op. The caller must set the
 * child's revision, log time and session horizon to the parent's values at that entry.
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

/** Partitions spans into those before bucket `at` and those from `at` onward. */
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
