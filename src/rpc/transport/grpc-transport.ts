/**
 * The peer transport over gRPC.
 *
 * The receiver dials: each node opens three streams (control, append, call) to each peer and
 * receives that peer's traffic on them. Bulk data thus flows from server to client, because grpc-js
 * lets only clients enlarge the flow-control window.
 *
 * Two nodes are connected once each has dialed the other. Only one needs to know the other's
 * address, since a node dials back the address in a hello.
 *
 * `send` queues messages and `flush` batches them per peer and stream. RPC requests and responses
 * are flushed automatically at the end of the event-loop iteration.
 */
import type { ServerWritableStream } from '@grpc/grpc-js';
import { withPort } from '../../common/address.js';
import { assert } from '../../common/assert.js';
import type { NodeId } from '../../common/ids.js';
import type { Listener } from '../../common/listener.js';
import { RateLimitedLog } from '../../common/logging/rate-limited-log.js';
import { decodeHello, encodeWelcome, type HelloFrame } from '../codec/peer-codec.js';
import type { SnapshotTotals } from '../codec/snapshot-codec.js';
import { WireError } from '../codec/wire-error.js';
import type { CallDone } from './call-lane.js';
import { addPeerService, bindPeerServer, createPeerServer, type StreamName } from './channel.js';
import { Doorstep } from './doorstep.js';
import { CallError, SnapshotError } from './errors.js';
import { judgeHello } from './handshake.js';
import { checkTransportLimits } from './limits.js';
import { Peer, type PeerHost } from './peer.js';
import { SnapshotFetch } from './snapshot-fetch.js';
import { SnapshotOffers } from './snapshot-offers.js';
import type { SnapshotCall } from './snapshot-pump.js';
import type { NodeBeat, PeerMessage, PeerProcess, SnapshotHeader, Transport } from './transport.js';
import type { GrpcTransportOptions, RefusalReason } from './types.js';

export interface GrpcTransport extends Transport {
  /** The bound `host:port`. */
  readonly address: string;
}

type InCall = ServerWritableStream<Buffer, Buffer>;

class GrpcNode implements PeerHost {
  readonly options: GrpcTransportOptions;
  readonly server;
  private readonly peers = new Map<NodeId, Peer>();
  private readonly offers: SnapshotOffers;
  private readonly fetches = new Set<SnapshotFetch>();
  private readonly strangers: RateLimitedLog;
  private readonly doorstep = new Doorstep();
  private listener: Listener | null = null;
  private advertise = '';
  private link = 0;
  private flushWanted = false;
  private sweeping = false;
  private closed = false;

  constructor(options: GrpcTransportOptions) {
    checkTransportLimits(options.limits);
    this.options = options;
    this.strangers = new RateLimitedLog(options.clock, options.logger);
    this.server = createPeerServer(options.limits);
    this.offers = new SnapshotOffers({
      options,
      refusal: (hello) => this.refusalOf(hello),
      welcome: (to) => this.hello(to, 0),
      accepted: (call) => this.doorstep.letIn(call.getPeer()),
    });
    addPeerService(this.server, {
      control: (call: InCall) => this.serve('control', call),
      append: (call: InCall) => this.serve('append', call),
      call: (call: InCall) => this.serve('call', call),
      snapshot: (call: SnapshotCall) => this.offers.serve(call),
      join: (question) => (this.closed ? null : (options.onStranger?.(question) ?? null)),
    });
  }

  async listen(): Promise<string> {
    const { listen, advertise } = this.options;
    this.listener = await bindPeerServer(this.server, listen, (it) => this.doorstep.arrive(it));
    const address = withPort(listen, this.listener.port);
    this.advertise = advertise ?? address;
    return address;
  }

  // PeerContext implementation.

  hello(to: NodeId, link: 0 | null): HelloFrame {
    if (link === null) this.link += 1;
    const { self: node, identity } = this.options;
    return { ...identity, node, to, advertise: this.advertise, link: link ?? this.link };
  }

  judge(hello: HelloFrame, met: PeerProcess | null): RefusalReason | null {
    const { self, identity, checkPeer } = this.options;
    return judgeHello({ self, identity, checkPeer }, hello, met);
  }

  wantsFlush(): void {
    if (this.flushWanted) return;
    this.flushWanted = true;
    this.options.clock.defer(() => {
      this.flushWanted = false;
      this.flush();
    });
  }

  wantsSweep(): void {
    if (this.sweeping) return;
    this.sweeping = true;
    const { clock, limits } = this.options;
    clock.after(limits.callSweepMs, () => {
      this.sweeping = false;
      let waiting = 0;
      for (const peer of this.peers.values()) {
        peer.lanes.sweep();
        waiting += peer.lanes.callsWaiting;
      }
      if (waiting > 0 && !this.closed) this.wantsSweep();
    });
  }

  onOffer(peer: Peer, offer: number): void {
    const { address, met } = peer;
    let running = 0;
    for (const { from } of this.fetches) if (from === peer.node) running += 1;
    if (address === null || running >= this.options.limits.maxSnapshotFetches) return;
    const fetch = new SnapshotFetch(this.options, {
      from: peer.node,
      address,
      offer,
      hello: this.hello(peer.node, 0),
      refusal: (hello) =>
        hello.node === peer.node && hello.bootId === met?.bootId ? null : 'wrong-node',
      done: (ended) => this.fetches.delete(ended),
    });
    this.fetches.add(fetch);
  }

