/** The RaftStore's view of the cluster metadata. It is replaced whenever the metadata changes. */
import type { GroupId, NodeId, ReplicaId, ShardId } from '../common/ids.js';
import type { CommitMergeRequest } from '../common/shard/merge.js';
import type { Placement } from './steps.js';

/** Each lookup returns null if the metadata specifies nothing for the group. */
export interface Wishes {
  /** The leader chosen by an operator. */
  readonly leader: (group: GroupId) => NodeId | null;
  /** The desired placement. Null keeps the current members. */
  readonly members: (group: GroupId) => readonly Placement[] | null;
  /** The pending split. */
  readonly cut: (group: GroupId) => Cut | null;
  /** The shard's next step in a pending merge. */
  readonly merge: (group: GroupId) => MergeWish | null;
  /** The merge that absorbed the shard. */
  readonly merged: (group: GroupId) => Merged | null;
  /** The nodes that host the group. */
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
  /** The child's first bucket. */
  readonly at: number;
  readonly child: ShardId;
  /** The split is obsolete if the shard has seen this merge attempt or a later one. */
  readonly attempt: number;
}

/** The current phase of a merge attempt, from one shard's point of view. */
export type MergeWish = {
  readonly attempt: number;
  readonly partner: ShardId;
} & (
  | {
      readonly phase: 'hold';
      readonly tries: number;
    }
  /** The target is held, so the source should freeze. */
  | { readonly phase: 'freeze' }
  | { readonly phase: 'release' }
  | { readonly phase: 'take-over'; readonly order: CommitMergeRequest }
  /** Waiting for the other shard to act or report. */
  | { readonly phase: 'wait' }
);

/** Records that a shard was merged into another. */
export interface Merged {
  readonly into: GroupId;
  readonly attempt: number;
  /** The source's replicas at the time of the merge. */
  readonly replicas: readonly ReplicaId[];
}
