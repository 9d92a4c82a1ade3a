/**
 * Serves a shard's reads with ReadIndex. Queued reads share one round, wait until its index is
 * applied locally, and then read the state machine. Round contexts are never reused, so a retry
 * cannot match an old confirmation. A stale read runs immediately if the last completed round is
 * recent enough; otherwise it joins the next round. A lease read needs no round while the leader's lease
 * is valid.
 *
 * A read moves from `#waiting` to one of `#rounds`, then to `#confirmed`, and runs. In two cases it
 * must run again, but needs no new round: after it has waited in `#parked` for a transaction's
 * locks, and after a log entry has advanced log time past an expiry that it met. Only a leader
 * waits for either.
 *
 * @see Raft dissertation, section 6.4
 */

import { RkvError } from '../../common/errors.js';
import type { MonoMs } from '../../common/time.js';
import { Phase } from '../../common/trace.js';
import type { Lock } from '../../kv/locks/lock-table.js';
import type { OperationOf, OperationResults } from '../../kv/operation.js';
import { BUSY_AFTER_MS } from '../../kv/routing.js';
import type { ReadResult } from '../../kv/source/shard-source.js';
import { UNREADABLE } from '../../kv/source/shard-source.js';
import type { StateMachine } from '../../kv/state-machine.js';
import type { ReadState } from '../../raft/types.js';
import type { LogIndex } from '../../shard/ids.js';
import { isStoreCorruption } from '../../storage/engine/ordered-store.js';
import { isReadFailure } from '../../storage/engine/read-errors.js';
import type { InternalProposals } from './internal-proposals.js';
import { LeaderLease, type LeaseStart } from './leader-lease.js';
import type { PendingRead, ReplicaContext, ReplicaHandle } from './types.js';

/** Reads that may run once `index` is applied. */
interface ConfirmedRound {
  readonly index: LogIndex;
  readonly startedAt: MonoMs;
  readonly reads: PendingRead[];
  /** See `RunContext.logTimeSynced`. */
  readonly logTimeSynced?: boolean;
}

interface Round {
  reads: PendingRead[];
  /** The round's index covers every write acknowledged before this time. */
  readonly startedAt: MonoMs;
  readonly leaseStart: LeaseStart | null;
  /** The number of reads when the round started, including those that have timed out since. */
  readonly size: number;
}

interface ParkedRead {
  readonly parkedAt: MonoMs;
  readonly read: PendingRead;
  readonly locks: readonly Lock[];
}

/** The start time for reads without a round of their own, which say nothing about freshness. */
const NO_ROUND = -Infinity as MonoMs;

/** A read that keeps finding new locks must queue for a shared lock, through the coordinator. */
const MAX_LOCK_WAITS = 2;

/**
 * A frozen shard serves nothing, since the merge target may already have newer values of its keys.
 */
export const isFrozen = (stateMachine: StateMachine | null): boolean =>
  stateMachine?.state.descriptor.mergeState.kind === 'frozen';

export class ReadQueue {
  /** The number of reads that the lease has spared a round. */
  leaseReadCount = 0;
  readonly #context: ReplicaContext;
  readonly #replica: ReplicaHandle;
  readonly #internal: InternalProposals;
  readonly #lease: LeaderLease;
  /** Lease reads that have arrived since the last `submit`. They share one check of the lease. */
  #leaseCandidates: PendingRead[] = [];
  /** Reads that wait for the next round. */
  #waiting: PendingRead[] = [];
  /**
   * The ReadIndex rounds in flight, by the context number that Raft returns with the confirmation.
   */
  #rounds = new Map<number, Round>();
  #confirmed: ConfirmedRound[] = [];
  readonly #parked: ParkedRead[] = [];
  #nextContext = 1;
  /** Every write acknowledged before this time has been applied locally. */
  #freshAsOf: MonoMs | null = null;
  /** Time spent on immediate stale reads since the replica was last processed. */
  #staleReadMs = 0;

  constructor(context: ReplicaContext, replica: ReplicaHandle, internal: InternalProposals) {
    this.#context = context;
    this.#replica = replica;
    this.#internal = internal;
    this.#lease = new LeaderLease(context, replica.raft);
  }

  /** Whether `submit` has work to do now. */
  get hasWork(): boolean {
    return this.#leaseCandidates.length > 0 || this.#mayStartRound;
  }

