/**
 * Evaluates writes on the leader: checks for duplicates, runs the handler and returns the write
 * batch to replicate.
 *
 * Each evaluation sees the batches of all earlier ones. The caller must therefore propose every
 * batch, in order, or discard the evaluator. An outcome may be reported only once an entry proposed
 * after the evaluation has been applied, since it can depend on batches that never commit.
 */

import { unreachable } from '../../common/assert.js';
import type { ErrorCode } from '../../common/errors.js';
import type { EpochMs, Revision } from '../../common/ids.js';
import { MAX_BATCH_BYTES } from '../../common/limits.js';
import { NameSet } from '../../common/map-key.js';
import {
  fromRecorded,
  OK,
  type RecordedResult,
  type Result,
  toRecorded,
} from '../../common/reply.js';
import type { RequestId } from '../../common/request.js';
import { contains } from '../../common/shard/descriptor.js';
import { MAX_NESTED_WATCH_PREFIXES } from '../../common/watch.js';
import type { KeyRef, ShardState } from '../../storage/store/types.js';
import type { BucketReply, DatabaseClear, KeyWrite, WriteBatch } from '../entry/types.js';
import { batchBytes } from '../entry/write-batch.js';
import { conflicts, type Lock, type LockScope, LockTable, toKeyId } from '../locks/lock-table.js';
import {
  completed,
  isRequest,
  type Operation,
  type OperationOf,
  type ShardWork,
} from '../operation.js';
import {
  type CommandRequest,
  commandsOf,
  coveredBuckets,
  declaredKeys,
  isBlindWrite,
  type Request,
} from '../request.js';
import type { RouteResult } from '../routing.js';
import { ownerOf } from '../sessions/owner.js';
import { recordBytes } from '../sessions/session.js';
import type { Sessions } from '../sessions/sessions.js';
import type { StateMachine } from '../state-machine-types.js';
import { OVER_BUDGET } from '../txn/errors.js';
import { overlaps, type SelectorId, selectorBuckets } from '../watch/selector.js';
import { toKeyWrites } from './key-writes.js';
import { type Blocked, Participant, type StepEffects } from './participant.js';
import { ProposedState } from './proposed-state.js';
import { RestoreSteps } from './restore-steps.js';
import { type AttemptTime, type Interruption, requestSeed, ShardSource } from './shard-source.js';

export interface WriteRequest {
  readonly work: ShardWork;
  /** Null for idempotent writes, which are not deduplicated. */
  readonly requestId: RequestId | null;
}

export type Outcome = Extract<RouteResult, { kind: 'reply' | 'completed' | 'refused' }>;

export interface Evaluated {
  readonly kind: 'evaluated';
  readonly outcome: Outcome;
  /** Null for a duplicate or a rejected request. */
  readonly batch: WriteBatch | null;
  /** Upper bound on the encoded size of the batch. */
  readonly bytes: number;
}

export type Evaluation =
  | Evaluated
  | Blocked
  | Exclude<Interruption, { kind: 'needs-time' | 'locked' }>;

const NOTHING: readonly never[] = [];
const MOVED = { kind: 'moved' } as const;
const PAUSED: Blocked = { kind: 'blocked', lock: null, isDelayedBy: () => false };
/** A reply up to this size is accepted even if its owner's share of the session table is full. */
const SMALL_RECORD_BYTES = 1024;
/** Bounds the work of one `prefetch`. */
const MAX_PREFETCH_ARGUMENTS = 4000;

const withoutBatch = (outcome: Outcome): Evaluated => ({
  kind: 'evaluated',
  outcome,
  batch: null,
  bytes: 0,
});
const refused = (code: ErrorCode): Evaluated => withoutBatch({ kind: 'refused', code });
const replied = ({ reply, messages }: Result): Outcome => ({ kind: 'reply', reply, messages });
const FLUSHED: Result = { reply: OK };

/** The steps that a transaction needs to finish. */
const RUNS_WHILE_PAUSED: ReadonlySet<ShardWork['kind']> = new Set([
  'lock',
  'commit',
  'resolve',
  'check',
  'forget',
]);