  onDown(peer: Peer): void {
    this.offers.drop(peer.node);
    for (const fetch of [...this.fetches]) {
      if (fetch.from === peer.node) fetch.abort('lost the connection to the sender');
    }
  }

  // Transport implementation.

  send(to: NodeId, message: PeerMessage): void {
    this.peers.get(to)?.lanes.send(message);
  }

  beat(to: NodeId, beat: NodeBeat): void {
    this.peers.get(to)?.lanes.beat(beat);
  }

  flush(): void {
    for (const peer of this.peers.values()) peer.lanes.flush();
  }

  request(to: NodeId, method: number, body: Uint8Array, timeoutMs: number, done: CallDone): void {
    const peer = this.peers.get(to);
    if (peer !== undefined) peer.lanes.request(method, body, timeoutMs, done);
    else done(new CallError('not-sent', `node ${to} is not a known peer`), Buffer.alloc(0));
  }

  sendSnapshot(
    to: NodeId,
    header: SnapshotHeader,
    chunks: AsyncIterable<Uint8Array>,
    summary: () => SnapshotTotals,
  ): Promise<void> {
    const peer = this.peers.get(to);
    if (!peer?.up) {
      return Promise.reject(new SnapshotError('not-sent', `node ${to} is not connected`));
    }
    return this.offers.send(to, { header, chunks, summary }, (offer) => peer.lanes.offer(offer));
  }

  setPeers(peers: ReadonlyMap<NodeId, string>): void {
    if (this.closed) return;
    for (const [node, address] of peers) {
      if (node === this.options.self) continue;
      this.peerOf(node).configure(address);
    }
    for (const peer of [...this.peers.values()]) {
      // Keep peers that dialed in but were never configured: they may be joining.
      if (peers.has(peer.node) || !peer.isConfigured) continue;
      this.peers.delete(peer.node);
      peer.close();
    }
  }

  connected(node: NodeId): boolean {
    return this.peers.get(node)?.up ?? false;
  }

  async close(): Promise<void> {
    if (this.closed) return;
    this.closed = true;
    for (const peer of this.peers.values()) peer.close();
    for (const fetch of [...this.fetches]) fetch.abort('the transport is closing');
    this.listener?.close();
    this.server.forceShutdown();
    this.strangers.flush();
  }

  // Inbound streams.

  private peerOf(node: NodeId): Peer {
    const known = this.peers.get(node);
    if (known !== undefined) return known;
    const peer = new Peer(this, node);
    this.peers.set(node, peer);
    return peer;
  }

  private refusalOf(hello: HelloFrame): RefusalReason | null {
    return this.judge(hello, this.peers.get(hello.node)?.reached ?? null);
  }

  private serve(name: StreamName, call: InCall): void {
    // An unhandled 'error' event on a refused stream would crash the process.
    call.on('error', () => call.end());
    let hello: HelloFrame;
    try {
      hello = decodeHello(call.request);
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      this.refuse(call, null, error.message);
      return;
    }
    const reason = this.refusalOf(hello);
    if (reason !== null || this.closed) this.refuse(call, hello, reason ?? 'closing');
    else {
      this.doorstep.letIn(call.getPeer());
      this.peerOf(hello.node).attach(name, hello, call);
    }
  }

  private refuse(call: InCall, hello: HelloFrame | null, reason: string): void {
    const from = call.getPeer();
    // The log is rate-limited by message, so keep arbitrary decoding errors out of the message
    // text.
    const sentence = `connection refused: ${hello === null ? 'no hello' : reason}`;
    this.strangers.warn(from, { peer: hello?.node ?? null, from, reason }, sentence);
    const refuser = reason === 'old-boot' && hello && { refuser: this.hello(hello.node, null) };
    call.write(encodeWelcome({ kind: 'refused', reason, ...refuser }));
    call.end();
  }
}

/**
 * Starts the transport and listens for peers on `options.listen`.
 *
 * @throws {RkvError} `PORT_TAKEN`, or `USAGE` if the address is invalid.
 */
export async function openGrpcTransport(options: GrpcTransportOptions): Promise<GrpcTransport> {
  const node = new GrpcNode(options);
  const address = await node.listen();
  return {
    address,
    send(to, message) {
      assert(to !== options.self, 'a node cannot send to itself');
      node.send(to, message);
    },
    beat: (to, beat) => node.beat(to, beat),
    flush: () => node.flush(),
    request: (to, method, body, timeoutMs, done) => node.request(to, method, body, timeoutMs, done),
    call: (to, method, body, timeoutMs) =>
      new Promise((resolve, reject) => {
        node.request(to, method, body, timeoutMs, (error, answer) =>
          error === null ? resolve(answer) : reject(error),
        );
      }),
    sendSnapshot: (to, header, chunks, summary) => node.sendSnapshot(to, header, chunks, summary),
    setPeers: (peers) => node.setPeers(peers),
    connected: (peer) => node.connected(peer),
    close: () => node.close(),
  };
}
