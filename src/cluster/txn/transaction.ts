/**
 * The state of a coordinated request across its attempts, and the transitions between them. It does
 * no I/O.
 *
 * @see docs/internals/transactions.md, "The retry loop"
 */

import { type ErrorReply, errorReply, type Result } from '../../api/reply.js';
import type { RequestId } from '../../api/request.js';
import { unreachable } from '../../common/assert.js';
import { ERRORS, RkvError } from '../../common/errors.js';
import type { EpochMs, MonoMs } from '../../common/time.js';
import { companionsIn } from '../../kv/companions.js';
import { hasWritingScript } from '../../kv/locks/declared-locks.js';
import { isImportBatch } from '../../kv/request.js';
import { deadlineAfter } from '../router/deadline.js';
import type { Routing } from '../router/routing-table.js';
import { BUSY } from '../router/shard-request.js';
import type { Routed } from '../router/types.js';
import type { Staging } from './attempt-clock.js';
import {
  BUSY_BACKOFF,
  BUSY_POLLS_PER_DOUBLING,
  CONFLICT_BACKOFF,
  LARGE_REQUEST_BYTES,
  LONG_OPERATION_TIMEOUT_MS,
  LONG_TXN_LEASE_MS,
  PREPARE_BY_FRACTION,
  TXN_LEASE_MS,
} from './limits.js';
import type { Footprint } from './remote-source.js';

/** None of this node's tries has committed, so the request may still take part in a group. */
export interface NotApplied {
  readonly kind: 'not-applied';
  /** If null, each prepare gets a new ID, which is not at risk of being evicted as too old. */
  readonly clientId: RequestId | null;
}

/** A try with this ID may have committed. Every later one must be deduplicated under it. */
export interface InDoubt {
  readonly kind: 'in-doubt';
  readonly requestId: RequestId;
  /** Lets the shards drop the ID's deduplication record. Idempotent. */
  release(): void;
}

export type Identity = NotApplied | InDoubt;
export const NO_ID: Identity = { kind: 'not-applied', clientId: null };

/** A group's member that has a client's ID, and is also deduplicated in its own primary bucket. */
export interface MemberId {
  readonly index: number;
  readonly requestId: RequestId;
  readonly bucket: number;
}

/** How the next attempt runs. */
export type Mode =
  | { readonly kind: 'local-read' | 'read' | 'locking' | 'worker' }
  /** Commits `result`, an error, unless another try of the request has committed. */
  | { readonly kind: 'rejecting'; readonly result: Result };

/** How an attempt has ended. Only `committed` and `unknown` can have written anything. */
export type Outcome =
  /** This attempt, or an earlier try with the same request ID. */
  | { readonly kind: 'committed'; readonly result: Result }
  | { readonly kind: 'conflict' | 'lease-expired' | 'busy' | 'over-budget' }
  /** Something that the handler saw alive expired before the prepare. */
  | { readonly kind: 'key-expired'; readonly hasListedKeys: boolean }
  /** A key that was locked in shared mode was written by the handler, or has expired. */
  | { readonly kind: 'needs-exclusive' }
  /** The handler flushes a database, and the archiver should first take a mark. */
  | { readonly kind: 'needs-mark' }
  /** A long command was canceled or exceeded a limit. */
  | { readonly kind: 'stopped'; readonly reply: ErrorReply }
  | { readonly kind: 'unknown'; readonly identity: InDoubt }
  | { readonly kind: 'failed'; readonly error: RkvError };

export const CONFLICT: Outcome = { kind: 'conflict' };

export type Transition =
  | { readonly kind: 'retry'; readonly delayMs: number }
  | { readonly kind: 'done'; readonly response: Result | RkvError };

/** A request's ID is part of its `Identity` instead. */
export type TransactionRequest = Omit<Routed, 'requestId'>;
export type Environment = Pick<Routing, 'clock' | 'clusterNow' | 'maxBusyMs' | 'metrics' | 'grace'>;

/** Any result without `memberResults` makes a group's members run alone. No client sees it. */
const DISSOLVED: Result = { reply: errorReply('CANCELLED', 'ERR the group was dissolved') };
const RETRY_NOW: Transition = { kind: 'retry', delayMs: 0 };

const done = (response: Result | RkvError): Transition => ({ kind: 'done', response });

export const timedOut = (): RkvError =>
  new RkvError('TIMEOUT', 'the transaction did not finish before its deadline');

