/**
 * What a replica (and the host of many) needs from outside: the shared log and the peers. Types
 * only; adapters live in log/ and transport/ and pass the suites in test/conformance.
 */
import type { GroupId, LogIndex, NodeId, ReplicaId, Term } from '../../common/ids.js';
import type { Message } from '../../raft/types.js';

/** A Raft message on its way between nodes; an append carries the bytes of its entries. */
export interface PeerMessage {
  readonly group: GroupId;
  readonly message: Message;
  /** As many as the message has entries; empty on other kinds. */
  readonly payloads: readonly Uint8Array[];
}

/** What rides on every control envelope: proof of life, clock, and who leads what. */
export interface NodeBeat {
  readonly node: NodeId;
  /** The sender's wall clock, for the cluster clock. */
  readonly wallMs: number;
  /** The sender's cluster clock; 0 while it does not trust it. */
  readonly clusterMs: number;
  /** Its disk hangs or is nearly full: it must not be given leadership. */
  readonly unfit?: true;
  /** Groups led by the sender with their terms; sent whole when it changed, else null. */
  readonly leads:
    | readonly { readonly group: GroupId; readonly term: Term; readonly replica: ReplicaId }[]
    | null;
}

/** Gives the answer to a call; one that finds no room on its way is `otherwise`, a short one. */
export type AnswerCall = (body: Uint8Array, otherwise?: Uint8Array) => void;

/** A process of a peer, as it has introduced itself. */
export interface PeerProcess {
  /** Random, of this process. */
  readonly bootId: string;
  /** One more with each start of the disk. */
  readonly bootCount: number;
  readonly diskId: string;
}

/** What transport tells the node it serves. Calls come in order per peer. */
export interface TransportHandler {
  /** `from` has been checked by the handshake. */
  onMessages(from: NodeId, messages: readonly PeerMessage[]): void;
  onBeat(from: NodeId, beat: NodeBeat): void;
  /** The peer is there (again), reached at its address; after a restart by another process. */
  onPeerUp(peer: NodeId, process: PeerProcess): void;
  onPeerDown(peer: NodeId): void;
  /**
   * The peer will not talk to this node, and says why (a reason of its handshake). `mutual`: this
   * node finds the same of the peer.
   */
  onRefused?(peer: NodeId, reason: string, mutual: boolean): void;
  /**
   * The queue to `peer` was full and dropped appends of `group`, the newest first: its progress
   * goes back to probing. Called at the end of the turn, once per group.
   */
  onDropped?(peer: NodeId, group: GroupId): void;
  /** A request of another node; `answer` is called once, its bytes are sent back. */
  onCall(from: NodeId, method: number, body: Uint8Array, answer: AnswerCall): void;
  /** A snapshot is coming in; returns the sink its chunks go to. */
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
  /** About as much data follows; 0: its sender does not know. */
  readonly dataBytes: number;
}

export interface SnapshotSummary {
  readonly chunks: number;
  readonly rows: number;
  readonly digest: number;
  /** For the receiving store; opaque here. */
  readonly removals: Uint8Array;
}

export interface SnapshotSink {
  /** Resolves when the next chunk may come. Rejects: the stream is refused. */
  chunk(bytes: Uint8Array): Promise<void>;
  /** All chunks came; `digest` covers them. Resolves when installed (or refused by rejection). */
  finish(summary: SnapshotSummary): Promise<void>;
  abort(reason: string): void;
}

/** What became of a request without an answer: `not-sent` surely never arrived. */
export interface CallFailure {
  readonly outcome: 'not-sent' | 'unknown';
}

export interface Transport {
  /** Queues for the next `flush`; drops by the rules of DESIGN section 2 when queues are full. */
  send(to: NodeId, message: PeerMessage): void;
  beat(to: NodeId, beat: NodeBeat): void;
  /** Ends the turn: one envelope per peer and stream goes out. */
  flush(): void;
  /**
   * Asks another node; rejects with `UNREACHABLE` when surely not delivered, else
   * `OUTCOME_UNKNOWN`.
   */
  call(to: NodeId, method: number, body: Uint8Array, timeoutMs: number): Promise<Uint8Array>;
  /**
   * `call` without a promise, for the hot path: `done` runs once, perhaps at once when the request
   * cannot be sent. The body of an answer is a view of a received message.
   */
  request(
    to: NodeId,
    method: number,
    body: Uint8Array,
    timeoutMs: number,
    done: (failure: CallFailure | null, body: Uint8Array) => void,
  ): void;
  /** Streams a snapshot, rate-limited, one chunk waiting for the one before. */
  sendSnapshot(
    to: NodeId,
    header: SnapshotHeader,
    chunks: AsyncIterable<Uint8Array>,
    summary: () => SnapshotSummary,
  ): Promise<void>;
  /** The peers to keep streams to, by address; replaces the list. */
  setPeers(peers: ReadonlyMap<NodeId, string>): void;
  connected(peer: NodeId): boolean;
  close(): Promise<void>;
}
