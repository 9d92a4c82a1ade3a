/**
 * Receives one offered snapshot over a dedicated connection. Each chunk is checksummed, written to
 * the sink, and then acknowledged. If the stream ends early, the sink is aborted exactly once.
 */
import type { Client, ClientDuplexStream } from '@grpc/grpc-js';
import { unreachable } from '../../common/assert.js';
import { crc32 } from '../../common/checksum.js';
import type { Timer } from '../../common/clock.js';
import type { NodeId } from '../../common/ids.js';
import type { HelloFrame } from '../codec/peer-codec.js';
import {
  decodeSnapshotDown,
  encodeSnapshotUp,
  type SnapshotDown,
  type SnapshotTotals,
  type SnapshotUp,
} from '../codec/snapshot-codec.js';
import { WireError } from '../codec/wire-error.js';
import { createPeerClient, openSnapshotStream } from './channel.js';
import { type Assembler, createAssembler } from './pieces.js';
import type { SnapshotSink } from './transport.js';
import type { GrpcTransportOptions } from './types.js';

export interface FetchOrder {
  readonly from: NodeId;
  readonly address: string;
  readonly offer: number;
  readonly hello: HelloFrame;
  /** Returns a refusal reason unless the hello is from the process that made the offer. */
  readonly refusal: (hello: HelloFrame) => string | null;
  /** Called once when the fetch ends, whatever the outcome. */
  readonly done: (fetch: SnapshotFetch) => void;
}

type FetchOptions = Pick<GrpcTransportOptions, 'limits' | 'clock' | 'handler' | 'logger'>;
type Part<K extends SnapshotDown['kind']> = Extract<SnapshotDown, { kind: K }>;

export class SnapshotFetch {
  readonly from: NodeId;
  private readonly options: FetchOptions;
  private readonly order: FetchOrder;
  private readonly client: Client;
  private readonly stream: ClientDuplexStream<Buffer, Buffer>;
  private readonly assembler: Assembler;
  private welcomed = false;
  private sink: SnapshotSink | null = null;
  /** A sink operation is in progress. Only an abort may arrive until it completes. */
  private busy = false;
  private chunks = 0;
  /** Set once the outcome has been sent. From then on, the stream ending is not an error. */
  private leaving: Timer | null = null;
  private ended = false;

  constructor(options: FetchOptions, order: FetchOrder) {
    this.from = order.from;
    this.options = options;
    this.order = order;
    this.assembler = createAssembler(options.limits.maxEnvelopeBytes);
    this.client = createPeerClient(order.address, options.limits);
    this.stream = openSnapshotStream(this.client);
    this.stream.on('data', (bytes: Buffer) => this.onData(bytes));
    this.stream.on('error', (error) => this.abort(error.message));
    this.stream.on('end', () => this.abort('the sender ended the stream'));
    const { hello, offer } = order;
    this.stream.write(encodeSnapshotUp({ kind: 'hello', hello, offer }));
  }

  /** Cancels the fetch and makes the sink discard its data. */
  abort(reason: string): void {
    if (this.ended) return;
    if (this.leaving === null) {
      this.options.logger.warn({ peer: this.from, reason }, 'failed to receive snapshot');
      this.sink?.abort(reason);
    }
    this.end();
  }

  private end(): void {
    if (this.ended) return;
    this.ended = true;
    this.leaving?.cancel();
    this.stream.cancel();
    this.client.close();
    this.order.done(this);
  }

  private onData(bytes: Buffer): void {
    if (this.ended || this.leaving !== null) return;
    let message: SnapshotDown;
    try {
      message = decodeSnapshotDown(bytes);
      this.mustFit(message);
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      this.abort(error.message);
      return;
    }
    switch (message.kind) {
      case 'welcome':
        this.onWelcome(message);
        break;
      case 'header':
        this.onHeader(message);
        break;
      case 'chunk':
        this.onChunk(message);
        break;
      case 'finish':
        this.onFinish(message.totals);
        break;
      case 'abort':
        this.abort(message.reason);
        break;
      default:
        unreachable(message);
    }
  }

  /** Enforces the order welcome, header, chunks, finish. An abort is valid at any time. */
  private mustFit({ kind }: SnapshotDown): void {
    if (kind === 'abort') return;
    if (this.welcomed !== (kind !== 'welcome')) throw new WireError(`${kind} out of order`);
    if (kind === 'welcome') return;
    if ((this.sink === null) !== (kind === 'header')) throw new WireError(`${kind} out of order`);
    if (kind === 'finish' && this.assembler.busy) {
      throw new WireError('finish received in the middle of a chunk');
    }
    if (this.busy) throw new WireError(`${kind} before the last chunk was acknowledged`);
  }

  private onWelcome({ welcome }: Part<'welcome'>): void {
    this.welcomed = true;
    const no = welcome.kind === 'refused' ? welcome.reason : this.order.refusal(welcome.hello);
    if (no !== null) this.abort(no);
  }

  private onHeader({ header }: Part<'header'>): void {
    try {
      this.sink = this.options.handler.onSnapshot(this.from, header);
    } catch (error) {
      this.refuse(error);
    }
  }

  private onChunk({ piece, last, crc }: Part<'chunk'>): void {
    let whole: Buffer | null;
    try {
      whole = this.assembler.add(piece, last);
      if (whole !== null && crc32(whole) !== crc) throw new WireError('chunk checksum mismatch');
    } catch (error) {
      this.abort(error instanceof Error ? error.message : String(error));
      return;
    }
    if (whole === null) return;
    this.chunks += 1;
    const { chunks } = this;
    this.work(this.sink?.chunk(whole), () => {
      this.stream.write(encodeSnapshotUp({ kind: 'acked', chunks }));
    });
  }

  private onFinish(totals: SnapshotTotals): void {
    if (totals.chunks !== this.chunks) {
      this.abort(`expected ${totals.chunks} chunks, received ${this.chunks}`);
      return;
    }
    this.work(this.sink?.finish(totals), () => this.leave({ kind: 'installed' }));
  }

  private work(task: Promise<void> | undefined, then: () => void): void {
    this.busy = true;
    task?.then(
      () => {
        this.busy = false;
        if (!this.ended) then();
      },
      (error: unknown) => this.refuse(error),
    );
  }

  /** Reports a sink failure to the sender. The sink has already cleaned up. */
  private refuse(error: unknown): void {
    if (this.ended) return;
    const reason = error instanceof Error ? error.message : String(error);
    this.options.logger.warn({ peer: this.from, reason }, 'snapshot refused');
    this.leave({ kind: 'refused', reason });
  }

  /** Sends the outcome and gives the sender time to close the stream. */
  private leave(outcome: SnapshotUp): void {
    const { clock, limits } = this.options;
    this.leaving = clock.after(limits.handshakeTimeoutMs, () => this.end());
    this.stream.write(encodeSnapshotUp(outcome));
    this.stream.end();
  }
}