/** Omits `KeyWrite.previous` from an oversized batch, so that it does not count against the limit. */
function fitBatch(full: WriteBatch): { readonly batch: WriteBatch; readonly bytes: number } {
  const bytes = batchBytes(full);
  if (bytes <= MAX_BATCH_BYTES) return { batch: full, bytes };
  const batch = {
    ...full,
    writes: full.writes.map((write) => ({ ...write, previous: undefined })),
  };
  return { batch, bytes: batchBytes(batch) };
}

function blockedOnKey(lock: Lock, refs: readonly KeyRef[]): Blocked {
  const keys = new NameSet(refs.map(toKeyId));
  const buckets = new Set(refs.map(({ bucket }) => bucket));
  const isDelayedBy = (scope: LockScope): boolean =>
    buckets.has(scope.bucket) &&
    conflicts({ bucket: scope.bucket, isShared: false, keys, ranges: NOTHING }, scope);
  return { kind: 'blocked', lock, isDelayedBy };
}

export class Evaluator {
  /** While set, writes are blocked, except those of transactions that already hold their locks. */
  isPaused = false;
  readonly #stateMachine: StateMachine;
  readonly #state: ShardState;
  readonly #sessions: Sessions;
  readonly #proposed = new ProposedState();
  /** The shard's revision after all proposed batches. */
  #revision = 0;
  /** The lock table after all proposed batches, and the applied table that it was copied from. */
  #lockTables: { readonly proposed: LockTable; readonly applied: LockTable } | null = null;
  #requestCount = 0;
  /** The source of the request that is waiting for a load. */
  #suspended: ShardSource | null = null;

  /** Every entry in the log must have been applied before the first evaluation. */
  constructor(stateMachine: StateMachine) {
    this.#stateMachine = stateMachine;
    this.#state = stateMachine.state;
    this.#sessions = stateMachine.sessions;
  }

  /** A split or merge replaces the applied table. Both are barriers, so nothing is proposed then. */
  get #locks(): LockTable {
    const applied = this.#stateMachine.locks;
    if (this.#lockTables?.applied !== applied)
      this.#lockTables = {
        applied,
        proposed: LockTable.copyOf([applied], this.#state.descriptor.range),
      };
    return this.#lockTables.proposed;
  }

  /** Whether the last evaluation returned `loading`. */
  get isSuspended(): boolean {
    return this.#suspended !== null;
  }

  /** Whether every evaluated change has been applied, and no transaction has more to send. */
  get isDrained(): boolean {
    const hasLocks = this.#locks.hasExclusiveLock || this.#stateMachine.locks.hasExclusiveLock;
    return !hasLocks && this.#revision <= this.#state.descriptor.revision;
  }

  /** Whether evaluating a blocked write again would be pointless. */
  isStillBlocked({ lock }: Blocked): boolean {
    return lock !== null && this.#locks.isHeld(lock);
  }

