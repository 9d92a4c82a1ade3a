/** A replica's request types and its dependencies on the node. */

import type { RouteResult } from '../../common/forward.js';
import type {
  Epoch,
  EpochMs,
  GroupId,
  LogIndex,
  MonoMs,
  NodeId,
  ReplicaId,
} from '../../common/ids.js';
import type { Command, ReadConsistency, ShardWrite } from '../../common/request.js';
import type { Descriptor, Member } from '../../common/shard/descriptor.js';
import type { AppliedMerge } from '../../common/shard/merge.js';
import type { AppliedSplit, CommittedEntry, StateMachine } from '../../kv/types.js';
import type { EntryId, Message, Raft, SoftState } from '../../raft/types.js';
import type { LogEntry, LogRecord } from '../../storage/wal/log.js';

/** The result of a request to a local replica. */
export type ShardResult = Exclude<RouteResult, { readonly kind: 'unreachable' }>;

export type ResultCallback = (result: ShardResult) => void;

export interface PendingWrite {
  readonly write: ShardWrite;
  readonly deadline: MonoMs;
  readonly done: ResultCallback;
}

export interface PendingRead {
  readonly command: Command;
  readonly mode: ReadConsistency;
  /** For whole-shard commands: the read fails with `moved` if the shard's range epoch differs. */
  readonly rangeEpoch?: Epoch;
  readonly deadline: MonoMs;
  /** An earlier deadline for queueing, which leaves time to try another replica. */
  readonly waitUntil?: MonoMs;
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
  | { readonly kind: 'not-leader' | 'dropped' | 'late' };

/** Paces ReadIndex rounds across all groups on the node. */
export interface ReadPacer {
  /** If this returns false, the group is woken later. */
  canStartRound(group: GroupId): boolean;
  /** Registers a round and returns the batch number to pass to `endRound`. */
  startRound(reads: number): number;
  endRound(batch: number): void;
}

/** The host's side of a replica: one turn for all groups, one log, one transport. */
export interface ReplicaHost {
  monotonic(): MonoMs;
  clusterNow(): EpochMs;
  /** What the time may turn out to be: from here a time to live counts. */
  clusterLatest(): EpochMs;
  /** An entry applied here carries this time: the cluster clock is never behind it. */
  atLeast(time: EpochMs): void;
  /** What every node of the cluster speaks. */
  clusterVersion(): number;
  /** False until enough clocks were heard: nothing is stamped before. */
  clockTrusted(): boolean;
  /** The replica has something to do at the end of this turn. */
  wake(group: GroupId): void;
  /** A group that may have rested does so no longer: ticks come at their full rate again. */
  stir(): void;
  /** Every tick that is due was given; after a pause of the process it comes later. */
  onTime(): boolean;
  /** Free disk space is below the reserve: what makes data grow is refused. */
  spaceLow(): boolean;
  readonly readPace: ReadPacer;
  /** True while a frame is being written and little has gathered: proposals had better wait. */
  logBusy(): boolean;
  /** Up to where the log has let go of the group's entries. */
  logFloor(group: GroupId): EntryId | null;
  write(records: readonly LogRecord[], sync: boolean, onDurable: () => void): void;
  send(group: GroupId, to: NodeId, message: Message, payloads: readonly Uint8Array[]): void;
  onSoftState(group: GroupId, soft: SoftState): void;
  /** Whether this node leads anything now. */
  mayLead(): boolean;
  /** The entry splits a shard: what the node must have done before it is applied. */
  beforeSplit(parent: Descriptor, entry: CommittedEntry): Promise<void> | undefined;
  onSplit(group: GroupId, split: AppliedSplit): void;
  /** The entry takes a neighbour over that does not stand at its freeze here yet. */
  mustWait(target: Descriptor, entry: CommittedEntry): boolean;
  onMerge(group: GroupId, merge: AppliedMerge): void;
  /** A merge has bound the shard, or let it go. */
  onPact(group: GroupId): void;
  /** Keys that were due are gone. */
  onExpired(group: GroupId): void;
  /** A change of members is applied; `before`: who they were. */
  onMembers(group: GroupId, before: readonly Member[]): void;
  /** A follower needs this replica's state, streamed. */
  sendSnapshot(group: GroupId, to: ReplicaId): void;
  /** This replica's digest at an index, for the leader. */
  onDigest(group: GroupId, index: LogIndex, digest: string): void;
  onFatal(group: GroupId, error: unknown): void;
}

export interface ReplicaLimits {
  readonly maxBatchCommands: number;
  readonly maxBatchBytes: number;
  /** Uncommitted entries per group above which writes queue for the next batch. */
  readonly maxEntriesInFlight: number;
  readonly maxWaitingRequests: number;
  readonly maxWaitingBytes: number;
  readonly maxReadRounds: number;
  /** Memory limit for unapplied entries. The excess is read back from the WAL. */
  readonly maxUnappliedBytes: number;
  /** Apply yields to the event loop after this many commands or `runMs` milliseconds. */
  readonly runCommands: number;
  readonly runMs: number;
}

export interface ReplicaDeps {
  readonly group: GroupId;
  readonly self: ReplicaId;
  readonly raft: Raft;
  /** Null for a replica that is waiting for a snapshot. */
  readonly machine: StateMachine | null;
  readonly host: ReplicaHost;
  readonly limits: ReplicaLimits;
  readonly readLog: ReadLog;
  readonly recentLog: RecentLog;
  readonly saturated: () => boolean;
}

/** Reads entries from the WAL. Returns null if any were compacted. */
export type ReadLog = (
  from: LogIndex,
  to: LogIndex,
  maxBytes: number,
) => Promise<readonly LogEntry[] | null>;

/** Reads entries from the WAL's in-memory cache. Returns null if any are missing. */
export type RecentLog = (
  from: LogIndex,
  to: LogIndex,
  maxBytes: number,
) => readonly LogEntry[] | null;
