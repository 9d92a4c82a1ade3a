/**
 * A simulated node's peer transport: the real queues and codecs over the simulated network. It also
 * models dialing, handshakes, backoff and disconnects, which are common sources of bugs.
 */

import { EMPTY_BYTES } from '../../../src/common/bytes.js';
import {
  type AppendFrame,
  type CallFrame,
  type ControlFrame,
  decodeAppends,
  decodeCalls,
  decodeControl,
  encodeAppends,
  encodeCalls,
  encodeControl,
  type Received,
} from '../../../src/rpc/codec/peer-codec.js';
import { commonVersion } from '../../../src/rpc/transport/handshake.js';
import type { GrpcTransportOptions } from '../../../src/rpc/transport/options.js';
import { type EnvelopeSink, PeerQueues } from '../../../src/rpc/transport/peer-queues.js';
import type { Transport } from '../../../src/rpc/transport/transport.js';
import {
  type CallCallback,
  CallError,
  type NodeHeartbeat,
  type PeerHello,
  type PeerMessage,
  SnapshotError,
  type SnapshotHeader,
  type SnapshotSink,
  type SnapshotSummary,
} from '../../../src/rpc/transport/transport.js';
import type { NodeId } from '../../../src/shard/ids.js';
import type { Process } from '../world/process.js';
import type { Network, StreamKind, Wire } from './network.js';

interface PeerState {
  readonly lanes: PeerQueues;
  link: Link | null;
  dialing: boolean;
  failures: number;
}

export class SimTransport implements Transport {
  readonly self: NodeId;
  readonly address: string;
  readonly network: Network;
  readonly process: Process;
  readonly options: GrpcTransportOptions;
  /** Totals over all peers, without snapshots. */
  readonly sent = { messages: 0, bytes: 0 };
  readonly #peers = new Map<NodeId, PeerState>();
  #listed: ReadonlySet<NodeId> = new Set();
  #flushScheduled = false;
  #snapshots = 0;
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

  get hasBulkTransfer(): boolean {
    return (
      this.#snapshots > 0 || [...this.#peers.values()].some(({ lanes }) => lanes.hasBulkTransfer)
    );
  }

  send(to: NodeId, message: PeerMessage): void {
    if (this.process.tryEffect()) this.#peers.get(to)?.lanes.send(message);
  }

