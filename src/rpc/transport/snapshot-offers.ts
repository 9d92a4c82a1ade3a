/**
 * Tracks outgoing snapshots. The sender announces an offer ID on the control stream, and the
 * receiver fetches it over a dedicated connection. All transfers share one rate limiter.
 */
import type { Timer } from '../../common/clock.js';
import type { NodeId } from '../../common/ids.js';
import { createRateLimiter, type RateLimiter } from '../../common/rate-limiter.js';
import type { HelloFrame } from '../codec/peer-codec.js';
import {
  decodeSnapshotReceiverMessage,
  encodeSnapshotSenderMessage,
  type SnapshotReceiverMessage,
} from '../codec/snapshot-codec.js';
import { WireError } from '../codec/wire.js';
import { SnapshotError } from './errors.js';
import {
  type SnapshotCall,
  SnapshotReplies,
  type SnapshotSource,
  streamSnapshot,
} from './snapshot-send.js';
import type { GrpcTransportOptions } from './types.js';

interface Offer extends SnapshotSource {
  readonly to: NodeId;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
  readonly timer: Timer;
}

export interface SnapshotOffersDeps {
  readonly options: GrpcTransportOptions;
  /** Returns the reason to refuse the hello, or null. */
  checkHello(hello: HelloFrame): string | null;
  welcome(to: NodeId): HelloFrame;
  /** Called when a snapshot connection passes the handshake. */
  accepted(call: SnapshotCall): void;
}

export class SnapshotOffers {
  private readonly deps: SnapshotOffersDeps;
  private readonly limiter: RateLimiter;
  private readonly pending = new Map<number, Offer>();
  private readonly running = new Map<SnapshotReplies, NodeId>();
  private lastOfferId = 0;

  constructor(deps: SnapshotOffersDeps) {
    const { limits, clock } = deps.options;
    this.deps = deps;
    this.limiter = createRateLimiter(limits.snapshotBytesPerSecond, clock);
  }

  /**
   * Offers a snapshot through `announce` and resolves once it is installed. Rejects with a
   * `SnapshotError` or the source's error.
   */
  send(to: NodeId, source: SnapshotSource, announce: (offer: number) => void): Promise<void> {
    const { limits, clock } = this.deps.options;
    this.lastOfferId += 1;
    const offerId = this.lastOfferId;
    return new Promise((resolve, reject) => {
      const timer = clock.after(2 * limits.handshakeTimeoutMs, () => {
        this.pending.delete(offerId);
        reject(new SnapshotError('not-sent', `node ${to} did not fetch the snapshot`));
      });
      this.pending.set(offerId, { ...source, to, resolve, reject, timer });
      announce(offerId);
    });
  }

  /** Serves a fetch stream. Its first message identifies the peer and the offer. */
  serve(call: SnapshotCall): void {
    const replies = new SnapshotReplies(this.deps.options);
    let started = false;
    call.on('data', (bytes: Buffer) => {
      try {
        const message = decodeSnapshotReceiverMessage(bytes);
        if (started) replies.onMessage(message);
        else this.begin(call, message, replies);
        started = true;
      } catch (error) {
        if (!(error instanceof WireError)) throw error;
        replies.onStreamLost(error.message);
        call.end();
      }
    });
    for (const event of ['cancelled', 'error', 'end']) {
      call.on(event, () => replies.onStreamLost('the receiver closed the stream'));
    }
  }

  /** Fails all offers and transfers to a disconnected node. */
  drop(node: NodeId): void {
    for (const [offerId, offer] of [...this.pending]) {
      if (offer.to !== node) continue;
      this.pending.delete(offerId);
      offer.timer.cancel();
      offer.reject(new SnapshotError('not-sent', `node ${node} disconnected`));
    }
    for (const [replies, to] of this.running)
      if (to === node) replies.onStreamLost('the receiver disconnected');
  }

  private begin(
    call: SnapshotCall,
    message: SnapshotReceiverMessage,
    replies: SnapshotReplies,
  ): void {
    if (message.kind !== 'hello') throw new WireError('snapshot stream did not start with a hello');
    const { hello, offer: offerId } = message;
    const offer = this.pending.get(offerId);
    const known = offer !== undefined && offer.to === hello.node;
    const refused = this.deps.checkHello(hello) ?? (known ? null : 'no such offer');
    if (refused !== null || offer === undefined) {
      const welcome = { kind: 'refused' as const, reason: refused ?? 'no such offer' };
      call.write(encodeSnapshotSenderMessage({ kind: 'welcome', welcome }));
      call.end();
      return;
    }
    this.pending.delete(offerId);
    offer.timer.cancel();
    this.deps.accepted(call);
    const welcome = { kind: 'accepted' as const, hello: this.deps.welcome(hello.node) };
    call.write(encodeSnapshotSenderMessage({ kind: 'welcome', welcome }));
    this.running.set(replies, hello.node);
    const { limits } = this.deps.options;
    streamSnapshot({ call, replies, source: offer, limiter: this.limiter, limits })
      .then(offer.resolve, offer.reject)
      .finally(() => this.running.delete(replies));
  }
}
