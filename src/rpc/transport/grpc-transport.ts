/**
 * The peer transport over gRPC.
 *
 * The receiver dials: each node opens three streams (control, append, call) to each peer, over two
 * TCP connections, and receives that peer's traffic on them. Bulk data thus flows from server to
 * client, because grpc-js lets only clients enlarge the flow-control window.
 *
 * Two nodes are connected once each has dialed the other. Only one needs to know the other's
 * address, since a node dials back the address in a hello.
 *
 * `send` queues messages and `flush` batches them per peer and stream. RPC requests and responses
 * are flushed automatically at the end of the event-loop iteration.
 */

import type { Server, ServerWritableStream } from '@grpc/grpc-js';
import { withPort } from '../../common/address.js';
import { assert } from '../../common/assert.js';
import { EMPTY_BYTES } from '../../common/bytes.js';
import type { Listener } from '../../common/listener.js';
import { RateLimitedLog } from '../../common/logging/rate-limited-log.js';
import type { NodeId } from '../../shard/ids.js';
import { decodeHello, encodeWelcome, type HelloFrame } from '../codec/peer-codec.js';
import { WireError } from '../codec/wire.js';
import {
  addPeerService,
  bindPeerServer,
  createPeerServer,
  isUnauthenticated,
  type StreamName,
} from './channel.js';
import { Handshaker } from './handshake.js';
import type { GrpcTransportOptions } from './options.js';
import { Peer, type PeerContext } from './peer.js';
import { PendingHandshakes } from './pending-handshakes.js';
import { type SnapshotCall, SnapshotFetch, SnapshotOffers } from './snapshots.js';
import {
  type CallCallback,
  CallError,
  type NodeHeartbeat,
  type PeerMessage,
  SnapshotError,
  type SnapshotHeader,
  type SnapshotSummary,
  type Transport,
} from './transport.js';

type InboundCall = ServerWritableStream<Buffer, Buffer>;

class GrpcTransport implements Transport, PeerContext {
  address = '';
  readonly options: GrpcTransportOptions;
  readonly handshaker: Handshaker;
  readonly #server: Server;
  readonly #peers = new Map<NodeId, Peer>();
  readonly #offers: SnapshotOffers;
  readonly #fetches = new Set<SnapshotFetch>();
  readonly #refusalLog: RateLimitedLog;
  readonly #pendingHandshakes = new PendingHandshakes();
  #listener: Listener | null = null;
  #flushScheduled = false;
  #sweepScheduled = false;
  #closed = false;

  constructor(options: GrpcTransportOptions) {
    this.options = options;
    this.#refusalLog = new RateLimitedLog(options.clock, options.logger);
    this.#server = createPeerServer(options.limits);
    this.handshaker = new Handshaker(options);
    this.#offers = new SnapshotOffers(options, this.handshaker, this.#pendingHandshakes);
    addPeerService(this.#server, {
      control: (call: InboundCall) => this.#serve('control', call),
      append: (call: InboundCall) => this.#serve('append', call),
      call: (call: InboundCall) => this.#serve('call', call),
      snapshot: (call: SnapshotCall) => this.#offers.serve(call),
      join: (...args) => (this.#closed ? null : (options.onPreJoin?.(...args) ?? null)),
    });
  }

  async listen(): Promise<void> {
    const { listen, advertise, terminateTls } = this.options;
    this.#listener = await bindPeerServer(
      this.#server,
      listen,
      (socket) => this.#pendingHandshakes.add(socket),
      terminateTls,
    );
    this.address = withPort(listen, this.#listener.port);
    this.handshaker.advertise = advertise ?? this.address;
  }

  // PeerContext implementation.

