/**
 * A simulated node's peer transport: the real queues and codecs over the simulated network. It also
 * models dialing, handshakes, backoff and disconnects, which are common sources of bugs.
 */
import type { NodeId } from '../../../src/common/ids.js';
import type { SnapshotTotals } from '../../../src/rpc/codec/snapshot-codec.js';
import { type CallCallback, NO_BODY } from '../../../src/rpc/transport/call-queue.js';
import { CallError, SnapshotError } from '../../../src/rpc/transport/errors.js';
import type { GrpcTransport } from '../../../src/rpc/transport/grpc-transport.js';
import { type EnvelopeSink, PeerQueues } from '../../../src/rpc/transport/peer-queues.js';
import type {
  NodeHeartbeat,
  PeerMessage,
  SnapshotHeader,
} from '../../../src/rpc/transport/transport.js';
import type { GrpcTransportOptions, PeerHello } from '../../../src/rpc/transport/types.js';
import type { Process } from '../world/process.js';
import { Link } from './link.js';
import type { Network } from './network.js';
import { streamSnapshot } from './snapshot-stream.js';

interface PeerState {
  readonly lanes: PeerQueues;
  link: Link | null;
  dialing: boolean;
  failures: number;
}

export class SimTransport implements GrpcTransport {
  readonly self: NodeId;
  readonly address: string;
  readonly network: Network;
  readonly process: Process;
  readonly options: GrpcTransportOptions;
  readonly #peers = new Map<NodeId, PeerState>();
  #listed: ReadonlySet<NodeId> = new Set();
  #flushScheduled = false;
  #sweeping = false;
  #closed = false;

  constructor(network: Network, process: Process, options: GrpcTransportOptions) {
    this.network = network;
    this.process = process;
    this.options = options;
    this.self = options.self;
    this.address = `sim-${options.self}:1`;
    network.add(this);
  }

  // Transport interface.

  send(to: NodeId, message: PeerMessage): void {
    if (this.process.tryEffect()) this.#peers.get(to)?.lanes.send(message);
  }

  heartbeat(to: NodeId, beat: NodeHeartbeat): void {
    this.#peers.get(to)?.lanes.heartbeat(beat);
  }

