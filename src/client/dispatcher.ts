/**
 * Routes requests to nodes, enforces their deadlines and retries them when that is safe.
 *
 * A rejected request was not applied and can always be retried. A write whose response was lost is
 * resent with the same sequence number, so the shard deduplicates it.
 */
import { randomInt } from 'node:crypto';
import { type Clock, systemClock, type Timer } from '../common/clock.js';
import { rowByCode } from '../common/commands/catalog.js';
import { checkCommand, requestBytes } from '../common/commands/grammar.js';
import type { CommandRow } from '../common/commands/row.js';
import { RkvError } from '../common/errors.js';
import type { EpochMs } from '../common/ids.js';
import { SESSION_WINDOW_MS } from '../common/limits.js';
import { createPrng, type Prng } from '../common/prng.js';
import { type Command, LINEARIZABLE, type ReadMode } from '../common/request.js';
import type { Topology } from '../common/status.js';
import type { Answer } from '../rpc/codec/client-codec/response.js';
import { bucketFor } from './bucket-for.js';
import { Deadlines } from './deadlines.js';
import type { Link, LinkOwner } from './link.js';
import { mustReadMode } from './numbers.js';
import { Pending } from './pending.js';
import { LinkPool } from './pool.js';
import { RetryQueue } from './retry-queue.js';
import { Sequences } from './sequences.js';
import { afterSilence } from './silence.js';
import { Steering } from './steering.js';
import type { ConnectOptions } from './types.js';

const DEFAULT_TIMEOUT_MS = 5000;
const DEFAULT_MAX_PENDING = 100_000;
const DEFAULT_MAX_PENDING_BYTES = 256 * 1024 * 1024;
/** Approximate size of a request without its arguments. */
const OWN_BYTES = 64;
const FIRST_RETRY_MS = 10;
const MAX_RETRY_MS = 250;
/** No retry starts this close to the deadline, since even a rejection could arrive too late. */
const LAST_RETRY_MS = 100;
/** How long to wait for one address before also dialing the next. */
const STAGGER_MS = 300;

/** Per-request overrides for `Client.submit`. */
export interface SubmitOptions {
  /** Timeout in milliseconds, including retries. */
  readonly timeoutMs?: number;
  /** Read consistency. Ignored for writes. */
  readonly read?: ReadMode;
}

export class Dispatcher implements LinkOwner {
  readonly clock: Clock;
  readonly steering = new Steering();
  readonly #sequences = new Sequences();
  readonly #pool: LinkPool;
  readonly #random: Prng;
  readonly #timeoutMs: number;
  readonly #read: ReadMode;
  readonly #maxPending: number;
  readonly #maxPendingBytes: number;
  readonly #endpoints: readonly string[];
  readonly #active = new Set<Pending>();
  #activeBytes = 0;
  /** Requests waiting for a connection. */
  #homeless: Pending[] = [];
  #seekTimer: Timer | null = null;
  readonly #retries: RetryQueue;
  readonly #deadlines: Deadlines;
  /** Cluster time minus monotonic time. */
  #clockOffset: number;
  #closed = false;
  #onFirst: ((error: RkvError | null) => void) | null = null;

