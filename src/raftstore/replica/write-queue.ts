/**
 * A leader's writes, from their arrival to their replies. As in CockroachDB, the leader evaluates a
 * write, which means running its command, and the log replicates only the resulting write batch.
 *
 * A write is in one of five places, and is answered when its log entry is applied:
 *
 *     add --> #waiting --evaluate--> #unproposed --propose--> #inFlight --onApplied--> reply
 *              |    ^
 *              v    |
 *        #parked or #loading
 *
 * Evaluation sets a write aside in `#parked` if it meets a transaction's lock or a pause, and in
 * `#loading` if its data must be read from disk, or an earlier write to one of its keys is there. Writes
 * to other keys overtake it, until it returns to the front of `#waiting`.
 *
 * The queue evaluates and proposes in rounds, which the node starts for all shards together
 * (`requestRound`). Between rounds, writes accumulate into larger entries. A round that needs more than
 * one time slice yields to the event loop and then continues.
 *
 * The operations of cross-shard transactions skip the queue if they can (`#mayOvertake`), so that
 * locks are granted and released without waiting for a Raft round trip. They are evaluated on
 * arrival, and their entries are proposed in the next round.
 *
 * A request that turns out to have only read needs no entry, and is answered like a read
 * (`#answerAsRead`).
 *
 * A batch is valid only on top of those evaluated before it. Entries are therefore proposed in
 * evaluation order and never dropped individually: one that Raft rejects is held and offered again.
 * A queue serves one term and one state machine, and is then closed with everything in it.
 */

import { replyBytes } from '../../api/reply.js';
import { assert } from '../../common/assert.js';
import { toByteKey } from '../../common/bytes.js';
import { RkvError } from '../../common/errors.js';
import { NameSet } from '../../common/map-key.js';
import { SLICE_MS, TimeSlice } from '../../common/steps.js';
import type { EpochMs, MonoMs } from '../../common/time.js';
import { Phase } from '../../common/trace.js';
import { encodeEntry } from '../../kv/entry/codec.js';
import { type KeyId, toKeyId } from '../../kv/entry/intent.js';
import {
  ENTRY_VERSION,
  type EntryPayload,
  type KeyWrite,
  type WriteBatch,
} from '../../kv/entry/types.js';
import { valueBytes } from '../../kv/entry/value.js';
import {
  DISK_FULL,
  type Evaluated,
  type Evaluation,
  Evaluator,
  type Outcome,
  type ReadLike,
} from '../../kv/evaluation/evaluator.js';
import { MAX_ABANDONED_LOADS } from '../../kv/loading/loader.js';
import { isClearScope } from '../../kv/locks/lock-scope.js';
import {
  isRequest,
  isTxnOperation,
  type OperationOf,
  type OperationResults,
  type ShardWork,
} from '../../kv/operation.js';
import type { Blocked, QueuedWaiter } from '../../kv/participant/participant.js';
import { namedKeys } from '../../kv/request.js';
import { BUSY_AFTER_MS, LOCK_RESEND_MS } from '../../kv/routing.js';
import type { RunContext } from '../../kv/source/shard-source.js';
import { UNREADABLE } from '../../kv/source/shard-source.js';
import type { StateMachine } from '../../kv/state-machine.js';
import type { EntryId, ProposalResult } from '../../raft/types.js';
import { limitShare } from '../../shard/descriptor.js';
import type { LogIndex, Term } from '../../shard/ids.js';
import { isReadFailure } from '../../storage/engine/read-errors.js';
import { pageMemory } from '../../storage/tree/page.js';
import { KeyOrder } from './key-order.js';
import type {
  PendingRead,
  PendingWrite,
  ReplicaContext,
  ReplicaHandle,
  ShardResult,
} from './types.js';

/** Offers an entry to Raft. */
export type Propose = (payload: EntryPayload, bytes: Uint8Array) => ProposalResult;

/** The replica's `ReadQueue`. */
interface Reads {
  add(read: PendingRead): boolean;
}

/** The answer to a coordinator on the leader's own node. */
export type LocalLock = OperationResults['lock'] & {
  /** No key of the shard has been written or purged after this log time, even by a proposed entry. */
  readonly lastWriteAt: EpochMs;
};

/** Holds back new writes on one leader. It has no effect on a later leader. */
export interface WritePause {
  /** Whether the writes and transactions that had already started have been applied. */
  isDrained(): boolean;
  /** Call exactly once. */
  resume(): void;
}

/** Evaluation pauses while unapplied batches hold the shard's share of this much memory. */
export const MAX_PROPOSED_BYTES = 32 * 1024 * 1024;

