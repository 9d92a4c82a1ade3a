/**
 * Sends snapshots. The sender announces an offer ID on the control stream, and the
 * receiver fetches it over a dedicated connection. All transfers share one rate limiter.
 */

import type { ServerDuplexStream } from '@grpc/grpc-js';
import { crc32 } from '../../common/checksum.js';
import type { Timer } from '../../common/clock.js';
import { createRateLimiter, type RateLimiter } from '../../common/rate-limiter.js';
import type { NodeId } from '../../shard/ids.js';
import {
  decodeSnapshotReceiverMessage,
  encodeSnapshotSenderMessage,
  type SnapshotReceiverMessage,
  type SnapshotSenderMessage,
} from '../codec/peer-codec.js';
import { WireError } from '../codec/wire.js';
import type { Handshaker } from './handshake.js';
import type { GrpcTransportOptions } from './options.js';
import type { PendingHandshakes } from './pending-handshakes.js';
import { SnapshotError, type SnapshotHeader, type SnapshotSummary } from './transport.js';

interface Offer extends SnapshotSource {
  readonly to: NodeId;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
  readonly timer: Timer;
}

export class SnapshotOffers {
  readonly #options: GrpcTransportOptions;
  readonly #handshaker: Handshaker;
  readonly #pendingHandshakes: PendingHandshakes;
  readonly #limiter: RateLimiter;
  readonly #pending = new Map<number, Offer>();
  readonly #running = new Map<SnapshotTransfer, NodeId>();
  #lastOfferId = 0;

  constructor(
    options: GrpcTransportOptions,
    handshaker: Handshaker,
    pendingHandshakes: PendingHandshakes,
  ) {
    const { limits, clock } = options;
    this.#options = options;
    this.#handshaker = handshaker;
    this.#pendingHandshakes = pendingHandshakes;
    this.#limiter = createRateLimiter(() => limits.snapshotBytesPerSecond, clock);
  }

  /**
   * Offers a snapshot through `announce` and resolves once it is installed. Rejects with a
   * `SnapshotError` or the source's error.
   */
  send(to: NodeId, source: SnapshotSource, announce: (offerId: number) => void): Promise<void> {
    const { limits, clock } = this.#options;
    const offerId = ++this.#lastOfferId;
    return new Promise((resolve, reject) => {
      const timer = clock.after(2 * limits.handshakeTimeoutMs, () => {
        this.#pending.delete(offerId);
        reject(new SnapshotError('not-sent', `node ${to} did not fetch the snapshot`));
      });
      this.#pending.set(offerId, { ...source, to, resolve, reject, timer });
      announce(offerId);
    });
  }