  flush(): void {
    for (const { lanes } of this.#peers.values()) lanes.flush();
  }

  request(
    to: NodeId,
    method: number,
    body: Uint8Array,
    timeoutMs: number,
    done: CallCallback,
  ): void {
    const lanes = this.#peers.get(to)?.lanes;
    if (lanes !== undefined) lanes.request(method, body, timeoutMs, done);
    else done(new CallError('not-sent', `node ${to} is not a peer of this node`), NO_BODY);
  }

  call(to: NodeId, method: number, body: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    return new Promise((resolve, reject) => {
      this.request(to, method, body, timeoutMs, (error, response) =>
        error === null ? resolve(response) : reject(error),
      );
    });
  }

  sendSnapshot(
    to: NodeId,
    header: SnapshotHeader,
    chunks: AsyncIterable<Uint8Array>,
    summary: () => SnapshotTotals,
  ): Promise<void> {
    const link = this.linkTo(to);
    if (link === null) {
      return Promise.reject(new SnapshotError('not-sent', `node ${to} is not connected`));
    }
    return streamSnapshot(this, link, header, chunks, summary);
  }

  setPeers(peers: ReadonlyMap<NodeId, string>): void {
    const before = this.#listed;
    this.#listed = new Set([...peers.keys()].filter((node) => node !== this.self));
    for (const node of before) {
      if (this.#listed.has(node)) continue;
      this.disconnect(node, 'removed');
      this.#peers.delete(node);
    }
    for (const node of this.#listed) this.#scheduleDial(node, 0);
  }

  connected(peer: NodeId): boolean {
    return this.linkTo(peer) !== null;
  }

  async close(): Promise<void> {
    if (this.#closed) return;
    this.end(true);
    for (const node of this.#peers.keys()) this.disconnect(node, 'closed');
  }

  /** Called when the process exits. `socketsClosed` is false after a power cut. */
  end(socketsClosed: boolean): void {
    this.#closed = true;
    this.network.remove(this, socketsClosed);
  }

  // Connections.

  linkTo(node: NodeId): Link | null {
    return this.#peers.get(node)?.link ?? null;
  }

  lanesTo(node: NodeId): PeerQueues | null {
    return this.#peers.get(node)?.lanes ?? null;
  }

  get hello(): PeerHello {
    return { ...this.options.identity, node: this.self, advertise: this.address };
  }

  #scheduleDial(node: NodeId, ms: number): void {
    const peer = this.#peerState(node);
    if (peer.dialing || peer.link !== null || this.#closed) return;
    peer.dialing = true;
    this.process.schedule(ms, 'dial', () => {
      peer.dialing = false;
      // A peer that was removed and added again has new state and its own dial.
      const isObsolete = this.#closed || !this.#listed.has(node) || this.#peers.get(node) !== peer;
      if (!isObsolete && peer.link === null) this.#dial(node, peer);
    });
  }

  /** Performs the handshake round trip. */
  #dial(node: NodeId, peer: PeerState): void {
    const { network, process } = this;
    const other = network.find(node);
    if (other === undefined || !other.process.alive || !network.isReachable(this.self, node)) {
      this.#redial(node, peer);
      return;
    }
    peer.dialing = true;
    const respond = (then: () => void): void => {
      process.schedule(network.latency(node, this.self), 'welcome', () => {
        peer.dialing = false;
        then();
      });
    };
    other.process.schedule(network.latency(this.self, node), 'hello', () => {
      const refused = other.options.checkPeer(this.hello);
      if (refused !== null) respond(() => this.#onRejectedByPeer(node, peer, refused, other.hello));
      else respond(() => this.#onAccepted(node, peer, other));
    });
    // A paused or dead peer never responds.
    process.schedule(this.options.limits.handshakeTimeoutMs, 'handshake timeout', () => {
      if (!peer.dialing) return;
      peer.dialing = false;
      this.#redial(node, peer);
    });
  }

  #redial(node: NodeId, peer: PeerState): void {
    const { backoffMinMs, backoffMaxMs } = this.options.limits;
    const maxMs = Math.min(backoffMaxMs, backoffMinMs * 2 ** Math.min(peer.failures++, 8));
    this.#scheduleDial(node, backoffMinMs + this.network.rng.below(maxMs));
  }

  #onRejectedByPeer(node: NodeId, peer: PeerState, reason: string, refuser: PeerHello): void {
    const mutual = reason === 'old-boot' && this.options.checkPeer(refuser) === reason;
    this.options.handler.onRefused?.(node, reason, mutual);
    this.#backOffAfterRejection(node, peer);
  }

  /** Backs off after either side rejected the handshake. */
  #backOffAfterRejection(node: NodeId, peer: PeerState): void {
    this.network.coverage.hit('network: handshake rejected');
    const { refusedBackoffMs } = this.options.limits;
    peer.failures++;
    this.#scheduleDial(node, refusedBackoffMs / 2 + this.network.rng.below(refusedBackoffMs));
  }

  #onAccepted(node: NodeId, peer: PeerState, other: SimTransport): void {
    const { network } = this;
    if (peer.link !== null || this.#closed || this.#peers.get(node) !== peer) return;
    if (network.find(node) !== other || !other.process.alive) {
      this.#redial(node, peer);
      return;
    }
    if (this.options.checkPeer(other.hello) !== null) {
      this.#backOffAfterRejection(node, peer);
      return;
    }
    // The peer may still have a half-open connection.
    other.disconnect(this.self, 'replaced by a newer connection');
    peer.failures = 0;
    const link = new Link(this, other);
    network.coverage.hit('network: connected');
    this.connect(link);
    other.connect(link);
  }

  connect(link: Link): void {
    const other = link.otherEnd(this);
    const peer = this.#peerState(other.self);
    peer.link = link;
    peer.lanes.connect(this.#frameSink(link));
    this.process.schedule(0, 'peer up', () => {
      if (peer.link === link) {
        this.options.handler.onPeerUp(other.self, other.options.identity);
      }
    });
  }

  #frameSink(link: Link): EnvelopeSink {
    return {
      isWritable: () => true,
      control: (frame) => link.control(this, frame),
      appends: (frame) => link.appends(this, frame),
      calls: (frame) => link.calls(this, frame),
    };
  }

  disconnect(node: NodeId, reason: string): void {
    const peer = this.#peers.get(node);
    if (peer === undefined || peer.link === null) return;
    const { link } = peer;
    peer.link = null;
    link.end(reason);
    peer.lanes.disconnect(reason);
    this.options.handler.onPeerDown(node);
    this.#scheduleDial(node, this.network.rng.below(this.options.limits.backoffMinMs));
    // Send a reset, which arrives only if the wire is not cut.
    const other = link.otherEnd(this);
    if (other.linkTo(this.self) !== link) return;
    this.network.transmit(this.self, node, 'control', () => {
      if (other.linkTo(this.self) === link && other.process.alive) {
        other.process.schedule(0, 'reset', () => {
          if (other.linkTo(this.self) === link) other.disconnect(this.self, 'reset by its peer');
        });
      }
    });
  }

  #peerState(node: NodeId): PeerState {
    const peer = this.#peers.get(node);
    if (peer !== undefined) return peer;
    const lanes = new PeerQueues(node, this.options, {
      scheduleFlush: () => this.#scheduleFlush(),
      scheduleSweep: () => this.#scheduleSweep(),
      // Unused: snapshots are streamed directly to the receiver's handler.
      onOffer: () => undefined,
      onViolation: (reason) => {
        throw new Error(`node ${node} violated the peer protocol: ${reason}`);
      },
    });
    const created = { lanes, link: null, dialing: false, failures: 0 };
    this.#peers.set(node, created);
    return created;
  }

  #scheduleFlush(): void {
    if (this.#flushScheduled) return;
    this.#flushScheduled = true;
    this.process.defer(() => {
      this.#flushScheduled = false;
      this.flush();
    });
  }

  #scheduleSweep(): void {
    if (this.#sweeping) return;
    this.#sweeping = true;
    this.process.after(this.options.limits.callSweepMs, () => {
      this.#sweeping = false;
      let waiting = 0;
      for (const { lanes } of this.#peers.values()) {
        lanes.sweep();
        waiting += lanes.pendingCalls;
      }
      if (waiting > 0 && !this.#closed) this.#scheduleSweep();
    });
  }
}
