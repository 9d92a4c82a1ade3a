/**
 * The interface between a node and its peers. Implementations must pass the suite in
 * test/rpc/transport/conformance.
 */

import type { Message } from '../../raft/types.js';
import type { GroupId, LogIndex, NodeId, ReplicaId, Term } from '../../shard/ids.js';

/** A Raft message addressed to a group on another node. */
export interface PeerMessage {
  readonly group: GroupId;
  readonly message: Message;
  /** One payload per entry of an append. Empty for other messages. */
  readonly payloads: readonly Uint8Array[];
}

/** A node-level heartbeat, carrying liveness, clock readings and leadership. */
export interface NodeHeartbeat {
  readonly node: NodeId;
  /** The sender's wall clock minus the cluster's wall-clock offset. */
  readonly wallMs: number;
  /** The sender's cluster time, or 0 if it is not synchronized yet. */
  readonly clusterMs: number;
  /** The sender must not lead: it is stopping or isolated, or its disk is stalled or nearly full. */
  readonly ineligible?: true;
  /** The sender is much slower than its peers, so it leads only as a last resort. */
  readonly slow?: true;
  /** The sender is below its disk reserve. */
  readonly diskLow?: true;
  /** The disk space that writes may take on the sender. Default: unlimited. */
  readonly spareDiskBytes?: number;
  /** The groups whose replica on the sender is behind in applying its log. Absent if there are none. */
  readonly behindGroups?: GroupId[];
  /** All groups the sender leads, or null if unchanged since the last heartbeat. */
  readonly ledGroups:
    | readonly { readonly group: GroupId; readonly term: Term; readonly replica: ReplicaId }[]
    | null;
}

/**
 * Responds to a call. The short `fallback` is sent instead if `body` exceeds the transport limits.
 */
export type Respond = (body: Uint8Array, fallback?: Uint8Array) => void;

/** Identifies one run of a node's process. */
export interface PeerProcess {
  /** Random ID generated at process start. */
  readonly bootId: string;
  /** Persisted, and incremented each time a process starts on this data directory. */
  readonly bootCount: number;
  readonly diskId: string;
  /** The cluster versions that the process accepts. */
  readonly versions: { readonly min: number; readonly max: number };
}

/** The identity a node presents to its peers. */
export interface Identity extends PeerProcess {
  readonly clusterId: string;
  /**
   * Applied index of this node's cluster metadata, or 0 if that metadata does not list its disk
   * yet. Re-read for each handshake.
   */
  readonly metadataAt: number;
  /** Recent previous boot IDs, newest first. */
  readonly earlierBoots: readonly string[];
  /** For each of `earlierBoots`, the last WAL frame that the next start found, or 0 if unknown. */
  readonly earlierBootEnds: readonly number[];
}

/** A peer's hello, after its cluster ID, node ID and versions have been validated. */
export interface PeerHello extends Identity {
  readonly node: NodeId;
  /** The peer's advertised `host:port`. */
  readonly advertise: string;
  /** The peer dialed this node, and proved neither a certificate nor the secret. */
  readonly isUnauthenticated?: boolean;
}

export type RefusalReason =
  | 'wrong-cluster'
  /** The address belongs to a different node than the one dialed. */
  | 'wrong-node'
  | 'unknown-node'
  | 'removed-node'
  | 'wrong-disk'
  /** The boot does not follow the last one seen, so the data directory is a stale copy. */
  | 'old-boot'
  /** Another copy of the data directory is connected, and neither is known to be stale. */
  | 'already-connected'
  | 'no-common-version'
  /** Superseded by a later dial attempt from the same process. */
  | 'old-link';

/** Receives transport events. Messages are delivered in order per peer and stream. */
export interface TransportHandler {
  /** `from` has been checked by the handshake. */
  onMessages(from: NodeId, messages: readonly PeerMessage[]): void;
  onHeartbeat(from: NodeId, heartbeat: NodeHeartbeat): void;
  /** Returns the local `Log.syncedFrame`, which accompanies all Raft messages and heartbeats. */
  syncedFrame?(): number;
  /** Reports the peer's `syncedFrame`, before the messages that came with it. */
  onSyncedFrame?(from: NodeId, frame: number): void;
  /** The peer is connected in both directions. `process` changes when it has restarted. */
  onPeerUp(peer: NodeId, process: PeerProcess): void;
  onPeerDown(peer: NodeId): void;
  /**
   * The peer refused the handshake. `mutual` is set if this node would refuse it for the same
   * reason.
   */
  onRefused?(peer: NodeId, reason: string, mutual: boolean): void;
  /**
   * Appends for `group` were dropped because the queue to `peer` was full, so the leader should
   * fall back to probing. Called on flush, once per group.
   */
  onDropped?(peer: NodeId, group: GroupId): void;
  /** Handles a request from a peer. Call `respond` exactly once. */
  onCall(from: NodeId, method: number, body: Uint8Array, respond: Respond): void;
  /** Returns the sink for an incoming snapshot. Throw to refuse it. */
  onSnapshot(from: NodeId, header: SnapshotHeader): SnapshotSink;
}