  scheduleFlush(): void {
    if (this.#flushScheduled) return;
    this.#flushScheduled = true;
    this.options.clock.defer(() => {
      this.#flushScheduled = false;
      this.flush();
    });
  }

  scheduleSweep(): void {
    if (this.#sweepScheduled) return;
    this.#sweepScheduled = true;
    const { clock, limits } = this.options;
    clock.after(limits.callSweepMs, () => {
      this.#sweepScheduled = false;
      let waiting = 0;
      for (const peer of this.#peers.values()) {
        peer.queues.sweep();
        waiting += peer.queues.pendingCalls;
      }
      if (waiting > 0 && !this.#closed) this.scheduleSweep();
    });
  }

  onSnapshotOffer(peer: Peer, offerId: number): void {
    const { address, lastSeen } = peer;
    const running = [...this.#fetches].filter(({ from }) => from === peer.node).length;
    if (address === null || running >= this.options.limits.maxSnapshotFetches) return;
    const fetch = new SnapshotFetch(this.options, {
      from: peer.node,
      address,
      offerId,
      hello: this.handshaker.hello(peer.node),
      checkHello: (hello) =>
        hello.node === peer.node && hello.bootId === lastSeen?.bootId ? null : 'wrong-node',
      done: (ended) => this.#fetches.delete(ended),
    });
    this.#fetches.add(fetch);
  }

  onDown(peer: Peer): void {
    this.#offers.drop(peer.node);
    for (const fetch of [...this.#fetches]) {
      if (fetch.from === peer.node) fetch.abort('lost the connection to the sender');
    }
  }

  // Transport implementation.

  get hasBulkTransfer(): boolean {
    if (this.#offers.isSending || this.#fetches.size > 0) return true;
    return [...this.#peers.values()].some(({ queues }) => queues.hasBulkTransfer);
  }

  send(to: NodeId, message: PeerMessage): void {
    assert(to !== this.options.self, 'a node cannot send to itself');
    this.#peers.get(to)?.queues.send(message);
  }

  heartbeat(to: NodeId, heartbeat: NodeHeartbeat): void {
    this.#peers.get(to)?.queues.pushNodeHeartbeat(heartbeat);
  }

  flush(): void {
    for (const peer of this.#peers.values()) peer.queues.flush();
  }

  call(to: NodeId, method: number, body: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    return new Promise((resolve, reject) =>
      this.request(to, method, body, timeoutMs, (error, response) =>
        error === null ? resolve(response) : reject(error),
      ),
    );
  }

  request(
    to: NodeId,
    method: number,
    body: Uint8Array,
    timeoutMs: number,
    done: CallCallback,
  ): void {
    const peer = this.#peers.get(to);
    if (peer !== undefined) peer.queues.request(method, body, timeoutMs, done);
    else done(new CallError('not-sent', `node ${to} is not a known peer`), EMPTY_BYTES);
  }

  sendSnapshot(
    to: NodeId,
    header: SnapshotHeader,
    chunks: AsyncIterable<Uint8Array>,
    summary: () => SnapshotSummary,
  ): Promise<void> {
    const peer = this.#peers.get(to);
    if (!peer?.up) {
      return Promise.reject(new SnapshotError('not-sent', `node ${to} is not connected`));
    }
    return this.#offers.send(to, { header, chunks, summary }, (offerId) =>
      peer.queues.offerSnapshot(offerId),
    );
  }

  setPeers(peers: ReadonlyMap<NodeId, string>): void {
    if (this.#closed) return;
    for (const [node, address] of peers) {
      if (node === this.options.self) continue;
      this.#getOrCreatePeer(node).configure(address);
    }
    for (const peer of [...this.#peers.values()]) {
      // Keep peers that dialed in but were never configured: they may be joining.
      if (peers.has(peer.node) || !peer.isConfigured) continue;
      this.#peers.delete(peer.node);
      peer.close();
    }
  }

  connected(node: NodeId): boolean {
    return this.#peers.get(node)?.up ?? false;
  }

  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    for (const peer of this.#peers.values()) peer.close();
    for (const fetch of [...this.#fetches]) fetch.abort('the transport is closing');
    this.#listener?.close();
    this.#server.forceShutdown();
    this.#refusalLog.flush();
  }

  // Inbound streams.

  #getOrCreatePeer(node: NodeId): Peer {
    const known = this.#peers.get(node);
    if (known !== undefined) return known;
    const peer = new Peer(this, node);
    this.#peers.set(node, peer);
    return peer;
  }

  #serve(name: StreamName, call: InboundCall): void {
    // An unhandled 'error' event on a refused stream would crash the process.
    call.on('error', () => call.end());
    let hello: HelloFrame;
    try {
      hello = decodeHello(call.request);
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      this.#refuse(call, null, error.message);
      return;
    }
    const reason = this.handshaker.check(hello, isUnauthenticated(call));
    if (reason !== null || this.#closed) this.#refuse(call, hello, reason ?? 'closing');
    else {
      this.#pendingHandshakes.complete(call.getPeer());
      this.#getOrCreatePeer(hello.node).attach(name, hello, call);
    }
  }

  #refuse(call: InboundCall, hello: HelloFrame | null, reason: string): void {
    const from = call.getPeer();
    // The log is rate-limited by message, so keep arbitrary decoding errors out of the message
    // text.
    const message = `connection refused: ${hello === null ? 'no hello' : reason}`;
    this.#refusalLog.warn(from, { peer: hello?.node ?? null, from, reason }, message);
    const refuser = reason === 'old-boot' &&
      hello && { refuser: this.handshaker.dialHello(hello.node) };
    call.write(encodeWelcome({ kind: 'refused', reason, ...refuser }));
    call.end();
  }
}

/**
 * Starts the transport and listens for peers on `options.listen`.
 *
 * @throws {RkvError} `PORT_TAKEN`, or `USAGE` if the address is invalid.
 */
export async function openGrpcTransport(options: GrpcTransportOptions): Promise<Transport> {
  const transport = new GrpcTransport(options);
  await transport.listen();
  return transport;
}
