/** Configuration and external dependencies of the RaftStore. */

import type { Clock } from '../common/clock.js';
import type { Budget } from '../kv/handler/budget.js';
import type { StateMachine } from '../kv/state-machine.js';
import type { LogOffer, TraceEvent } from '../raft/types.js';
import type { Transport } from '../rpc/transport/transport.js';
import type { GroupId, LogIndex, NodeId, ReplicaId, Term } from '../shard/ids.js';
import type { NodeState } from '../storage/store/node-state.js';
import type { ShardState } from '../storage/store/types.js';
import type { Log } from '../storage/wal/log.js';

export interface ReplicaLimits {
  /** The work that a command may do on the event loop. Default: `SHORT_BUDGET`. */
  readonly budget?: Budget;
  readonly maxBatchCommands: number;
  readonly maxBatchBytes: number;
  /** Uncommitted entries per group before writes queue. `PipelineWindow` raises it on slow links. */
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

/** Times in milliseconds, sizes in bytes. */
export interface RaftStoreLimits extends ReplicaLimits {
  readonly tickMs: number;
  readonly heartbeatMs: number;
  readonly electionMs: number;
  readonly quiesceMs: number;
  readonly maxAppendBytes: number;
  readonly maxInflightMessages: number;
  readonly maxInflightBytes: number;
  readonly maxUncommittedBytes: number;
  /** The most log to retain for a lagging follower, and for all of them together. */
  readonly logBytesPerGroup: number;
  readonly snapshotLogBytes: number;
  /** The most entries to retain for all lagging followers together. */
  readonly maxHeldEntries: number;
  readonly digestIntervalMs: number;
  /** Combined rate limit for all snapshots sent to learners. */
  readonly jobBytesPerSecond: number;
}

export interface DigestReport {
  readonly group: GroupId;
  readonly replica: ReplicaId;
  readonly index: LogIndex;
  readonly digest: string;
}

/** Identifies a replica cluster-wide. Replica IDs are unique only within a group. */
export interface ReplicaRef {
  readonly group: GroupId;
  readonly replica: ReplicaId;
}

/** The last entry of a group that a node has applied. */
export interface AppliedGroup {
  readonly group: GroupId;
  readonly index: LogIndex;
  readonly term: Term;
}

export interface LogRequest {
  readonly group: GroupId;
  readonly after: LogIndex;
}

export interface FetchedLog {
  readonly replica: ReplicaId;
  readonly offer: LogOffer;
  /** The bytes of the offered entries. */
  readonly payloads: readonly Uint8Array[];
  /** Whether the replica is quarantined, and its node would install a snapshot. */
  readonly needsSnapshot: boolean;
}

/**
 * Best-effort RPCs to other nodes' RaftStores; their senders retry on their own timers. A query
 * resolves with undefined if it gets no response.
 */
export interface PeerRpc {
  reportDigest(to: NodeId, report: DigestReport): void;
  /** Quarantines a replica whose digest differs from the majority's. */
  quarantine(to: NodeId, request: ReplicaRef & { reason: string }): void;
  /** Asks the leader to send the replica a snapshot. */
  requestSnapshot(to: NodeId, replica: ReplicaRef): void;
  /** Tells a node that its replica was removed from the group. */
  notifyRemoved(to: NodeId, replica: ReplicaRef): void;
  /** Asks which of these local replicas are no longer members. */
  queryRemoved(to: NodeId, replicas: readonly ReplicaRef[]): Promise<ReplicaRef[] | undefined>;
  /** Asks for a node's applied positions, which are lower bounds on the commit indexes. */
  queryApplied(to: NodeId, groups: readonly GroupId[]): Promise<AppliedGroup[] | undefined>;
  /** Asks a replica that may not lead for a part of its log. */
  fetchLog(
    to: NodeId,
    request: LogRequest,
    timeoutMs: number,
  ): Promise<FetchedLog | null | undefined>;
}

export interface RaftStoreOptions {
  readonly node: NodeId;
  readonly clock: Clock;
  readonly wal: Log;
  readonly store: NodeState;
  /** Set if `store` is an empty, volatile stand-in for a damaged one. It must receive no snapshot. */
  readonly isLogOnly?: boolean;
  readonly transport: Pick<
    Transport,
    'send' | 'heartbeat' | 'flush' | 'sendSnapshot' | 'connected' | 'hasBulkTransfer'
  >;
  readonly peers: PeerRpc;
  readonly limits: RaftStoreLimits;
  /** Per group, the highest replica ID this node may have had on a lost disk. Acts as a tombstone. */
  readonly lostReplicas?: ReadonlyMap<GroupId, ReplicaId>;
  /** Seeds the election timeouts. */
  readonly seed: number;
  /**
   * Measures the bytes that can be written before disk space becomes critical or, if `shrinks` is
   * set, before the disk is too full to reclaim space.
   */
  readonly headroomBytes: (shrinks: boolean) => Promise<number>;
  /** Free disk space above the reserve, as of the last periodic check. */
  readonly freeDiskBytes: () => number;
  /** The highest version that every node in the cluster supports. */
  readonly clusterVersion: () => number;
  /** Whether the settings let this node's leaders rely on leases. May change at any time. */
  readonly usesLeases: () => boolean;
  /** The replicated difference between Unix time and cluster time. */
  readonly wallOffsetMs: () => number;
  /** The current `notify-keyspace-events` mask. */
  readonly keyspaceEvents: () => number;
  /** Opens the state machine on a replica's stored data. */
  readonly openStateMachine: (group: GroupId, store: ShardState) => Promise<StateMachine>;
  /** Lets the node wrap the state machine of a split child, which bypasses `openStateMachine`. */
  readonly wrapChildStateMachine: (group: GroupId, stateMachine: StateMachine) => StateMachine;
  readonly logEvent: (message: string, fields?: Record<string, unknown>) => void;
  readonly logError: (message: string, fields: Record<string, unknown>) => void;
  /** Receives trace events from every group's Raft core. */
  readonly trace?: (group: GroupId, event: TraceEvent) => void;
  /** Reports an unrecoverable error. The node must shut down. */
  readonly onFatal: (error: unknown, group?: GroupId) => void;
}
