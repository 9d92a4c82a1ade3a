/**
 * Routes requests to nodes, enforces their deadlines and retries them when that is safe.
 *
 * A rejected request was not applied and can always be retried. A write whose response was lost is
 * resent with the same sequence number, so the shard deduplicates it.
 */

import type { Interceptor } from '@grpc/grpc-js';
import { SESSION_WINDOW_MS, timeoutForSize } from '../api/limits.js';
import { type Command, LEASE, type ReadMode, requestBytes } from '../api/request.js';
import type { Topology } from '../api/status.js';
import { Backoff } from '../common/backoff.js';
import { type Clock, sleep, systemClock, type Timer } from '../common/clock.js';
import { RkvError } from '../common/errors.js';
import { systemRandom } from '../common/prng.js';
import type { EpochMs } from '../common/time.js';
import type { ReplyOrError } from '../rpc/codec/client/response.js';
import type { TlsDialOptions } from '../rpc/tls-credentials.js';
import type { Connection, ConnectionOwner } from './connection.js';
import { PendingRequest } from './pending-request.js';
import { ConnectionPool } from './pool.js';
import { Reconnector } from './reconnector.js';
import { RoutingTable, routingBucket } from './routing-table.js';
import { loginInterceptors, resolveTls } from './security.js';
import { ClientSession } from './session.js';
import { DeadlineTimer, RetryQueue, setIoTimeout } from './timers.js';
import type { CallOptions, ConnectOptions } from './types.js';
import { checkCommand, normalizeReadMode } from './validation.js';

const DEFAULT_TIMEOUT_MS = 5000;
const DEFAULT_MAX_PENDING = 100_000;
const DEFAULT_MAX_PENDING_BYTES = 256 * 1024 * 1024;
const MAX_RETRY_MS = 250;
/** Starts low, since most rejections are brief elections. */
const RETRY_BACKOFF = new Backoff(10, MAX_RETRY_MS);
/** No retry starts this close to the deadline, since even a rejection could arrive too late. */
const MIN_RETRY_WINDOW_MS = 100;
/** How long to wait for one address before also dialing the next. */
const STAGGER_MS = 300;
/** The client has no command table, so it treats any other command as a possible write. */
const KNOWN_READS: ReadonlySet<string> = new Set([
  'get',
  'exists',
  'pttl',
  'rkv.get',
  'rkv.mget',
  'rkv.scan',
  'rkv.usage',
  'rkv.txn_ro',
]);

/** Per-request overrides for `Client.submit`. */
export type SubmitOptions = Pick<CallOptions, 'timeoutMs' | 'read'>;

export class Dispatcher implements ConnectionOwner {
  readonly clock: Clock;
  readonly routingTable = new RoutingTable();
  readonly tls: TlsDialOptions | undefined;
  readonly interceptors: Interceptor[];
  readonly session = new ClientSession();
  /** The default timeout of calls, in milliseconds. */
  readonly timeoutMs: number;
  readonly #pool: ConnectionPool;
  readonly #reconnector: Reconnector;
  readonly #hasOwnTimeout: boolean;
  readonly #read: ReadMode;
  readonly #maxPending: number;
  readonly #maxPendingBytes: number;
  readonly #endpoints: readonly string[];
  readonly #active = new Set<PendingRequest>();
  #activeBytes = 0;
  /** Requests waiting for a connection. */
  #unrouted: PendingRequest[] = [];
  #dialTimer: Timer | null = null;
  readonly #retries: RetryQueue;
  readonly #deadlines: DeadlineTimer;
  /** Cluster time minus monotonic time. */
  #clockOffset: number;
  /** Unix time minus cluster time. */
  #wallOffsetMs = 0;
  #closed = false;
  #onInitialConnect: ((error: RkvError | null) => void) | null = null;

