/** The sending side of a Session stream. Batches the replies of one event-loop iteration into a frame. */

import type { Topology } from '../../api/status.js';
import {
  encodeLongRequest,
  encodeResponses,
  encodeTopologyFrame,
  type WireResponse,
} from '../../rpc/codec/client/response.js';
import type { Connection } from './connections.js';
import { type GrpcServerOptions, LARGE_MESSAGE_BYTES } from './types.js';

/** The subset of a gRPC duplex call that the stream uses. */
export interface FrameCall {
  /** Calls `sent` when the frame has been flushed or the stream has closed. */
  write(frame: Buffer, sent: (error?: Error | null) => void): unknown;
  pause(): unknown;
  resume(): unknown;
  end(): unknown;
}

interface ReplyListener {
  /** A flush has run, whether or not it had anything to write. */
  onFlushed(): void;
  /** `unsentBytes` has fallen. */
  onSent(): void;
}

export class SessionReplies {
  readonly #call: FrameCall;
  readonly #memory: Pick<Connection, 'charge'>;
  readonly #options: GrpcServerOptions;
  readonly #listener: ReplyListener;
  #outbox: WireResponse[] = [];
  #outboxBytes = 0;
  /** The newest topology that has not been sent. */
  #topology: Topology | null = null;
  #isFlushScheduled = false;
  #unsentBytes = 0;
  #isClosed = false;

  constructor(
    call: FrameCall,
    memory: Pick<Connection, 'charge'>,
    options: GrpcServerOptions,
    listener: ReplyListener,
  ) {
    this.#call = call;
    this.#memory = memory;
    this.#options = options;
    this.#listener = listener;
  }

  /** The number of replies that wait for the next flush. */
  get queued(): number {
    return this.#outbox.length;
  }

  /** Written to the call, but not yet taken by the client's connection. */
  get unsentBytes(): number {
    return this.#unsentBytes;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  push(response: WireResponse): void {
    if (this.#outboxBytes + response.size > this.#options.limits.frameBytes) this.#writeOutbox();
    this.#outbox.push(response);
    this.#outboxBytes += response.size;
    this.scheduleFlush();
  }

  /** Queues a topology frame, replacing any unsent one. */
  pushTopology(topology: Topology): void {
    if (this.#isClosed) return;
    this.#topology = topology;
    this.scheduleFlush();
  }

  /** Makes the next flush tell the client the cluster time, which a topology frame carries. */
  includeClusterTime(): void {
    this.#topology ??= this.#options.admin.topology();
  }

  /** Tells the client at once that a request is a long command, or waits for one. */
  announceLong(id: number): void {
    if (!this.#isClosed) this.#write(encodeLongRequest(id));
  }

  scheduleFlush(): void {
    if (this.#isFlushScheduled || this.#isClosed) return;
    this.#isFlushScheduled = true;
    this.#options.clock.defer(this.#onIterationEnd);
  }

  /** Writes the queued replies, and accepts no more. */
  finish(): void {
    this.#writeOutbox();
    this.#isClosed = true;
  }

  /** Drops whatever has not been sent. */
  discard(): void {
    this.#isClosed = true;
    this.#chargeUnsent(-this.#unsentBytes);
    this.#outbox = [];
    this.#topology = null;
  }

  readonly #onIterationEnd = (): void => {
    if (this.#outboxBytes <= LARGE_MESSAGE_BYTES) this.#flush();
    else void this.#options.scheduler.runTimed(() => this.#flush());
  };

  #flush(): void {
    this.#isFlushScheduled = false;
    if (this.#isClosed) return;
    if (this.#topology !== null && this.#unsentBytes <= this.#options.limits.unsentBytes) {
      const nowMs = Math.floor(this.#options.now() ?? 0);
      // Until a client has the cluster time, it uses its own clock, which needs no offset.
      const wallOffsetMs = nowMs === 0 ? 0 : this.#options.wallOffsetMs?.();
      this.#write(encodeTopologyFrame(this.#topology, nowMs, wallOffsetMs));
      this.#topology = null;
    }
    this.#writeOutbox();
    this.#listener.onFlushed();
  }

  #writeOutbox(): void {
    if (this.#outbox.length === 0) return;
    const frame = encodeResponses(this.#outbox);
    this.#outbox = [];
    this.#outboxBytes = 0;
    this.#write(frame);
  }

  #write(frame: Buffer): void {
    const bytes = frame.length;
    this.#chargeUnsent(bytes);
    this.#call.write(frame, () => {
      if (this.#isClosed) return;
      this.#chargeUnsent(-bytes);
      this.#listener.onSent();
      if (this.#topology !== null) this.scheduleFlush();
    });
  }

  #chargeUnsent(bytes: number): void {
    this.#unsentBytes += bytes;
    this.#memory.charge(bytes);
  }
}
