/**
 * Receives one offered snapshot over a dedicated connection. Each chunk is checksummed, written to
 * the sink, and then acknowledged. If the stream ends early, the sink is aborted exactly once.
 */
import type { Client, ClientDuplexStream } from '@grpc/grpc-js';
import { crc32 } from '../../common/checksum.js';
import type { Timer } from '../../common/clock.js';
import type { NodeId } from '../../shard/ids.js';
import type { HelloFrame, WelcomeFrame } from '../codec/peer-codec.js';
import {
  decodeSnapshotSenderMessage,
  encodeSnapshotReceiverMessage,
  type SnapshotReceiverMessage,
  type SnapshotSenderMessage,
} from '../codec/peer-codec.js';
import { WireError } from '../codec/wire.js';
import { createPeerClient, openSnapshotStream } from './channel.js';
import type { GrpcTransportOptions } from './options.js';
import type { SnapshotHeader, SnapshotSink, SnapshotSummary } from './transport.js';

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
    this.#client = createPeerClient(request.address, options.limits, options.tls);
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
    if (message.kind === 'welcome') this.#onWelcome(message.welcome);
    else if (message.kind === 'header') this.#onHeader(message.header);
    else if (message.kind === 'chunk') this.#onChunk(message.data, message.crc);
    else if (message.kind === 'finish') this.#onFinish(message.totals);
    else this.abort(message.reason);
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
