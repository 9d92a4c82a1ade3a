/**
 * Connection state for one peer. This node sends on the streams the peer dialed, and receives on
 * the streams it dialed itself.
 *
 * The peer is up while both directions are established between the same two processes. If any
 * stream fails or the peer restarts, both directions are closed and both sides redial, so a
 * connection is never half-open. The backoff between dials starts short so that clusters start
 * quickly, and is much longer after a refused handshake.
 */
import { Backoff } from '../../common/backoff.js';
import type { Timer } from '../../common/clock.js';
import type { NodeId } from '../../shard/ids.js';
import { encodeWelcome, type HelloFrame } from '../codec/peer-codec.js';
import type { StreamName } from './channel.js';
import type { Handshaker } from './handshake.js';
import type { GrpcTransportOptions } from './options.js';
import { PeerQueues, type QueueEvents } from './peer-queues.js';
import { DialAttempt, SendStreams, type WritableCall } from './peer-streams.js';
import type { PeerProcess } from './transport.js';

/** An attempt with no response for this long is abandoned when the peer dials this node. */
const STALE_ATTEMPT_MS = 1000;

/** Services the transport provides to its peers. */
export interface PeerContext extends Pick<QueueEvents, 'scheduleFlush' | 'scheduleSweep'> {
  readonly options: GrpcTransportOptions;
  readonly handshaker: Handshaker;
  onSnapshotOffer(peer: Peer, offerId: number): void;
  onDown(peer: Peer): void;
}

export class Peer {
  readonly node: NodeId;
  /** The last process that sent a hello with this node ID. */
  lastSeen: PeerProcess | null = null;
  /** Send queues. While the peer is down they drop messages and fail requests. */
  readonly queues: PeerQueues;
  readonly #context: PeerContext;
  readonly #options: GrpcTransportOptions;
  readonly #backoff: Backoff;
  #configuredAddress: string | null = null;
  /** Dial attempts alternate between the configured address and this one. */
  #advertisedAddress: string | null = null;
  /** The attempt in progress, or the established connection. */
  #attempt: DialAttempt | null = null;
  #attemptCount = 0;
  #failures = 0;
  #dialedAt = 0;
  #dialTimer: Timer | null = null;
  #sendStreams: SendStreams | null = null;
  #isUp = false;
  #lastRefusal: string | null = null;
  /**
   * Set from a stall until the peer is up again. Over a path that drops only full-sized packets, a small
   * handshake would succeed at once, and heartbeats would keep a leader that cannot replicate.
   */
  #padsHandshake = false;
  #closed = false;

  constructor(context: PeerContext, node: NodeId) {
    const { options } = context;
    this.node = node;
    this.#context = context;
    this.#options = options;
    this.queues = new PeerQueues(node, options, {
      scheduleFlush: () => context.scheduleFlush(),
      scheduleSweep: () => context.scheduleSweep(),
      onSnapshotOffer: (offerId) => context.onSnapshotOffer(this, offerId),
      onViolation: (reason) => this.#resetConnection(reason),
    });
    this.#backoff = new Backoff(options.limits.backoffMinMs, options.limits.backoffMaxMs);
  }

  get up(): boolean {
    return this.#isUp;
  }

  get isConfigured(): boolean {
    return this.#configuredAddress !== null;
  }

  /** The connected address, or null while down. */
  get address(): string | null {
    return this.#isUp ? (this.#attempt?.address ?? null) : null;
  }

