/**
 * Evaluates writes on the leader: checks for duplicates, runs the handler and returns the write
 * batch to replicate.
 *
 * Each evaluation sees the batches of all earlier ones. The caller must therefore propose every
 * batch, in order, or discard the evaluator. An outcome may be reported only once an entry proposed
 * after the evaluation has been applied, since it can depend on batches that never commit. `ReadLike` is
 * the exception.
 *
 * Work takes one of three paths: `#runRequest` for a client's command, script or group, `#flush`
 * for FLUSHDB and FLUSHALL, and `#runOperation` for a step of a cross-shard transaction, a restore
 * or a watch. A batch is accepted by adding it to the proposed state, where it stays until
 * `onApplied`.
 */

import { MAX_BATCH_BYTES } from '../../api/limits.js';
import { fromRecorded, OK, type RecordedResult, type Result, toRecorded } from '../../api/reply.js';
import { isSameRequest, type RequestId } from '../../api/request.js';
import { MAX_NESTED_WATCH_PREFIXES } from '../../api/watch.js';
import { unreachable } from '../../common/assert.js';
import { ERRORS, type ErrorCode } from '../../common/errors.js';
import type { EpochMs } from '../../common/time.js';
import { contains, hasAllBuckets, toBucketRanges } from '../../shard/descriptor.js';
import type { Revision } from '../../shard/ids.js';
import { isReadFailure } from '../../storage/engine/read-errors.js';
import type { KeyRef, ShardState, TreeRef } from '../../storage/store/types.js';
import type { Page, PageVersion } from '../../storage/tree/page.js';
import { fromKeyId, type IntentReply, type KeyId, toKeyId } from '../entry/intent.js';
import type { BucketReply, DatabaseClear, KeyWrite, WriteBatch } from '../entry/types.js';
import { batchBytes } from '../entry/write-batch.js';
import { isJudgedByWrites, isNetGrowth, measureGrowth, neededDiskBytes } from '../growth.js';
import { declaredLocks } from '../locks/declared-locks.js';
import { clearScopeBehind, conflictsWithClear, NO_LOCKS } from '../locks/lock-scope.js';
import { type Lock, LockTable } from '../locks/lock-table.js';
import type { Reservations } from '../locks/reservations.js';
import {
  completed,
  isRequest,
  isTxnOperation,
  type Operation,
  type OperationOf,
  type ShardWork,
} from '../operation.js';
import {
  type Blocked,
  type CommittedFlush,
  type Effects,
  effects,
  hasKey,
  Participant,
  type QueuedWaiter,
  type Refusal,
} from '../participant/participant.js';
import { type CommandRequest, coveredBuckets, type Request } from '../request.js';
import {
  type Completed,
  type CurrentRead,
  type Replied,
  type RouteResult,
  replied,
} from '../routing.js';
import { CATALOG_KEY } from '../search/catalog.js';
import { ownerOf } from '../sessions/owner.js';
import type { Sessions } from '../sessions/sessions.js';
import { toStoredResult } from '../sessions/stored-result.js';
import { recordBytes } from '../sessions/table.js';
import { ProposedState } from '../source/proposed-state.js';
import { checkRestoreAccess, isImportRole, restoreRole } from '../source/restore-access.js';
import {
  type HandlerOutcome,
  type Interruption,
  type RunContext,
  requestSeed,
  ShardSource,
  UNREADABLE,
} from '../source/shard-source.js';
import type { StateMachine } from '../state-machine.js';
import { overlaps, type SelectorId, selectorBuckets } from '../watch/selector.js';
import { toKeyWrites } from './key-writes.js';
import { RestoreOperations } from './restore-operations.js';

export interface WriteRequest {
  readonly work: ShardWork;
  /** Null for idempotent writes, which are not deduplicated. */
  readonly requestId: RequestId | null;
  /** See `ForwardRequest.asRead`. */
  readonly asRead?: CurrentRead | undefined;
}

