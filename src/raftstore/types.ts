/** What a host is built from, and what it asks of the node around it. */
import type { Clock } from '../common/clock.js';
import type { GroupId, LogIndex, NodeId, ReplicaId, Term } from '../common/ids.js';
import type { StateMachine } from '../kv/types.js';
import type { TraceEvent } from '../raft/types.js';
import type { Transport } from '../rpc/transport/transport.js';
import type { NodeState, ShardState } from '../storage/store/types.js';
import type { Log } from '../storage/wal/log.js';
import type { ReplicaLimits } from './replica/types.js';

/** Times in milliseconds, sizes in bytes. */
export interface HostLimits extends ReplicaLimits {
  readonly tickMs: number;
  readonly heartbeatMs: number;
  readonly electionMs: number;
  readonly leaseReads: boolean;
  readonly quiesceMs: number;
  readonly maxAppendBytes: number;
  readonly maxInflightMessages: number;
  readonly maxInflightBytes: number;
  readonly maxUncommittedBytes: number;
  readonly digestEveryMs: number;
  /** Of all copies to new replicas together. */
  readonly jobBytesPerSecond: number;
}

/** Free disk space: `low`, this node takes no more data; `critical`, and no appends either. */
export type SpaceLevel = 'ok' | 'low' | 'critical';

export interface DigestReport {
  readonly group: GroupId;
  readonly replica: ReplicaId;
  readonly index: LogIndex;
  readonly digest: string;
}

/** A replica by its full name: its number alone says nothing. */
export interface ReplicaName {
  readonly group: GroupId;
  readonly replica: ReplicaId;
}

/** Up to where a node has applied a group. */
export interface AppliedGroup {
  readonly group: GroupId;
  readonly index: LogIndex;
  readonly term: Term;
}

/**
 * Calls between hosts, carried by the node over the transport's call stream; none waits, and what
 * is asked may stay without an answer.
 */
export interface HostPeers {
  reportDigest(to: NodeId, report: DigestReport): void;
  /** The replica differs from the majority: it must stop answering and be rebuilt. */
  fence(to: NodeId, group: GroupId, replica: ReplicaId, reason: string): void;
  /** A fenced replica asks the leader for its state. */
  requestSnapshot(to: NodeId, group: GroupId, replica: ReplicaId): void;
  /** That replica is no member any more, and may go. */
  tellGone(to: NodeId, replica: ReplicaName): void;
  /** Are these replicas of the asking node members still? `onGone`: that one is none any more. */
  askGone(
    to: NodeId,
    replicas: readonly ReplicaName[],
    onGone: (replica: ReplicaName) => void,
  ): void;
  /** How far has that node applied these groups? So far they are committed. */
  askApplied(
    to: NodeId,
    groups: readonly GroupId[],
    onApplied: (applied: AppliedGroup) => void,
  ): void;
}

export interface HostParts {
  readonly node: NodeId;
  readonly clock: Clock;
  readonly log: Log;
  readonly state: NodeState;
  readonly transport: Transport;
  readonly peers: HostPeers;
  readonly limits: HostLimits;
  /** The newest replica of each group that this node may have had on a disk it has lost. */
  readonly former?: ReadonlyMap<GroupId, ReplicaId>;
  /** Seeds the election timeouts. */
  readonly seed: number;
  /** See RoomParts. */
  readonly spareBytes: (shrinks: boolean) => Promise<number>;
  /** What every node of the cluster speaks. */
  readonly clusterVersion: () => number;
  /** Opens the deterministic machine on a replica's rows. */
  readonly openMachine: (group: GroupId, state: ShardState) => Promise<StateMachine>;
  /** One that a split has made, as the host shall see it. */
  readonly bornMachine: (group: GroupId, machine: StateMachine) => StateMachine;
  readonly say: (line: string, fields?: Record<string, unknown>) => void;
  /** Looks on at every group's core. */
  readonly trace?: (group: GroupId, event: TraceEvent) => void;
  /** The node must end: what failed can no longer be trusted. */
  readonly onFatal: (error: unknown) => void;
}