  constructor(options: ConnectOptions) {
    this.clock = options.clock ?? systemClock;
    this.#timeoutMs = options.timeoutMs ?? DEFAULT_TIMEOUT_MS;
    this.#read = mustReadMode(options.read ?? LINEARIZABLE);
    this.#maxPending = options.maxPending ?? DEFAULT_MAX_PENDING;
    this.#maxPendingBytes = options.maxPendingBytes ?? DEFAULT_MAX_PENDING_BYTES;
    this.#endpoints = [...new Set(options.endpoints)];
    this.#random = createPrng(randomInt(2 ** 32));
    this.#clockOffset = this.clock.wall() - this.clock.monotonic();
    this.#retries = new RetryQueue(this.clock, (pending) => this.#route(pending));
    this.#deadlines = new Deadlines(this.clock, (now) => this.#onDeadline(now));
    this.#pool = new LinkPool(this.#endpoints, this.steering, this, this.#random);
    mustTimeout(this.#timeoutMs);
  }

  get session(): string {
    return this.#sequences.session;
  }

  /** Known node addresses, connected ones first. */
  get addresses(): readonly string[] {
    return this.#pool.addresses;
  }

  markAt(time: EpochMs): number {
    return this.#sequences.markAt(time);
  }

  clusterTime(): EpochMs {
    return Math.floor(this.#clockOffset + this.clock.monotonic()) as EpochMs;
  }

  /** Resolves when any endpoint responds. Rejects with `UNREACHABLE` if all fail or time out. */
  connect(): Promise<void> {
    return new Promise((resolve, reject) => {
      let tried = 0;
      let failed = 0;
      let stagger: Timer | null = null;
      const end = (error: RkvError | null): void => {
        this.#onFirst = null;
        stagger?.cancel();
        giveUp.cancel();
        if (error === null) resolve();
        else reject(error);
      };
      const giveUp = afterSilence(this.clock, this.#timeoutMs, () => end(this.#unreachable()));
      const next = (): void => {
        stagger?.cancel();
        const address = this.#endpoints[tried++];
        if (address === undefined) return;
        this.#pool.open(address);
        stagger = this.clock.after(STAGGER_MS, next);
      };
      this.#onFirst = (error) => {
        if (error?.code === 'UNREACHABLE' && ++failed < this.#endpoints.length) next();
        else end(error);
      };
      next();
    });
  }

  #unreachable(): RkvError {
    const reasons = this.#pool.reasons;
    const tried = this.addresses.join(', ');
    return new RkvError(
      'UNREACHABLE',
      `cannot reach any node at ${tried}${reasons === '' ? '' : ` (${reasons})`}`,
    );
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
    done: (answer: Answer) => void,
    options: SubmitOptions = {},
  ): Pending | null {
    const refused = checkCommand(command) ?? this.#checkRoom();
    if (refused !== null) {
      this.clock.endOfTurn(() => done(refused));
      return null;
    }
    const row = rowByCode(command.code) as CommandRow;
    const timeoutMs = options.timeoutMs ?? this.#timeoutMs;
    mustTimeout(timeoutMs);
    const read = options.read === undefined ? this.#read : mustReadMode(options.read);
    const pending = new Pending({
      command,
      read,
      bucket: bucketFor(row, command),
      bytes: OWN_BYTES + requestBytes(command),
      sequence: row.access === 'write' ? this.#sequences.take() : 0,
      deadline: this.clock.monotonic() + timeoutMs,
      done,
    });
    this.#active.add(pending);
    this.#activeBytes += pending.bytes;
    this.#deadlines.watch(pending.deadline);
    this.#route(pending);
    return pending;
  }

  #checkRoom(): RkvError | null {
    if (this.#closed) return new RkvError('CANCELLED', 'this client is closed');
    if (this.#active.size < this.#maxPending && this.#activeBytes < this.#maxPendingBytes) {
      return null;
    }
    return new RkvError(
      'OVERLOADED',
      `this client has ${this.#active.size} pending requests; slow down or raise maxPending`,
    );
  }

  /** Abandons a request. A write that was already sent may still be applied. */
  cancel(pending: Pending, cause: unknown): void {
    if (pending.settled) return;
    this.#settle(
      pending,
      pending.giveUp(new RkvError('CANCELLED', 'the call was aborted', { cause })),
    );
  }

  #route(pending: Pending): void {
    const link = this.#pool.choose(pending);
    if (link !== null) link.send(pending);
    else {
      pending.link = null;
      this.#homeless.push(pending);
      this.#seek();
    }
  }

  /** Dials addresses one after another for as long as requests are waiting for a connection. */
  #seek(): void {
    if (this.#seekTimer !== null || this.#closed) return;
    const restMs = this.#pool.openNext();
    const wait = this.#pool.anyOpening ? STAGGER_MS : Math.min(restMs, STAGGER_MS);
    this.#seekTimer = this.clock.after(wait, () => this.#seekOn());
  }

  #seekOn(): void {
    this.#seekTimer?.cancel();
    this.#seekTimer = null;
    this.#homeless = this.#homeless.filter((pending) => !pending.settled);
    if (this.#homeless.length > 0) this.#seek();
  }

  onAnswer(pending: Pending, answer: Answer): void {
    if (!(answer instanceof RkvError)) {
      this.#settle(pending, answer);
      return;
    }
    if (answer.code === 'OUTCOME_UNKNOWN') pending.onAttemptLost();
    pending.refusedBy = pending.link?.address ?? null;
    if (answer.code === 'NO_LEADER' && pending.refusedBy !== null) {
      this.steering.doubt(pending.refusedBy);
    }
    if (mayRetry(pending, answer)) {
      pending.lastRefusal = answer;
      // The node sent the correct cluster time before this response, so retry immediately.
      if (answer.code === 'EXPIRED' && pending.attempts === 1) this.#route(pending);
      else this.#retryLater(pending);
    } else this.#settle(pending, pending.giveUp(answer));
  }

  /**
   * Exponential backoff with full jitter. Starts low, since most rejections are brief elections.
   */
  #retryLater(pending: Pending): void {
    const cap = Math.min(FIRST_RETRY_MS * 2 ** Math.min(pending.attempts, 6), MAX_RETRY_MS);
    const now = this.clock.monotonic();
    const at = now + 1 + this.#random.below(cap);
    const last = pending.deadline - LAST_RETRY_MS;
    if (at > last) {
      this.#expire(pending);
      return;
    }
    pending.link = null;
    const next = now + MAX_RETRY_MS;
    if (!this.#asksAround(pending)) this.#retries.push(pending, at);
    else if (next <= last) this.#retries.push(pending, next);
    // Close to the deadline, only the node being dialed can help, so wait for it.
    else this.#retries.push(pending, pending.deadline + MAX_RETRY_MS);
  }