export type Outcome = Extract<RouteResult, { kind: 'reply' | 'completed' | 'refused' }>;

export interface Evaluated<Kind extends Outcome = Outcome> {
  readonly kind: 'evaluated';
  readonly outcome: Kind;
  /** Must share a log entry. Empty for a duplicate or a rejected request. */
  readonly batches: readonly WriteBatch[];
  /** Upper bound on the encoded size of the batches. */
  readonly bytes: number;
}

/**
 * The request has only read, and needs no batch. Its outcome may be reported once all earlier batches
 * have been applied, and this replica has confirmed that it still leads.
 */
export interface ReadLike {
  readonly kind: 'read-like';
  readonly outcome: Replied;
  readonly mode: CurrentRead;
}

type Refused = Evaluated<Extract<Outcome, { kind: 'refused' }>>;

export type Evaluation =
  | Evaluated
  | ReadLike
  /** Needs no log entry. */
  | Completed
  | Blocked
  | { readonly kind: 'busy' }
  | typeof DISK_FULL
  | typeof UNREADABLE
  | Exclude<Interruption, { kind: 'needs-time' | 'locked' }>;

const NOTHING: readonly never[] = [];
const MOVED = { kind: 'moved' } as const;
/** Unlike `refused()`, does not wait for a log entry to commit, since the log may have no room. */
export const DISK_FULL = { kind: 'refused', code: 'FULL' } as const;
const PAUSED: Blocked = { kind: 'blocked', lock: null, wants: NO_LOCKS };
/** A reply up to this size is accepted even if its owner's share of the session table is full. */
const SMALL_RECORD_BYTES = 1024;
/** For this long, a script that keeps exceeding its budget goes straight to a worker. */
const LONG_SCRIPT_MS = 2000;
/** Watch registrations expire at multiples of this, so that replicas remove many in one pass. */
const WATCH_EXPIRY_STEP_MS = 5000;

const withoutBatch = <Kind extends Outcome>(outcome: Kind): Evaluated<Kind> => ({
  kind: 'evaluated',
  outcome,
  batches: NOTHING,
  bytes: 0,
});
const refused = (code: ErrorCode): Refused => withoutBatch({ kind: 'refused', code });
const FLUSHED: Result = { reply: OK };

/** Measures a batch. If it is oversized, drops `KeyWrite.previous`, which is only an optimization. */
function fitBatch(full: WriteBatch): { readonly batch: WriteBatch; readonly bytes: number } {
  const bytes = batchBytes(full);
  if (bytes <= MAX_BATCH_BYTES) return { batch: full, bytes };
  const batch = {
    ...full,
    writes: full.writes.map((write) => ({ ...write, previous: undefined })),
  };
  return { batch, bytes: batchBytes(batch) };
}

/** A flush stores its reply in every bucket, and those replies are adjacent. Any other request has one. */
function groupByRequest(all: readonly IntentReply[]) {
  const groups: { requestId: RequestId; replies: BucketReply[] }[] = [];
  for (const { requestId, bucket, result } of all) {
    const last = groups.at(-1);
    const own = { bucket, reply: toRecorded(result) };
    if (last !== undefined && isSameRequest(requestId, last.requestId)) last.replies.push(own);
    else groups.push({ requestId, replies: [own] });
  }
  return groups;
}

/**
 * Describes what a request waits for: its declared keys in their declared modes, and the key `ref`
 * on which it met `lock`. It wants that key exclusively, unless it is a declared read behind a
 * writer.
 */
function blockedOnKey(locks: LockTable, lock: Lock, ref: KeyRef, request: Request): Blocked {
  const keys: KeyId[] = [];
  const sharedKeys: KeyId[] = [];
  for (const { id, isShared } of declaredLocks(request)) (isShared ? sharedKeys : keys).push(id);
  const key = toKeyId(ref);
  const isReadBehindWriter = sharedKeys.includes(key) && lock === locks.findExclusive(key);
  if (!isReadBehindWriter) keys.push(key);
  return { kind: 'blocked', lock, wants: { keys, sharedKeys, ranges: NOTHING } };
}

