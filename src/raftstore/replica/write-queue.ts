/**
 * A leader's writes. Each one is queued, evaluated into a write batch, proposed as part of a log
 * entry, and answered when that entry is applied.
 *
 * A batch is valid only on top of those evaluated before it. Entries are therefore proposed in
 * evaluation order and never dropped individually: one that Raft rejects is held and offered again.
 * A queue serves one term and one state machine, and is then closed with everything in it.
 */

import { assert } from '../../common/assert.js';
import { RkvError } from '../../common/errors.js';
import type { EpochMs, LogIndex, MonoMs, Term } from '../../common/ids.js';
import { SLICE_MS, TimeSlice } from '../../common/steps.js';
import { encodeEntry } from '../../kv/entry/codec.js';
import {
  ENTRY_VERSION,
  type EntryPayload,
  type KeyWrite,
  type WriteBatch,
} from '../../kv/entry/types.js';
import { valueBytes } from '../../kv/entry/value.js';
import {
  type Evaluated,
  type Evaluation,
  Evaluator,
  type Outcome,
} from '../../kv/evaluation/evaluator.js';
import type { Blocked } from '../../kv/evaluation/participant.js';
import type { AttemptTime } from '../../kv/evaluation/shard-source.js';
import { isRequest } from '../../kv/operation.js';
import type { StateMachine } from '../../kv/state-machine-types.js';
import type { EntryId, ProposalResult } from '../../raft/types.js';
import { pageMemory } from '../../storage/tree/page.js';
import type { PendingWrite, ReplicaContext, ReplicaHandle, ShardResult } from './types.js';

/** Receives the payload of an entry that was just appended. */
export type CacheEntry = (
  index: LogIndex,
  term: Term,
  bytes: Uint8Array,
  payload: EntryPayload,
) => void;

/** Offers an entry to Raft. */
export type Propose = (payload: EntryPayload, bytes: Uint8Array) => ProposalResult;

/** Holds back new writes on one leader. It has no effect on a later leader. */
export interface WritePause {
  /** Whether the writes and transactions that had already started have been applied. */
  isDrained(): boolean;
  /** Call exactly once. */
  resume(): void;
}

/** Evaluation pauses while unapplied batches hold this much memory. */
export const MAX_PROPOSED_BYTES = 32 * 1024 * 1024;

/** Evaluated writes that share a log entry. */
interface WriteEntry {
  readonly timestamp: EpochMs;
  readonly batches: WriteBatch[];
  /** Null once that request has timed out. */
  readonly requests: (PendingWrite | null)[];
  readonly outcomes: Outcome[];
  /** Encoded size. */
  bytes: number;
  /** Also counts patched values and changed pages. */
  memory: number;
  encoded: Uint8Array | null;
  id: EntryId | null;
}

interface QueuedWrite extends PendingWrite {
  /** The result of the previous evaluation. */
  readonly blocked?: Blocked;
}

interface ParkedWrite extends Blocked {
  readonly pending: PendingWrite;
}

const releasesLocks = ({ batch }: Evaluated): boolean =>
  batch?.step?.lockWrites.some(({ value }) => value === null) === true;

/** The memory that a proposed write holds beyond what it logs. */
function unloggedBytes({ patches, value, tree }: KeyWrite): number {
  if (tree?.result === undefined) return patches === null ? 0 : value.length;
  let bytes = tree.result.value.length;
  for (const page of tree.result.change.pages.values())
    if (page !== null && page.kind !== 'value') bytes += pageMemory(page);
  return bytes;
}

const QUEUED_OVERHEAD_BYTES = 48;

const requestBytes = ({ work }: PendingWrite): number =>
  QUEUED_OVERHEAD_BYTES + (isRequest(work) ? work.bytes : valueBytes(work));

/** The proposed state cannot represent a cleared database, so FLUSHDB is a barrier. */
const endsWithClear = (entry: WriteEntry | undefined): boolean =>
  (entry?.batches.at(-1)?.clears.length ?? 0) > 0;

