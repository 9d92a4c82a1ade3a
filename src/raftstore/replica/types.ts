/** A replica's request types, and what its parts need from the node and from each other. */

import type { ReplySink } from '../../api/reply.js';
import type { ReadConsistency } from '../../api/request.js';
import type { EpochMs, MonoMs } from '../../common/time.js';
import type { Trace } from '../../common/trace.js';
import type { WriteBatch } from '../../kv/entry/types.js';
import type { WriteRequest } from '../../kv/evaluation/evaluator.js';
import type { ShardWork } from '../../kv/operation.js';
import type { RouteResult } from '../../kv/routing.js';
import type { AppliedSplit, CommittedEntry, StateMachine } from '../../kv/state-machine.js';
import type { Raft, SoftState } from '../../raft/types.js';
import type { Descriptor, Member } from '../../shard/descriptor.js';
import type { Epoch, GroupId, LogIndex, NodeId, ReplicaId } from '../../shard/ids.js';
import type { AppliedMerge } from '../../shard/merge.js';
import type { ClusterClock } from '../cluster-clock.js';
import type { NodeHealth } from '../node-health.js';
import type { Outbox } from '../outbox.js';
import type { Scheduler } from '../scheduler.js';
import type { Ticker } from '../ticker.js';
import type { RaftStoreOptions } from '../types.js';

/** The result of a request to a local replica. */
export type ShardResult = Exclude<RouteResult, { readonly kind: 'unreachable' }>;

export type ResultCallback = (result: ShardResult) => void;

export interface PendingWrite extends WriteRequest {
  /** See `ForwardRequest.waitingSince`. */
  readonly waitingSince?: EpochMs | undefined;
  readonly deadline: MonoMs;
  readonly trace?: Trace | undefined;
  readonly done: ResultCallback;
}

export interface PendingRead {
  readonly work: ShardWork;
  readonly mode: ReadConsistency;
  /** For whole-shard commands: the read fails with `moved` if the shard's range epoch differs. */
  readonly rangeEpoch?: Epoch | undefined;
  readonly deadline: MonoMs;
  /** An earlier deadline for queueing, which leaves time to try another replica. */
  readonly waitUntil?: MonoMs;
  /** How often the read has waited for locks on this replica. */
  readonly lockWaits?: number;
  /** See `Routed.openSink`. */
  readonly openSink?: (() => ReplySink) | undefined;
  readonly trace?: Trace | undefined;
  readonly done: ResultCallback;
}

/** A metadata group command. Both the command and its reply are opaque to the replica. */
export interface PendingMeta {
  readonly command: Uint8Array;
  readonly deadline: MonoMs;
  readonly done: (result: MetaResult) => void;
}

export type MetaResult =
  | { readonly kind: 'reply'; readonly reply: Uint8Array }
  /** The command was not applied and never will be. */
  | { readonly kind: 'not-leader' }
  /** Leadership was lost after the command was proposed. It may still be applied. */
  | { readonly kind: 'outcome-unknown' }
  /** The deadline passed after the command was proposed. It may still be applied. */
  | { readonly kind: 'late' };

/** Hooks for events that affect more than the replica itself. */
export interface ReplicaObserver {
  onSoftState(group: GroupId, soft: SoftState): void;
  /** The Raft core wants to stream this replica's state to a follower. */
  onSnapshotNeeded(group: GroupId, to: ReplicaId): void;
  /** Prepares the node for a split entry, which is applied once the promise, if any, resolves. */
  beforeSplit(parent: Descriptor, entry: CommittedEntry): Promise<void> | undefined;
  onSplit(group: GroupId, split: AppliedSplit): void;
  /** Whether a commit-merge entry must wait for the local source replica to freeze. */
  isMergeBlocked(target: Descriptor, entry: CommittedEntry): boolean;
  onMerge(group: GroupId, merge: AppliedMerge): void;
  onWritesApplied(group: GroupId, batches: readonly WriteBatch[], revisionBefore: number): void;
  /** A hold, freeze or release entry was applied. */
  onMergeStep(group: GroupId): void;
  /** A membership change was applied. `before` lists the previous members. */
  onConfigApplied(group: GroupId, before: readonly Member[]): void;
  /** A consistency-check digest was computed at `index`. */
  onDigest(group: GroupId, index: LogIndex, digest: string): void;
  /** The intact entry at `index` could not be applied, and may be half applied in memory. */
  onApplyFailed(group: GroupId, index: LogIndex, error: unknown): void;
  onFatal(group: GroupId, error: unknown): void;
}

/** The services that all replicas on a node share. */
export interface ReplicaContext extends RaftStoreOptions {
  readonly clusterClock: ClusterClock;
  readonly ticker: Ticker;
  readonly scheduler: Scheduler;
  readonly outbox: Outbox;
  readonly health: NodeHealth;
  readonly observer: ReplicaObserver;
}

/** The disk space of a follower, or of the followers that a shard needs for a quorum. */
export interface FollowerSpace {
  /** Whether it is below the reserve. */
  readonly isLow: boolean;
  /** The disk space that a write may take, in bytes. */
  readonly spareBytes: number;
}

/** `Replica`, as seen by its own parts, which cannot import it. The members are documented there. */
export interface ReplicaHandle {
  readonly group: GroupId;
  readonly raft: Raft;
  readonly stateMachine: StateMachine | null;
  readonly descriptor: Descriptor;
  readonly applied: LogIndex;
  readonly isLeader: boolean;
  readonly stopped: boolean;
  readonly unavailable: boolean;
  lockWaits: number;
  readonly throttle: { quotaBytes: number } | null;
  readonly isDiskLow: boolean;
  readonly spareDiskBytes: number;
  diskFullRefusal(): ShardResult;
  nodeForReplica(replica: ReplicaId): NodeId | null;
  sendSnapshot(to: ReplicaId): void;
  wake(): void;
  wakeIfNeeded(): void;
  compact(): void;
  fail(error: unknown): void;
}