  /**
   * Has a side effect: if the node's batcher delays the round, it wakes this replica for the next
   * batch.
   */
  get #mayStartRound(): boolean {
    if (this.#waiting.length === 0) return false;
    const { limits, scheduler } = this.#context;
    const { readBatcher } = scheduler;
    if (!readBatcher.window.hasRoom(this.#rounds.size, limits.maxReadRounds)) return false;
    return readBatcher.mayStart(this.#replica.group, this.#waiting.length);
  }

  /** Whether any read is waiting for an intent. */
  get hasBlockedReads(): boolean {
    return this.#parked.length > 0;
  }

  /** Reads the applied state, however stale it is. Returns null if that would have to wait. */
  readNow(work: OperationOf<'read-keys'>): OperationResults['read-keys'] {
    const { clock, clusterClock } = this.#context;
    const time = { now: clusterClock.now(), wallOffsetMs: 0, deadline: clock.monotonic() };
    const result = this.#replica.stateMachine?.read(work, time);
    // The deadline has passed, so a read of cold data fails without loading it.
    if (result instanceof Promise) result.catch(() => undefined);
    else if (result?.kind === 'completed') return result.result as OperationResults['read-keys'];
    return null;
  }

  /** Runs a stale read if the local state is fresh enough. Returns false if it must be queued. */
  tryStaleRead(read: PendingRead): boolean {
    if (read.mode.kind !== 'stale' || this.#freshAsOf === null) return false;
    // The bound is exclusive, so a bound of 0 always requires a round.
    const now = this.#context.clock.monotonic();
    if (now - this.#freshAsOf >= read.mode.maxStalenessMs) return false;
    if (
      this.#staleReadMs < this.#context.limits.runMs &&
      !this.#context.scheduler.postponeCommands(this.#replica.group)
    ) {
      this.#run(read, false);
      const elapsedMs = this.#context.clock.monotonic() - now;
      this.#staleReadMs += elapsedMs;
      this.#context.scheduler.chargeCommand(this.#replica.group, elapsedMs);
    } else this.requeue(read, false);
    return true;
  }

  /** Queues a read that needs no further round. It runs within the time budget. */
  requeue(read: PendingRead, logTimeSynced: boolean): void {
    const index = this.#replica.applied;
    this.#confirmed.push({ index, reads: [read], startedAt: NO_ROUND, logTimeSynced });
    this.#replica.wake();
  }

  /** Returns false if the queue is full. */
  add(read: PendingRead): boolean {
    const queued = this.#waiting.length + this.#leaseCandidates.length;
    if (queued >= this.#context.limits.maxWaitingRequests) return false;
    if (read.mode.kind === 'lease' && this.#replica.isLeader && this.#lease.isEnabled)
      this.#leaseCandidates.push(read);
    else this.#waiting.push(read);
    return true;
  }

  /** Runs the queued reads that the lease covers, and starts a round for the others. */
  submit(): void {
    this.#staleReadMs = 0;
    if (this.#leaseCandidates.length > 0) this.#confirmByLease();
    this.onApplied(this.#replica.applied);
    if (this.#mayStartRound) this.#startRound();
  }

  #confirmByLease(): void {
    const reads = this.#leaseCandidates;
    this.#leaseCandidates = [];
    const lease = this.#lease.readIndex();
    if (lease === null) {
      for (const read of reads) this.#waiting.push(read);
      return;
    }
    this.leaseReadCount += reads.length;
    if (lease.index > this.#replica.applied) this.#enterPhase(reads, Phase.applyLag);
    this.#confirmed.push({ index: lease.index, reads, startedAt: NO_ROUND });
    // Every round renews the lease, even one without reads.
    if (lease.shouldRenew && this.#rounds.size === 0) this.#startRound();
  }

  #enterPhase(reads: readonly PendingRead[], phase: Phase): void {
    const now = this.#context.clock.monotonic();
    for (const { trace } of reads) trace?.enter(phase, now);
  }

  #startRound(): void {
    const { clock, scheduler } = this.#context;
    const reads = this.#waiting;
    this.#waiting = [];
    const context = this.#nextContext++;
    const startedAt = clock.monotonic();
    const leaseStart = this.#lease.beginRound();
    this.#enterPhase(reads, Phase.replication);
    scheduler.readBatcher.onStarted(reads.length);
    this.#rounds.set(context, { reads, startedAt, leaseStart, size: reads.length });
    this.#replica.raft.readIndex(context, leaseStart !== null);
  }

  onReadState(state: ReadState): void {
    const round = this.#rounds.get(state.context);
    if (round === undefined) return;
    this.#rounds.delete(state.context);
    const { reads, startedAt, leaseStart, size } = round;
    const { clock, scheduler } = this.#context;
    const elapsedMs = state.outcome === 'ok' ? clock.monotonic() - startedAt : undefined;
    scheduler.readBatcher.onEnded(size, elapsedMs);
    if (state.outcome === 'lost') {
      for (const read of reads) read.done({ kind: 'not-leader' });
      return;
    }
    if (leaseStart !== null) this.#lease.onConfirmed(leaseStart);
    const confirmed = { index: state.index, reads, startedAt };
    const isApplied = state.index <= this.#replica.applied;
    this.#enterPhase(reads, isApplied ? Phase.queue : Phase.applyLag);
    if (isApplied) this.#runAll([confirmed]);
    else this.#confirmed.push(confirmed);
  }

  /** Runs the reads whose index is applied, including those deferred by the time budget. */
  onApplied(applied: LogIndex): void {
    if (this.#parked.length > 0) this.#requeueUnlocked();
    if (this.#confirmed.length === 0) return;
    const reached = this.#confirmed.filter((confirmed) => confirmed.index <= applied);
    if (reached.length === 0) return;
    this.#confirmed = this.#confirmed.filter((confirmed) => confirmed.index > applied);
    this.#runAll(reached);
  }

  #requeueUnlocked(): void {
    const table = this.#replica.stateMachine?.locks;
    for (const parked of this.#parked.splice(0)) {
      if (!this.#replica.isLeader) parked.read.done({ kind: 'not-leader' });
      else if (parked.locks.some((lock) => table?.isHeld(lock))) this.#parked.push(parked);
      else this.requeue(parked.read, false);
    }
  }

  #park(read: PendingRead, locks: readonly Lock[]): void {
    const stateMachine = this.#replica.stateMachine;
    const lockWaits = (read.lockWaits ?? 0) + 1;
    if (stateMachine === null || !this.#replica.isLeader) read.done({ kind: 'locked' });
    else if (lockWaits > MAX_LOCK_WAITS) read.done({ kind: 'needs-coordinator' });
    else if (this.#parked.length >= this.#context.limits.maxWaitingRequests)
      read.done({ kind: 'refused', code: 'OVERLOADED' });
    else {
      if (lockWaits === 1) this.#replica.lockWaits++;
      const isLong = locks.some((lock) => stateMachine.locks.isLong(lock));
      read.trace?.enter(isLong ? Phase.blockedByLongCommand : Phase.locks);
      // Pins the shard's range, so that `#finish` answers `moved` after a merge. The merged buckets
      // could have locks that the read has not waited for.
      const rangeEpoch = read.rangeEpoch ?? stateMachine.state.descriptor.rangeEpoch;
      this.#parked.push({
        read: { ...read, lockWaits, rangeEpoch },
        locks,
        parkedAt: this.#context.clock.monotonic(),
      });
      // The `resolve` that releases these locks may be waiting to be batched, and is now urgent.
      if (this.#parked.length === 1) this.#replica.wake();
    }
  }

  /** Runs reads until the time budget is spent and defers the rest to the next iteration. */
  #runAll(all: readonly ConfirmedRound[]): void {
    if (this.#context.scheduler.postponeCommands(this.#replica.group)) {
      this.#confirmed.push(...all);
      return;
    }
    const end = this.#context.clock.monotonic() + this.#context.limits.runMs;
    let outOfTime = false;
    for (const round of all) {
      const { reads, startedAt } = round;
      const isNewer = this.#freshAsOf === null || startedAt > this.#freshAsOf;
      if (isNewer && !isFrozen(this.#replica.stateMachine)) this.#freshAsOf = startedAt;
      const runCount = outOfTime ? 0 : this.#runUntil(end, round);
      if (runCount === reads.length) continue;
      this.#confirmed.push({ ...round, reads: reads.slice(runCount) });
      outOfTime = true;
    }
    if (outOfTime) this.#replica.wake();
  }

  /** Runs at least one read and returns the number run. */
  #runUntil(end: number, { reads, logTimeSynced = false }: ConfirmedRound): number {
    let runCount = 0;
    for (const read of reads) {
      this.#run(read, logTimeSynced);
      runCount += 1;
      if (this.#context.clock.monotonic() > end) break;
    }
    return runCount;
  }

  #run(read: PendingRead, logTimeSynced: boolean): void {
    const stateMachine = this.#replica.stateMachine;
    if (stateMachine === null) {
      read.done({ kind: 'not-leader' });
      return;
    }
    if (isFrozen(stateMachine)) {
      read.done({ kind: 'moved' });
      return;
    }
    read.trace?.enter(Phase.execution);
    let result: ReadResult | Promise<ReadResult>;
    try {
      result = stateMachine.read(read.work, {
        now: this.#context.clusterClock.now(),
        wallOffsetMs: this.#context.clusterClock.wallOffsetMs,
        keyspaceEvents: this.#context.keyspaceEvents(),
        clusterVersion: this.#context.clusterVersion(),
        budget: this.#context.limits.budget,
        logTimeSynced: logTimeSynced,
        hasWaitedForLocks: (read.lockWaits ?? 0) > 0,
        deadline: read.deadline,
        trace: read.trace,
        openSink: read.openSink,
        runCommand: this.#context.scheduler.runCommand,
      });
    } catch (error) {
      this.#fail(read, error);
      return;
    }
    if (!(result instanceof Promise)) {
      this.#finish(read, result);
      return;
    }
    // One load can complete many reads, and each reply may take long to encode.
    result.then(
      (value) => this.#context.scheduler.runCommand(() => this.#finish(read, value)),
      (error: unknown) => this.#fail(read, error),
    );
  }

  #finish(read: PendingRead, result: ReadResult): void {
    if (result.kind === 'needs-time') {
      this.#advanceLogTime(read);
      return;
    }
    if (result.kind === 'locked') {
      this.#park(read, result.locks);
      return;
    }
    // Epochs only increase, so a match now means that the range was unchanged throughout the read.
    const { rangeEpoch } = read;
    const epochChanged = (): boolean =>
      rangeEpoch !== this.#replica.stateMachine?.state.descriptor.rangeEpoch;
    read.done(rangeEpoch !== undefined && epochChanged() ? { kind: 'moved' } : result);
  }

  /** The read found an expired key. It runs again once an entry has advanced log time. */
  #advanceLogTime(read: PendingRead): void {
    if (!this.#replica.isLeader) {
      read.done({ kind: 'not-leader' });
      return;
    }
    read.trace?.enter(Phase.replication);
    this.#internal.addReadNeedingTime(read);
    this.#replica.wake();
  }

  /**
   * `refused` errors (state machine replaced or overloaded) fail only the read, not the replica.
   */
  #fail(read: PendingRead, error: unknown): void {
    if (error instanceof RkvError && error.kind === 'refused') {
      const { code } = error;
      read.done(code === 'NOT_READY' ? { kind: 'not-leader' } : { kind: 'refused', code });
      return;
    }
    if (isReadFailure(error)) {
      read.done(UNREADABLE);
      return;
    }
    read.done({ kind: 'refused', code: 'QUARANTINED' });
    // After a scan has found a damaged table, the replica can still serve its other keys.
    if (!isStoreCorruption(error)) this.#replica.fail(error);
  }

  /** Fails all reads with `not-leader`, so that they are retried on another replica. */
  rejectAll(): void {
    const reads = [
      ...this.#waiting,
      ...this.#leaseCandidates.splice(0),
      ...this.#parked.splice(0).map(({ read }) => read),
      ...[...this.#rounds.values()].flatMap((round) => round.reads),
      ...this.#confirmed.flatMap((confirmed) => confirmed.reads),
    ];
    this.#waiting = [];
    for (const { size } of this.#rounds.values()) this.#context.scheduler.readBatcher.onEnded(size);
    this.#rounds.clear();
    this.#confirmed = [];
    this.#freshAsOf = null;
    for (const read of reads) read.done({ kind: 'not-leader' });
  }

  rejectTimedOut(now: MonoMs): void {
    if (this.#parked.length > 0) {
      this.#requeueUnlocked();
      const table = this.#replica.stateMachine?.locks;
      for (const parked of this.#parked.splice(0)) {
        const { read, locks, parkedAt } = parked;
        if (now - parkedAt >= BUSY_AFTER_MS && locks.some((lock) => table?.isLong(lock)))
          read.done({ kind: 'busy' });
        else if (this.#rejectOverdue([read], now).length > 0) this.#parked.push(parked);
      }
    }
    this.#waiting = this.#rejectOverdue(this.#waiting, now);
    for (const round of this.#rounds.values()) round.reads = this.#rejectOverdue(round.reads, now);
    this.#confirmed = this.#confirmed.map((confirmed) => ({
      ...confirmed,
      reads: this.#rejectOverdue(confirmed.reads, now),
    }));
  }

  /** Fails the reads whose time is up, and returns the others. */
  #rejectOverdue(reads: PendingRead[], now: MonoMs): PendingRead[] {
    const isTimedOut = ({ deadline, waitUntil = deadline }: PendingRead): boolean =>
      deadline <= now || waitUntil <= now;
    const timedOut = reads.filter(isTimedOut);
    if (timedOut.length === 0) return reads;
    for (const read of timedOut) read.done({ kind: 'refused', code: 'TIMEOUT' });
    return reads.filter((read) => !isTimedOut(read));
  }
}