  configure(address: string): void {
    if (address === this.#configuredAddress) return;
    this.#configuredAddress = address;
    this.#advertisedAddress = null;
    if (!this.#isUp) this.#redialNow();
  }

  /** Attaches a stream dialed by the peer. Its hello must already be validated. */
  attach(name: StreamName, hello: HelloFrame, call: WritableCall): void {
    this.#recordProcess(hello);
    const existing = this.#sendStreams;
    if (
      existing !== null &&
      (hello.dialAttempt < existing.dialAttempt ||
        (hello.dialAttempt === existing.dialAttempt && existing.has(name)))
    ) {
      call.write(encodeWelcome({ kind: 'refused', reason: 'old-link' }));
      call.end();
      return;
    }
    if (existing !== null && hello.dialAttempt > existing.dialAttempt) {
      // A newer attempt means the peer has abandoned both directions of the old connection.
      this.#resetConnection('the peer reconnected');
      this.#closeSendStreams();
    }
    this.#sendStreams ??= this.#createSendStreams(hello);
    const welcome = { ...this.#context.handshaker.hello(this.node), isPadded: hello.isPadded };
    this.#sendStreams.add(name, call, welcome);
    this.#maybeUp();
  }

  close(): void {
    this.#closed = true;
    this.#abandonAttempt();
    this.#disconnect('the connection was closed locally');
    this.#closeSendStreams();
  }

  #maybeUp(): void {
    const sendStreams = this.#sendStreams;
    const current = this.#attempt;
    if (this.#isUp || this.#closed || sendStreams === null || current === null) return;
    const { peerProcess } = current;
    if (!sendStreams.complete || peerProcess?.bootId !== sendStreams.bootId) return;
    this.#isUp = true;
    this.#padsHandshake = false;
    this.#lastRefusal = null;
    this.#failures = 0;
    this.#attemptCount = 0;
    this.queues.connect(sendStreams);
    const { bootId } = sendStreams;
    const { logger, handler } = this.#options;
    logger.info({ peer: this.node, address: current.address, boot: bootId }, 'peer up');
    handler.onPeerUp(this.node, peerProcess);
    current.start();
  }

  /** Marks the peer as down. The caller is responsible for redialing. */
  #disconnect(reason: string): void {
    if (!this.#isUp) return;
    this.#isUp = false;
    this.#closeSendStreams();
    const { logger, handler } = this.#options;
    logger.info({ peer: this.node, reason }, 'peer down');
    this.queues.disconnect(reason);
    this.#context.onDown(this);
    handler.onPeerDown(this.node);
  }

  #resetConnection(reason: string): void {
    if (!this.#isUp) return;
    this.#abandonAttempt();
    this.#scheduleDial(this.#nextBackoffMs());
    this.#disconnect(reason);
  }

  #closeSendStreams(): void {
    this.#sendStreams?.end();
    this.#sendStreams = null;
  }

  /** Handles the first stream of a new attempt. The peer is evidently alive, so dial back now. */
  #createSendStreams(hello: HelloFrame): SendStreams {
    const dialedBootId = this.#attempt?.peerProcess?.bootId ?? hello.bootId;
    if (dialedBootId === hello.bootId) this.#expediteDial();
    else this.#redialNow();
    return new SendStreams(hello, this.#options.limits, {
      drain: (name) => this.queues.onDrain(name),
      onDisconnect: (reason) => {
        if (this.#isUp) this.#resetConnection(reason);
        else this.#closeSendStreams();
      },
    });
  }

  /** Records the peer's process, and closes connections to its predecessor if it restarted. */
  #recordProcess({ bootId, bootCount, diskId, versions, advertise }: HelloFrame): void {
    if (advertise !== '' && advertise !== this.#configuredAddress)
      this.#advertisedAddress = advertise;
    if (this.lastSeen !== null && this.lastSeen.bootId !== bootId) {
      this.#disconnect('the peer restarted');
      this.#closeSendStreams();
    }
    this.lastSeen = { bootId, bootCount, diskId, versions };
  }

  /**
   * Called when the peer is known to be alive. Dials immediately, unless already connected or a
   * recent attempt targets its advertised address. Any other address may be a black hole.
   */
  #expediteDial(): void {
    const attempt = this.#attempt;
    if (attempt?.hasResponded) return;
    const advertised = this.#advertisedAddress;
    const isStale = this.#options.clock.monotonic() - this.#dialedAt >= STALE_ATTEMPT_MS;
    if (attempt !== null && advertised !== null && attempt.address !== advertised)
      this.#redialNow(1);
    else if (attempt === null || isStale) this.#redialNow();
  }

  /** @param attemptCount - An odd count tries the advertised address first. */
  #redialNow(attemptCount = 0): void {
    this.#abandonAttempt();
    this.#failures = 0;
    this.#attemptCount = attemptCount;
    this.#dial();
  }

  #abandonAttempt(): void {
    this.#dialTimer?.cancel();
    this.#attempt?.close();
    this.#attempt = null;
  }

  #nextBackoffMs(): number {
    return this.#backoff.equalJitterMs(this.#failures++, this.#options.random);
  }

  #scheduleDial(ms: number): void {
    if (this.#closed) return;
    this.#dialTimer?.cancel();
    this.#dialTimer = this.#options.clock.after(ms, () => this.#dial());
  }

  #dial(): void {
    const known = [this.#configuredAddress, this.#advertisedAddress].filter((it) => it !== null);
    const address = known[this.#attemptCount++ % Math.max(1, known.length)];
    if (this.#closed || address === undefined) return;
    this.#dialedAt = this.#options.clock.monotonic();
    const hello = {
      ...this.#context.handshaker.dialHello(this.node),
      isPadded: this.#padsHandshake,
    };
    this.#attempt = new DialAttempt(address, hello, this.#options, this.queues, {
      onWelcome: (welcome, attempt) => this.#onWelcome(welcome, attempt),
      onRefusedByPeer: (reason, refuser) => this.#onRefusedByPeer(reason, refuser),
      onStall: () => {
        this.#padsHandshake = true;
      },
      onReady: () => this.#maybeUp(),
      onDisconnect: (attempt, reason, refused) => this.#onAttemptEnded(attempt, reason, refused),
    });
  }

  #onWelcome(hello: HelloFrame, attempt: DialAttempt): string | null {
    if (hello.node !== this.node) return 'wrong-node';
    const refusal = this.#context.handshaker.check(hello);
    if (refusal === null && this.#attempt === attempt) this.#recordProcess(hello);
    return refusal;
  }

  #onRefusedByPeer(reason: string, refuser: HelloFrame | null): void {
    const refusal = refuser?.node === this.node ? this.#context.handshaker.check(refuser) : null;
    this.#options.handler.onRefused?.(this.node, reason, refusal === reason);
  }

  #onAttemptEnded(attempt: DialAttempt, reason: string, refused: boolean): void {
    if (this.#attempt !== attempt) return;
    this.#attempt = null;
    const { limits, random, logger } = this.#options;
    if (refused && reason !== 'old-link') {
      if (this.#lastRefusal !== reason) logger.warn({ peer: this.node, reason }, 'peer refused');
      this.#lastRefusal = reason;
      this.#scheduleDial(limits.refusedBackoffMs / 2 + random.below(limits.refusedBackoffMs));
    } else this.#scheduleDial(this.#nextBackoffMs());
    this.#disconnect(reason);
  }
}
