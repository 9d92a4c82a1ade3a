/**
 * Tracks outgoing snapshots. The sender announces an offer ID on the control stream, and the
 * receiver fetches it over a dedicated connection. All transfers share one rate limiter.
 */
import type { Timer } from '../../common/clock.js';
import type { NodeId } from '../../common/ids.js';
import { createRateLimiter, type RateLimiter } from '../../common/rate-limiter.js';
import type { HelloFrame } from '../codec/peer-codec.js';
import { decodeSnapshotUp, encodeSnapshotDown, type SnapshotUp } from '../codec/snapshot-codec.js';
import { WireError } from '../codec/wire-error.js';
import { SnapshotError } from './errors.js';
import {
  pumpSnapshot,
  type SnapshotCall,
  SnapshotReplies,
  type SnapshotSource,
} from './snapshot-pump.js';
import type { GrpcTransportOptions } from './types.js';

interface Offer extends SnapshotSource {
  readonly to: NodeId;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
  readonly timer: Timer;
}

export interface OfferHost {
  readonly options: GrpcTransportOptions;
  /** Returns the reason to refuse the hello, or null. */
  refusal(hello: HelloFrame): string | null;
  welcome(to: NodeId): HelloFrame;
  /** Called when a snapshot connection passes the handshake. */
  accepted(call: SnapshotCall): void;
}

export class SnapshotOffers {
  private readonly host: OfferHost;
  private readonly limiter: RateLimiter;
  private readonly waiting = new Map<number, Offer>();
  private readonly running = new Map<SnapshotReplies, NodeId>();
  private last = 0;

  constructor(host: OfferHost) {
    const { limits, clock } = host.options;
    this.host = host;
    this.limiter = createRateLimiter(limits.snapshotBytesPerSecond, clock);
  }

  /**
   * Offers a snapshot through `announce` and resolves once it is installed. Rejects with a
   * `SnapshotError` or the source's error.
   */
  send(to: NodeId, source: SnapshotSource, announce: (offer: number) => void): Promise<void> {
    const { limits, clock } = this.host.options;
    this.last += 1;
    const number = this.last;
    return new Promise((resolve, reject) => {
      const timer = clock.after(2 * limits.handshakeTimeoutMs, () => {
        this.waiting.delete(number);
        reject(new SnapshotError('not-sent', `node ${to} did not fetch the snapshot`));
      });
      this.waiting.set(number, { ...source, to, resolve, reject, timer });
      announce(number);
    });
  }

  /** Serves a fetch stream. Its first message identifies the peer and the offer. */
  serve(call: SnapshotCall): void {
    const replies = new SnapshotReplies(this.host.options);
    let begun = false;
    call.on('data', (bytes: Buffer) => {
      try {
        const message = decodeSnapshotUp(bytes);
        if (begun) replies.take(message);
        else this.begin(call, message, replies);
        begun = true;
      } catch (error) {
        if (!(error instanceof WireError)) throw error;
        replies.break(error.message);
        call.end();
      }
    });
    for (const event of ['cancelled', 'error', 'end']) {
      call.on(event, () => replies.break('the receiver closed the stream'));
    }
  }

  /** Fails all offers and transfers to a disconnected node. */
  drop(node: NodeId): void {
    for (const [number, offer] of [...this.waiting]) {
      if (offer.to !== node) continue;
      this.waiting.delete(number);
      offer.timer.cancel();
      offer.reject(new SnapshotError('not-sent', `node ${node} disconnected`));
    }
    for (const [replies, to] of this.running)
      if (to === node) replies.break('the receiver disconnected');
  }

  private begin(call: SnapshotCall, message: SnapshotUp, replies: SnapshotReplies): void {
    if (message.kind !== 'hello') throw new WireError('snapshot stream did not start with a hello');
    const { hello, offer: number } = message;
    const offer = this.waiting.get(number);
    const known = offer !== undefined && offer.to === hello.node;
    const refused = this.host.refusal(hello) ?? (known ? null : 'no such offer');
    if (refused !== null || offer === undefined) {
      const welcome = { kind: 'refused' as const, reason: refused ?? 'no such offer' };
      call.write(encodeSnapshotDown({ kind: 'welcome', welcome }));
      call.end();
      return;
    }
    this.waiting.delete(number);
    offer.timer.cancel();
    this.host.accepted(call);
    const welcome = { kind: 'accepted' as const, hello: this.host.welcome(hello.node) };
    call.write(encodeSnapshotDown({ kind: 'welcome', welcome }));
    this.running.set(replies, hello.node);
    const { limits } = this.host.options;
    pumpSnapshot({ call, replies, source: offer, limiter: this.limiter, limits })
      .then(offer.resolve, offer.reject)
      .finally(() => this.running.delete(replies));
  }
}
