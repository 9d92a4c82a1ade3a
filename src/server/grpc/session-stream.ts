/**
 * One client's gRPC Session stream. Validates and routes each request, and batches the replies of
 * one event-loop iteration into a frame. Uses callbacks to avoid a promise per request.
 *
 * Frames are processed in slices. The stream is paused while enough frames are waiting, too many
 * requests are in flight, or the client is not reading its replies.
 *
 * Arguments are views into the frame. The router must copy any that it keeps after replying.
 */

import { errorReply, isErrorReply } from '../../api/reply.js';
import { type Command, checkRequestSize, type RequestId, requestBytes } from '../../api/request.js';
import type { Topology } from '../../api/status.js';
import { isEmpty } from '../../cluster/blocking/waiter.js';
import type { Routed } from '../../cluster/router/types.js';
import { RkvError } from '../../common/errors.js';
import { ITEMS_PER_STEP } from '../../common/steps.js';
import type { MonoMs } from '../../common/time.js';
import { Phase, Trace } from '../../common/trace.js';
import { normalizeCommand } from '../../kv/commands/table.js';
import type { Request } from '../../kv/request.js';
import { scopeSession } from '../../kv/sessions/owner.js';
import { ClientFrameReader, type WireRequest } from '../../rpc/codec/client/request.js';
import {
  encodeLongRequest,
  encodeResponses,
  encodeTopologyFrame,
  type ReplyOrError,
  sizeOfResult,
  type WireResponse,
} from '../../rpc/codec/client/response.js';
import { WireError } from '../../rpc/codec/wire.js';
import type { Caller } from '../auth/caller.js';
import { checkReplySize, parseRequest, prepareInSteps } from '../validator.js';
import { isBlockingRequest } from '../write-fence.js';
import type { Connection } from './connections.js';
import { tooManyUnsentReplies } from './status.js';
import { type GrpcServerLimits, type GrpcServerOptions, LARGE_MESSAGE_BYTES } from './types.js';

/** A frame's part of a slice is decoded in full before it runs, so a malformed part has no effect. */
const SLICE_REQUESTS = 256;
/**
 * Small frames are read ahead, and share a slice. A busy node gives each stream about one slice per
 * event-loop iteration, and would otherwise fall behind a client that sends frames more often.
 */
const READ_AHEAD = { frames: 64, bytes: 16 * 1024 };
/** Estimated cost of receiving a frame. It is charged, or a flood of empty frames would be free. */
const FRAME_RECEIVE_MS = 0.02;
/** Estimated heap usage of a request in flight, and of the view of each argument. */
const OVERHEAD_BYTES = { request: 512, argument: 100 };

/** Replaces the nil of a blocking command, which a client would take for the end of its timeout. */
const WOULD_BLOCK = errorReply('WOULD_BLOCK', 'ERR there is no data yet; wait for it with Kv/Wait');

const CANCELED = errorReply(
  'CANCELLED',
  'ERR the client canceled the command; nothing was written',
);

/** A received frame. Its memory stays in use until its last request has finished. */
interface Frame {
  readonly reader: ClientFrameReader;
  readonly bytes: number;
  readonly arrivedAt: MonoMs;
  readonly free: () => void;
  /** The requests in flight, plus one until the frame has been read. */
  references: number;
}

function release(frame: Frame): void {
  if (--frame.references === 0) frame.free();
}

/** The subset of a gRPC duplex call that the stream uses. */
export interface FrameCall {
  /** Calls `sent` when the frame has been flushed or the stream has closed. */
  write(frame: Buffer, sent: (error?: Error | null) => void): unknown;
  pause(): unknown;
  resume(): unknown;
  end(): unknown;
}

interface SessionClient {
  readonly caller: Caller;
  readonly address: string;
  readonly memory: Pick<Connection, 'charge' | 'isShortOfMemory'>;
  /**
   * The user name that the client sent. Unlike `caller.user`, it stays the same when access control
   * is turned on, so a write that is retried at that moment is still deduplicated.
   */
  readonly sessionOwner: string;
}