  constructor(options: ConnectOptions) {
    this.clock = options.clock ?? systemClock;
    this.timeoutMs = options.timeoutMs ?? DEFAULT_TIMEOUT_MS;
    this.#hasOwnTimeout = options.timeoutMs !== undefined;
    this.#read = normalizeReadMode(options.read ?? LEASE);
    this.#maxPending = options.maxPending ?? DEFAULT_MAX_PENDING;
    this.#maxPendingBytes = options.maxPendingBytes ?? DEFAULT_MAX_PENDING_BYTES;
    this.interceptors = loginInterceptors(options);
    this.tls = resolveTls(options.tls);
    this.#endpoints = [...new Set(options.endpoints)];
    this.#clockOffset = this.clock.wall() - this.clock.monotonic();
    this.#retries = new RetryQueue(this.clock, (pending) => this.#route(pending));
    // This timer outlives completed requests. A pending one keeps the process alive through its
    // connection, the dial timer or the retry queue.
    this.#deadlines = new DeadlineTimer(this.clock, (now) => this.#onDeadline(now), {
      unref: true,
    });
    this.#pool = new ConnectionPool(this.#endpoints, this.routingTable, this);
    this.#reconnector = new Reconnector(this.clock, this.#pool, this.routingTable, options);
    validateTimeout(this.timeoutMs);
  }

  /** Known node addresses, connected ones first. */
  get addresses(): readonly string[] {
    return this.#pool.addresses;
  }

  clusterTime(): EpochMs {
    return Math.floor(this.#clockOffset + this.clock.monotonic()) as EpochMs;
  }

  /** Unlike `clusterTime`, this follows a jump of the cluster's wall clocks. */
  unixTime(): number {
    return this.clusterTime() + this.#wallOffsetMs;
  }

  /** Resolves when any endpoint responds. Rejects with `UNREACHABLE` if all fail or time out. */
  connect(timeoutMs = this.timeoutMs): Promise<void> {
    return new Promise((resolve, reject) => {
      let tried = 0;
      let failed = 0;
      let stagger: Timer | null = null;
      const finish = (error: RkvError | null): void => {
        this.#onInitialConnect = null;
        stagger?.cancel();
        timeout.cancel();
        if (error === null) resolve();
        else reject(error);
      };
      const timeout = setIoTimeout(this.clock, timeoutMs, () =>
        finish(this.#pool.unreachableError()),
      );
      const next = (): void => {
        stagger?.cancel();
        const address = this.#endpoints[tried++];
        if (address === undefined) return;
        this.#pool.open(address);
        stagger = this.clock.after(STAGGER_MS, next);
      };
      this.#onInitialConnect = (error) => {
        if (error?.code === 'UNREACHABLE' && ++failed < this.#endpoints.length) next();
        else finish(error);
      };
      next();
    });
  }

  /** Like `connect`, but keeps retrying unreachable endpoints until the timeout. */
  async connectWhenReady(): Promise<void> {
    const deadline = this.clock.monotonic() + this.timeoutMs;
    while (!this.#pool.anyReady) {
      await this.connect(Math.max(1, deadline - this.clock.monotonic())).catch(
        (error: RkvError) => {
          const isOutOfTime = this.clock.monotonic() + MAX_RETRY_MS >= deadline;
          if (error.code !== 'UNREACHABLE' || isOutOfTime) throw error;
          return sleep(this.clock, MAX_RETRY_MS);
        },
      );
    }
  }

  /**
   * Queues a command.
   *
   * @param done - Called exactly once, asynchronously. Reply bytes are views of the received frame.
   * @returns A handle for `cancel`, or null if the command was rejected locally.
   * @throws {RkvError} `USAGE` for an invalid timeout or read mode.
   */
  submit(
    command: Command,
    done: (response: ReplyOrError) => void,
    options: SubmitOptions = {},
  ): PendingRequest | null {
    const rejection = checkCommand(command) ?? this.#checkCapacity();
    if (rejection !== null) {
      this.clock.defer(() => done(rejection));
      return null;
    }
    const hasOwnTimeout = this.#hasOwnTimeout || options.timeoutMs !== undefined;
    const timeoutMs = hasOwnTimeout
      ? (options.timeoutMs ?? this.timeoutMs)
      : timeoutForSize(this.timeoutMs, requestBytes(command));
    validateTimeout(timeoutMs);
    const read = options.read === undefined ? this.#read : normalizeReadMode(options.read);
    const pending = new PendingRequest({
      command,
      read,
      bucket: routingBucket(command),
      sequence: KNOWN_READS.has(command.name) ? 0 : this.session.nextSequence(),
      deadline: this.clock.monotonic() + timeoutMs,
      callTimeoutMs: timeoutMs,
      hasOwnTimeout,
      done,
    });
    this.#active.add(pending);
    this.#activeBytes += pending.bytes;
    this.#deadlines.schedule(pending.deadline);
    this.#route(pending);
    return pending;
  }

  #checkCapacity(): RkvError | null {
    if (this.#closed) return clientClosed();
    if (this.#active.size < this.#maxPending && this.#activeBytes < this.#maxPendingBytes) {
      return null;
    }
    return new RkvError(
      'OVERLOADED',
      `this client has ${this.#active.size} pending requests; slow down or raise maxPending`,
    );
  }

  /** Abandons a request, and stops it if it is a long command. A sent write may still be applied. */
  cancel(pending: PendingRequest, cause: unknown): void {
    pending.connection?.cancel(pending);
    const reason = new RkvError('CANCELLED', 'the call was aborted', { cause });
    this.#complete(pending, pending.finalError(reason));
  }

  #route(pending: PendingRequest): void {
    const connection = this.#pool.choose(pending);
    if (connection !== null) connection.send(pending);
    else {
      pending.connection = null;
      this.#unrouted.push(pending);
      this.#dialNext();
    }
  }

  /** Dials addresses one after another for as long as requests are waiting for a connection. */
  #dialNext(): void {
    if (this.#dialTimer !== null || this.#closed) return;
    const backoffMs = this.#pool.openNext();
    const wait = this.#pool.anyOpening ? STAGGER_MS : Math.min(backoffMs, STAGGER_MS);
    this.#dialTimer = this.clock.after(wait, () => this.#continueDialing());
  }

  #continueDialing(): void {
    this.#dialTimer?.cancel();
    this.#dialTimer = null;
    this.#unrouted = this.#unrouted.filter((pending) => !pending.completed);
    if (this.#unrouted.length > 0) this.#dialNext();
  }

  onResponse(pending: PendingRequest, response: ReplyOrError): void {
    if (!(response instanceof RkvError)) {
      this.#complete(pending, response);
      return;
    }
    if (response.code === 'OUTCOME_UNKNOWN') pending.onAttemptLost();
    pending.rejectedBy = pending.connection?.address ?? null;
    if (response.code === 'NO_LEADER' && pending.rejectedBy !== null) {
      this.routingTable.markStale(pending.rejectedBy);
    }
    if (isRetryable(pending, response)) {
      pending.lastRejection = response;
      // The node sent the correct cluster time before this response, so retry immediately.
      if (response.code === 'EXPIRED' && pending.attempts === 1 && !pending.isLong)
        this.#route(pending);
      else this.#retryLater(pending);
    } else this.#complete(pending, pending.finalError(response));
  }

  #retryLater(pending: PendingRequest): void {
    const now = this.clock.monotonic();
    const retryAt = now + RETRY_BACKOFF.fullJitterMs(pending.attempts, systemRandom);
    const latestRetryAt = pending.deadline - MIN_RETRY_WINDOW_MS;
    if (retryAt > latestRetryAt) {
      this.#expire(pending);
      return;
    }
    pending.connection = null;
    const next = now + MAX_RETRY_MS;
    if (!this.#tryNewNode(pending)) this.#retries.push(pending, retryAt);
    else if (next <= latestRetryAt) this.#retries.push(pending, next);
    // Close to the deadline, only the node being dialed can help, so wait for it.
    else this.#retries.push(pending, pending.deadline + MAX_RETRY_MS);
  }

  /**
   * Dials another node if all connected ones rejected the request, as they may be partitioned.
   *
   * @returns True if a connection is opening; `onReady` then retries the request.
   */
  #tryNewNode(pending: PendingRequest): boolean {
    const code = pending.lastRejection?.code;
    if (code !== 'NO_LEADER' && code !== 'OUTCOME_UNKNOWN') return false;
    if (!this.#pool.isExhaustedFor(pending)) return false;
    this.#dialNext();
    return this.#pool.anyOpening;
  }

  /**
   * Node runs timers before reading sockets, so after an event-loop stall a response may already be
   * buffered. Sent requests therefore expire after the next poll; unsent ones expire immediately.
   */
  #onDeadline(now: number): number {
    let next = Number.POSITIVE_INFINITY;
    for (const pending of this.#active) {
      if (pending.deadline > now) next = Math.min(next, pending.deadline);
      else if (pending.sent) this.clock.defer(() => this.#expire(pending));
      else this.#expire(pending);
    }
    return next;
  }

  #expire(pending: PendingRequest): void {
    if (pending.ignoresDeadline) return;
    this.#complete(pending, pending.finalError(this.#timeoutError(pending)));
  }

  #timeoutError(pending: PendingRequest): RkvError {
    if (pending.lastRejection !== null && !pending.sent) return pending.lastRejection;
    if (pending.attempts > 0) return new RkvError('TIMEOUT', 'no response before the deadline');
    if (!this.#pool.anyReady) return this.#pool.unreachableError();
    return new RkvError(
      'OVERLOADED',
      'the node was too busy to accept the request before the deadline',
    );
  }

  #complete(pending: PendingRequest, response: ReplyOrError): void {
    if (pending.completed) return;
    pending.completed = true;
    pending.connection?.forget(pending);
    this.#active.delete(pending);
    this.#activeBytes -= pending.bytes;
    if (pending.isWrite) {
      const wasRejected = response instanceof RkvError && response.kind === 'refused';
      this.session.complete(pending.sequence, wasRejected ? null : pending.firstAttemptAt);
    }
    pending.done(response);
  }

  onReady(connection: Connection): void {
    this.#pool.onReady(connection);
    this.#reconnector.onReady();
    this.#onInitialConnect?.(null);
    // Clear the timer so that the next dial starts without delay.
    this.#dialTimer?.cancel();
    this.#dialTimer = null;
    const unrouted = this.#unrouted;
    this.#unrouted = [];
    for (const pending of unrouted) if (!pending.completed) this.#route(pending);
    this.#retries.release((pending) => pending.lastRejection?.code !== 'OVERLOADED');
  }

  onTopology(connection: Connection, topology: Topology): void {
    const current = this.routingTable.topology;
    if (current !== null && current.clusterId !== topology.clusterId) {
      connection.close(`it belongs to another cluster (${topology.clusterId})`);
      return;
    }
    // Skip the remaining backoff for requests whose shard now has a leader.
    if (this.routingTable.update(topology, connection.address) && connection.ready) {
      this.#retries.release((pending) => this.#mayHaveLeader(pending));
    }
    this.#reconnector.onTopology();
  }

  #mayHaveLeader(pending: PendingRequest): boolean {
    if (pending.lastRejection?.code === 'OVERLOADED') return false;
    return pending.bucket < 0 || this.routingTable.leaderOf(pending.bucket) !== null;
  }

  onClusterTime(nowMs: number): void {
    this.#clockOffset = nowMs - this.clock.monotonic();
  }

  onWallOffset(offsetMs: number): void {
    this.#wallOffsetMs = offsetMs;
  }

  onBroken(
    connection: Connection,
    reason: string,
    sent: PendingRequest[],
    unsent: PendingRequest[],
  ): void {
    this.#pool.onBroken(connection, reason);
    this.routingTable.removeSource(connection.address);
    if (this.#closed) return;
    const { loginError } = connection;
    this.#reconnector.onBroken(loginError);
    if (loginError !== null) {
      this.#onInitialConnect?.(loginError);
      for (const pending of this.#unrouted.splice(0))
        this.#complete(pending, pending.finalError(loginError));
    }
    // Requests may have been waiting for this connection, so dial the next address now.
    if (this.#unrouted.length > 0) this.#continueDialing();
    for (const pending of sent) {
      pending.onAttemptLost();
      if (!pending.mayResend)
        this.#complete(pending, pending.finalError(new RkvError('UNREACHABLE', reason)));
      else if (pending.attempts <= 2 && !pending.isLong) this.#route(pending);
      else this.#retryLater(pending);
    }
    for (const pending of unsent) this.#route(pending);
    if (this.#onInitialConnect === null) return;
    // An overloaded node may be slow to respond. Redial it with a longer timeout.
    if (connection.connectTimedOut) this.#pool.open(connection.address);
    else this.#onInitialConnect(this.#pool.unreachableError());
  }

  /** Fails all pending requests and closes the connections. */
  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#onInitialConnect?.(clientClosed());
    this.#dialTimer?.cancel();
    this.#reconnector.close();
    this.#retries.close();
    this.#deadlines.close();
    for (const pending of this.#active) this.#complete(pending, pending.finalError(clientClosed()));
    this.#pool.closeAll('this client is closed');
  }
}

const clientClosed = (): RkvError => new RkvError('CANCELLED', 'this client is closed');

function validateTimeout(timeoutMs: number): void {
  if (timeoutMs >= 1 && timeoutMs <= SESSION_WINDOW_MS) return;
  throw new RkvError('USAGE', `timeoutMs must be from 1 to ${SESSION_WINDOW_MS}`);
}

/**
 * Writes with an unknown outcome are retried, relying on deduplication. `FULL` is reported
 * immediately, because a short wait will not free disk space.
 */
function isRetryable(pending: PendingRequest, error: RkvError): boolean {
  if (error.code === 'OUTCOME_UNKNOWN') return pending.isWrite && pending.mayResend;
  // The request's timestamp was wrong (for example after a suspend). It can be replaced only if no
  // attempt may have been applied, since the shard may have dropped the deduplication record.
  if (error.code === 'EXPIRED') return !pending.maybeApplied;
  return error.retryable && error.code !== 'FULL';
}