export class Evaluator {
  /**
   * While set, writes are blocked, and a short transaction that asks for exclusive locks gets a
   * conflict. All other operations of transactions proceed, so that the shard can drain.
   */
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
  /** The last script to exceed its budget, and whether it did so twice in a row. */
  #longScript: { script: Uint8Array; until: number; isRepeated: boolean } | null = null;
  /** The sources of the work that has met cold data. They keep its seed, and know what it has loaded. */
  readonly #suspended = new WeakMap<ShardWork, ShardSource>();

  readonly #tokenPrefix: string;
  #tokenCount = 0;
  readonly #newToken = (): string => this.#tokenPrefix + (this.#tokenCount++).toString(36);

  /**
   * Every entry in the log must have been applied before the first evaluation.
   *
   * @param id - Unique among the evaluators that any shard has ever had.
   */
  constructor(stateMachine: StateMachine, id: string) {
    this.#tokenPrefix = `${id}:`;
    this.#stateMachine = stateMachine;
    this.#state = stateMachine.state;
    this.#sessions = stateMachine.sessions;
  }

  /**
   * The proposed lock table. A split or merge replaces the applied table, so this one is copied again
   * and its grants end. No proposed lock is lost, since no write is evaluated until that entry is
   * applied.
   */
  get #locks(): LockTable {
    const applied = this.#stateMachine.locks;
    if (this.#lockTables?.applied !== applied) {
      this.#proposed.timestamps.recordAll();
      this.#lockTables = {
        applied,
        proposed: LockTable.copyOf([applied], this.#state.descriptor.range),
      };
    }
    return this.#lockTables.proposed;
  }

  /** Whether every evaluated change has been applied, and no transaction is about to send more. */
  get isDrained(): boolean {
    const hasLocks = this.#locks.hasImminentWrites || this.#stateMachine.locks.hasImminentWrites;
    return !hasLocks && this.#revision <= this.#state.descriptor.revision;
  }

  /** Revokes the grants whose coordinators have not been heard from for a lease, and old reservations. */
  expireGrants(now: EpochMs): void {
    const locks = this.#lockTables?.proposed;
    for (const { id, expiresAt } of locks?.grants.values() ?? NOTHING)
      if (expiresAt <= now) locks?.revoke(id);
    locks?.reservations.expire(now);
    this.#proposed.timestamps.expireDetail(now);
  }

  /** The requests that wait for long commands. Undefined before the first evaluation. */
  get reservations(): Reservations | undefined {
    return this.#lockTables?.proposed.reservations;
  }

  /** The memory of the grants, the proposed locks, and the uses of keys recorded for long writes. */
  get lockBytes(): number {
    return (this.#lockTables?.proposed.memoryBytes ?? 0) + this.#proposed.timestamps.detailBytes;
  }

  /**
   * Whether the attempt has a grant here. This must not use `#locks`, which would copy the applied
   * table while a new leader may still be applying earlier entries to it.
   */
  holdsGrant(id: string): boolean {
    return this.#lockTables?.proposed.grants.has(id) ?? false;
  }

  /** Whether a write to the key would have to wait. False before the first evaluation. */
  isLocked(ref: KeyRef): boolean {
    return this.#lockTables?.proposed.findBlocker(ref) !== undefined;
  }

  /** Returns a proposed page, but only to a transaction that has read its key from this evaluator. */
  findPage(tree: TreeRef, { id, version }: PageVersion, token: string): Page | null {
    const page = this.#proposed.pages.get(tree, id);
    return page?.version === version && token.startsWith(this.#tokenPrefix) ? page : null;
  }

  /** Whether evaluating a blocked write again would be pointless. */
  isStillBlocked({ lock }: Blocked): boolean {
    return lock !== null && this.#locks.isHeld(lock);
  }

  isBlockedByLongCommand({ lock }: Blocked): boolean {
    return lock !== null && this.#locks.isHeld(lock) && this.#locks.isLong(lock);
  }

  /**
   * Evaluates a write. `loading` has changed nothing: call again later with the same `work`, or never.
   *
   * @param time - Not before the timestamp of any earlier entry.
   * @param waiters - The earlier writes that are blocked. A lock request does not overtake them.
   * @throws {RkvError} `CORRUPT` if stored data fails verification.
   * @throws {StoreFailed} If a read fails between two batches. The evaluator must then be discarded.
   */
  evaluate(
    write: WriteRequest,
    time: RunContext,
    waiters: readonly QueuedWaiter[] = NOTHING,
  ): Evaluation {
    const { work } = write;
    const suspended = this.#suspended.get(work);
    const source = suspended ?? this.#newSource(work, time);
    // A merge can raise the revision.
    this.#revision = Math.max(this.#revision, this.#state.descriptor.revision);
    // Operations check the locks themselves.
    const locks = isRequest(work) ? this.#locks : null;
    source.begin(time, locks, this.#revision + 1);
    this.#proposed.timestamps.advance(source.now);
    const revision = this.#revision;
    let evaluation: Evaluation;
    try {
      evaluation = this.#evaluate(source, write, waiters);
    } catch (error) {
      // A batch that has been accepted cannot be taken back.
      if (!isReadFailure(error) || this.#revision !== revision) throw error;
      evaluation = UNREADABLE;
    }
    if (evaluation.kind === 'loading') this.#suspended.set(work, source);
    else if (suspended !== undefined && evaluation.kind !== 'blocked') this.#suspended.delete(work);
    return evaluation;
  }

  /** Loads what a request is likely to read, without evaluating it. */
  loadAhead(work: ShardWork, time: RunContext): Promise<void> {
    const source = this.#newSource(work, time);
    source.begin(time, null);
    return source.loadAhead();
  }

  #newSource(work: ShardWork, { now }: RunContext): ShardSource {
    const seed = requestSeed(now, this.#requestCount++);
    return new ShardSource(this.#state, this.#proposed, work, seed);
  }

  /** Must be called for each batch, in order, as soon as it has been applied. */
  onApplied(batch: WriteBatch): void {
    this.#proposed.remove(batch);
  }

  #evaluate(
    source: ShardSource,
    write: WriteRequest,
    waiters: readonly QueuedWaiter[],
  ): Evaluation {
    const { work } = source;
    if (this.#state.descriptor.mergeState.kind === 'frozen') return MOVED;
    if (this.isPaused && !isTxnOperation(work)) return PAUSED;
    // Only keyspace-wide commands have a plan, and only the flushes among them write.
    if (work.kind === 'command' && work.spec.plan !== undefined)
      return this.#flush(source, work, write.requestId);
    if (isRequest(work)) return this.#runRequest(source, work, write);
    if ('items' in work && !work.items.every(this.#owns)) return MOVED;
    return source.runOperation(() => this.#runOperation(source, work, waiters)) as Evaluation;
  }

  readonly #owns = ({ bucket }: { bucket: number }): boolean =>
    contains(this.#state.descriptor.range, bucket);

  #runRequest(source: ShardSource, request: Request, write: WriteRequest): Evaluation {
    const { requestId, asRead } = write;
    const bucket = request.primaryBucket;
    if (!contains(this.#state.descriptor.range, bucket)) return MOVED;
    const rejection = this.#checkSession(requestId, source.now);
    if (rejection !== null) return rejection;
    const recorded = this.#recordedReply(requestId, bucket);
    if (recorded !== undefined) return withoutBatch(replied(fromRecorded(recorded)));
    // A cross-shard try of this request has prepared. Its outcome decides whether this is a
    // duplicate.
    const pending = requestId === null ? undefined : this.#locks.findRequest(requestId);
    if (pending !== undefined) return { kind: 'blocked', lock: pending, wants: NO_LOCKS };
    // An import's batch must fail once the import has ended. `ShardSource` checks that for each
    // key, but not if the batch has no keys or the shard has no restore markers.
    const header = request.kind === 'batch' ? request.importHeader : null;
    if (
      header !== null &&
      checkRestoreAccess(this.#locks.restores.get(bucket), header.id, 'no-key')
    )
      return refused('IMPORT_ENDED');
    // During an import, a group with a write is refused as a whole. Its sender then retries the
    // members one by one, so that the reads among them succeed.
    if (
      request.kind === 'group' &&
      this.#locks.isImporting(bucket) &&
      restoreRole(request) === 'writer'
    )
      return refused('IMPORTING');
    const handled = this.#runHandler(source, request);
    if (handled.kind === 'locked')
      return blockedOnKey(this.#locks, handled.locks[0], handled.ref, request);
    if (handled.kind !== 'ran') return handled as Evaluation;
    const { result, writes } = handled;
    // If the request has seen a key expire, an entry must record the time. The key could otherwise come
    // back under a leader whose clock is behind.
    if (asRead !== undefined && handled.isReadLike && !source.needsLogTime)
      return { kind: 'read-like', outcome: replied(result), mode: asRead };
    // The rest cannot be interrupted. It reads only what the handler has just read.
    source.blockOnReads();
    if (source.isDiskLow) {
      const growth = writes.flatMap((mutations) => measureGrowth(source, mutations));
      if (isJudgedByWrites(request) && isNetGrowth(growth)) return DISK_FULL;
      if (neededDiskBytes(growth) > source.spareDiskBytes) return DISK_FULL;
    }
    const stored = toStoredResult(request, result);
    const reply = toRecorded(stored);
    if (!this.#hasRoomForReply(requestId, reply, source.now)) return this.#sessionsFull();
    // The reply is recorded even if nothing changed: a delayed duplicate might find different data.
    if (writes.length <= 1) {
      const keyWrites = toKeyWrites(writes[0] ?? NOTHING, source);
      return this.#acceptBatch(requestId, result, [{ bucket, reply }], keyWrites);
    }
    // Each member of a group gets a batch and a revision of its own.
    const { revision } = source;
    const groupEffects = {
      ...effects(null),
      writes: writes.map((mutations, i) => ({ revision: (revision + i) as Revision, mutations })),
      replies: requestId === null ? NOTHING : [{ requestId, bucket, result: stored }],
    };
    return this.#acceptEffects(source, groupEffects, replied(result));
  }

  /** Runs the handler. A script that was just over budget twice in a row goes straight to a worker. */
  #runHandler(source: ShardSource, request: Request): HandlerOutcome {
    const isScript =
      request.kind === 'command' && (request.name === 'eval' || request.name === 'fcall');
    const script = isScript ? request.args[0] : null;
    if (!script) return source.run(request);
    const last = this.#longScript;
    const isSame =
      last !== null && source.now < last.until && Buffer.compare(script, last.script) === 0;
    if (isSame && last.isRepeated) return { kind: 'over-budget' };
    const handled = source.run(request);
    if (handled.kind === 'over-budget')
      this.#longScript = { script, until: source.now + LONG_SCRIPT_MS, isRepeated: isSame };
    else if (isSame) this.#longScript = null;
    return handled;
  }

  #sessionsFull(): Refused {
    const message = this.#sessions.fullMessage;
    return withoutBatch({ kind: 'refused', code: 'OVERLOADED', message });
  }

  #hasRoomForReply(requestId: RequestId | null, reply: RecordedResult, now: EpochMs): boolean {
    if (requestId === null) return true;
    if (!this.#sessions.admits(requestId, now)) return false;
    if (recordBytes(reply) <= SMALL_RECORD_BYTES) return true;
    const owner = ownerOf(requestId.session);
    return this.#proposed.replyBytes(owner) <= this.#sessions.freeBytes(owner);
  }

  #runOperation(
    source: ShardSource,
    operation: Operation,
    waiters: readonly QueuedWaiter[],
  ): Evaluation {
    const participant = new Participant(source, this.#locks, this.#proposed.timestamps);
    const restore = new RestoreOperations(source, this.#locks, this.#state);
    switch (operation.kind) {
      case 'lock': {
        const { mode, ranges } = operation;
        const refusal = this.#checkLockRestoreAccess(operation);
        if (refusal !== null) return refusal;
        // During a pause, a short write gets a conflict. If it waited here, its locks in other
        // paused shards would keep those from draining.
        if (this.isPaused && mode !== 'shared' && !operation.isLong)
          return completed(operation, { logTime: source.now, grant: null });
        const planned = participant.lock(operation, waiters, this.#newToken);
        if (planned.kind !== 'effects') return planned;
        // A range is scanned in the applied state, which must first catch up with the proposed one.
        const needsLog = planned.result.grant !== null && ranges.length > 0;
        const { isDiskLow, spareDiskBytes } = source;
        // A long command can write more than the whole reserve, so it always learns of the space.
        const reportsSpace = isDiskLow || (operation.isLong && spareDiskBytes !== Infinity);
        const answer = completed(
          operation,
          reportsSpace
            ? { ...planned.result, disk: { isLow: isDiskLow, spareBytes: spareDiskBytes } }
            : planned.result,
        );
        return needsLog ? this.#acceptEffects(source, planned, answer) : answer;
      }
      case 'stage':
        // Each long command has checked that it fits, but several may have counted on the same space.
        if (operation.needsSpace && source.spareDiskBytes === 0) return DISK_FULL;
        return this.#acceptEffects(source, participant.stage(operation));
      case 'prepare': {
        const planned = participant.prepare(operation, (reply) =>
          this.#checkReply(reply, source.now),
        );
        return planned.kind === 'effects' ? this.#acceptEffects(source, planned) : planned;
      }
      case 'resolve': {
        const planned = participant.resolve(operation);
        // The coordinator may have read the pages from another replica. A resolve is safe to repeat.
        if (planned.writes)
          source.requireEditedPages(planned.writes.flatMap(({ mutations }) => mutations));
        // A repeated commit changes nothing, but its answer must still prove that the first one is
        // durable. An abort that only revokes a grant has nothing to prove.
        const needsLog = operation.isCommit || planned.changes.length > 0;
        return needsLog ? this.#acceptEffects(source, planned) : completed(operation, null);
      }
      case 'inquire':
        return this.#acceptEffects(source, participant.inquire(operation));
      case 'forget':
        return this.#acceptEffects(source, participant.forget(operation));
      case 'restore-start':
        return this.#acceptEffects(source, restore.start(operation));
      case 'restore-load':
        return this.#acceptEffects(source, restore.load(operation));
      case 'restore-end': {
        const planned = restore.end(operation);
        return planned.kind === 'effects' ? this.#acceptEffects(source, planned) : planned;
      }
      case 'watch-register':
        return this.#registerWatch(operation, source.now);
      case 'read-keys':
      case 'scan-keys':
      case 'walk-keys':
      case 'count-keys':
      case 'watch-read':
      case 'search':
      case 'index-statistics':
      case 'aggregate':
      case 'tag-values':
      case 'index-info':
      case 'index-keys':
        return refused('NOT_ALLOWED');
      default:
        return unreachable(operation);
    }
  }

  /**
   * Refuses a lock that a restore or an import forbids. A transaction's later operations are not
   * checked: an import instead waits for all locks to be released before it ends.
   */
  #checkLockRestoreAccess({
    items,
    ranges,
    role = 'writer',
  }: OperationOf<'lock'>): Evaluated | null {
    const { restores } = this.#locks;
    for (const item of items) {
      const marker = restores.get(item.bucket);
      const isRestoring = marker?.hasEnded === false;
      if (!isRestoring && !isImportRole(role)) continue;
      const key = hasKey(item) ? fromKeyId(item.bucket, item.key) : 'no-key';
      const error = checkRestoreAccess(marker, role, ranges.length > 0 ? 'all-keys' : key);
      if (error !== null) return refused(error.reply.code);
    }
    return null;
  }

  /** Deduplicates in the same bucket as a single-shard try of the request would. */
  #checkReply({ requestId, bucket, result }: IntentReply, now: EpochMs): Refusal | null {
    let rejection = this.#checkSession(requestId, now);
    if (rejection === null) {
      const first = this.#recordedReply(requestId, bucket);
      if (first !== undefined)
        return { outcome: 'duplicate', requestId, result: fromRecorded(first) };
      if (this.#locks.findRequest(requestId) !== undefined) return { outcome: 'conflict' };
      if (this.#hasRoomForReply(requestId, toRecorded(result), now)) return null;
      rejection = this.#sessionsFull();
    }
    const { code, message = ERRORS[code].help } = rejection.outcome;
    return { outcome: 'refused', code, message };
  }

  /**
   * Makes a batch for each flush, and then one for each request's writes or replies. The first of those
   * carries the other effects. The coordinator, or the limits of a group, have bounded the size.
   */
  #acceptEffects(
    source: ShardSource,
    planned: Effects,
    outcome: Outcome = { kind: 'completed', result: planned.result },
  ): Evaluated {
    const { changes, writes = NOTHING, clears = NOTHING, minRevision } = planned;
    const replies = groupByRequest(planned.replies ?? NOTHING);
    const batches = planned.flushes?.map((flush) => this.#acceptFlush(flush)) ?? [];
    let bytes = batches.reduce((sum, batch) => sum + batchBytes(batch), 0);
    const count = Math.max(writes.length, replies.length, Math.min(1, changes.length));
    for (let i = 0; i < count; i++) {
      const own = writes[i];
      // The coordinator chose the keys' revision, which this shard may have passed since. The
      // shard's own revision must still rise with each write, and never be below a key's.
      const keyRevision = own?.revision ?? minRevision ?? (0 as Revision);
      const isWrite = keyRevision > 0 || clears.length > 0;
      const revision = Math.max(this.#revision + Number(isWrite), keyRevision) as Revision;
      source.beginWrites(revision);
      const fitted = fitBatch({
        requestId: replies[i]?.requestId ?? null,
        replies: replies[i]?.replies ?? NOTHING,
        revision,
        writes: own === undefined ? NOTHING : toKeyWrites(own.mutations, source),
        clears,
        extra: { changes: i === 0 ? changes : NOTHING, keyRevision },
        intentData: changes[0]?.kind === 'commit' ? 'included' : undefined,
        chunk: own?.chunk && { id: own.chunk.id, sequence: own.chunk.sequence, data: 'included' },
      });
      this.#revision = revision;
      this.#proposed.add(fitted.batch);
      batches.push(fitted.batch);
      bytes += fitted.bytes;
    }
    for (const change of changes) this.#locks.propose(change);
    return { kind: 'evaluated', outcome, batches, bytes };
  }

  #acceptFlush({ id, watermark, clears }: CommittedFlush): WriteBatch {
    const revision = Math.max(this.#revision + 1, watermark) as Revision;
    const batch = {
      requestId: null,
      replies: NOTHING,
      revision,
      writes: NOTHING,
      clears,
      flushId: id,
      extra: { changes: NOTHING, keyRevision: watermark },
    };
    this.#revision = revision;
    this.#proposed.add(batch);
    return batch;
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
    const expiresAt = (Math.ceil((now + request.ttlMs) / WATCH_EXPIRY_STEP_MS) *
      WATCH_EXPIRY_STEP_MS) as EpochMs;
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
    return { kind: 'evaluated', outcome, batches: [batch], bytes: batchBytes(batch) };
  }

  /** @param database - Null for FLUSHALL. */
  #findFlushConflict(database: number | null): Blocked | null {
    // With one shard, an archive has a point right before each flush. No transaction may be partly
    // applied there, whatever its database.
    const isOnlyShard = hasAllBuckets(this.#state.descriptor.range);
    const lock = this.#locks
      .all()
      .find(
        (each) =>
          (isOnlyShard && each.state === 'prepared') || conflictsWithClear(each, { database }),
      );
    if (lock === undefined) return null;
    return { kind: 'blocked', lock, wants: clearScopeBehind(lock, [database]) };
  }

  /** FLUSHDB and FLUSHALL outside a transaction. Clears the buckets that have no record of this request. */
  #flush(source: ShardSource, command: CommandRequest, requestId: RequestId | null): Evaluation {
    const { now } = source;
    const buckets = coveredBuckets(command.buckets, this.#state.descriptor.range);
    if (buckets === null) return MOVED;
    const rejection = this.#checkSession(requestId, now);
    if (rejection !== null) return rejection;
    const error = checkRestoreAccess(this.#locks.findOpenRestore(buckets), 'writer', 'all-keys');
    if (error !== null) return refused(error.reply.code);
    const database = command.name === 'flushall' ? null : command.database;
    const blocked = this.#findFlushConflict(database);
    if (blocked !== null) return blocked;
    const replies: BucketReply[] = [];
    for (let bucket = buckets.first; bucket <= buckets.last; bucket++)
      if (this.#recordedReply(requestId, bucket) === undefined) replies.push({ bucket, reply: OK });
    const ranges = toBucketRanges(replies.map(({ bucket }) => bucket));
    const clears = ranges.map((range) => ({ ...range, database }));
    if (clears.length === 0) return withoutBatch(replied(FLUSHED));
    if (!this.#hasRoomForReply(requestId, OK, now)) return this.#sessionsFull();
    const dropsIndexes = (database ?? 0) === 0 && clears[0]?.first === CATALOG_KEY.bucket;
    const writes = dropsIndexes ? this.#deleteCatalog(source) : NOTHING;
    return 'kind' in writes
      ? writes
      : this.#acceptBatch(requestId, FLUSHED, replies, writes, clears);
  }

  /**
   * Returns the write that drops all indexes, or what the flush must wait for. Without indexes there is
   * no write, because the tools of 1.0.0 refuse an archive that mentions the catalog.
   */
  #deleteCatalog(source: ShardSource): readonly KeyWrite[] | Evaluation {
    const lock = this.#locks.findBlocker(CATALOG_KEY);
    if (lock !== undefined)
      return { kind: 'blocked', lock, wants: { ...NO_LOCKS, keys: [toKeyId(CATALOG_KEY)] } };
    return source.runOperation(() =>
      source.meta(CATALOG_KEY) === null
        ? NOTHING
        : toKeyWrites([{ kind: 'delete', ref: CATALOG_KEY }], source),
    ) as readonly KeyWrite[] | Evaluation;
  }

  /** Rejects a request whose deduplication record may already have been dropped. */
  #checkSession(requestId: RequestId | null, now: EpochMs): Refused | null {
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

  #acceptBatch(
    requestId: RequestId | null,
    result: Result,
    replies: readonly BucketReply[],
    writes: readonly KeyWrite[],
    clears: readonly DatabaseClear[] = NOTHING,
  ): Evaluation {
    const revision = (this.#revision + (writes.length + clears.length > 0 ? 1 : 0)) as Revision;
    const { batch, bytes } = fitBatch({
      requestId,
      replies: requestId === null ? NOTHING : replies,
      revision,
      writes,
      clears,
    });
    if (bytes > MAX_BATCH_BYTES) return { kind: 'over-budget' };
    this.#revision = revision;
    this.#proposed.add(batch);
    return { kind: 'evaluated', outcome: replied(result), batches: [batch], bytes };
  }
}