export class WriteQueue {
  readonly stateMachine: StateMachine;
  readonly #context: ReplicaContext;
  readonly #replica: ReplicaHandle;
  readonly #evaluator: Evaluator;
  #waiting: QueuedWrite[] = [];
  #waitingBytes = 0;
  /** Writes that wait for locks, in arrival order. Writes to other keys overtake them. */
  readonly #parked: ParkedWrite[] = [];
  #parkedBytes = 0;
  /** Evaluated, but not yet accepted by Raft. */
  readonly #unproposed: WriteEntry[] = [];
  readonly #inFlight: WriteEntry[] = [];
  #proposedBytes = 0;
  /** Nothing is evaluated until this index is applied. */
  #barrier: LogIndex;
  #pauseCount = 0;
  /** Writes at the front of the queue whose keys were prefetched. Need not be exact. */
  #prefetched = 0;
  #isLoading = false;
  #isClosed = false;

  constructor(context: ReplicaContext, replica: ReplicaHandle, stateMachine: StateMachine) {
    this.#context = context;
    this.#replica = replica;
    this.stateMachine = stateMachine;
    this.#evaluator = new Evaluator(stateMachine);
    // For a new leader, the log ends with the first entry of its term.
    this.#barrier = replica.raft.status().lastIndex;
  }

  /** Whether `evaluate` or `propose` would make progress now. See `requestTurn`. */
  get hasWork(): boolean {
    return this.#unproposed.length > 0 || this.requestTurn();
  }

