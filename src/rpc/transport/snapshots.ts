/**
 * Snapshot transfer. The sender announces an offer ID on the control stream, and the receiver
 * fetches it over a dedicated connection. All outgoing transfers share one rate limiter.
 */

import type { Client, ClientDuplexStream, ServerDuplexStream } from '@grpc/grpc-js';
import { unreachable } from '../../common/assert.js';
import { crc32 } from '../../common/checksum.js';
import type { Timer } from '../../common/clock.js';
import { createRateLimiter, type RateLimiter } from '../../common/rate-limiter.js';
import type { NodeId } from '../../shard/ids.js';
import type { HelloFrame, WelcomeFrame } from '../codec/peer-codec.js';
import {
  decodeSnapshotReceiverMessage,
  decodeSnapshotSenderMessage,
  encodeSnapshotReceiverMessage,
  encodeSnapshotSenderMessage,
  type SnapshotReceiverMessage,
  type SnapshotSenderMessage,
} from '../codec/peer-codec.js';
import { WireError } from '../codec/wire.js';
import { createDataClient, openSnapshotStream } from './channel.js';
import type { Handshaker } from './handshake.js';
import type { GrpcTransportOptions } from './options.js';
import type { PendingHandshakes } from './pending-handshakes.js';
import type { SnapshotSink } from './transport.js';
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

  get isSending(): boolean {
    return this.#running.size > 0;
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

interface FetchRequest {
  readonly from: NodeId;
  readonly address: string;
  readonly offerId: number;
  readonly hello: HelloFrame;
  /** Returns a refusal reason unless the hello is from the process that made the offer. */
  readonly checkHello: (hello: HelloFrame) => string | null;
  /** Called once when the fetch ends, whatever the outcome. */
  readonly done: (fetch: SnapshotFetch) => void;
}

type FetchOptions = Pick<GrpcTransportOptions, 'limits' | 'clock' | 'handler' | 'logger' | 'tls'>;

/**
 * Receives one offered snapshot. Each chunk is checksummed, written to the sink, and then
 * acknowledged. If the stream ends early, the sink is aborted exactly once.
 */
export class SnapshotFetch {
  readonly from: NodeId;
  readonly #options: FetchOptions;
  readonly #request: FetchRequest;
  readonly #client: Client;
  readonly #stream: ClientDuplexStream<Buffer, Buffer>;
  #welcomed = false;
  #sink: SnapshotSink | null = null;
  /** A sink operation is in progress. Only an abort may arrive until it completes. */
  #isSinkBusy = false;
  #chunkCount = 0;
  /** Set once the outcome has been sent. From then on, the stream ending is not an error. */
  #closeTimer: Timer | null = null;
  #ended = false;

  constructor(options: FetchOptions, request: FetchRequest) {
    this.from = request.from;
    this.#options = options;
    this.#request = request;
    this.#client = createDataClient(request.address, options, () =>
      this.abort('the connection has stalled'),
    );
    this.#stream = openSnapshotStream(this.#client);
    this.#stream.on('data', (bytes: Buffer) => this.#onData(bytes));
    this.#stream.on('error', (error) => this.abort(error.message));
    this.#stream.on('end', () => this.abort('the sender ended the stream'));
    const { hello, offerId: offer } = request;
    this.#stream.write(encodeSnapshotReceiverMessage({ kind: 'hello', hello, offer }));
  }

  /** Cancels the fetch and makes the sink discard its data. */
  abort(reason: string): void {
    if (this.#ended) return;
    if (this.#closeTimer === null) {
      this.#options.logger.warn({ peer: this.from, reason }, 'failed to receive snapshot');
      this.#sink?.abort(reason);
    }
    this.#end();
  }

  #end(): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#closeTimer?.cancel();
    this.#stream.cancel();
    this.#client.close();
    this.#request.done(this);
  }

  #onData(bytes: Buffer): void {
    if (this.#ended || this.#closeTimer !== null) return;
    let message: SnapshotSenderMessage;
    try {
      message = decodeSnapshotSenderMessage(bytes);
      this.#checkOrder(message);
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      this.abort(error.message);
      return;
    }
    switch (message.kind) {
      case 'welcome':
        this.#onWelcome(message.welcome);
        break;
      case 'header':
        this.#onHeader(message.header);
        break;
      case 'chunk':
        this.#onChunk(message.data, message.crc);
        break;
      case 'finish':
        this.#onFinish(message.totals);
        break;
      case 'abort':
        this.abort(message.reason);
        break;
      default:
        unreachable(message);
    }
  }

  /** Enforces the order welcome, header, chunks, finish. An abort is valid at any time. */
  #checkOrder({ kind }: SnapshotSenderMessage): void {
    if (kind === 'abort') return;
    if (this.#welcomed !== (kind !== 'welcome')) throw new WireError(`${kind} out of order`);
    if (kind === 'welcome') return;
    if ((this.#sink === null) !== (kind === 'header')) throw new WireError(`${kind} out of order`);
    if (this.#isSinkBusy) throw new WireError(`${kind} before the last chunk was acknowledged`);
  }

  #onWelcome(welcome: WelcomeFrame): void {
    this.#welcomed = true;
    const refusal =
      welcome.kind === 'refused' ? welcome.reason : this.#request.checkHello(welcome.hello);
    if (refusal !== null) this.abort(refusal);
  }

  #onHeader(header: SnapshotHeader): void {
    try {
      this.#sink = this.#options.handler.onSnapshot(this.from, header);
    } catch (error) {
      this.#refuse(error);
    }
  }

  #onChunk(data: Uint8Array, crc: number): void {
    if (crc32(data) !== crc) {
      this.abort('chunk checksum mismatch');
      return;
    }
    const chunks = ++this.#chunkCount;
    this.#awaitSink(this.#sink?.chunk(data), () => {
      this.#stream.write(encodeSnapshotReceiverMessage({ kind: 'acked', chunks }));
    });
  }

  #onFinish(totals: SnapshotSummary): void {
    if (totals.chunks !== this.#chunkCount) {
      this.abort(`expected ${totals.chunks} chunks, received ${this.#chunkCount}`);
      return;
    }
    this.#awaitSink(this.#sink?.finish(totals), () => this.#sendOutcome({ kind: 'installed' }));
  }

  #awaitSink(task: Promise<void> | undefined, onSuccess: () => void): void {
    this.#isSinkBusy = true;
    task?.then(
      () => {
        this.#isSinkBusy = false;
        if (!this.#ended) onSuccess();
      },
      (error: unknown) => this.#refuse(error),
    );
  }

  /** Reports a sink failure to the sender. The sink has already cleaned up. */
  #refuse(error: unknown): void {
    if (this.#ended) return;
    const reason = error instanceof Error ? error.message : String(error);
    this.#options.logger.warn({ peer: this.from, reason }, 'snapshot refused');
    this.#sendOutcome({ kind: 'refused', reason });
  }

  /** Sends the outcome and gives the sender time to close the stream. */
  #sendOutcome(outcome: SnapshotReceiverMessage): void {
    const { clock, limits } = this.#options;
    this.#closeTimer = clock.after(limits.handshakeTimeoutMs, () => this.#end());
    this.#stream.write(encodeSnapshotReceiverMessage(outcome));
    this.#stream.end();
  }
}
