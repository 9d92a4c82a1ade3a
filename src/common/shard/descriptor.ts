/**
 * The descriptor of a replica: what a shard is and how far this copy of it has come. It lives in
 * the store beside the data and changes in the same batch, so the two can never disagree.
 */
import type {
  Epoch,
  EpochMs,
  LogIndex,
  NodeId,
  ReplicaId,
  Revision,
  ShardId,
  SpaceId,
  Term,
} from '../ids.js';

/** Buckets `first` … `last`, both included. */
export interface BucketRange {
  readonly first: number;
  readonly last: number;
}

export const contains = ({ first, last }: BucketRange, bucket: number): boolean =>
  first <= bucket && bucket <= last;

/** One run of a replica's buckets and the space that holds their data on this node. */
export interface Piece {
  readonly range: BucketRange;
  readonly space: SpaceId;
}

export type MemberRole = 'voter' | 'learner';

export interface Member {
  readonly replica: ReplicaId;
  readonly node: NodeId;
  /**
   * In the incoming half (or the only one). `null`: only in the outgoing half of a joint change.
   */
  readonly role: MemberRole | null;
  /** In the outgoing half of a joint change; `null` when there is none or it was not in it. */
  readonly outgoing: MemberRole | null;
  /** A voter of the outgoing half that becomes a learner when the joint configuration is left. */
  readonly demoted: boolean;
}

export type ReplicaState = 'live' | 'installing' | 'fenced';

/** What binds a shard that merges; `attempt`: the newest that it has heard of. */
export type Pact =
  | { readonly kind: 'none'; readonly attempt: number }
  /** It waits to take over `partner`: its range and members stay as they are. */
  | { readonly kind: 'held'; readonly attempt: number; readonly partner: ShardId }
  /** It waits to become part of `partner`: nothing behind `at` changes anything. */
  | {
      readonly kind: 'frozen';
      readonly attempt: number;
      readonly partner: ShardId;
      readonly at: { readonly index: LogIndex; readonly term: Term };
    };

export const NO_PACT: Pact = { kind: 'none', attempt: 0 };

export interface Descriptor {
  readonly formatVersion: number;
  readonly shard: ShardId;
  readonly replica: ReplicaId;
  /** The next ReplicaId to give out. */
  readonly nextReplica: ReplicaId;
  readonly range: BucketRange;
  readonly pieces: readonly Piece[];
  readonly rangeEpoch: Epoch;
  readonly membersEpoch: Epoch;
  readonly members: readonly Member[];
  readonly autoLeave: boolean;
  readonly applied: { readonly index: LogIndex; readonly term: Term };
  /** The revision given out last. */
  readonly revision: Revision;
  readonly clusterTime: EpochMs;
  /** Requests whose first attempt is older than this are answered `expired`, never run. */
  readonly sessionHorizon: EpochMs;
  readonly state: ReplicaState;
  readonly pact: Pact;
}