  /**
   * Returns false while the next entry should grow, because earlier ones are in flight. The group
   * then joins the node's next batch of rounds.
   */
  requestTurn(): boolean {
    const { limits, scheduler } = this.#context;
    if (this.#waiting.length === 0 || !this.#canEvaluate) return false;
    if (this.#waitingBytes >= limits.maxBatchBytes) return true;
    if (this.#inFlight.length >= limits.maxEntriesInFlight) return false;
    return scheduler.writeBatcher.mayStart(this.#replica.group, this.#waiting.length);
  }

  /** Returns false if the queue is full. */
  add(pending: PendingWrite): boolean {
    const { maxWaitingBytes, maxWaitingRequests } = this.#context.limits;
    const bytes = this.#waitingBytes + requestBytes(pending);
    // An empty queue takes a write of any size, which would otherwise be refused on every retry.
    const isOverBytes = bytes > maxWaitingBytes && this.#waiting.length > 0;
    if (this.#waiting.length >= maxWaitingRequests || isOverBytes) return false;
    this.#waiting.push(pending);
    this.#waitingBytes = bytes;
    return true;
  }

  /** Suspends evaluation until an entry that changes the shard in another way has been applied. */
  setBarrier(index: LogIndex): void {
    this.#barrier = index;
  }

  /** Parks new writes until all pauses have ended. */
  pause(): WritePause {
    this.#pauseCount++;
    this.#evaluator.isPaused = true;
    return {
      isDrained: () => this.#isClosed || (this.#canEvaluate && this.#evaluator.isDrained),
      resume: () => {
        if (--this.#pauseCount > 0 || this.#isClosed) return;
        this.#evaluator.isPaused = false;
        this.#unpark();
        this.#replica.wake();
      },
    };
  }

  /** Evaluates queued writes in order, all at the same time. Call `propose` next. */
  evaluate(time: AttemptTime): void {
    if (this.#waiting.length === 0 || this.#unproposed.length > 0 || !this.#canEvaluate) return;
    const slice = new TimeSlice(this.#context.clock, SLICE_MS.evaluation);
    // Reading a corrupt record closes the queue mid-loop. Each write must then be in one list only.
    for (let pending = this.#waiting[0]; pending !== undefined; pending = this.#waiting[0]) {
      if (this.#prefetched === 0 && this.stateMachine.state.loadsMetaInBackground) {
        const { count, loaded } = this.#evaluator.prefetch(this.#waiting);
        this.#prefetched = count;
        if (loaded !== undefined) {
          this.#awaitLoad(pending, loaded);
          return;
        }
      }
      const { blocked } = pending;
      const evaluation =
        blocked !== undefined && this.#evaluator.isStillBlocked(blocked)
          ? blocked
          : this.#evaluator.evaluate(pending, time, this.#parked);
      if (evaluation.kind === 'loading') {
        this.#awaitLoad(pending, evaluation.loaded);
        return;
      }
      this.#dequeue();
      this.#dispatch(pending, evaluation, time.now);
      if (this.#proposedBytes >= MAX_PROPOSED_BYTES || endsWithClear(this.#unproposed.at(-1)))
        return;
      if (slice.isSpent) {
        this.#replica.wake();
        return;
      }
    }
  }

  /**
   * Proposes the evaluated writes.
   *
   * @returns False if Raft rejected some. No entry with a timestamp may be proposed before them.
   */
  propose(propose: Propose): boolean {
    for (let entry = this.#unproposed[0]; entry !== undefined; entry = this.#unproposed[0]) {
      const { timestamp, batches } = entry;
      const applyVersion = Math.min(this.#context.clusterVersion(), ENTRY_VERSION);
      const payload: EntryPayload = { kind: 'writes', timestamp, batches, applyVersion };
      entry.encoded ??= encodeEntry(payload);
      const proposal = propose(payload, entry.encoded);
      if (!proposal.ok) return false;
      entry.id = proposal;
      this.#unproposed.shift();
      this.#inFlight.push(entry);
      this.#context.scheduler.writeBatcher.onStarted(entry.requests.length);
      if (endsWithClear(entry)) this.setBarrier(proposal.index);
    }
    return true;
  }

  onApplied(index: LogIndex, term: Term): void {
    const entry = this.#inFlight[0];
    if (entry?.id?.index !== index) return;
    assert(entry.id.term === term, "a leader's entries cannot be overwritten during its term");
    this.#inFlight.shift();
    this.#context.scheduler.writeBatcher.onEnded(entry.requests.length);
    this.#proposedBytes -= entry.memory;
    for (const batch of entry.batches) this.#evaluator.onApplied(batch);
    entry.requests.forEach((pending, i) => {
      pending?.done(entry.outcomes[i] as Outcome);
    });
  }

  /** Fails all writes. Those that never reached the log are safe to retry; the rest may commit. */
  close(): void {
    this.#isClosed = true;
    const unproposed = [
      ...this.#unproposed.splice(0).flatMap(({ requests }) => requests),
      ...this.#parked.splice(0).map(({ pending }) => pending),
      ...this.#waiting.splice(0),
    ];
    const proposed = this.#inFlight.splice(0).flatMap(({ requests }) => requests);
    this.#context.scheduler.writeBatcher.onEnded(proposed.length);
    for (const pending of unproposed) pending?.done({ kind: 'not-leader' });
    for (const pending of proposed) pending?.done({ kind: 'outcome-unknown' });
  }

  rejectTimedOut(now: MonoMs): void {
    for (const { requests } of [...this.#inFlight, ...this.#unproposed]) {
      requests.forEach((pending, i) => {
        if (pending === null || pending.deadline > now) return;
        requests[i] = null;
        pending.done({ kind: 'late' });
      });
    }
    // Raft does not signal that a leadership transfer was abandoned.
    if (this.#unproposed.length > 0) this.#replica.wake();
    // A split, or the timeout of an earlier waiter, also unblocks writes.
    if (this.#parked.length > 0) {
      this.#unpark();
      this.#replica.wake();
    }
    this.#rejectWaiting(({ deadline, blocked }) => blocked !== undefined && deadline <= now, {
      kind: 'refused',
      code: 'TIMEOUT',
    });
    this.#rejectWaiting(({ deadline }) => deadline <= now, { kind: 'refused', code: 'NOT_READY' });
  }

  get #canEvaluate(): boolean {
    const { descriptor, detached } = this.stateMachine.state;
    if (detached || this.#isLoading || this.#proposedBytes >= MAX_PROPOSED_BYTES) return false;
    return descriptor.applied.index >= this.#barrier;
  }

  #dequeue(): void {
    if (this.#prefetched > 0) this.#prefetched--;
    this.#waitingBytes -= requestBytes(this.#waiting.shift() as PendingWrite);
  }

  #dispatch(
    pending: QueuedWrite,
    evaluation: Exclude<Evaluation, { kind: 'loading' }>,
    now: EpochMs,
  ): void {
    if (evaluation.kind === 'evaluated') {
      this.#hold(pending, evaluation, now);
      if (this.#parked.length > 0 && releasesLocks(evaluation)) this.#unpark();
    } else if (evaluation.kind === 'blocked') this.#park(pending, evaluation);
    else pending.done(evaluation);
  }

  /** Parked writes get half of the queue's capacity, which leaves room for the releases. */
  #park(pending: QueuedWrite, blocked: Blocked): void {
    const { maxWaitingBytes, maxWaitingRequests } = this.#context.limits;
    if (2 * this.#parked.length >= maxWaitingRequests || 2 * this.#parkedBytes >= maxWaitingBytes) {
      pending.done({ kind: 'refused', code: 'OVERLOADED' });
      return;
    }
    if (pending.blocked === undefined && this.#pauseCount === 0) this.#replica.lockWaits++;
    this.#parked.push({ ...blocked, pending });
    this.#parkedBytes += requestBytes(pending);
  }

  /** Returns the parked writes to the front of the queue. */
  #unpark(): void {
    const writes = this.#parked
      .splice(0)
      .map(({ pending, ...blocked }) => ({ ...pending, blocked }));
    // A write that is being loaded stays first, or it would have to load its keys again.
    const loading = this.#waiting.splice(0, this.#evaluator.isSuspended ? 1 : 0);
    this.#waiting = loading.concat(writes, this.#waiting);
    this.#waitingBytes += this.#parkedBytes;
    this.#parkedBytes = 0;
  }

  #hold(pending: PendingWrite, { outcome, batch, bytes }: Evaluated, timestamp: EpochMs): void {
    const { maxBatchCommands, maxBatchBytes } = this.#context.limits;
    let memory = bytes;
    for (const write of batch?.writes ?? []) memory += unloggedBytes(write);
    let entry = this.#unproposed.at(-1);
    if (
      entry === undefined ||
      entry.requests.length >= maxBatchCommands ||
      entry.bytes + bytes > maxBatchBytes
    ) {
      entry = {
        timestamp,
        batches: [],
        requests: [],
        outcomes: [],
        bytes: 0,
        memory: 0,
        encoded: null,
        id: null,
      };
      this.#unproposed.push(entry);
    }
    if (batch !== null) entry.batches.push(batch);
    entry.requests.push(pending);
    entry.outcomes.push(outcome);
    entry.bytes += bytes;
    entry.memory += memory;
    this.#proposedBytes += memory;
  }

  /** Later writes wait too, which keeps them in arrival order. */
  #awaitLoad(pending: PendingWrite, loaded: Promise<void>): void {
    this.#isLoading = true;
    const resume = (): void => {
      this.#isLoading = false;
      if (!this.#isClosed) this.#replica.wake();
    };
    loaded.then(resume, (error: unknown) => {
      if (error instanceof RkvError && error.kind === 'refused') {
        this.#rejectWaiting((other) => other === pending, { kind: 'refused', code: error.code });
      } else if (!this.#isClosed) this.#replica.fail(error);
      resume();
    });
  }

  #rejectWaiting(shouldReject: (pending: QueuedWrite) => boolean, result: ShardResult): void {
    const rejected = this.#waiting.filter(shouldReject);
    if (rejected.length === 0) return;
    if (rejected[0] === this.#waiting[0]) this.#evaluator.abandonSuspended();
    this.#waiting = this.#waiting.filter((pending) => !shouldReject(pending));
    for (const pending of rejected) {
      this.#waitingBytes -= requestBytes(pending);
      pending.done(result);
    }
  }
}