  heartbeat(to: NodeId, beat: NodeHeartbeat): void {
    this.#peers.get(to)?.lanes.pushNodeHeartbeat(beat);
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
    else done(new CallError('not-sent', `node ${to} is not a peer of this node`), EMPTY_BYTES);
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
    summary: () => SnapshotSummary,
  ): Promise<void> {
    const link = this.linkTo(to);
    if (link === null) {
      return Promise.reject(new SnapshotError('not-sent', `node ${to} is not connected`));
    }
    this.#snapshots++;
    return streamSnapshot(this, link, header, chunks, summary).finally(() => this.#snapshots--);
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
    if (
      !(other instanceof SimTransport) ||
      !other.process.alive ||
      !network.isReachable(this.self, node)
    ) {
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
      const refused = other.#checkHello(this.hello);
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

  #checkHello(hello: PeerHello): string | null {
    const isCompatible = commonVersion(this.hello.versions, hello.versions) !== null;
    return isCompatible ? this.options.checkPeer(hello) : 'no-common-version';
  }

  #redial(node: NodeId, peer: PeerState): void {
    const { backoffMinMs, backoffMaxMs } = this.options.limits;
    const maxMs = Math.min(backoffMaxMs, backoffMinMs * 2 ** Math.min(peer.failures++, 8));
    this.#scheduleDial(node, backoffMinMs + this.network.rng.below(maxMs));
  }

  #onRejectedByPeer(node: NodeId, peer: PeerState, reason: string, refuser: PeerHello): void {
    const mutual = reason === 'old-boot' && this.#checkHello(refuser) === reason;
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
    if (this.#checkHello(other.hello) !== null) {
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
      onSnapshotOffer: () => undefined,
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

/** The field of a `ReadItem` that asks for pages, as it appears in a call. */
const PAGE_REQUEST = Buffer.from('wanted');

type Frame = ControlFrame | AppendFrame | CallFrame;
type Lanes = NonNullable<ReturnType<SimTransport['lanesTo']>>;

/** Maximum extra delay of a reordered message. */
const MAX_REORDER_MS = 400;

/**
 * A connection between two nodes. Frames use the real codecs; individual messages may be lost,
 * duplicated or delayed.
 */
export class Link {
  readonly ends: readonly [SimTransport, SimTransport];
  readonly #onEnd: ((reason: string) => void)[] = [];
  #ended = false;

  constructor(a: SimTransport, b: SimTransport) {
    this.ends = [a, b];
  }

  get ended(): boolean {
    return this.#ended;
  }

  otherEnd(end: SimTransport): SimTransport {
    const [a, b] = this.ends;
    return a === end ? b : a;
  }

  onEnd(run: (reason: string) => void): void {
    this.#onEnd.push(run);
  }

  end(reason: string): void {
    if (this.#ended) return;
    this.#ended = true;
    for (const run of this.#onEnd) run(reason);
  }

  control(from: SimTransport, frame: ControlFrame): void {
    from.sent.messages += frame.messages.length + Number(frame.heartbeat !== null);
    const deliver = (lanes: Lanes, received: ControlFrame): void => lanes.onControl(received);
    this.#transmit(from, 'control', encodeControl(frame), decodeControl, (to, lanes, received) =>
      deliver(lanes, this.#applyFaults(from, to, received)),
    );
  }

  appends(from: SimTransport, frame: AppendFrame): void {
    from.sent.messages += frame.messages.length;
    this.#transmit(from, 'append', encodeAppends(frame), decodeAppends, (to, lanes, received) =>
      lanes.onAppend(this.#applyFaults(from, to, received)),
    );
  }

  calls(from: SimTransport, frame: CallFrame): void {
    from.sent.messages += frame.requests.length + frame.responses.length;
    const encoded = encodeCalls(frame);
    if (encoded.includes(PAGE_REQUEST)) from.network.coverage.hit('tree: pages fetched');
    this.#transmit(from, 'call', encoded, decodeCalls, (to, lanes, received) => {
      const wire = from.network.wire(from.self, to.self);
      const keep = (): boolean => !this.#shouldDrop(from, wire, 'call');
      // A call can be overtaken by its retry, but is never duplicated. See `Transport.call`.
      const isOnTime = (request: CallFrame['requests'][number]): boolean => {
        if (wire.reordering === 0 || !from.network.rng.permille(wire.reordering)) return true;
        from.network.coverage.hit('network: call delayed');
        to.process.schedule(from.network.rng.between(0, MAX_CALL_DELAY_MS), 'straggler', () => {
          if (to.linkTo(from.self) === this) lanes.onCall({ requests: [request], responses: [] });
        });
        return false;
      };
      lanes.onCall({
        requests: received.requests.filter(keep).filter(isOnTime),
        responses: received.responses.filter(keep),
      });
    });
  }

  #transmit<F extends Frame>(
    from: SimTransport,
    stream: StreamKind,
    bytes: Buffer,
    decode: (bytes: Uint8Array) => Received<F>,
    deliver: (to: SimTransport, lanes: Lanes, frame: F) => void,
  ): void {
    if (!from.process.alive) return;
    const to = this.otherEnd(from);
    from.sent.bytes += bytes.length;
    from.network.timeline.trace.bytes(bytes);
    from.network.transmit(
      from.self,
      to.self,
      stream,
      () => {
        to.process.receive(stream, () => {
          const lanes = to.lanesTo(from.self);
          // Frames in flight are lost when their connection closes.
          if (lanes === null || to.linkTo(from.self) !== this) return;
          const received = decode(bytes);
          if (received.kind === 'frame') deliver(to, lanes, received.frame);
          else throw new Error(`cannot decode a ${stream} frame`);
        });
      },
      bytes.length,
    );
  }

  /** Drops, duplicates or delays the frame's messages. */
  #applyFaults<F extends ControlFrame | AppendFrame>(
    from: SimTransport,
    to: SimTransport,
    frame: F,
  ): F {
    const { network } = from;
    const wire = network.wire(from.self, to.self);
    for (const { message } of frame.messages) network.coverage.hitKind('message', message.kind);
    if (wire.loss === 0 && wire.duplication === 0 && wire.reordering === 0) return frame;
    const messages = frame.messages.filter((message) => {
      if (this.#shouldDrop(from, wire, 'message')) return false;
      if (network.rng.permille(wire.duplication)) {
        network.coverage.hit('network: message duplicated');
        this.#deliverLate(from, to, message);
      }
      if (!network.rng.permille(wire.reordering)) return true;
      network.coverage.hit('network: message reordered');
      this.#deliverLate(from, to, message);
      return false;
    });
    if (!('heartbeat' in frame)) return { ...frame, messages };
    const heartbeat =
      frame.heartbeat !== null && this.#shouldDrop(from, wire, 'node heartbeat')
        ? null
        : frame.heartbeat;
    return { ...frame, messages, heartbeat };
  }

  #shouldDrop(from: SimTransport, wire: Wire, kind: string): boolean {
    if (!from.network.rng.permille(wire.loss)) return false;
    from.network.coverage.hit(`network: ${kind} lost`);
    return true;
  }

  #deliverLate(from: SimTransport, to: SimTransport, message: PeerMessage): void {
    const delayMs = from.network.rng.between(0, MAX_REORDER_MS);
    to.process.schedule(delayMs, 'straggler', () => {
      if (to.linkTo(from.self) === this) to.options.handler.onMessages(from.self, [message]);
    });
  }
}