export interface SnapshotHeader {
  readonly group: GroupId;
  readonly from: ReplicaId;
  readonly to: ReplicaId;
  readonly term: Term;
  readonly index: LogIndex;
  readonly indexTerm: Term;
  readonly formatVersion: number;
  readonly descriptor: Uint8Array;
  /** Estimated size of the data, or 0 if unknown. */
  readonly dataBytes: number;
  /** The sender's bytes on disk per byte of data. Absent if it does not compress. */
  readonly compressionRatio?: number;
}

export interface SnapshotSummary {
  readonly chunks: number;
  readonly records: number;
  readonly digest: number;
}

export interface SnapshotSink {
  /** Resolves when ready for the next chunk. Rejecting refuses the snapshot. */
  chunk(bytes: Uint8Array): Promise<void>;
  /** Called after the last chunk. Resolves once installed; rejecting refuses the snapshot. */
  finish(summary: SnapshotSummary): Promise<void>;
  abort(reason: string): void;
}

export interface Transport {
  /** The bound `host:port`. */
  readonly address: string;
  /** Whether a snapshot, a large call or a backlog of appends is in flight, which may saturate this node's link. */
  readonly hasBulkTransfer: boolean;
  /** Queues a message for the next `flush`. Drops it if the peer is down or the queue is full. */
  send(to: NodeId, message: PeerMessage): void;
  heartbeat(to: NodeId, heartbeat: NodeHeartbeat): void;
  /** Sends queued messages, batched per peer and stream. */
  flush(): void;
  /**
   * Sends a request to a peer. Rejects with a `CallError`, whose `outcome` says whether it may have
   * arrived.
   *
   * A request is delivered at most once, and is never sent again after a reconnect. It may arrive after it
   * has failed with an unknown outcome. The router depends on this: an answered try of a write may have left
   * no deduplication record, so a copy of that try would run again.
   */
  call(to: NodeId, method: number, body: Uint8Array, timeoutMs: number): Promise<Uint8Array>;
  /**
   * Callback form of `call` for the hot path. `done` runs exactly once, synchronously if the
   * request cannot be queued. The response body is a view of the received message.
   */
  request(
    to: NodeId,
    method: number,
    body: Uint8Array,
    timeoutMs: number,
    done: CallCallback,
  ): void;
  /** Streams a rate-limited snapshot and resolves once the receiver has installed it. */
  sendSnapshot(
    to: NodeId,
    header: SnapshotHeader,
    chunks: AsyncIterable<Uint8Array>,
    summary: () => SnapshotSummary,
  ): Promise<void>;
  /** Replaces the set of peers to stay connected to. Values are `host:port` addresses. */
  setPeers(peers: ReadonlyMap<NodeId, string>): void;
  connected(peer: NodeId): boolean;
  close(): Promise<void>;
}

export type CallCallback = (error: CallError | null, body: Uint8Array) => void;

/**
 * `not-sent`: the peer definitely did not receive the request. `unknown`: it may have executed it.
 */
export type CallOutcome = 'not-sent' | 'unknown';

/** A request to a peer failed without a response. */
export class CallError extends Error {
  override readonly name = 'CallError';
  readonly outcome: CallOutcome;

  constructor(outcome: CallOutcome, message: string) {
    super(message);
    this.outcome = outcome;
  }
}

/**
 * A snapshot transfer failed. `not-sent`: it never started. `refused`: the receiver rejected it, so
 * an immediate retry is pointless. `lost`: the stream broke or stalled, and the snapshot may or may
 * not be installed.
 */
export class SnapshotError extends Error {
  override readonly name = 'SnapshotError';
  readonly outcome: 'not-sent' | 'refused' | 'lost';

  constructor(outcome: 'not-sent' | 'refused' | 'lost', message: string) {
    super(message);
    this.outcome = outcome;
  }
}