export class SessionStream {
  readonly #client: SessionClient;
  #session = { received: '', scoped: '' };
  readonly #call: FrameCall;
  readonly #options: GrpcServerOptions;
  readonly #limits: GrpcServerLimits;
  readonly #onMalformed: (error: WireError) => void;
  /** In arrival order. The first may be partly processed. */
  readonly #frames: Frame[] = [];
  #frameBytes = 0;
  #isPumpQueued = false;
  /** Charged for the arguments of the partly decoded request. */
  #partialBytes = 0;
  #outbox: WireResponse[] = [];
  #outboxBytes = 0;
  #flushScheduled = false;
  /** By ID, the requests in flight that are long commands or wait for one. The client may cancel them. */
  readonly #long = new Map<number, AbortController>();
  #inFlight = 0;
  #inFlightBytes = 0;
  #unsentBytes = 0;
  #paused = false;
  #closed = false;
  #draining = false;
  #halfClosed = false;
  /** The newest topology that has not been sent. */
  #topology: Topology | null = null;
  readonly #flush = (): void => {
    if (this.#outboxBytes <= LARGE_MESSAGE_BYTES) this.#onIterationEnd();
    else void this.#options.scheduler.runTimed(() => this.#onIterationEnd());
  };

  /** @param onMalformed - Called for an invalid frame. The bad slice and later ones do not run. */
  constructor(
    call: FrameCall,
    client: SessionClient,
    options: GrpcServerOptions,
    onMalformed: (error: WireError) => void,
  ) {
    this.#call = call;
    this.#client = client;
    this.#options = options;
    this.#limits = options.limits;
    this.#onMalformed = onMalformed;
  }

  get hasLeft(): boolean {
    return this.#closed;
  }

  get idle(): boolean {
    return this.#inFlight === 0 && this.#outbox.length === 0 && this.#frames.length === 0;
  }

  /** @param free - Called once no request refers to `bytes`. */
  onFrame(bytes: Buffer, free: () => void): void {
    if (this.#closed) {
      free();
      return;
    }
    const reader = new ClientFrameReader(bytes);
    const arrivedAt = this.#options.clock.monotonic();
    this.#frames.push({ reader, bytes: bytes.length, arrivedAt, free, references: 1 });
    this.#frameBytes += bytes.length;
    this.#pump();
    this.#maybePause();
  }

  /** Processes the frames, as the scheduler allows, until they end or a limit is reached. */
  #pump(): void {
    if (this.#isPumpQueued || this.#frames.length === 0 || !this.#isBelowLimits(1)) return;
    this.#isPumpQueued = true;
    const { scheduler, clock } = this.#options;
    scheduler.run(() => {
      scheduler.startTiming(clock.monotonic() - this.#frames.length * FRAME_RECEIVE_MS);
      try {
        this.#runSlice();
      } catch (error) {
        if (!(error instanceof WireError)) throw error;
        this.#dropFrames(Infinity);
        this.#onMalformed(error);
      }
      scheduler.charge(clock.monotonic());
      this.#isPumpQueued = false;
      this.#pump();
      if (this.#halfClosed) this.#scheduleFlush();
      this.#maybePause();
      this.#maybeResume();
    });
  }

  #dropFrames(count: number): void {
    for (const frame of this.#frames.splice(0, count)) {
      this.#frameBytes -= frame.bytes;
      release(frame);
    }
    this.#chargePartial(0);
  }

  #chargePartial(argumentCount: number): void {
    const growth = argumentCount * OVERHEAD_BYTES.argument - this.#partialBytes;
    this.#partialBytes += growth;
    this.#client.memory.charge(growth);
  }

