/**
 * A bidirectional gRPC stream to one node. Requests from one event-loop iteration share a frame,
 * and queue here under back-pressure. A broken connection returns its requests to the owner and is
 * never reused.
 */
import {
  type ChannelOptions,
  type ClientDuplexStream,
  connectivityState,
  Client as GrpcClient,
  type Interceptor,
  type ServiceError,
  status,
} from '@grpc/grpc-js';
import type { Topology } from '../api/status.js';
import { findTlsError } from '../api/tls.js';
import { AdaptiveBatcher } from '../common/adaptive-batcher.js';
import type { Clock, Timer } from '../common/clock.js';
import type { RkvError } from '../common/errors.js';
import type { EpochMs } from '../common/time.js';
import { ERROR_TRAILER, KV_SESSION_PATH } from '../rpc/codec/client/admin.js';
import { decodeError } from '../rpc/codec/client/error.js';
import { encodeCancelFrame, encodeClientFrame } from '../rpc/codec/client/request.js';
import {
  type ReplyOrError,
  readServerFrame,
  type ServerFrameHandler,
} from '../rpc/codec/client/response.js';
import { passThrough, WireError } from '../rpc/codec/wire.js';
import { DIRECT_CONNECTION, grpcTarget } from '../rpc/grpc-target.js';
import { channelCredentials, type TlsDialOptions } from '../rpc/tls-credentials.js';
import type { PendingRequest } from './pending-request.js';
import type { ClientSession } from './session.js';
import { setIoTimeout } from './timers.js';

export interface ChannelSecurity {
  readonly tls?: TlsDialOptions | undefined;
  /** Add the user name and password to each call. */
  readonly interceptors?: Interceptor[];
}

/** Session state and event callbacks provided by the dispatcher. */
export interface ConnectionOwner extends ChannelSecurity {
  readonly session: ClientSession;
  readonly clock: Clock;
  /** The estimated current cluster time, used to timestamp first attempts. */
  clusterTime(): EpochMs;
  onReady(connection: Connection): void;
  onTopology(connection: Connection, topology: Topology): void;
  onClusterTime(nowMs: number): void;
  onWallOffset(offsetMs: number): void;
  onResponse(pending: PendingRequest, response: ReplyOrError): void;
  /**
   * The final callback. Requests in `sent` may have reached the node; those in `unsent` did not.
   */
  onBroken(
    connection: Connection,
    reason: string,
    sent: PendingRequest[],
    unsent: PendingRequest[],
  ): void;
}

const MIB = 1024 * 1024;
const FRAME_BYTES = MIB;
/** An unresponsive node is detected after the ping interval plus the ping timeout. */
const KEEPALIVE_MS = 1500;
const KEEPALIVE_TIMEOUT_MS = 2000;
const MAX_LOGIN_WAIT_MS = 60_000;
/** The server's deadline is this much earlier than ours, so that it can report a specific error. */
const MARGIN_MS = 50;
/**
 * Half of a node's in-flight limit per stream. Further requests would wait in the stream's buffers,
 * where neither side sees their deadlines pass.
 */
const MAX_IN_FLIGHT = 4096;
/** The time that a backlogged request must have left: a shedding node's latency, plus a margin. */
const MIN_BACKLOG_WINDOW_MS = 500;

/** Behind a backlog, a request that is about to time out is not sent, since it would only delay others. */
const isAboutToTimeOut = ({ deadline, callTimeoutMs }: PendingRequest, now: number): boolean =>
  deadline - now < Math.min(MIN_BACKLOG_WINDOW_MS, callTimeoutMs / 2);

/**
 * Very short timeouts skip the margin, except after a rejection: a second rejection would then
 * arrive too late and turn a definite failure into an unknown outcome.
 */
function serverTimeoutMs({ lastRejection }: PendingRequest, remainingMs: number): number {
  const skipMargin = lastRejection === null && remainingMs <= 4 * MARGIN_MS;
  return Math.max(1, Math.ceil(skipMargin ? remainingMs : remainingMs - MARGIN_MS));
}

export const CHANNEL_OPTIONS: ChannelOptions = {
  'grpc.max_receive_message_length': 64 * MIB,
  'grpc.max_send_message_length': 64 * MIB,
  'grpc.keepalive_time_ms': KEEPALIVE_MS,
  'grpc.keepalive_timeout_ms': KEEPALIVE_TIMEOUT_MS,
  'grpc-node.flow_control_window': 4 * MIB,
  ...DIRECT_CONNECTION,
  // Admin calls reuse their channels. The default would ignore a restarted node for two minutes.
  'grpc.max_reconnect_backoff_ms': 1000,
};

