/**
 * The requests that a Session stream has in flight. Validates and routes each, and queues its reply.
 * Uses callbacks to avoid a promise per request.
 *
 * Arguments are views into the frame. The router must copy any that it keeps after replying.
 */

import { errorReply, isErrorReply } from '../../api/reply.js';
import { type Command, checkRequestSize, type RequestId, requestBytes } from '../../api/request.js';
import { isEmpty } from '../../cluster/blocking/waiter.js';
import type { Routed } from '../../cluster/router/types.js';
import { RkvError } from '../../common/errors.js';
import { ITEMS_PER_STEP } from '../../common/steps.js';
import type { MonoMs } from '../../common/time.js';
import { Phase, Trace } from '../../common/trace.js';
import { normalizeCommand } from '../../kv/commands/table.js';
import type { Request } from '../../kv/request.js';
import { scopeSession } from '../../kv/sessions/owner.js';
import type { WireRequest } from '../../rpc/codec/client/request.js';
import {
  type ReplyOrError,
  sizeOfResult,
  type WireResponse,
} from '../../rpc/codec/client/response.js';
import type { Caller } from '../auth/caller.js';
import { checkReplySize, parseRequest, prepareInSteps } from '../validator.js';
import { isBlockingRequest } from '../write-fence.js';
import type { Connection } from './connections.js';
import { ARGUMENT_OVERHEAD_BYTES, type Frame, release } from './session-frames.js';
import type { SessionReplies } from './session-replies.js';
import { tooManyUnsentReplies } from './status.js';
import { type GrpcServerOptions, LARGE_MESSAGE_BYTES } from './types.js';

/** Estimated heap usage of a request in flight, without its arguments. */
const REQUEST_OVERHEAD_BYTES = 512;

/** Replaces the nil of a blocking command, which a client would take for the end of its timeout. */
const WOULD_BLOCK = errorReply('WOULD_BLOCK', 'ERR there is no data yet; wait for it with Kv/Wait');

const CANCELED = errorReply(
  'CANCELLED',
  'ERR the client canceled the command; nothing was written',
);

export interface SessionClient {
  readonly caller: Caller;
  readonly address: string;
  readonly memory: Pick<Connection, 'charge' | 'isShortOfMemory'>;
  /**
   * The user name that the client sent. Unlike `caller.user`, it stays the same when access control
   * is turned on, so a write that is retried at that moment is still deduplicated.
   */
  readonly sessionOwner: string;
}

export class SessionRequests {
  readonly #client: SessionClient;
  readonly #options: GrpcServerOptions;
  readonly #replies: SessionReplies;
  readonly #onFinished: () => void;
  #session = { received: '', scoped: '' };
  /** By ID, the requests in flight that are long commands or wait for one. The client may cancel them. */
  readonly #long = new Map<number, AbortController>();
  #count = 0;
  #bytes = 0;
  #isDraining = false;

  /** @param onFinished - Called whenever `count` has fallen. */
  constructor(
    client: SessionClient,
    options: GrpcServerOptions,
    replies: SessionReplies,
    onFinished: () => void,
  ) {
    this.#client = client;
    this.#options = options;
    this.#replies = replies;
    this.#onFinished = onFinished;
  }

  get count(): number {
    return this.#count;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** See `Requester`. */
  get hasLeft(): boolean {
    return this.#replies.isClosed;
  }

  /** @param session - The session that the frame names, or an empty string. */
  start(frame: Frame, session: string, requests: readonly WireRequest[]): void {
    if (session !== this.#session.received)
      this.#session = {
        received: session,
        scoped: scopeSession(this.#client.sessionOwner, session),
      };
    for (const request of requests) this.#start(frame, this.#session.scoped, request);
  }

  /** Has an effect only on a long command, or a request that waits for one. */
  cancel(id: number): void {
    this.#long.get(id)?.abort();
  }

  /** Makes later requests fail without running. */
  startDraining(): void {
    this.#isDraining = true;
  }

  /** Tells the router that the client is gone. */
  abandon(): void {
    this.#options.router.abandon?.(this);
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

  #start(frame: Frame, session: string, request: WireRequest): void {
    const { id, read } = request;
    const command = normalizeCommand(request.command);
    const { arrivedAt } = frame;
    const bytes = requestBytes(command);
    const heapBytes = REQUEST_OVERHEAD_BYTES + command.args.length * ARGUMENT_OVERHEAD_BYTES;
    this.#client.memory.charge(heapBytes);
    frame.references++;
    this.#count++;
    this.#bytes += bytes;
    const { defaultTimeoutMs, maxTimeoutMs } = this.#options.limits;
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
      this.#replies.announceLong(id);
    };
    const onLongCommand: Routed['onLongCommand'] = (running) => {
      canceled ??= this.#cancelSignal(id);
      if (canceled.aborted) running.stop(CANCELED);
      else canceled.addEventListener('abort', () => running.stop(CANCELED));
    };
    const done = (result: ReplyOrError): void => {
      if (canceled !== undefined) this.#long.delete(id);
      this.#count--;
      this.#bytes -= bytes;
      this.#observeLatency(arrivedAt, command, trace);
      this.#client.memory.charge(-heapBytes);
      this.#onResult(request, isWrite, isBlocking && isEmpty(result) ? WOULD_BLOCK : result);
      release(frame);
      this.#onFinished();
    };
    const { router, scheduler, auth } = this.#options;
    const { caller, address } = this.#client;
    const onAudit = auth.scriptAuditor(caller, address);
    const start = (work: Request | RkvError): void => {
      if (this.#isDraining) done(new RkvError('NOT_READY', 'this node is stopping'));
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
    if (this.hasLeft) return;
    if (result instanceof RkvError) {
      // The client's estimate of cluster time is off.
      if (result.code === 'EXPIRED') this.#replies.includeClusterTime();
      this.#reply(id, result);
      return;
    }
    // A deduplicated write needs no size check, because its reply has already fit in a log entry.
    const tooLarge =
      isWrite && sequence !== 0
        ? null
        : checkReplySize(result, this.#options.limits.replyBytes, isWrite);
    if (tooLarge !== null) {
      this.#reply(id, tooLarge);
      return;
    }
    const size = sizeOfResult(result);
    const isShortOfMemory =
      this.#replies.unsentBytes > this.#options.limits.unsentBytes ||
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
    this.#replies.push(response);
  }
}

const toRequestId = (session: string, request: WireRequest): RequestId => ({
  session,
  sequence: request.sequence,
  ackWatermark: request.ackWatermark,
  firstAttemptAt: request.firstAttemptAt,
});