export class Transaction {
  readonly request: TransactionRequest;
  /** Null unless this is a group that the coordinator has formed from queued requests. */
  readonly memberIds: readonly MemberId[] | null;
  /** Seeds the handler's randomness, so that every run opens the same keys. */
  readonly seed: number;
  mode: Mode;
  /** What the next attempt on the event loop locks first. It grows with each attempt. */
  footprint: Footprint = { keys: [], queries: [] };
  deadline = 0 as MonoMs;
  /** The deadline from which `RebalanceGrace` counts its limit. A group inherits its first member's. */
  originalDeadline: MonoMs;
  /** No attempt on the event loop prepares after this time. */
  prepareBy = 0 as MonoMs;
  /** The transaction lease that the next attempt asks for. See `TXN_LEASE_MS`. */
  leaseMs: number;
  /** Whether to lock in bucket order and wait, instead of trying all shards in parallel. */
  isContended = false;
  /** Whether the footprint's lock modes apply. Otherwise a write locks all its keys exclusively. */
  sharesLocks: boolean;
  /** Which locks the next attempt stages, at least. */
  staging: Staging = 'none';
  /** When the request first waited for a long command, or became one. Leaders rank waiters by it. */
  waitingSince: EpochMs | undefined;
  /** Whether a flush would still have to wait for an archive's mark. */
  mayWaitForMark: boolean;
  readonly #environment: Environment;
  readonly #timeoutMs: number;
  #identity: Identity;
  /**
   * `prepareBy` when the timeout started or last expired. An operation in flight keeps the deadline that it
   * was sent with, so it can time out from then on, even if `prepareBy` has been extended since.
   */
  #attemptPrepareBy = 0 as MonoMs;
  #conflicts = 0;
  #busy: { polls: number; readonly deadline: number } | null = null;

  constructor(
    environment: Environment,
    request: TransactionRequest,
    identity: Identity,
    seed: number,
    memberIds: readonly MemberId[] | null = null,
  ) {
    this.#environment = environment;
    this.request = request;
    this.originalDeadline = request.deadline;
    this.#identity = identity;
    this.seed = seed;
    this.memberIds = memberIds;
    this.mode = this.#firstMode();
    // An archive has no points during an import.
    this.mayWaitForMark = !isImportBatch(request.work);
    this.sharesLocks = !hasWritingScript(request.work);
    const isLarge = request.work.bytes >= LARGE_REQUEST_BYTES && memberIds === null;
    this.leaseMs = isLarge ? LONG_TXN_LEASE_MS : TXN_LEASE_MS;
    const now = environment.clock.monotonic();
    const bytes = isLarge ? request.work.bytes : 0;
    this.#timeoutMs = deadlineAfter(request, { reason: 'transfer', bytes }) - now;
    this.#startTimeout(now, this.#timeoutMs);
  }

  /** Changes only from `not-applied` to `in-doubt`. */
  get identity(): Identity {
    return this.#identity;
  }

  /** Whether another try of the request, on this node or another, has committed or still could. */
  get mayHaveOtherTries(): boolean {
    return this.#identity.kind === 'in-doubt' || this.#identity.clientId !== null;
  }

  /** Set once the user's permissions have changed. No attempt then starts or prepares. */
  get revocation(): Outcome | null {
    const error = this.request.authority?.recheck();
    return error ? { kind: 'failed', error } : null;
  }

  /**
   * Set while the node is shedding load, if the client has left and nothing can have been applied. A further
   * attempt would only take locks from the transactions whose clients still wait.
   */
  get shedding(): Extract<Outcome, { kind: 'failed' }> | null {
    const { shedder, requester } = this.request;
    if (requester === undefined || this.mayHaveOtherTries) return null;
    const error = shedder?.refusalFor(requester);
    return error ? { kind: 'failed', error } : null;
  }

  /** WATCH needs no snapshot, since EXEC checks each key. Stale replicas cannot provide one. */
  get needsSnapshot(): boolean {
    const { work, read } = this.request;
    return read.kind !== 'stale' && !(work.kind === 'command' && work.name === 'rkv.revision');
  }

