/**
 * A replica's descriptor holds the shard's range and membership and the replica's apply state. It
 * is written in the same batch as the data, so the two are always consistent.
 */

import type { EpochMs } from '../common/time.js';
import { epochMs } from '../common/time.js';
import type {
  Epoch,
  GroupId,
  LogIndex,
  NodeId,
  ReplicaId,
  Revision,
  ShardId,
  StoragePrefix,
  Term,
} from './ids.js';
import { epoch, replicaId, revision, ZERO_INDEX, ZERO_TERM } from './ids.js';
import { BUCKETS, SLOTS_PER_BUCKET } from './slot.js';

/** An inclusive range of buckets. */
export interface BucketRange {
  readonly first: number;
  readonly last: number;
}

export const hasAllBuckets = ({ first, last }: BucketRange): boolean =>
  last - first + 1 === BUCKETS;

export const contains = ({ first, last }: BucketRange, bucket: number): boolean =>
  first <= bucket && bucket <= last;

/** Run-length encodes a revision for each bucket: adjacent buckets with the same one share a range. */
export function toRevisionRanges(revisions: Float64Array) {
  const ranges: (BucketRange & { readonly revision: number })[] = [];
  for (let first = 0, last = 0; last < BUCKETS; last++) {
    if (last + 1 < BUCKETS && revisions[last + 1] === revisions[last]) continue;
    ranges.push({ first, last, revision: revisions[last] as number });
    first = last + 1;
  }
  return ranges;
}

/** The first and the last hash slot of a range. */
export const slotRange = ({ first, last }: BucketRange): readonly [number, number] => [
  first * SLOTS_PER_BUCKET,
  (last + 1) * SLOTS_PER_BUCKET - 1,
];

/**
 * A shard's part of a limit that is set for the whole keyspace. It is at least `minShare`, because a
 * narrow shard may receive most of the traffic.
 */
export const limitShare = (limit: number, { first, last }: BucketRange, minShare = 1 / 4): number =>
  Math.ceil(limit * Math.max(minShare, (last - first + 1) / BUCKETS));

/** A contiguous range of a replica's buckets and the storage prefix of their data on this node. */
export interface Span {
  readonly range: BucketRange;
  readonly storagePrefix: StoragePrefix;
}

export type MemberRole = 'voter' | 'learner';

export interface Member {
  readonly replica: ReplicaId;
  readonly node: NodeId;
  /** Role in the current (incoming) configuration. Null if only in the outgoing configuration. */
  readonly role: MemberRole | null;
  /** Role in the outgoing half of a joint configuration, or null. */
  readonly outgoing: MemberRole | null;
  /** Whether this outgoing voter becomes a learner on leaving the joint configuration. */
  readonly demoted: boolean;
}

/** `installing`: waiting for a snapshot or a split. */
export type ReplicaState = 'live' | 'installing' | 'quarantined';

/** A shard's role in a merge. `attempt` is the latest merge attempt it has seen. */
export type MergeState =
  | { readonly kind: 'none'; readonly attempt: number }
  /** Merge target, waiting to absorb `partner`. Its range and membership cannot change. */
  | { readonly kind: 'held'; readonly attempt: number; readonly partner: ShardId }
  /** Merge source, waiting to be absorbed by `partner`. Entries after `at` change no data. */
  | {
      readonly kind: 'frozen';
      readonly attempt: number;
      readonly partner: ShardId;
      readonly at: { readonly index: LogIndex; readonly term: Term };
    };

export const NOT_MERGING: MergeState = { kind: 'none', attempt: 0 };

export interface Descriptor {
  readonly formatVersion: number;
  readonly shard: ShardId;
  readonly replica: ReplicaId;
  /** The next replica ID to allocate. */
  readonly nextReplica: ReplicaId;
  readonly range: BucketRange;
  readonly spans: readonly Span[];
  readonly rangeEpoch: Epoch;
  readonly membersEpoch: Epoch;
  readonly members: readonly Member[];
  readonly autoLeave: boolean;
  readonly applied: { readonly index: LogIndex; readonly term: Term };
  /** The last revision assigned. */
  readonly revision: Revision;
  /** Log time: the latest timestamp of any applied entry. */
  readonly clusterTime: EpochMs;
  /** Requests first attempted before this time are rejected as `expired`. */
  readonly sessionHorizon: EpochMs;
  readonly state: ReplicaState;
  readonly mergeState: MergeState;
}

/** Placeholder for an uninitialized replica, until a snapshot or a split provides its state. */
export const emptyDescriptor = (shard: GroupId, replica: ReplicaId): Descriptor => ({
  formatVersion: 0,
  shard,
  replica,
  nextReplica: replicaId(1),
  range: { first: 0, last: -1 },
  spans: [],
  rangeEpoch: epoch(0),
  membersEpoch: epoch(0),
  members: [],
  autoLeave: false,
  applied: { index: ZERO_INDEX, term: ZERO_TERM },
  revision: revision(0),
  clusterTime: epochMs(0),
  sessionHorizon: epochMs(0),
  state: 'installing',
  mergeState: NOT_MERGING,
});

/** Joins distinct buckets, in any order, into as few ranges as possible, in ascending order. */
export function toBucketRanges(buckets: readonly number[]): BucketRange[] {
  const ranges: BucketRange[] = [];
  for (const bucket of buckets.toSorted((a, b) => a - b)) {
    const adjacent = ranges.at(-1)?.last === bucket - 1 ? ranges.pop() : undefined;
    ranges.push({ first: adjacent?.first ?? bucket, last: bucket });
  }
  return ranges;
}