  /** Serves a fetch stream. Its first message identifies the peer and the offer. */
  serve(call: SnapshotCall): void {
    const transfer = new SnapshotTransfer(call, this.#options);
    let started = false;
    call.on('data', (bytes: Buffer) => {
      try {
        const message = decodeSnapshotReceiverMessage(bytes);
        if (started) transfer.onMessage(message);
        else this.#begin(call, message, transfer);
        started = true;
      } catch (error) {
        if (!(error instanceof WireError)) throw error;
        transfer.onStreamLost(error.message);
        call.end();
      }
    });
    for (const event of ['cancelled', 'error', 'end']) {
      call.on(event, () => transfer.onStreamLost('the receiver closed the stream'));
    }
  }

  /** Fails all offers and transfers to a disconnected node. */
  drop(node: NodeId): void {
    for (const [offerId, offer] of [...this.#pending]) {
      if (offer.to !== node) continue;
      this.#pending.delete(offerId);
      offer.timer.cancel();
      offer.reject(new SnapshotError('not-sent', `node ${node} disconnected`));
    }
    for (const [transfer, to] of this.#running)
      if (to === node) transfer.onStreamLost('the receiver disconnected');
  }

  #begin(call: SnapshotCall, message: SnapshotReceiverMessage, transfer: SnapshotTransfer): void {
    if (message.kind !== 'hello') throw new WireError('snapshot stream did not start with a hello');
    const { hello, offer: offerId } = message;
    const offer = this.#pending.get(offerId);
    const known = offer !== undefined && offer.to === hello.node;
    const refused = this.#handshaker.check(hello) ?? (known ? null : 'no such offer');
    if (refused !== null || offer === undefined) {
      const welcome = { kind: 'refused' as const, reason: refused ?? 'no such offer' };
      transfer.write({ kind: 'welcome', welcome });
      call.end();
      return;
    }
    this.#pending.delete(offerId);
    offer.timer.cancel();
    this.#pendingHandshakes.complete(call.getPeer());
    const welcome = { kind: 'accepted' as const, hello: this.#handshaker.hello(hello.node) };
    transfer.write({ kind: 'welcome', welcome });
    this.#running.set(transfer, hello.node);
    transfer
      .run(offer, this.#limiter)
      .then(offer.resolve, offer.reject)
      .finally(() => this.#running.delete(transfer));
  }
}

export type SnapshotCall = ServerDuplexStream<Buffer, Buffer>;

interface SnapshotSource {
  readonly header: SnapshotHeader;
  readonly chunks: AsyncIterable<Uint8Array>;
  /** Called after the last chunk is acknowledged. */
  readonly summary: () => SnapshotSummary;
}

/** The sending end of one snapshot stream. */
class SnapshotTransfer {
  readonly #call: SnapshotCall;
  readonly #options: GrpcTransportOptions;
  #ackedChunks = 0;
  #installed = false;
  #failure: SnapshotError | null = null;
  #wake: (() => void) | null = null;

  constructor(call: SnapshotCall, options: GrpcTransportOptions) {
    this.#call = call;
    this.#options = options;
  }

  write(message: SnapshotSenderMessage): void {
    this.#call.write(encodeSnapshotSenderMessage(message));
  }

  /**
   * Streams the header, the chunks (each acknowledged before the next), then the summary. Resolves
   * once the snapshot is installed. Sends an abort on error, and always ends the stream.
   */
  async run(source: SnapshotSource, limiter: RateLimiter): Promise<void> {
    try {
      this.write({ kind: 'header', header: source.header });
      let chunks = 0;
      for await (const data of readAhead(source.chunks)) {
        if (this.#failure !== null) throw this.#failure;
        await limiter.take(data.length);
        this.write({ kind: 'chunk', data, crc: crc32(data) });
        chunks += 1;
        await this.#until(() => this.#ackedChunks >= chunks);
      }
      if (this.#failure !== null) throw this.#failure;
      this.write({ kind: 'finish', totals: source.summary() });
      await this.#until(() => this.#installed);
    } catch (error) {
      this.write({ kind: 'abort', reason: error instanceof Error ? error.message : String(error) });
      throw error;
    } finally {
      this.#call.end();
    }
  }

  onMessage(message: SnapshotReceiverMessage): void {
    if (message.kind === 'acked') this.#ackedChunks = message.chunks;
    else if (message.kind === 'installed') this.#installed = true;
    else if (message.kind === 'refused') this.#fail(new SnapshotError('refused', message.reason));
    else this.onStreamLost('duplicate hello');
    this.#wake?.();
  }

  /** Fails the transfer unless the snapshot is already installed. */
  onStreamLost(reason: string): void {
    if (!this.#installed) this.#fail(new SnapshotError('lost', reason));
  }

  #fail(error: SnapshotError): void {
    this.#failure ??= error;
    this.#wake?.();
  }

  /** Waits for the receiver's replies to satisfy `condition`. Fails if the receiver stalls. */
  #until(condition: () => boolean): Promise<void> {
    const { clock, limits } = this.#options;
    return new Promise((resolve, reject) => {
      const timer = clock.after(limits.snapshotStallMs, () => {
        this.#fail(new SnapshotError('lost', 'the receiver has stalled'));
      });
      this.#wake = () => {
        if (this.#failure === null && !condition()) return;
        timer.cancel();
        this.#wake = null;
        if (this.#failure !== null) reject(this.#failure);
        else resolve();
      };
      this.#wake();
    });
  }
}

/** Prefetches the next item while the consumer processes the current one. */
async function* readAhead<T>(items: AsyncIterable<T>): AsyncGenerator<T> {
  const iterator = items[Symbol.asyncIterator]();
  try {
    let next = iterator.next();
    for (;;) {
      const { done, value } = await next;
      if (done) return;
      next = iterator.next();
      // Avoid an unhandled rejection. The error is rethrown if this item is awaited.
      next.catch(() => undefined);
      yield value;
    }
  } finally {
    await iterator.return?.();
  }
}