  /**
   * Loads the keys that upcoming writes overwrite or delete, all together. Only a hint: `evaluate`
   * reads whatever is still missing.
   *
   * @returns The number of leading writes covered, which is at least one, and the load if it is
   *   still running. The load rejects as `ShardState.load` does.
   */
  prefetch(writes: readonly WriteRequest[]): { count: number; loaded: Promise<void> | undefined } {
    const refs: KeyRef[] = [];
    let count = 0;
    let remaining = MAX_PREFETCH_ARGUMENTS;
    for (const { work } of writes) {
      remaining -= isRequest(work) ? work.argumentCount : 1;
      if (remaining < 0) break;
      count++;
      if (!isRequest(work)) continue;
      for (const command of commandsOf(work))
        if (isBlindWrite(command)) refs.push(...declaredKeys(command));
    }
    return { count: Math.max(1, count), loaded: this.#state.load(refs) };
  }

  /**
   * Evaluates a write. After `loading`, call again with the same request.
   *
   * @param time - Not before the timestamp of any earlier entry.
   * @param waiters - The earlier writes that are blocked. A lock request does not overtake them.
   * @throws {RkvError} `CORRUPT` if stored data fails verification.
   */
  evaluate(
    { work, requestId }: WriteRequest,
    time: AttemptTime,
    waiters: readonly Blocked[] = NOTHING,
  ): Evaluation {
    const source =
      (this.#suspended?.work === work ? this.#suspended : null) ??
      new ShardSource(
        this.#state,
        this.#proposed,
        work,
        requestSeed(time.now, this.#requestCount++),
      );
    // A merge can raise the revision.
    this.#revision = Math.max(this.#revision, this.#state.descriptor.revision);
    // Operations check the locks themselves.
    const locks = isRequest(work) ? this.#locks : null;
    source.begin(time, locks, this.#revision + 1, this.#stateMachine.watches);
    const evaluation = this.#evaluate(source, requestId, waiters);
    this.#suspended = evaluation.kind === 'loading' ? source : null;
    return evaluation;
  }

  /** Must be called for each batch, in order, as soon as it has been applied. */
  onApplied(batch: WriteBatch): void {
    this.#proposed.remove(batch);
  }

  /** Call if the request that returned `loading` will not be evaluated again. */
  abandonSuspended(): void {
    this.#suspended = null;
  }

  #evaluate(
    source: ShardSource,
    requestId: RequestId | null,
    waiters: readonly Blocked[],
  ): Evaluation {
    const { work } = source;
    if (this.#state.descriptor.mergeState.kind === 'frozen') return MOVED;
    if (this.isPaused && !RUNS_WHILE_PAUSED.has(work.kind)) return PAUSED;
    if (work.kind === 'command' && work.spec.plan !== undefined)
      return this.#flush(work, requestId, source.now);
    if (isRequest(work)) return this.#run(source, work, requestId);
    if (work.kind !== 'commit' && 'items' in work && !work.items.every(this.#owns)) return MOVED;
    return source.attemptStep(() => this.#step(source, work, requestId, waiters)) as Evaluation;
  }

  readonly #owns = ({ bucket }: { bucket: number }): boolean =>
    contains(this.#state.descriptor.range, bucket);

  #run(source: ShardSource, request: Request, requestId: RequestId | null): Evaluation {
    const bucket = request.primaryBucket;
    if (!contains(this.#state.descriptor.range, bucket)) return MOVED;
    const rejection = this.#checkSession(requestId, source.now);
    if (rejection !== null) return rejection;
    const recorded = this.#recordedReply(requestId, bucket);
    if (recorded !== undefined) return withoutBatch(replied(fromRecorded(recorded)));
    const attempt = source.attempt(request);
    if (attempt.kind === 'locked')
      return blockedOnKey(attempt.locks[0], [attempt.ref, ...declaredKeys(request)]);
    if (attempt.kind !== 'ran') return attempt as Evaluation;
    const { result, txn } = attempt;
    const reply = toRecorded(result);
    if (!this.#canRecord(requestId, reply, source.now)) return this.#sessionsFull();
    // The reply is recorded even if nothing changed: a delayed duplicate might find different data.
    return this.#accept(requestId, result, [{ bucket, reply }], toKeyWrites(txn.mutations, source));
  }

  #sessionsFull(): Evaluated {
    return withoutBatch({
      kind: 'refused',
      code: 'OVERLOADED',
      message: this.#sessions.fullMessage,
    });
  }

  #canRecord(requestId: RequestId | null, reply: RecordedResult, now: EpochMs): boolean {
    if (requestId === null) return true;
    if (!this.#sessions.admits(requestId, now)) return false;
    if (recordBytes(reply) <= SMALL_RECORD_BYTES) return true;
    const owner = ownerOf(requestId.session);
    return this.#proposed.replyBytes(owner) <= this.#sessions.freeBytes(owner);
  }

  #step(
    source: ShardSource,
    operation: Operation,
    requestId: RequestId | null,
    waiters: readonly Blocked[],
  ): Evaluation {
    const participant = new Participant(source, this.#locks);
    const restore = new RestoreSteps(source, this.#locks, this.#state);
    switch (operation.kind) {
      case 'lock': {
        const { items, isShared } = operation;
        if (items.some(({ bucket }) => this.#locks.isRestoring(bucket)))
          return refused('RESTORING');
        // Waiting would keep the transaction's other shards from draining, so report a conflict.
        if (this.isPaused && !isShared)
          return withoutBatch(completed(operation, { logTime: source.now, grant: null }));
        const result = participant.lock(operation, waiters);
        return result.kind === 'blocked' ? result : this.#acceptStep(result);
      }
      case 'commit':
        return this.#commit(participant, operation, requestId, source.now);
      case 'resolve':
        return this.#acceptStep(participant.resolve(operation));
      case 'check':
        return this.#acceptStep(participant.check(operation));
      case 'forget':
        return this.#acceptStep(participant.forget(operation));
      case 'restore-start':
        return this.#acceptStep(restore.start(operation));
      case 'restore-load':
        return this.#acceptStep(restore.load(operation));
      case 'restore-end':
        return this.#acceptStep(restore.end(operation));
      case 'watch-register':
        return this.#registerWatch(operation, source.now);
      case 'read-keys':
      case 'scan-keys':
      case 'watch-read':
        return refused('NOT_ALLOWED');
      default:
        return unreachable(operation);
    }
  }

  /** Deduplicates in the same bucket as a single-shard try of the request would. */
  #commit(
    participant: Participant,
    commit: OperationOf<'commit'>,
    requestId: RequestId | null,
    now: EpochMs,
  ): Evaluation {
    const { id, primaryBucket: bucket, expiresAt } = commit.owner;
    const { range } = this.#state.descriptor;
    if (!contains(range, bucket)) return MOVED;
    // This comes first: after any other reply, the coordinator releases its locks without writing.
    const unresolvedBuckets = this.#locks.commitRecords.get(id)?.items.map((item) => item.bucket);
    if (unresolvedBuckets !== undefined)
      return withoutBatch(completed(commit, { outcome: 'committed', unresolvedBuckets }));
    const rejection = this.#checkSession(requestId, now);
    if (rejection !== null) return rejection;
    const first = this.#recordedReply(requestId, bucket);
    if (first !== undefined)
      return withoutBatch(completed(commit, { outcome: 'duplicate', result: fromRecorded(first) }));
    if (now >= expiresAt) return withoutBatch(completed(commit, { outcome: 'expired' }));
    const reply = toRecorded(commit.result);
    if (!this.#canRecord(requestId, reply, now)) return this.#sessionsFull();
    return this.#acceptStep(participant.commit(commit, range), requestId, [{ bucket, reply }]);
  }

  /** The coordinator has checked the size. */
  #acceptStep(
    { result, writes, lockWrites, keyRevision, raisesRevision, clears = NOTHING }: StepEffects,
    requestId: RequestId | null = null,
    replies: readonly BucketReply[] = NOTHING,
  ): Evaluated {
    const outcome = { kind: 'completed', result } as const;
    if (lockWrites.length === 0 && requestId === null) return withoutBatch(outcome);
    if (writes.length + clears.length > 0 || raisesRevision)
      this.#revision = Math.max(this.#revision + 1, keyRevision);
    const revision = this.#revision as Revision;
    const { batch, bytes } = fitBatch({
      requestId,
      replies,
      revision,
      writes,
      clears,
      step: { lockWrites, keyRevision },
    });
    for (const write of lockWrites) this.#locks.apply(write);
    this.#proposed.add(batch);
    return { kind: 'evaluated', outcome, batch, bytes };
  }

  #registerWatch(request: OperationOf<'watch-register'>, now: EpochMs): Evaluation {
    const buckets = coveredBuckets(request.buckets, this.#state.descriptor.range);
    if (buckets === null) return MOVED;
    const { watches } = this.#stateMachine;
    const wanted = request.selectors.filter((id) => overlaps(selectorBuckets(id), buckets));
    const { user } = request;
    const mayCreate = (id: SelectorId): boolean =>
      user !== null &&
      watches.hasRoomFor(user, id) &&
      // Registrations that are not yet applied would otherwise get around the limit.
      this.#proposed.watchNesting(id) < 2 * MAX_NESTED_WATCH_PREFIXES;
    const selectors = wanted.filter((id) => watches.registrations(id).length > 0 || mayCreate(id));
    if (selectors.length === 0 && wanted.length > 0) return refused('OVERLOADED');
    // Rounding lets replicas remove expired registrations in one pass every few seconds.
    const expiresAt = (Math.ceil((now + request.ttlMs) / 5000) * 5000) as EpochMs;
    const revision = this.#revision as Revision;
    const batch = {
      requestId: null,
      replies: NOTHING,
      revision,
      writes: NOTHING,
      clears: NOTHING,
      watch: { selectors, expiresAt, ...(user !== null && { user }) },
    };
    this.#proposed.add(batch);
    const outcome = completed(request, { ...buckets, revision, logTime: now });
    return { kind: 'evaluated', outcome, batch, bytes: batchBytes(batch) };
  }

  /** FLUSHDB and FLUSHALL. Clears the buckets that have no record of this request. */
  #flush(command: CommandRequest, requestId: RequestId | null, now: EpochMs): Evaluation {
    const buckets = coveredBuckets(command.buckets, this.#state.descriptor.range);
    if (buckets === null) return MOVED;
    const rejection = this.#checkSession(requestId, now);
    if (rejection !== null) return rejection;
    if (this.#locks.isRestoringAny(buckets)) return refused('RESTORING');
    const isDelayedBy = ({ bucket }: LockScope): boolean => contains(buckets, bucket);
    const lock = this.#locks.all().find(isDelayedBy);
    if (lock !== undefined) return { kind: 'blocked', lock, isDelayedBy };
    const database = command.name === 'flushall' ? null : command.database;
    const replies: BucketReply[] = [];
    const clears: DatabaseClear[] = [];
    for (let bucket = buckets.first; bucket <= buckets.last; bucket++) {
      if (this.#recordedReply(requestId, bucket) !== undefined) continue;
      replies.push({ bucket, reply: OK });
      const adjacent = clears.at(-1)?.last === bucket - 1 ? clears.pop() : undefined;
      clears.push({ first: adjacent?.first ?? bucket, last: bucket, database });
    }
    if (clears.length === 0) return withoutBatch(replied(FLUSHED));
    if (!this.#canRecord(requestId, OK, now)) return this.#sessionsFull();
    return this.#accept(requestId, FLUSHED, replies, NOTHING, clears);
  }

  /** Rejects a request whose deduplication record may already have been dropped. */
  #checkSession(requestId: RequestId | null, now: EpochMs): Evaluated | null {
    if (requestId === null) return null;
    if (this.#sessions.isOutsideWindow(requestId, now)) return refused('EXPIRED');
    const { session, sequence, ackWatermark } = requestId;
    const appliedWatermark = this.#sessions.get(session)?.watermark ?? 0;
    const watermark = Math.max(ackWatermark, appliedWatermark, this.#proposed.watermark(session));
    return sequence < watermark ? refused('ALREADY_COMPLETED') : null;
  }

  #recordedReply(requestId: RequestId | null, bucket: number): RecordedResult | undefined {
    if (requestId === null) return undefined;
    const applied = this.#sessions.get(requestId.session)?.find(requestId.sequence, bucket);
    return applied === undefined ? this.#proposed.reply(requestId, bucket) : applied;
  }

  #accept(
    requestId: RequestId | null,
    result: Result,
    replies: readonly BucketReply[],
    writes: readonly KeyWrite[],
    clears: readonly DatabaseClear[] = NOTHING,
  ): Evaluated {
    const revision = (this.#revision + (writes.length + clears.length > 0 ? 1 : 0)) as Revision;
    const { batch, bytes } = fitBatch({
      requestId,
      replies: requestId === null ? NOTHING : replies,
      revision,
      writes,
      clears,
    });
    if (bytes > MAX_BATCH_BYTES) {
      const errors = replies.map(({ bucket }) => ({ bucket, reply: OVER_BUDGET.reply }));
      return this.#accept(requestId, { reply: OVER_BUDGET.reply }, errors, NOTHING);
    }
    this.#revision = revision;
    this.#proposed.add(batch);
    return { kind: 'evaluated', outcome: replied(result), batch, bytes };
  }
}