  /**
   * Dials another node if all connected ones rejected the request, as they may be partitioned.
   *
   * @returns True if a connection is opening; `onReady` then retries the request.
   */
  #asksAround(pending: Pending): boolean {
    const code = pending.lastRefusal?.code;
    if (code !== 'NO_LEADER' && code !== 'OUTCOME_UNKNOWN') return false;
    if (!this.#pool.isExhaustedFor(pending)) return false;
    this.#seek();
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
      else if (pending.sent) this.clock.endOfTurn(() => this.#expire(pending));
      else this.#expire(pending);
    }
    return next;
  }

  #expire(pending: Pending): void {
    this.#settle(pending, pending.giveUp(this.#reasonOf(pending)));
  }

  #reasonOf(pending: Pending): RkvError {
    if (pending.lastRefusal !== null && !pending.sent) return pending.lastRefusal;
    if (pending.attempts > 0) return new RkvError('TIMEOUT', 'no response before the deadline');
    if (!this.#pool.anyReady) return this.#unreachable();
    return new RkvError(
      'OVERLOADED',
      'the node was too busy to accept the request before the deadline',
    );
  }

  #settle(pending: Pending, answer: Answer): void {
    if (pending.settled) return;
    pending.settled = true;
    pending.link?.forget(pending);
    this.#active.delete(pending);
    this.#activeBytes -= pending.bytes;
    if (pending.isWrite) {
      const isRefused = answer instanceof RkvError && answer.kind === 'refused';
      this.#sequences.settle(pending.sequence, isRefused ? null : pending.firstAttempt);
    }
    pending.done(answer);
  }

  onHello(link: Link): void {
    this.#pool.onReady(link);
    this.#onFirst?.(null);
    // Clear the timer so that the next dial starts without delay.
    this.#seekTimer?.cancel();
    this.#seekTimer = null;
    const homeless = this.#homeless;
    this.#homeless = [];
    for (const pending of homeless) if (!pending.settled) this.#route(pending);
    this.#retries.release((pending) => pending.lastRefusal?.code !== 'OVERLOADED');
  }

  onTopology(link: Link, topology: Topology): void {
    const present = this.steering.topology;
    if (present !== null && present.clusterId !== topology.clusterId) {
      link.close(`it belongs to another cluster (${topology.clusterId})`);
      return;
    }
    // Skip the remaining backoff for requests whose shard now has a leader.
    if (this.steering.adopt(topology, link.address) && link.ready) {
      this.#retries.release((pending) => this.#mayHaveLeader(pending));
    }
  }

  #mayHaveLeader(pending: Pending): boolean {
    if (pending.lastRefusal?.code === 'OVERLOADED') return false;
    return pending.bucket < 0 || this.steering.leaderOf(pending.bucket) !== null;
  }

  onNow(nowMs: number): void {
    this.#clockOffset = nowMs - this.clock.monotonic();
  }

  onBroken(link: Link, reason: string, sent: Pending[], unsent: Pending[]): void {
    this.#pool.onBroken(link, reason);
    this.steering.onGone(link.address);
    if (this.#closed) return;
    // Requests may have been waiting for this connection, so dial the next address now.
    if (this.#homeless.length > 0) this.#seekOn();
    for (const pending of sent) {
      pending.onAttemptLost();
      if (pending.attempts <= 2) this.#route(pending);
      else this.#retryLater(pending);
    }
    for (const pending of unsent) this.#route(pending);
    if (this.#onFirst === null) return;
    // An overloaded node may be slow to respond. Redial it with a longer timeout.
    if (link.silent) this.#pool.open(link.address);
    else this.#onFirst(this.#unreachable());
  }

  /** Fails all pending requests and closes the connections. */
  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#onFirst?.(new RkvError('CANCELLED', 'this client is closed'));
    this.#seekTimer?.cancel();
    this.#retries.close();
    this.#deadlines.close();
    for (const pending of this.#active) {
      const reason = new RkvError('CANCELLED', 'this client is closed');
      this.#settle(pending, pending.giveUp(reason));
    }
    this.#pool.closeAll('this client is closed');
  }
}

function mustTimeout(timeoutMs: number): void {
  if (timeoutMs >= 1 && timeoutMs <= SESSION_WINDOW_MS) return;
  throw new RkvError('USAGE', `timeoutMs must be from 1 to ${SESSION_WINDOW_MS}`);
}

/**
 * Writes with an unknown outcome are retried, relying on deduplication. `FULL` is reported
 * immediately, because a short wait will not free disk space.
 */
function mayRetry(pending: Pending, error: RkvError): boolean {
  if (error.code === 'OUTCOME_UNKNOWN') return pending.isWrite;
  // The request's timestamp was wrong (for example after a suspend). It can be replaced only if no
  // attempt may have been applied, since the shard may have dropped the deduplication record.
  if (error.code === 'EXPIRED') return !pending.uncertain;
  return error.retryable && error.code !== 'FULL';
}
