/**
 * Connection state for one peer. This node sends on the streams the peer dialed, and receives on
 * the streams it dialed itself.
 *
 * The peer is up while both directions are established between the same two processes. If any
 * stream fails or the peer restarts, both directions are closed and both sides redial, so a
 * connection is never half-open.
 */
import type { NodeId } from '../../common/ids.js';
import { encodeWelcome, type HelloFrame } from '../codec/peer-codec.js';
import type { StreamName } from './channel.js';
import type { Dial } from './dial.js';
import { Dialer } from './dialer.js';
import { Outgoing } from './outgoing.js';
import type { OutCall } from './outlet.js';
import { PeerLanes } from './peer-lanes.js';
import type { PeerProcess } from './transport.js';
import type { GrpcTransportOptions, RefusalReason } from './types.js';

/** Services the transport provides to its peers. */
export interface PeerHost {
  readonly options: GrpcTransportOptions;
  /**
   * Builds this node's hello. Pass 0 for a welcome, or null to allocate a new dial attempt number.
   */
  hello(to: NodeId, link: 0 | null): HelloFrame;
  judge(hello: HelloFrame, met: PeerProcess | null): RefusalReason | null;
  /** Requests a flush at the end of the event-loop iteration. */
  wantsFlush(): void;
  /** Requests periodic checks for timed-out requests. */
  wantsSweep(): void;
  onOffer(peer: Peer, offer: number): void;
  onDown(peer: Peer): void;
}

export class Peer {
  readonly node: NodeId;
  /** The last process that sent a hello with this node ID. */
  met: PeerProcess | null = null;
  /**
   * The last process that was fully connected. Only this one is used to refuse stale boots, because
   * a hello alone is easy to forge.
   */
  reached: PeerProcess | null = null;
  /** Send queues. While the peer is down they drop messages and fail requests. */
  readonly lanes: PeerLanes;
  private readonly host: PeerHost;
  private readonly options: GrpcTransportOptions;
  private readonly dialer: Dialer;
  private outgoing: Outgoing | null = null;
  private isUp = false;
  private lastRefusal: string | null = null;
  private closed = false;

  constructor(host: PeerHost, node: NodeId) {
    const { options } = host;
    this.node = node;
    this.host = host;
    this.options = options;
    this.lanes = new PeerLanes(node, options, {
      wantsFlush: () => host.wantsFlush(),
      wantsSweep: () => host.wantsSweep(),
      onOffer: (offer) => host.onOffer(this, offer),
      onViolation: (why) => this.lose(why),
    });
    this.dialer = new Dialer(options, {
      hello: () => host.hello(node, null),
      welcomed: (hello, attempt) => this.onWelcome(hello, attempt),
      ready: () => this.maybeUp(),
      refused: (reason) => this.onRefused(reason),
      turnedAway: (reason, refuser) => this.onTurnedAway(reason, refuser),
      broken: (why) => this.disconnect(why),
      control: (frame) => this.lanes.onControl(frame),
      append: (frame) => this.lanes.onAppend(frame),
      call: (frame) => this.lanes.onCall(frame),
    });
  }

  get up(): boolean {
    return this.isUp;
  }

  get isConfigured(): boolean {
    return this.dialer.isConfigured;
  }

  /** The connected address, or null while down. */
  get address(): string | null {
    return this.isUp ? (this.dialer.current?.address ?? null) : null;
  }

  configure(address: string): void {
    if (this.dialer.configure(address) && !this.isUp) this.dialer.restart();
  }

  /** Attaches a stream dialed by the peer. Its hello must already be validated. */
  attach(name: StreamName, hello: HelloFrame, call: OutCall): void {
    this.meet(hello);
    const held = this.outgoing;
    if (held !== null && (hello.link < held.link || (hello.link === held.link && held.has(name)))) {
      call.write(encodeWelcome({ kind: 'refused', reason: 'old-link' }));
      call.end();
      return;
    }
    if (held !== null && hello.link > held.link) {
      // A newer attempt means the peer has abandoned both directions of the old connection.
      if (this.isUp) this.dialer.again();
      this.disconnect('the peer reconnected');
      this.dropOutgoing();
    }
    this.outgoing ??= this.begin(hello);
    this.outgoing.add(name, call, this.host.hello(this.node, 0));
    this.maybeUp();
  }

  close(): void {
    this.closed = true;
    this.dialer.close();
    this.disconnect('the connection was closed locally');
    this.dropOutgoing();
  }

  private maybeUp(): void {
    const { outgoing, dialer } = this;
    const { current } = dialer;
    if (this.isUp || this.closed || outgoing === null || current === null) return;
    const { answered } = current;
    if (!outgoing.complete || answered?.bootId !== outgoing.bootId) return;
    this.reached = answered;
    this.isUp = true;
    this.lastRefusal = null;
    dialer.settled();
    this.lanes.connect(outgoing);
    const { bootId } = outgoing;
    const { logger, handler } = this.options;
    logger.info({ peer: this.node, address: current.address, boot: bootId }, 'peer up');
    handler.onPeerUp(this.node, answered);
    current.start();
  }

  /** Marks the peer as down. The caller is responsible for redialing. */
  private disconnect(why: string): void {
    if (!this.isUp) return;
    this.isUp = false;
    this.dropOutgoing();
    const { logger, handler } = this.options;
    logger.info({ peer: this.node, why }, 'peer down');
    this.lanes.disconnect(why);
    this.host.onDown(this);
    handler.onPeerDown(this.node);
  }

  private lose(why: string): void {
    if (!this.isUp) return;
    this.dialer.again();
    this.disconnect(why);
  }

  private dropOutgoing(): void {
    this.outgoing?.end();
    this.outgoing = null;
  }

  /** Handles the first stream of a new attempt. The peer is evidently alive, so dial back now. */
  private begin(hello: HelloFrame): Outgoing {
    const dialled = this.dialer.current?.answered?.bootId ?? hello.bootId;
    if (dialled === hello.bootId) this.dialer.hurry();
    else this.dialer.restart();
    const outgoing: Outgoing = new Outgoing(hello, this.options.limits, {
      drain: (name) => {
        if (this.outgoing === outgoing) this.lanes.onDrain(name);
      },
      broken: (why) => {
        if (this.outgoing !== outgoing) return;
        if (this.isUp) this.lose(why);
        else this.dropOutgoing();
      },
    });
    return outgoing;
  }

  /** Records the peer's process, and closes connections to its predecessor if it restarted. */
  private meet({ bootId, bootCount, diskId, advertise }: HelloFrame): void {
    this.dialer.learn(advertise);
    if (this.met !== null && this.met.bootId !== bootId) {
      this.disconnect('the peer restarted');
      this.dropOutgoing();
    }
    this.met = { bootId, bootCount, diskId };
  }

  private onWelcome(hello: HelloFrame, attempt: Dial): string | null {
    if (hello.node !== this.node) return 'wrong-node';
    const no = this.host.judge(hello, this.reached);
    if (no === null && this.dialer.current === attempt) this.meet(hello);
    return no;
  }

  private onTurnedAway(reason: string, refuser: HelloFrame | null): void {
    const no = refuser?.node === this.node ? this.host.judge(refuser, this.reached) : null;
    this.options.handler.onRefused?.(this.node, reason, no === reason);
  }

  private onRefused(reason: string): void {
    if (this.lastRefusal !== reason) {
      this.options.logger.warn({ peer: this.node, reason }, 'peer refused');
    }
    this.lastRefusal = reason;
  }
}