export const openChannel = (
  address: string,
  { tls, interceptors = [] }: ChannelSecurity,
): GrpcClient =>
  new GrpcClient(grpcTarget(address), channelCredentials(address, tls), {
    ...CHANNEL_OPTIONS,
    interceptors,
  });

/** Returns the error that the node has sent, or null if the call failed without one. */
export function reportedError({ metadata }: ServiceError): RkvError | null {
  const [trailer] = metadata?.get(ERROR_TRAILER) ?? [];
  return Buffer.isBuffer(trailer) ? decodeError(trailer) : null;
}

/** Shortens a gRPC connection error for display. */
export function describeConnectionError(details: string): string {
  if (details.includes('ECONNREFUSED')) return 'connection refused';
  if (/ENOTFOUND|EAI_AGAIN|Name resolution failed/.test(details)) return 'no such host';
  if (/EHOSTUNREACH|ENETUNREACH/.test(details)) return 'no route';
  // Typically the Redis port or the peer port.
  if (/Protocol error|does not implement/.test(details)) return "not a node's gRPC port";
  return findTlsError(details) ?? details;
}

export class Connection implements ServerFrameHandler {
  readonly address: string;
  ready = false;
  broken = false;
  /** True if the connection failed because the node did not respond in time. */
  connectTimedOut = false;
  /** Set if the node rejected the client's credentials. */
  loginError: RkvError | null = null;
  readonly #owner: ConnectionOwner;
  readonly #channel: GrpcClient;
  readonly #call: ClientDuplexStream<Buffer, Buffer>;
  #connectTimer: Timer;
  readonly #batcher: AdaptiveBatcher;
  #queue: PendingRequest[] = [];
  readonly #inFlight = new Map<number, PendingRequest>();
  /** The IDs of aborted requests that the node has not answered, and that may yet become long. */
  readonly #aborted = new Set<number>();
  #nextId = 1;
  #flushScheduled = false;
  #blocked = false;
  #hasBacklog = false;
  readonly #flush = (): void => this.#flushQueue();