/** Evaluated writes that share a log entry. `requests[i]` is answered with `outcomes[i]`. */
interface WriteEntry {
  timestamp: EpochMs;
  /** If set, `timestamp` may still advance: these operations can be applied at a later time. */
  hasOnlyTxnOperations: boolean;
  /**
   * Whether the entry has a FLUSHDB or the like. The evaluator's view of unapplied batches cannot
   * represent a cleared database, so nothing more is evaluated until such an entry is applied.
   */
  hasClear: boolean;
  /**
   * Whether the entry applies a long command's chunks. An entry is applied in one step, so the
   * next round of chunks gets another, and the event loop can run in between.
   */
  hasChunks: boolean;
  /** The `requestCount` of the writes that a client is waiting for. */
  awaitedRequests: number;
  readonly batches: WriteBatch[];
  /** Null once that request has timed out. */
  readonly requests: (PendingWrite | null)[];
  readonly outcomes: Outcome[];
  /** Encoded size. */
  bytes: number;
  /** `bytes` plus the size of patched values, changed pages and replies. */
  memoryBytes: number;
  /** Set when the entry is first offered to Raft. No write may be added afterward. */
  encoded: Uint8Array | null;
  /** Set when Raft accepts the entry. */
  id: EntryId | null;
  /** Monotonic time. 0 while `id` is null. */
  proposedAt: number;
  /** Whether the leader's own WAL has synced the entry. */
  isDurable: boolean;
}

interface QueuedWrite extends PendingWrite {
  /** Set once the write has been unparked: what it had to wait for at its previous evaluation. */
  readonly blocked?: Blocked;
  /** When the write first had to wait for a lock. */
  readonly blockedAt?: MonoMs;
  /** The write skips the queue, so it does not count toward `#waitingBytes`. */
  readonly isOvertaking?: true;
}

interface ParkedWrite extends QueuedWaiter {
  readonly pending: QueuedWrite;
}

/** The memory that a proposed write holds beyond what it logs. */
function unloggedBytes({ patches, value, tree }: KeyWrite): number {
  if (tree?.result === undefined) return patches === null ? 0 : value.length;
  let bytes = tree.result.value.length;
  for (const page of tree.result.change.pages.values())
    if (page !== null && page.kind !== 'value') bytes += pageMemory(page);
  return bytes;
}

/** A read that only confirms the replica's leadership. */
const READ_NOTHING: OperationOf<'read-keys'> = { kind: 'read-keys', onLocked: 'fail', items: [] };

const QUEUED_OVERHEAD_BYTES = 48;

const requestBytes = ({ work, isOvertaking }: QueuedWrite): number =>
  isOvertaking ? 0 : QUEUED_OVERHEAD_BYTES + (isRequest(work) ? work.bytes : valueBytes(work));

/**
 * How many client requests the work stands for, which is the load that `RoundBatcher` adapts to. If a
 * pipeline counted as one, a few pipelining clients would look too idle to batch.
 */
function requestCount(work: ShardWork): number {
  // A prepare does not list its group's members, but has about one item (bucket) per member.
  if (work.kind === 'prepare') return work.items.length;
  return work.kind === 'group' ? work.members.length : 1;
}

const appliesChunks = (work: ShardWork, batches: readonly WriteBatch[]): boolean =>
  work.kind === 'resolve' &&
  batches.some(({ extra }) => extra?.changes.some(({ kind }) => kind === 'end-chunk'));

/**
 * The locks that a parked write waits for, which later lock requests must not take before it.
 *
 * A script finds its keys one by one, so this includes those that it has waited for before. Otherwise
 * overlapping readers of two keys could block it forever, on one key and then on the other.
 */
function wantedLocks({ work, blocked }: QueuedWrite, { wants }: Blocked): Blocked['wants'] {
  const earlier = blocked?.wants ?? wants;
  if (work.kind === 'lock' || earlier === wants) return wants;
  if (isClearScope(earlier) || isClearScope(wants)) return wants;
  return { ...wants, keys: [...new NameSet(earlier.keys.concat(wants.keys))] };
}

/** The keys on which work must not overtake a loading write. Operations and purges are correct in any order. */
function orderedKeys(work: ShardWork): KeyId[] {
  if (!isRequest(work) || (work.kind === 'command' && work.spec.isBounded)) return [];
  return Array.from(namedKeys(work), ({ database, key }) =>
    toKeyId({ database, key: toByteKey(key) }),
  );
}

