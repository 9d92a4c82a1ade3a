/**
 * Streams one snapshot: the header, the chunks (each acknowledged before the next), then the
 * summary.
 */

import type { ServerDuplexStream } from '@grpc/grpc-js';
import { asBuffer } from '../../common/bytes.js';
import { crc32 } from '../../common/checksum.js';
import type { Clock, Timer } from '../../common/clock.js';
import type { RateLimiter } from '../../common/rate-limiter.js';
import {
  encodeSnapshotSenderMessage,
  type SnapshotReceiverMessage,
  type SnapshotTotals,
} from '../codec/snapshot-codec.js';
import { SnapshotError } from './errors.js';
import { splitIntoFragments } from './fragments.js';
import type { TransportLimits } from './limits.js';
import type { SnapshotHeader } from './transport.js';

export type SnapshotCall = ServerDuplexStream<Buffer, Buffer>;

export interface SnapshotSource {
  readonly header: SnapshotHeader;
  readonly chunks: AsyncIterable<Uint8Array>;
  /** Called after the last chunk is acknowledged. */
  readonly summary: () => SnapshotTotals;
}

/** Tracks the receiver's replies and lets the sender await them, with a stall timeout. */
export class SnapshotReplies {
  private readonly clock: Clock;
  private readonly stallMs: number;
  private ackedChunks = 0;
  private installed = false;
  private failure: SnapshotError | null = null;
  private wake: (() => void) | null = null;

  constructor({ clock, limits }: { readonly clock: Clock; readonly limits: TransportLimits }) {
    this.clock = clock;
    this.stallMs = limits.snapshotStallMs;
  }

  onMessage(message: SnapshotReceiverMessage): void {
    if (message.kind === 'acked') this.ackedChunks = message.chunks;
    else if (message.kind === 'installed') this.installed = true;
    else if (message.kind === 'refused') this.fail(new SnapshotError('refused', message.reason));
    else this.onStreamLost('duplicate hello');
    this.wake?.();
  }

  /** Fails the transfer unless the snapshot is already installed. */
  onStreamLost(reason: string): void {
    if (!this.installed) this.fail(new SnapshotError('lost', reason));
  }

  throwIfFailed(): void {
    if (this.failure !== null) throw this.failure;
  }

  waitForAck(chunks: number): Promise<void> {
    return this.until(() => this.ackedChunks >= chunks);
  }

  waitForInstall(): Promise<void> {
    return this.until(() => this.installed);
  }

  private fail(error: SnapshotError): void {
    this.failure ??= error;
    this.wake?.();
  }

  private until(condition: () => boolean): Promise<void> {
    return new Promise((resolve, reject) => {
      let timer: Timer | null = null;
      const poll = (): void => {
        if (this.failure === null && !condition()) return;
        timer?.cancel();
        this.wake = null;
        if (this.failure !== null) reject(this.failure);
        else resolve();
      };
      this.wake = poll;
      timer = this.clock.after(this.stallMs, () => {
        this.fail(new SnapshotError('lost', 'the receiver has stalled'));
      });
      poll();
    });
  }
}

export interface SnapshotTransfer {
  readonly call: SnapshotCall;
  readonly replies: SnapshotReplies;
  readonly source: SnapshotSource;
  readonly limiter: RateLimiter;
  readonly limits: TransportLimits;
}

/** Resolves once the snapshot is installed. Sends an abort on error, and always ends the stream. */
export async function streamSnapshot(transfer: SnapshotTransfer): Promise<void> {
  const { call, replies, source } = transfer;
  try {
    call.write(encodeSnapshotSenderMessage({ kind: 'header', header: source.header }));
    let chunks = 0;
    for await (const chunk of readAhead(source.chunks)) {
      replies.throwIfFailed();
      await sendChunk(transfer, asBuffer(chunk));
      chunks += 1;
      await replies.waitForAck(chunks);
    }
    replies.throwIfFailed();
    call.write(encodeSnapshotSenderMessage({ kind: 'finish', totals: source.summary() }));
    await replies.waitForInstall();
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    call.write(encodeSnapshotSenderMessage({ kind: 'abort', reason }));
    throw error;
  } finally {
    call.end();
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

async function sendChunk(
  { call, limiter, limits }: SnapshotTransfer,
  chunk: Buffer,
): Promise<void> {
  const crc = crc32(chunk);
  const fragments = chunk.length === 0 ? [chunk] : splitIntoFragments(chunk, limits.fragmentBytes);
  for (const [i, fragment] of fragments.entries()) {
    await limiter.take(fragment.length);
    const last = i === fragments.length - 1;
    call.write(encodeSnapshotSenderMessage({ kind: 'chunk', fragment, last, crc: last ? crc : 0 }));
  }
}
