/**
 * From a request to its one answer: a deadline, a node to ask, and another attempt where that is
 * safe. A refusal means "surely not applied" and may always be tried again; a write whose attempt
 * got lost is asked again under the same sequence, so it is applied once however often it is sent.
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
/** What a request costs besides its arguments. */
const OWN_BYTES = 64;
const FIRST_RETRY_MS = 10;
const MAX_RETRY_MS = 250;
/** Less than this before the deadline a retry has no chance, not even to be refused in time. */
const LAST_RETRY_MS = 100;
/** So long one address is waited for before the next is called as well. */
const STAGGER_MS = 300;

export interface SubmitOptions {
  readonly timeoutMs?: number;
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
  /** Requests no link could be found for. */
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

  /** Every address that is known, those that answer first. */
  get addresses(): readonly string[] {
    return this.#pool.addresses;
  }

  markAt(time: EpochMs): number {
    return this.#sequences.markAt(time);
  }

  clusterTime(): EpochMs {
    return Math.floor(this.#clockOffset + this.clock.monotonic()) as EpochMs;
  }

  /**
   * Resolves with the first node that answers; rejects UNREACHABLE when all have refused it, or the
   * time is over.
   */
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
      `no node could be reached at ${tried}${reasons === '' ? '' : ` (${reasons})`}`,
    );
  }

  /**
   * `done` is called exactly once, never before this returns. Its bytes are views: copy what stays.
   * Throws USAGE when a number of the options can be none.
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
    return new RkvError('OVERLOADED', `${this.#active.size} requests wait in this client already`);
  }

  /** The caller no longer wants it: what was sent may still be applied. */
  cancel(pending: Pending, cause: unknown): void {
    if (pending.settled) return;
    this.#settle(
      pending,
      pending.giveUp(new RkvError('CANCELLED', 'the caller gave up', { cause })),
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

  /** Calls one address after the other while somebody waits: the first that answers gets all. */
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
      // Nothing else must happen first: the node has told its time before this answer.
      if (answer.code === 'EXPIRED' && pending.attempts === 1) this.#route(pending);
      else this.#retryLater(pending);
    } else this.#settle(pending, pending.giveUp(answer));
  }

  /**
   * Full jitter over a doubling cap (Brooker 2015), the first one soon: most refusals are
   * elections.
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
    // Near the end only the one that was called can help: the others would refuse it too late.
    else this.#retries.push(pending, pending.deadline + MAX_RETRY_MS);
  }

  /**
   * Who has been refused by every node there is a link to needs another: its node may be cut off
   * from the rest. True: one has been called, and `onHello` sends the request there.
   */
  #asksAround(pending: Pending): boolean {
    const code = pending.lastRefusal?.code;
    if (code !== 'NO_LEADER' && code !== 'OUTCOME_UNKNOWN') return false;
    if (!this.#pool.isExhaustedFor(pending)) return false;
    this.#seek();
    return this.#pool.anyOpening;
  }

  /**
   * Timers run before sockets are read: of a program that was busy answers may wait there. Who was
   * asked has until they are read; what was not sent must not be sent meanwhile.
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
    if (pending.attempts > 0) return new RkvError('TIMEOUT', 'no answer inside the deadline');
    if (!this.#pool.anyReady) return this.#unreachable();
    return new RkvError('OVERLOADED', 'the node took no more requests inside the deadline');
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
    // Nobody seeks any more: who does next begins at once.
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
    // Who waits for a leader need not wait any longer once there is one.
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
    // They waited for this one among others: the next is called at once.
    if (this.#homeless.length > 0) this.#seekOn();
    for (const pending of sent) {
      pending.onAttemptLost();
      if (pending.attempts <= 2) this.#route(pending);
      else this.#retryLater(pending);
    }
    for (const pending of unsent) this.#route(pending);
    if (this.#onFirst === null) return;
    // Busy with thousands of others it may greet late: it is called again, and given more time.
    if (link.silent) this.#pool.open(link.address);
    else this.#onFirst(this.#unreachable());
  }

  /** Everything that still waits is answered now: not sent, or unknown. */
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
 * A full disk is told at once: waiting does not free it. What is unknown is asked again; a write
 * keeps its sequence, and a read changes nothing.
 */
function mayRetry(pending: Pending, error: RkvError): boolean {
  if (error.code === 'OUTCOME_UNKNOWN') return pending.isWrite;
  // Its time was wrong: this machine has slept, or nobody knew the cluster's time yet. What may be
  // applied keeps its own, for the shard may have forgotten it.
  if (error.code === 'EXPIRED') return !pending.uncertain;
  return error.retryable && error.code !== 'FULL';
}