  constructor(address: string, owner: ConnectionOwner, connectMs: number) {
    this.address = address;
    this.#owner = owner;
    this.#batcher = new AdaptiveBatcher(owner.clock, this.#flush);
    this.#channel = openChannel(address, owner);
    this.#call = this.#channel.makeBidiStreamRequest(KV_SESSION_PATH, passThrough, passThrough);
    this.#call.on('data', (frame: Buffer) => this.#onFrame(frame));
    this.#call.on('drain', () => this.#onDrain());
    this.#call.on('error', (error: ServiceError) => {
      if (error.code === status.UNAUTHENTICATED) this.loginError = reportedError(error);
      this.close(describeConnectionError(error.details));
    });
    this.#call.on('end', () => this.close('the node ended the stream'));
    const giveUp = (): void => {
      this.connectTimedOut = true;
      this.close('connection timed out');
    };
    this.#connectTimer = setIoTimeout(owner.clock, connectMs, () => {
      // Redialing would lose the login's place in the node's queue.
      if (this.#awaitsLogin) this.#connectTimer = owner.clock.after(MAX_LOGIN_WAIT_MS, giveUp);
      else giveUp();
    });
  }

  /** Whether a password has been sent to a node that still answers keepalive pings. */
  get #awaitsLogin(): boolean {
    const state = this.#channel.getChannel().getConnectivityState(false);
    return state === connectivityState.READY && (this.#owner.interceptors?.length ?? 0) > 0;
  }

  /** Queues a request on a ready connection. The owner gets its response, or `onBroken`. */
  send(pending: PendingRequest): void {
    pending.connection = this;
    this.#queue.push(pending);
    if (!this.#blocked) this.#schedule();
  }

  /** Asks the node to stop a request, as soon as that is a long command. Call it before `forget`. */
  cancel({ id, sent, isLong }: PendingRequest): void {
    if (!sent) return;
    if (isLong) this.#writeFrame(encodeCancelFrame(id));
    else this.#aborted.add(id);
  }

  /** Stops tracking a request that has completed or was abandoned. */
  forget(pending: PendingRequest): void {
    if (pending.sent) this.#inFlight.delete(pending.id);
    pending.connection = null;
    if (this.#hasBacklog) this.#schedule();
  }

  #schedule(): void {
    if (this.#flushScheduled) return;
    this.#flushScheduled = true;
    this.#owner.clock.defer(this.#flush);
  }

  #flushQueue(): void {
    this.#flushScheduled = false;
    if (this.broken || this.#blocked || this.#queue.length === 0) return;
    const queue = this.#queue;
    if (!this.#batcher.shouldFlush(queue.length, this.#inFlight.size)) return;
    let frame: PendingRequest[] = [];
    let bytes = 0;
    let index = 0;
    const now = this.#owner.clock.monotonic();
    const hasRoom = (): boolean => this.#inFlight.size + frame.length < MAX_IN_FLIGHT;
    for (; index < queue.length && !this.#blocked && hasRoom(); index++) {
      const pending = queue[index] as PendingRequest;
      if (pending.completed || pending.connection !== this) continue;
      if (this.#hasBacklog && isAboutToTimeOut(pending, now)) continue;
      if (frame.length > 0 && bytes + pending.bytes > FRAME_BYTES) {
        this.#write(frame);
        frame = [];
        bytes = 0;
      }
      frame.push(pending);
      bytes += pending.bytes;
    }
    if (frame.length > 0) this.#write(frame);
    this.#queue = index < queue.length ? queue.slice(index) : [];
    this.#hasBacklog = this.#queue.length > 0;
  }

  #write(frame: readonly PendingRequest[]): void {
    const owner = this.#owner;
    const now = owner.clock.monotonic();
    const time = owner.clusterTime();
    const ackWatermark = owner.session.ackWatermarkAt(time);
    for (const pending of frame) {
      pending.id = this.#nextId++;
      pending.timeoutMs = serverTimeoutMs(pending, pending.deadline - now);
      // A rejected attempt leaves no trace, so it gets a fresh timestamp. Once an attempt may have
      // been applied, all retries must be identical.
      if (!pending.maybeApplied) {
        pending.firstAttemptAt = time;
        // Set together: shards assume that sequences below the watermark are no newer than this.
        pending.ackWatermark = ackWatermark;
      }
      pending.sent = true;
      pending.isLong = false;
      pending.attempts++;
      this.#inFlight.set(pending.id, pending);
    }
    this.#writeFrame(encodeClientFrame(owner.session.id, frame));
  }

  #writeFrame(frame: Buffer): void {
    if (!this.broken && !this.#call.write(frame)) this.#blocked = true;
  }

  #onDrain(): void {
    this.#blocked = false;
    if (this.#queue.length > 0) this.#schedule();
  }

  #onFrame(frame: Buffer): void {
    try {
      readServerFrame(frame, this);
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      this.close(`the node sent a malformed frame: ${error.message}`);
    }
    // Fewer requests are in flight now, so a delayed batch may be ready to send.
    if (this.#queue.length > 0) this.#schedule();
  }

  onResponse(id: number, response: ReplyOrError): void {
    const pending = this.#inFlight.get(id);
    if (pending === undefined) return void this.#aborted.delete(id);
    this.#inFlight.delete(id);
    pending.sent = false;
    this.#owner.onResponse(pending, response);
  }

  onLongRequest(id: number): void {
    const pending = this.#inFlight.get(id);
    if (pending !== undefined) pending.isLong = true;
    else if (this.#aborted.delete(id)) this.#writeFrame(encodeCancelFrame(id));
  }

  onTopology(topology: Topology): void {
    this.#owner.onTopology(this, topology);
    if (this.ready || this.broken) return;
    this.ready = true;
    this.#connectTimer.cancel();
    this.#owner.onReady(this);
  }

  onClusterTime(nowMs: number): void {
    this.#owner.onClusterTime(nowMs);
  }

  onWallOffset(offsetMs: number): void {
    this.#owner.onWallOffset(offsetMs);
  }

  close(reason: string): void {
    if (this.broken) return;
    this.broken = true;
    this.ready = false;
    this.#connectTimer.cancel();
    this.#batcher.stop();
    this.#call.cancel();
    this.#channel.close();
    const sent = [...this.#inFlight.values()];
    const unsent = this.#queue.filter(
      (request) => !request.completed && request.connection === this,
    );
    this.#inFlight.clear();
    this.#queue = [];
    this.#owner.onBroken(this, reason, sent, unsent);
  }
}