export class WriteQueue {
  readonly stateMachine: StateMachine;
  readonly evaluator: Evaluator;
  readonly #context: ReplicaContext;
  readonly #replica: ReplicaHandle;
  readonly #reads: Reads;
  /** Writes to evaluate, in order. Those that return from `#parked` or `#loading` go to the front. */
  #waiting: QueuedWrite[] = [];
  #waitingBytes = 0;
  /** The `requestCount` of the writes that were queued since the last round. */
  #newRequests = 0;
  /** Writes that wait for locks, in arrival order. Writes to other keys overtake them. */
  readonly #parked: ParkedWrite[] = [];
  #parkedBytes = 0;
  /** Writes that wait for the disk. One whose data has arrived stays until it is first in `#keyOrder`. */
  readonly #loading = new Map<QueuedWrite, 'disk' | 'earlier-write'>();
  #loadingBytes = 0;
  /** Writes that have timed out, but whose loads continue. */
  readonly #abandonedLoads = new Set<QueuedWrite>();
  /** Holds a write from its first load until it has been evaluated, parked or rejected. */
  readonly #keyOrder = new KeyOrder<QueuedWrite>();
  /** Evaluated, but not yet accepted by Raft. */
  readonly #unproposed: WriteEntry[] = [];
  /** Accepted by Raft, but not yet applied. In log order. */
  readonly #inFlight: WriteEntry[] = [];
  /** The `memoryBytes` of the entries in `#unproposed` and `#inFlight`, and the replies in `#answerAsRead`. */
  #unappliedBytes = 0;
  /** Nothing is evaluated until this index is applied. */
  #barrierIndex: LogIndex;
  #pauseCount = 0;
  #isEvaluating = false;
  /** How many writes the current round has yet to evaluate in further time slices. 0 between rounds. */
  #leftInRound = 0;
  #isClosed = false;

  /** @param evaluatorId - Unique among the evaluators that any shard has ever had. */
  constructor(
    context: ReplicaContext,
    replica: ReplicaHandle,
    stateMachine: StateMachine,
    evaluatorId: string,
    reads: Reads,
  ) {
    this.#reads = reads;
    this.#context = context;
    this.#replica = replica;
    this.stateMachine = stateMachine;
    this.evaluator = new Evaluator(stateMachine, evaluatorId);
    // For a new leader, the log ends with the first entry of its term.
    this.#barrierIndex = replica.raft.status().lastIndex;
  }

  get hasEntriesInFlight(): boolean {
    return this.#inFlight.length > 0;
  }

  /** Whether Raft has rejected an entry, which is then retried regardless of `requestRound`. */
  get hasRejectedEntry(): boolean {
    return this.#unproposed.length > 0 && this.#unproposed[0]?.encoded !== null;
  }