  /** Ends the request, or sets up its next attempt. */
  next(outcome: Outcome): Transition {
    // A problem of one member must not hold up the others, but a group in doubt must stay whole.
    const mayDissolve = this.memberIds !== null && this.#identity.kind === 'not-applied';
    switch (outcome.kind) {
      case 'committed':
        // A read may have waited, and then seen values written after a revocation.
        return done(
          (!this.request.work.isWrite && this.request.authority?.recheck()) || outcome.result,
        );
      case 'failed': {
        const hasTimedOut =
          outcome.error.retryable && this.#now >= Math.min(this.#attemptPrepareBy, this.prepareBy);
        this.extendDeadline();
        if (!hasTimedOut || this.#now >= this.prepareBy) return this.#fail(outcome.error);
        this.#attemptPrepareBy = this.prepareBy;
        return RETRY_NOW;
      }
      case 'conflict':
        return this.#retryConflict();
      case 'key-expired':
        // A key that was only listed has no lock to stage, so readers can still see it expire. The retry
        // instead blocks readers from every key that it might write.
        this.staging = outcome.hasListedKeys ? 'all' : 'expiring';
        // Staged locks are exclusive.
        this.sharesLocks = false;
        return this.#retryConflict();
      case 'needs-exclusive':
        this.sharesLocks = false;
        return this.#retryConflict();
      case 'needs-mark':
        this.mayWaitForMark = false;
        return mayDissolve ? done(DISSOLVED) : RETRY_NOW;
      case 'lease-expired':
        this.leaseMs = LONG_TXN_LEASE_MS;
        return mayDissolve ? done(DISSOLVED) : this.#retryConflict();
      case 'unknown':
        if (this.#identity.kind === 'not-applied') this.#identity = outcome.identity;
        return this.#retryConflict();
      case 'busy':
        return mayDissolve ? done(DISSOLVED) : this.#waitForLongCommand();
      case 'over-budget':
        if (this.memberIds !== null) return this.#reject(DISSOLVED);
        this.mode = { kind: 'worker' };
        this.#busy = null;
        this.leaseMs = LONG_TXN_LEASE_MS;
        this.request.onLong?.();
        return RETRY_NOW;
      case 'stopped': {
        if (this.revocation !== null) return this.next(this.revocation);
        const { reply } = outcome;
        const isGroup = this.request.work.kind === 'group';
        this.#startTimeout(this.#now, Math.max(this.#timeoutMs, LONG_OPERATION_TIMEOUT_MS));
        // The companions may be the reason for exceeding a limit, so the command gets a try without them.
        if (reply.code.endsWith('TOO_LARGE') && companionsIn(this.request.work).length > 0)
          return this.#reject(DISSOLVED);
        return this.#reject(isGroup ? { memberResults: [reply] } : { reply });
      }
      default:
        return unreachable(outcome);
    }
  }

  get #now(): MonoMs {
    return this.#environment.clock.monotonic();
  }

  #firstMode(): Mode {
    if (this.request.work.isWrite || this.memberIds !== null) return { kind: 'locking' };
    return { kind: this.needsSnapshot ? 'local-read' : 'read' };
  }

  #startTimeout(from: number, timeoutMs: number): void {
    this.deadline = (from + timeoutMs) as MonoMs;
    this.prepareBy = (from + timeoutMs * PREPARE_BY_FRACTION) as MonoMs;
    this.#attemptPrepareBy = this.prepareBy;
  }

  /** Gives the request back the time that it has waited for a mark, if its deadline may move. */
  onMarkAwaited(waitedMs: number): void {
    const current = { deadline: this.deadline, requester: this.request.requester };
    this.#postponeTo(deadlineAfter(current, { reason: 'archive-mark', waitedMs }));
    this.#attemptPrepareBy = this.prepareBy;
  }

  /** Takes any extra time that `RebalanceGrace` gives the request. */
  extendDeadline(): void {
    if (this.mode.kind === 'worker') return;
    const { originalDeadline, footprint, request } = this;
    const deadline = deadlineAfter(
      { deadline: this.deadline, requester: request.requester },
      {
        reason: 'rebalance',
        grace: this.#environment.grace,
        originalDeadline,
        targets: footprint.keys,
      },
    );
    this.#postponeTo(deadline);
  }

  #postponeTo(deadline: MonoMs): void {
    if (deadline <= this.deadline) return;
    this.prepareBy = (this.prepareBy + deadline - this.deadline) as MonoMs;
    this.deadline = deadline;
  }

  #retryConflict(): Transition {
    this.extendDeadline();
    if (this.mode.kind === 'local-read') {
      this.mode = { kind: 'read' };
      return RETRY_NOW;
    }
    this.#environment.metrics.conflicts++;
    if (this.mode.kind === 'read') this.mode = { kind: 'locking' };
    if (this.isContended)
      return { kind: 'retry', delayMs: CONFLICT_BACKOFF.delayMs(this.#conflicts++) };
    this.isContended = true;
    return RETRY_NOW;
  }

  /** The request polls without holding locks. The wait does not count against its timeout. */
  #waitForLongCommand(): Transition {
    const now = this.#now;
    if (this.#busy === null) this.request.onLong?.();
    this.#busy ??= { polls: 0, deadline: now + this.#environment.maxBusyMs() };
    if (now >= this.#busy.deadline) return this.#fail(BUSY);
    this.waitingSince ??= this.#environment.clusterNow();
    if (this.mode.kind === 'locking') this.mode = this.#firstMode();
    // Locking in parallel renews the reservations in all shards, and not only up to the busy one.
    this.isContended = false;
    const delayMs = BUSY_BACKOFF.delayMs(this.#busy.polls++ / BUSY_POLLS_PER_DOUBLING);
    this.#startTimeout(now + delayMs, this.#timeoutMs);
    return { kind: 'retry', delayMs };
  }

  /** An error reply promises that nothing was written, so it must win against any other try. */
  #reject(result: Result): Transition {
    if (!this.mayHaveOtherTries) return done(result);
    this.mode = { kind: 'rejecting', result };
    return RETRY_NOW;
  }

  #fail(cause: RkvError): Transition {
    if (this.#identity.kind === 'in-doubt')
      return done(new RkvError('OUTCOME_UNKNOWN', ERRORS.OUTCOME_UNKNOWN.help, { cause }));
    // A read shares the error of a group that it has joined, but has no outcome to be unsure about.
    return done(cause.kind === 'unknown' && !this.request.work.isWrite ? timedOut() : cause);
  }
}