  #runSlice(): void {
    let remaining = SLICE_REQUESTS;
    while (remaining > 0 && this.#frames[0] !== undefined && this.#isBelowLimits(1)) {
      const frame = this.#frames[0];
      remaining -= this.#runRequests(frame, remaining);
      if (!frame.reader.atEnd) return;
      this.#dropFrames(1);
    }
  }

  /** Starts up to `limit` requests of the frame, and returns their number. */
  #runRequests(frame: Frame, limit: number): number {
    const capacity = this.#limits.inFlight - this.#inFlight - this.#outbox.length;
    const { session, requests, cancel } = frame.reader.next(Math.min(capacity, limit));
    this.#chargePartial(frame.reader.partialArguments);
    for (const request of requests) {
      if (request.sequence !== 0 && (session === '' || request.ackWatermark > request.sequence)) {
        throw new WireError(
          'a sequence number requires a session and must not be below the ack watermark',
        );
      }
    }
    if (session !== this.#session.received)
      this.#session = {
        received: session,
        scoped: scopeSession(this.#client.sessionOwner, session),
      };
    for (const request of requests) this.#onRequest(frame, this.#session.scoped, request);
    if (cancel === undefined) return requests.length;
    this.#long.get(cancel)?.abort();
    return requests.length + 1;
  }

  #cancelSignal(id: number): AbortSignal {
    if (!this.#long.has(id)) this.#long.set(id, new AbortController());
    return this.#long.get(id)!.signal;
  }

  #authorize(request: Request): RkvError | null {
    const { caller, address } = this.#client;
    const denial = caller.checkRequest(request);
    this.#options.auth.auditRequest(caller, address, request, denial);
    return denial;
  }

  #onRequest(frame: Frame, session: string, request: WireRequest): void {
    const { id, read } = request;
    const command = normalizeCommand(request.command);
    const { arrivedAt } = frame;
    const bytes = requestBytes(command);
    const heapBytes = OVERHEAD_BYTES.request + command.args.length * OVERHEAD_BYTES.argument;
    this.#client.memory.charge(heapBytes);
    frame.references++;
    this.#inFlight++;
    this.#inFlightBytes += bytes;
    const { defaultTimeoutMs, maxTimeoutMs } = this.#limits;
    const timeoutMs = Math.min(request.timeoutMs || defaultTimeoutMs, maxTimeoutMs);
    const requestId = request.sequence === 0 ? null : toRequestId(session, request);
    const deadline = (arrivedAt + timeoutMs) as MonoMs;
    let isWrite = false;
    let isBlocking = false;
    /** Set once the request has been parsed. */
    let trace: Trace | undefined;
    let canceled: AbortSignal | undefined;
    const onLong = (): void => {
      canceled ??= this.#cancelSignal(id);
      if (!this.#closed) this.#write(encodeLongRequest(id));
    };
    const onLongCommand: Routed['onLongCommand'] = (running) => {
      canceled ??= this.#cancelSignal(id);
      if (canceled.aborted) running.stop(CANCELED);
      else canceled.addEventListener('abort', () => running.stop(CANCELED));
    };
    const done = (result: ReplyOrError): void => {
      if (canceled !== undefined) this.#long.delete(id);
      this.#inFlight--;
      this.#inFlightBytes -= bytes;
      this.#observeLatency(arrivedAt, command, trace);
      this.#client.memory.charge(-heapBytes);
      this.#onResult(request, isWrite, isBlocking && isEmpty(result) ? WOULD_BLOCK : result);
      release(frame);
      this.#maybeResume();
    };
    const { router, scheduler, auth } = this.#options;
    const { caller, address } = this.#client;
    const onAudit = auth.scriptAuditor(caller, address);
    const start = (work: Request | RkvError): void => {
      if (this.#draining) done(new RkvError('NOT_READY', 'this node is stopping'));
      else if (work instanceof RkvError) done(work);
      else {
        isWrite = work.isWrite;
        isBlocking = isBlockingRequest(work);
        trace = new Trace(this.#options.clock, Phase.admission, arrivedAt);
        const denial = this.#authorize(work);
        if (denial !== null) done(denial);
        else {
          const routed = {
            work,
            requestId,
            read,
            deadline,
            onLong,
            onLongCommand,
            onAudit,
            requester: this,
            trace,
          };
          router.execute(caller.scope(routed), done);
        }
      }
    };
    const tooLarge = checkRequestSize(bytes);
    if (tooLarge !== null) start(tooLarge);
    else if (command.args.length <= ITEMS_PER_STEP) start(parseRequest(command));
    else {
      void scheduler
        .runSteps(prepareInSteps(caller, command))
        .then((work) => scheduler.runTimed(() => start(work)));
    }
  }

  #observeLatency(arrivedAt: number, command: Command, trace: Trace | undefined): void {
    const { metrics, clock, slowRequests } = this.#options;
    const now = clock.monotonic();
    metrics.observe(now - arrivedAt);
    metrics.followingRequests++;
    if (trace === undefined) return;
    metrics.countCommand(command.name, now - arrivedAt);
    if (!slowRequests?.isSlow(now - arrivedAt)) return;
    const { caller, address } = this.#client;
    slowRequests.add({ api: 'grpc', address, name: '', user: caller.user }, command, trace, now);
  }

  #onResult({ id, sequence }: WireRequest, isWrite: boolean, result: ReplyOrError): void {
    if (this.#closed) return;
    if (result instanceof RkvError) {
      // The client's estimate of cluster time is off. A topology frame carries the current time.
      if (result.code === 'EXPIRED') this.#topology ??= this.#options.admin.topology();
      this.#reply(id, result);
      return;
    }
    // A deduplicated write needs no size check, because its reply has already fit in a log entry.
    const tooLarge =
      isWrite && sequence !== 0 ? null : checkReplySize(result, this.#limits.replyBytes, isWrite);
    if (tooLarge !== null) {
      this.#reply(id, tooLarge);
      return;
    }
    const size = sizeOfResult(result);
    const isShortOfMemory =
      this.#unsentBytes > this.#limits.unsentBytes ||
      (size > LARGE_MESSAGE_BYTES && this.#client.memory.isShortOfMemory);
    // A write was applied, so a lack of memory must not turn it into an error.
    if (isShortOfMemory && !isWrite) this.#reply(id, tooManyUnsentReplies());
    else this.#push({ id, result, size });
  }

  #reply(id: number, result: ReplyOrError): void {
    this.#push({ id, result, size: sizeOfResult(result) });
  }

  #push(response: WireResponse): void {
    const { result } = response;
    if (result instanceof RkvError || (isErrorReply(result) && result !== WOULD_BLOCK)) {
      this.#options.metrics.countError(result.code);
    }
    if (this.#outboxBytes + response.size > this.#limits.frameBytes) this.#writeOutbox();
    this.#outbox.push(response);
    this.#outboxBytes += response.size;
    this.#scheduleFlush();
  }

  /**
   * Queues a topology frame, replacing any unsent one. The first serves as the stream's handshake.
   */
  onTopology(topology: Topology): void {
    if (this.#closed) return;
    this.#topology = topology;
    this.#scheduleFlush();
  }

  #scheduleFlush(): void {
    if (this.#flushScheduled || this.#closed) return;
    this.#flushScheduled = true;
    this.#options.clock.defer(this.#flush);
  }

  #onIterationEnd(): void {
    this.#flushScheduled = false;
    if (this.#closed) return;
    if (this.#topology !== null && this.#unsentBytes <= this.#limits.unsentBytes) {
      const nowMs = Math.floor(this.#options.now() ?? 0);
      // Until a client has the cluster time, it uses its own clock, which needs no offset.
      const wallOffsetMs = nowMs === 0 ? 0 : this.#options.wallOffsetMs?.();
      this.#write(encodeTopologyFrame(this.#topology, nowMs, wallOffsetMs));
      this.#topology = null;
    }
    this.#writeOutbox();
    this.#pump();
    if (this.#halfClosed && this.#inFlight === 0 && this.#frames.length === 0) this.finish();
    this.#maybePause();
    this.#maybeResume();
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
      if (this.#closed) return;
      this.#chargeUnsent(-bytes);
      this.#maybeResume();
      if (this.#topology !== null) this.#scheduleFlush();
    });
  }

  #chargeUnsent(bytes: number): void {
    this.#unsentBytes += bytes;
    this.#client.memory.charge(bytes);
  }

  /** Whether usage is below the given fraction of every flow-control limit. */
  #isBelowLimits(fraction: number): boolean {
    const { inFlight, inFlightBytes, unsentBytes } = this.#limits;
    return (
      // Rejected requests are never in flight, but their replies use memory until sent.
      this.#inFlight + this.#outbox.length < inFlight * fraction &&
      this.#inFlightBytes < inFlightBytes * fraction &&
      this.#unsentBytes < unsentBytes * fraction
    );
  }

  get #mayReadAhead(): boolean {
    return this.#frames.length < READ_AHEAD.frames && this.#frameBytes < READ_AHEAD.bytes;
  }

  #maybePause(): void {
    if (this.#paused || (this.#mayReadAhead && this.#isBelowLimits(1))) return;
    this.#paused = true;
    this.#call.pause();
  }

  /** Resumes at half of each limit, to avoid pausing and resuming on every reply. */
  #maybeResume(): void {
    if (!this.#paused || this.#closed) return;
    if (!this.#isBelowLimits(1 / 2)) return;
    if (this.#frames.length > 0) {
      this.#scheduleFlush();
      return;
    }
    this.#paused = false;
    this.#call.resume();
  }

  /** Rejects new requests without running them. In-flight requests still get replies. */
  startDraining(): void {
    this.#draining = true;
  }

  /** The client has finished sending. The stream ends after the last reply. */
  onHalfClosed(): void {
    this.#halfClosed = true;
    this.#scheduleFlush();
  }

  /** Flushes queued replies and ends the stream gracefully. */
  finish(): void {
    if (this.#closed) return;
    this.#writeOutbox();
    this.#closed = true;
    this.#options.router.abandon?.(this);
    this.#call.end();
  }

  /** Discards queued work and any later replies. */
  onClose(): void {
    this.#closed = true;
    this.#options.router.abandon?.(this);
    this.#dropFrames(Infinity);
    this.#chargeUnsent(-this.#unsentBytes);
    this.#outbox = [];
    this.#topology = null;
  }
}

const toRequestId = (session: string, request: WireRequest): RequestId => ({
  session,
  sequence: request.sequence,
  ackWatermark: request.ackWatermark,
  firstAttemptAt: request.firstAttemptAt,
});