  /**
   * Returns whether to `evaluate` and `propose` now. It is false while the next entry should grow,
   * because earlier ones are in flight. It is also false until the node's `writeBatcher` starts the
   * rounds of several shards together, for which this call signs the shard up.
   *
   * @param hasBlockedReads - Whether reads are waiting for intents to be resolved.
   */
  requestRound(hasBlockedReads: boolean): boolean {
    const { limits, scheduler } = this.#context;
    const mayEvaluate = this.#waiting.length > 0 && this.#canEvaluate && !this.#isHeadThrottled;
    if (!mayEvaluate && this.#unproposed.length === 0) return false;
    // An unfinished round continues at once. If each time slice waited for a Raft round trip, the
    // writes of a saturated leader would starve behind its reads.
    if (mayEvaluate && this.#leftInRound > 0) return true;
    // Counts the requests that clients wait for. A short transaction's `resolve` is not one, unless reads wait.
    let awaitedRequests = mayEvaluate
      ? Math.max(this.#waiting.length, this.#newRequests)
      : Number(hasBlockedReads);
    let bytes = mayEvaluate ? this.#waitingBytes : 0;
    for (const entry of this.#unproposed) {
      awaitedRequests += entry.awaitedRequests;
      bytes += entry.bytes;
    }
    if (bytes >= limits.maxBatchBytes) return true;
    if (!scheduler.writeBatcher.window.hasRoom(this.#inFlight.length, limits.maxEntriesInFlight))
      return false;
    const { group } = this.#replica;
    return awaitedRequests === 0
      ? scheduler.writeBatcher.mayJoin(group)
      : scheduler.writeBatcher.mayStart(group, awaitedRequests);
  }

  /** Returns false if the queue is full. */
  add(pending: PendingWrite): boolean {
    if (isTxnOperation(pending.work) && !this.#isThrottled(pending.work) && this.#mayOvertake) {
      this.#overtake(pending);
      return true;
    }
    const { maxWaitingRequests } = this.#context.limits;
    const bytes = this.#waitingBytes + requestBytes(pending);
    // An empty queue takes a write of any size, which would otherwise be refused on every retry.
    const isOverBytes = bytes > this.#maxWaitingBytes && this.#waiting.length > 0;
    if (this.#waiting.length >= maxWaitingRequests || isOverBytes) return false;
    this.#waiting.push(pending);
    this.#waitingBytes = bytes;
    this.#newRequests += requestCount(pending.work);
    return true;
  }

  /** Evaluates an operation ahead of the queue, and then the parked writes that it unblocks. */
  #overtake({ work, requestId, deadline, trace, done }: PendingWrite): void {
    this.#waiting.unshift({ work, requestId, deadline, trace, done, isOvertaking: true });
    try {
      this.#evaluate('overtaking');
    } catch (error) {
      this.#replica.fail(error);
    }
  }

  /** Locks keys if that is possible without waiting. The lock must not need a log entry. */
  lockNow(work: OperationOf<'lock'>): LocalLock | null {
    if (!this.#mayOvertake || this.#isThrottled(work)) return null;
    const request = { work, requestId: null };
    const evaluation = this.evaluator.evaluate(request, this.time(), this.#parked);
    if (evaluation.kind !== 'completed') return null;
    const lastEntry = this.#unproposed.at(-1) ?? this.#inFlight.at(-1);
    const lastWriteAt = Math.max(
      lastEntry?.timestamp ?? 0,
      this.stateMachine.clusterTime,
    ) as EpochMs;
    return { ...(evaluation.result as OperationResults['lock']), lastWriteAt };
  }

  /** The time of the next evaluation or entry, with the settings that evaluation depends on. */
  time(): RunContext {
    const { clusterClock } = this.#context;
    return {
      now: Math.max(clusterClock.now(), this.stateMachine.clusterTime) as EpochMs,
      wallOffsetMs: clusterClock.wallOffsetMs,
      keyspaceEvents: this.#context.keyspaceEvents(),
      clusterVersion: this.#context.clusterVersion(),
      budget: this.#context.limits.budget,
      isDiskLow: this.#replica.isDiskLow,
      spareDiskBytes: this.#replica.spareDiskBytes,
    };
  }

  /** Suspends evaluation until an entry that changes the shard in another way has been applied. */
  setBarrier(index: LogIndex): void {
    this.#barrierIndex = index;
  }

  /** Parks new writes until all pauses have ended. */
  pause(): WritePause {
    this.#pauseCount++;
    this.evaluator.isPaused = true;
    return {
      isDrained: () => this.#isClosed || (this.#canEvaluate && this.evaluator.isDrained),
      resume: () => {
        if (--this.#pauseCount > 0 || this.#isClosed) return;
        this.evaluator.isPaused = false;
        this.#unpark();
        this.#replica.wake();
      },
    };
  }

  /**
   * Starts or continues a round: evaluates queued writes in order and with the same timestamp, as far
   * as one time slice allows. Call `propose` next.
   */
  evaluate(): void {
    this.#evaluate('round');
  }

  #evaluate(scope: 'round' | 'overtaking'): void {
    if (this.#waiting.length === 0 || !this.#canEvaluate) return;
    this.#isEvaluating = true;
    try {
      if (scope === 'round') this.#evaluateRound(this.time());
      else this.#evaluateOvertaking(this.time());
    } finally {
      this.#isEvaluating = false;
    }
  }

  #evaluateRound(time: RunContext): void {
    const slice = new TimeSlice(this.#context.clock, SLICE_MS.evaluation);
    // Writes that arrive during a round do not prolong it, or a busy leader's round would never end.
    const laterArrivals =
      this.#leftInRound > 0 ? Math.max(0, this.#waiting.length - this.#leftInRound) : 0;
    this.#leftInRound = 0;
    this.#newRequests = 0;
    while (this.#waiting.length > 0 && !this.#isHeadThrottled) {
      this.#evaluateHead(time);
      if (!this.#canEvaluate) return;
      if (slice.isSpent) {
        this.#leftInRound = Math.max(0, this.#waiting.length - laterArrivals);
        this.#replica.wake();
        return;
      }
    }
  }

  /** Evaluates the operation at the head, and goes on only while unparked writes follow it. */
  #evaluateOvertaking(time: RunContext): void {
    const slice = new TimeSlice(this.#context.clock, SLICE_MS.evaluation);
    do {
      this.#evaluateHead(time);
      if (!this.#canEvaluate) return;
      if (slice.isSpent) {
        this.#replica.wake();
        return;
      }
    } while (this.#isHeadUnparked);
  }

  /** Evaluates the first write of `#waiting`, and moves it to its next place or answers it. */
  #evaluateHead(time: RunContext): void {
    const pending = this.#waiting[0] as QueuedWrite;
    pending.trace?.enter(Phase.execution);
    // The write leaves `#waiting` only afterward. If a corrupt record ends the evaluation, `close`
    // must find it in exactly one place.
    const evaluation = this.#evaluateWrite(pending, time);
    this.#waitingBytes -= requestBytes(this.#waiting.shift() as PendingWrite);
    if (evaluation.kind !== 'loading') this.#leaveKeyOrder(pending);
    if (evaluation.kind === 'evaluated') this.#addToEntry(pending, evaluation, time.now);
    else if (evaluation.kind === 'read-like') this.#answerAsRead(pending, evaluation, time.now);
    else if (evaluation.kind === 'blocked') this.#park(pending, evaluation, time.now);
    else if (evaluation.kind === 'loading') this.#startLoad(pending, evaluation.load);
    else if (evaluation === DISK_FULL) pending.done(this.#replica.diskFullRefusal());
    else pending.done(evaluation);
    // A `resolve` releases a transaction's locks.
    if (this.#parked.length > 0 && pending.work.kind === 'resolve') this.#unpark();
  }

  #evaluateWrite(pending: QueuedWrite, time: RunContext): Evaluation {
    const { work, blocked } = pending;
    if (blocked !== undefined && this.evaluator.isStillBlocked(blocked)) return blocked;
    // A write to the key of a loading write waits behind it, and has its own data loaded meanwhile.
    const order = this.#keyOrder;
    if (!order.isEmpty && !order.has(pending) && order.hasAny(orderedKeys(work)))
      return { kind: 'loading', load: () => this.evaluator.loadAhead(work, time) };
    return this.evaluator.evaluate(pending, time, this.#parked);
  }

  /**
   * Proposes the evaluated writes.
   *
   * @returns False if Raft rejected some. No entry with a timestamp may be proposed before them.
   */
  propose(propose: Propose): boolean {
    for (let entry = this.#unproposed[0]; entry !== undefined; entry = this.#unproposed[0]) {
      const { timestamp, batches } = entry;
      const payload: EntryPayload = {
        kind: 'writes',
        timestamp,
        batches,
        applyVersion: ENTRY_VERSION,
      };
      entry.encoded ??= encodeEntry(payload);
      const proposal = propose(payload, entry.encoded);
      if (!proposal.ok) return false;
      entry.id = proposal;
      entry.proposedAt = this.#context.clock.monotonic();
      for (const pending of entry.requests) pending?.trace?.enter(Phase.fsync, entry.proposedAt);
      this.#unproposed.shift();
      this.#inFlight.push(entry);
      this.#context.scheduler.writeBatcher.onStarted(entry.awaitedRequests);
      if (entry.hasClear) this.setBarrier(proposal.index);
    }
    return true;
  }

  /** Call when this node's WAL has synced the entries up to `index`. Only affects traces. */
  onDurable(index: LogIndex): void {
    const now = this.#context.clock.monotonic();
    for (const entry of this.#inFlight) {
      if (entry.isDurable || (entry.id as EntryId).index > index) continue;
      entry.isDurable = true;
      for (const pending of entry.requests) pending?.trace?.enter(Phase.replication, now);
    }
  }

  /** Call for every applied entry. Answers its writes, if it is one of this queue's. */
  onApplied(index: LogIndex, term: Term): void {
    const entry = this.#inFlight[0];
    if (entry?.id?.index !== index) return;
    assert(entry.id.term === term, "a leader's entries cannot be overwritten during its term");
    this.#inFlight.shift();
    const { clock, scheduler } = this.#context;
    scheduler.writeBatcher.onEnded(entry.awaitedRequests, clock.monotonic() - entry.proposedAt);
    this.#unappliedBytes -= entry.memoryBytes;
    for (const batch of entry.batches) this.evaluator.onApplied(batch);
    entry.requests.forEach((pending, i) => {
      pending?.done(entry.outcomes[i] as Outcome);
    });
  }

  /**
   * Makes the senders retry the client requests that have not run yet. Only the sending node knows a
   * request's login, and can tell whether a change of the users has revoked it.
   */
  returnRequests(): void {
    this.#unpark();
    this.#rejectWaiting(({ work }) => isRequest(work), { kind: 'moved' });
    if (this.#waiting.length > 0) this.#replica.wake();
  }

  /** Fails all writes. Those that never reached the log are safe to retry; the rest may commit. */
  close(): void {
    this.#isClosed = true;
    const unproposed = [
      ...this.#unproposed.splice(0).flatMap(({ requests }) => requests),
      ...this.#parked.splice(0).map(({ pending }) => pending),
      ...this.#loading.keys(),
      ...this.#waiting.splice(0),
    ];
    this.#loading.clear();
    for (const { awaitedRequests } of this.#inFlight)
      this.#context.scheduler.writeBatcher.onEnded(awaitedRequests);
    const proposed = this.#inFlight.splice(0).flatMap(({ requests }) => requests);
    for (const pending of unproposed) pending?.done({ kind: 'not-leader' });
    for (const pending of proposed) pending?.done({ kind: 'outcome-unknown' });
  }

  /** Periodic upkeep: fails overdue writes, expires grants, and lets parked writes try again. */
  tick(now: MonoMs): void {
    this.#timeOutEvaluated(now);
    // Raft does not signal that a leadership transfer was abandoned.
    if (this.#unproposed.length > 0) this.#replica.wake();
    // Nor does the store signal that it admits writes again. `CatchUp` wakes a shard that it throttles.
    if (this.#waiting.length > 0 && this.#replica.throttle === null) this.#replica.wake();
    const clusterNow = this.#context.clusterClock.now();
    // These writes will be answered `busy` or time out. Reserve their place for the retry.
    for (const parked of this.#parked)
      if (clusterNow - parked.since >= BUSY_AFTER_MS / 2)
        this.evaluator.reservations?.reserve(parked, clusterNow);
    this.evaluator.expireGrants(clusterNow);
    // A split, a revoked grant or the timeout of an earlier waiter also unblocks writes.
    if (this.#parked.length > 0) {
      this.#unpark();
      this.#replica.wake();
    }
    this.#returnBlockedByLongCommands(now);
    this.#timeOutUnevaluated(now);
  }

  /** Only the sender stops waiting. The batch stays in its entry, since later ones build on it. */
  #timeOutEvaluated(now: MonoMs): void {
    for (const { requests } of [...this.#inFlight, ...this.#unproposed]) {
      requests.forEach((pending, i) => {
        if (pending === null || pending.deadline > now) return;
        requests[i] = null;
        pending.done({ kind: 'late' });
      });
    }
  }

  /** A write that has waited for a lock or a load gets `TIMEOUT`. Any other gets `NOT_READY`. */
  #timeOutUnevaluated(now: MonoMs): void {
    for (const [write, waitsFor] of this.#loading)
      if (waitsFor === 'disk' && write.deadline <= now) this.#abandonedLoads.add(write);
    const hasWaited = (write: QueuedWrite): boolean =>
      write.blocked !== undefined || this.#loading.has(write);
    this.#rejectWaiting((write) => write.deadline <= now && hasWaited(write), {
      kind: 'refused',
      code: 'TIMEOUT',
    });
    this.#rejectWaiting(({ deadline }) => deadline <= now, { kind: 'refused', code: 'NOT_READY' });
  }

  /** Returns writes that wait for a long command to their senders. Reservations keep their place. */
  #returnBlockedByLongCommands(now: MonoMs): void {
    const hasWaited = ({ blocked, blockedAt = now }: QueuedWrite, ms: number): boolean =>
      now - blockedAt >= ms &&
      blocked !== undefined &&
      this.evaluator.isBlockedByLongCommand(blocked);
    // `busy` makes an attempt release its other locks, so a lock request gets it only if it has set
    // `maxWaitMs` to avoid a deadlock.
    const busyAfterMs = ({ work }: QueuedWrite): number =>
      work.kind === 'lock' ? (work.maxWaitMs ?? Infinity) : BUSY_AFTER_MS;
    this.#rejectWaiting((write) => hasWaited(write, busyAfterMs(write)), { kind: 'busy' });
    // Any other lock request must be sent again, which shows that its coordinator is alive. If one node
    // crashed with both the holder and the waiter, the keys would otherwise be blocked for two leases.
    this.#rejectWaiting(
      (write) => busyAfterMs(write) === Infinity && hasWaited(write, LOCK_RESEND_MS),
      { kind: 'moved' },
    );
  }

  get #maxWaitingBytes(): number {
    const { range } = this.stateMachine.state.descriptor;
    return limitShare(this.#context.limits.maxWaitingBytes, range, 1 / 2);
  }

  /**
   * Whether the work must wait because the shard is slowed down, for a replica to catch up or for the
   * store to free disk space. A transaction that has locks is exempt, since delaying it would only
   * keep its keys locked for longer.
   */
  #isThrottled(work: PendingWrite['work']): boolean {
    const hasQuota = (this.#replica.throttle?.quotaBytes ?? 1) > 0;
    if (hasQuota && this.#context.store.admitsWrites(this.#unappliedBytes)) return false;
    return work.kind === 'lock' ? !this.evaluator.holdsGrant(work.id) : !isTxnOperation(work);
  }

  /** Unparked writes are exempt. Stuck at the head, one would block the `resolve` that it needs. */
  get #isHeadThrottled(): boolean {
    const head = this.#waiting[0];
    return head !== undefined && head.blocked === undefined && this.#isThrottled(head.work);
  }

  get #isHeadUnparked(): boolean {
    return this.#waiting[0]?.blocked !== undefined;
  }

  /** False while the evaluator's view is not a valid basis for a batch, or holds too much memory. */
  get #canEvaluate(): boolean {
    const { descriptor, detached } = this.stateMachine.state;
    if (detached) return false;
    if (this.#unappliedBytes >= limitShare(MAX_PROPOSED_BYTES, descriptor.range, 1 / 16))
      return false;
    if (this.hasRejectedEntry || this.#unproposed.at(-1)?.hasClear) return false;
    return descriptor.applied.index >= this.#barrierIndex;
  }

  /** Whether an operation may skip the queue. It must not overtake a write that was just unparked. */
  get #mayOvertake(): boolean {
    if (this.#isEvaluating) return false;
    const { trusted } = this.#context.clusterClock;
    return trusted && this.#canEvaluate && !this.#isHeadUnparked;
  }

  /** Parked and loading writes each get half of the queue's capacity, which leaves room for lock releases. */
  #isHalfFull(count: number, bytes: number): boolean {
    return (
      2 * count >= this.#context.limits.maxWaitingRequests || 2 * bytes >= this.#maxWaitingBytes
    );
  }

  #park(pending: QueuedWrite, blocked: Blocked, now: EpochMs): void {
    if (this.#isHalfFull(this.#parked.length, this.#parkedBytes)) {
      pending.done({ kind: 'refused', code: 'OVERLOADED' });
      return;
    }
    if (pending.blocked === undefined && this.#pauseCount === 0) this.#replica.lockWaits++;
    pending.trace?.enter(
      this.evaluator.isBlockedByLongCommand(blocked) ? Phase.blockedByLongCommand : Phase.locks,
    );
    const { work, requestId, blockedAt = this.#context.clock.monotonic() } = pending;
    // Waiters are ranked by age, which a write keeps across retries so that it cannot starve.
    const firstTryAt = work.kind === 'lock' ? work.waitingSince : requestId?.firstAttemptAt;
    const since = pending.waitingSince ?? firstTryAt ?? now;
    this.#parked.push({
      ...blocked,
      wants: wantedLocks(pending, blocked),
      since,
      pending: { ...pending, blockedAt, waitingSince: since },
    });
    this.#parkedBytes += requestBytes(pending);
  }

  /** Returns the parked writes to the front of the queue. */
  #unpark(): void {
    const writes = this.#parked
      .splice(0)
      .map(({ pending, ...blocked }) => ({ ...pending, blocked }));
    this.#waiting = [...writes, ...this.#waiting];
    this.#waitingBytes += this.#parkedBytes;
    this.#parkedBytes = 0;
  }

  /** Returns the last unproposed entry if a write of this size and time may join it, or else a new one. */
  #entryWithRoom(bytes: number, timestamp: EpochMs, hasChunks: boolean): WriteEntry {
    const { maxBatchCommands, maxBatchBytes } = this.#context.limits;
    const last = this.#unproposed.at(-1);
    if (
      last !== undefined &&
      (last.timestamp === timestamp || last.hasOnlyTxnOperations) &&
      !(hasChunks && last.hasChunks) &&
      last.requests.length < maxBatchCommands &&
      last.bytes + bytes <= maxBatchBytes
    )
      return last;
    const entry: WriteEntry = {
      timestamp,
      hasOnlyTxnOperations: true,
      hasClear: false,
      hasChunks: false,
      awaitedRequests: 0,
      batches: [],
      requests: [],
      outcomes: [],
      bytes: 0,
      memoryBytes: 0,
      encoded: null,
      id: null,
      proposedAt: 0,
      isDurable: false,
    };
    this.#unproposed.push(entry);
    return entry;
  }

  #addToEntry(
    pending: PendingWrite,
    { outcome, batches, bytes }: Evaluated,
    timestamp: EpochMs,
  ): void {
    // A reply counts twice, because its response is a copy. Counting replies also keeps those that
    // are sent together within the transport's queue for a peer.
    let memoryBytes = bytes + (outcome.kind === 'reply' ? 2 * replyBytes(outcome) : 0);
    for (const { writes } of batches)
      for (const write of writes) memoryBytes += unloggedBytes(write);
    const { work, waitingSince } = pending;
    const hasChunks = appliesChunks(work, batches);
    const entry = this.#entryWithRoom(bytes, timestamp, hasChunks);
    entry.hasChunks ||= hasChunks;
    if (waitingSince !== undefined) this.evaluator.reservations?.release(waitingSince);
    entry.timestamp = timestamp;
    entry.hasOnlyTxnOperations &&= isTxnOperation(work);
    // These two clean up after a transaction whose outcome is already decided.
    if (work.kind === 'resolve' ? work.isAwaited : work.kind !== 'forget')
      entry.awaitedRequests += requestCount(work);
    for (const batch of batches) {
      entry.batches.push(batch);
      entry.hasClear ||= batch.clears.length > 0;
    }
    pending.trace?.enter(Phase.queue);
    entry.requests.push(pending);
    entry.outcomes.push(outcome);
    entry.bytes += bytes;
    // A long command's chunks are not throttled, so they must not use up the other writers' quota.
    if (this.#replica.throttle && work.kind !== 'stage' && work.kind !== 'resolve')
      this.#replica.throttle.quotaBytes -= bytes;
    entry.memoryBytes += memoryBytes;
    this.#unappliedBytes += memoryBytes;
  }

  /**
   * Answers a request that has only read, without a log entry of its own. Two things must be true first:
   *
   * 1. This replica was still the leader after the evaluation. Otherwise the reply could lack a write that
   *    a new leader has acknowledged. An empty read confirms that, by the lease or by a ReadIndex round.
   * 2. The entries that the evaluation has seen are applied. Otherwise the reply could show a write that
   *    never commits.
   *
   * The request waits for those entries instead of adding one. If it added one, the next request would
   * find that entry in flight and do the same, and a few polling clients would keep the log busy forever.
   */
  #answerAsRead(pending: QueuedWrite, { outcome, mode }: ReadLike, timestamp: EpochMs): void {
    // An entry is about to be proposed anyway, and its commit proves both.
    if (this.#unproposed.length > 0) {
      this.#addToEntry(pending, { kind: 'evaluated', outcome, batches: [], bytes: 0 }, timestamp);
      return;
    }
    const { waitingSince, deadline, trace } = pending;
    if (waitingSince !== undefined) this.evaluator.reservations?.release(waitingSince);
    const lastSeen = this.#inFlight.at(-1);
    const memoryBytes = 2 * replyBytes(outcome);
    this.#unappliedBytes += memoryBytes;
    const done = (confirmation: ShardResult): void => {
      this.#unappliedBytes -= memoryBytes;
      if (confirmation.kind !== 'completed') pending.done(confirmation);
      // A replica that has stepped down can still complete a read, by asking the new leader.
      else if (this.#isClosed) pending.done({ kind: 'not-leader' });
      else if (lastSeen !== undefined && this.#inFlight.includes(lastSeen)) {
        trace?.enter(Phase.replication);
        lastSeen.requests.push(pending);
        lastSeen.outcomes.push(outcome);
        lastSeen.memoryBytes += memoryBytes;
        this.#unappliedBytes += memoryBytes;
      } else pending.done(outcome);
      // Evaluation may have paused for the reply's memory.
      if (this.#waiting.length > 0) this.#replica.wake();
    };
    if (!this.#reads.add({ work: READ_NOTHING, mode, deadline, trace, done }))
      done({ kind: 'refused', code: 'OVERLOADED' });
    // The replica submits new reads after each round of writes. A request that was blocked by a lock may
    // instead be evaluated between rounds, when the lock is released, so it must ask for another round.
    else if (pending.blocked !== undefined) this.#replica.wake();
  }

  /** Sets a write aside while its data is loaded. Writes to other keys overtake it. */
  #startLoad(pending: QueuedWrite, load: () => Promise<void>): void {
    const isFirstLoad = isRequest(pending.work) && !this.#keyOrder.has(pending);
    const isFull = isFirstLoad && this.#isHalfFull(this.#loading.size, this.#loadingBytes);
    const isNewWork = isFirstLoad || pending.work.kind === 'lock';
    if (isFull || (isNewWork && this.#abandonedLoads.size >= MAX_ABANDONED_LOADS)) {
      pending.done({ kind: 'refused', code: 'OVERLOADED' });
      return;
    }
    if (isFirstLoad) this.#keyOrder.add(pending, orderedKeys(pending.work));
    pending.trace?.enter(Phase.diskRead);
    this.#loading.set(pending, 'disk');
    this.#loadingBytes += requestBytes(pending);
    load().then(
      () => {
        this.#abandonedLoads.delete(pending);
        // A write that has been answered in the meantime must never run.
        if (!this.#loading.has(pending)) return;
        this.#loading.set(pending, 'earlier-write');
        if (this.#keyOrder.isFirst(pending)) this.#finishLoad(pending);
      },
      (error: unknown) => {
        this.#abandonedLoads.delete(pending);
        if (error instanceof RkvError && error.kind === 'refused')
          this.#rejectWaiting((other) => other === pending, { kind: 'refused', code: error.code });
        else if (isReadFailure(error))
          this.#rejectWaiting((other) => other === pending, UNREADABLE);
        else if (!this.#isClosed) this.#replica.fail(error);
      },
    );
  }

  /**
   * Returns a loaded write to the front of the queue. It continues the round in which it was set aside,
   * or each of its loads would cost a Raft round trip.
   */
  #finishLoad(pending: QueuedWrite): void {
    pending.trace?.enter(Phase.queue);
    this.#loading.delete(pending);
    this.#loadingBytes -= requestBytes(pending);
    this.#waiting.unshift(pending);
    this.#waitingBytes += requestBytes(pending);
    this.#leftInRound++;
    this.#replica.wake();
  }

  /** Also requeues the loaded writes that were waiting only for this one. */
  #leaveKeyOrder(pending: QueuedWrite): void {
    if (this.#keyOrder.isEmpty) return;
    for (const next of this.#keyOrder.delete(pending))
      if (this.#loading.get(next) === 'earlier-write') this.#finishLoad(next);
  }

  /** Rejects writes in `#waiting` and `#loading`. */
  #rejectWaiting(shouldReject: (pending: QueuedWrite) => boolean, result: ShardResult): void {
    const rejected = [...this.#loading.keys(), ...this.#waiting].filter(shouldReject);
    if (rejected.length === 0) return;
    this.#waiting = this.#waiting.filter((pending) => !shouldReject(pending));
    for (const pending of rejected) {
      if (this.#loading.delete(pending)) this.#loadingBytes -= requestBytes(pending);
      else this.#waitingBytes -= requestBytes(pending);
    }
    // Only now, so that `#finishLoad` cannot requeue a rejected write.
    for (const pending of rejected) this.#leaveKeyOrder(pending);
    for (const pending of rejected) pending.done(result);
  }
}