/** Long enough for the sender to see a new leader, and to retry there. */
const MAX_CALL_DELAY_MS = 600;

const errorMessage = (error: unknown): string =>
  error instanceof Error ? error.message : 'refused';

/** Maximum delay per snapshot step, which models rate limiting. */
const MAX_SNAPSHOT_STEP_MS = 150;

/** Runs `work` on the receiver and returns its result over the network. */
function callReceiver<T>(
  sender: SimTransport,
  link: Link,
  work: () => T | Promise<T>,
  bytes = 0,
): Promise<T> {
  const receiver = link.otherEnd(sender);
  const { network } = sender;
  return new Promise((resolve, reject) => {
    const lost = (): void => {
      // Reject inside the sender's process, so that a dead sender does not resume.
      sender.process.schedule(0, 'snapshot lost', () => {
        reject(new SnapshotError('lost', `the connection to node ${receiver.self} is gone`));
      });
    };
    if (link.ended) return lost();
    link.onEnd(lost);
    const respond = (then: () => void): void => {
      if (!receiver.process.tryEffect()) return;
      network.transmit(receiver.self, sender.self, 'snapshot', () => {
        if (sender.process.alive) sender.process.schedule(0, 'snapshot', then);
      });
    };
    const deliver = (): void => {
      if (!receiver.process.alive || link.ended) return;
      receiver.process.schedule(network.rng.between(0, MAX_SNAPSHOT_STEP_MS), 'snapshot', () => {
        network.onSnapshotStep?.(sender.self, receiver.self);
        if (link.ended) return;
        Promise.resolve()
          .then(work)
          .then(
            (result) => respond(() => resolve(result)),
            (error: unknown) =>
              respond(() => reject(new SnapshotError('refused', errorMessage(error)))),
          );
      });
    };
    network.transmit(sender.self, receiver.self, 'snapshot', deliver, bytes);
  });
}

/** Streams a snapshot with one round trip per chunk. Closing the connection aborts it. */
export async function streamSnapshot(
  sender: SimTransport,
  link: Link,
  header: SnapshotHeader,
  chunks: AsyncIterable<Uint8Array>,
  summary: () => SnapshotSummary,
): Promise<void> {
  const receiver = link.otherEnd(sender);
  const { coverage } = sender.network;
  let finished = false;
  const sink: SnapshotSink = await callReceiver(sender, link, () => {
    const opened = receiver.options.handler.onSnapshot(sender.self, header);
    coverage.hit('snapshot: begun');
    link.onEnd((reason) => {
      if (finished) return;
      coverage.hit('snapshot: disconnected');
      receiver.process.schedule(0, 'snapshot aborted', () => opened.abort(reason));
    });
    return opened;
  });
  try {
    for await (const chunk of chunks) {
      const bytes = Buffer.from(chunk);
      const receive = () => {
        coverage.hit('snapshot: chunk');
        return sink.chunk(bytes);
      };
      await callReceiver(sender, link, receive, bytes.length);
    }
    const totals = summary();
    await callReceiver(sender, link, () => sink.finish(totals));
    coverage.hit('snapshot: installed');
  } catch (error) {
    if (error instanceof SnapshotError && error.outcome === 'refused') {
      coverage.hit('snapshot: refused');
    } else if (!link.ended) {
      receiver.process.schedule(0, 'snapshot aborted', () => sink.abort(errorMessage(error)));
    }
    throw error;
  } finally {
    finished = true;
  }
}
