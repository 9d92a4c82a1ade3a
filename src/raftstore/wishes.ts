/**
 * What the catalogue wants of the groups on this node, and what it knows of them, in the host's
 * words. Each of its changes brings new ones; before the first, nothing is wanted.
 */
import type { GroupId, NodeId, ReplicaId, ShardId } from '../common/ids.js';
import type { CommitMergeRequest } from '../common/shard/merge.js';
import type { Placement } from './steps.js';

/** Null everywhere: nothing is said of this group. */
export interface Wishes {
  /** The node that an operator wants a shard led by. */
  readonly leader: (group: GroupId) => NodeId | null;
  /** Where the replicas of a group shall live; null: where they are. */
  readonly members: (group: GroupId) => readonly Placement[] | null;
  /** Where a shard shall be split. */
  readonly cut: (group: GroupId) => Cut | null;
  /** What the merge that binds a shard asks of it. */
  readonly merge: (group: GroupId) => MergeWish | null;
  /** What has become of a shard that is no more. */
  readonly merged: (group: GroupId) => Merged | null;
  /** The nodes that a group lives on. */
  readonly homes: (group: GroupId) => readonly NodeId[];
}

export const NO_WISHES: Wishes = {
  leader: () => null,
  members: () => null,
  cut: () => null,
  merge: () => null,
  merged: () => null,
  homes: () => [],
};

export interface Cut {
  /** The first bucket that shall leave. */
  readonly at: number;
  readonly child: ShardId;
  /** Void for a shard that has taken part in this attempt to merge, or a later one. */
  readonly attempt: number;
}

/** What the catalogue says of the attempt that binds a shard. */
export type MergeWish = {
  readonly attempt: number;
  readonly partner: ShardId;
} & (
  | {
      readonly phase: 'hold';
      /** Attempts before this one that were given up. */
      readonly tries: number;
    }
  /** The partner is held. */
  | { readonly phase: 'freeze' }
  | { readonly phase: 'release' }
  | { readonly phase: 'take-over'; readonly order: CommitMergeRequest }
  /** It is for the partner to act, or to be heard of. */
  | { readonly phase: 'wait' }
);

/** A shard that is part of another by now, as the catalogue knows it. */
export interface Merged {
  readonly into: GroupId;
  readonly attempt: number;
  /** Those it had at the end. */
  readonly replicas: readonly ReplicaId[];
}
