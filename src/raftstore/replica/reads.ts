/**
 * Serves a shard's reads with ReadIndex. Queued reads share one round, wait until its index is
 * applied locally, and then read the state machine. Round contexts are never reused, so a retry
 * cannot match an old confirmation. A stale read runs immediately if the last completed round is
 * recent enough; otherwise it joins the next round.
 *
 * @see Raft dissertation, section 6.4
 */

import { RkvError } from '../../common/errors.js';
import type { EpochMs, LogIndex, MonoMs } from '../../common/ids.js';
import { LINEARIZABLE } from '../../common/request.js';
import type { ReadResult, StateMachine } from '../../kv/types.js';
import type { ReadState } from '../../raft/types.js';
import type { PendingRead, ReplicaLimits } from './types.js';

interface Confirmed {
  readonly index: LogIndex;
  readonly since: MonoMs;
  readonly reads: readonly PendingRead[];
}

interface Round {
  reads: readonly PendingRead[];
  /** The round's index covers every write acknowledged before this time. */
  readonly since: MonoMs;
  /** The batch number returned by `startRound`. */
  readonly batch: number;
}

export interface ReadHost {
  machine(): StateMachine | null;
  applied(): LogIndex;
  monotonic(): MonoMs;
  clusterNow(): EpochMs;
  /** The read found an expired key. Advances log time and reruns the read. */
  needTime(read: PendingRead): void;
  leaseHolds(): boolean;
  /** Schedules the replica for processing. */
  wake(): void;
  fail(error: unknown): void;
  /** Whether a round may start now. If not, the replica is woken later. */
  mayAsk(): boolean;
  /** Registers a round and returns the batch number to pass to `endRound`. */
  roundBegins(reads: number): number;
  roundEnds(batch: number): void;
}

/**
 * A frozen shard serves nothing, since the merge target may already have newer values of its keys.
 */
export const isFrozen = (machine: StateMachine | null): boolean =>
  machine?.state.descriptor.pact.kind === 'frozen';

export class ReadQueue {
  readonly #limits: ReplicaLimits;
  readonly #host: ReadHost;
  #waiting: PendingRead[] = [];
  #rounds = new Map<number, Round>();
  #confirmed: Confirmed[] = [];
  #nextContext = 1;
  /** Every write acknowledged before this time has been applied locally. */
  #freshSince: MonoMs | null = null;

  constructor(limits: ReplicaLimits, host: ReadHost) {
    this.#limits = limits;
    this.#host = host;
  }

  get hasWork(): boolean {
    if (this.#waiting.length === 0 || this.#rounds.size >= this.#limits.maxReadRounds) return false;
    return this.#host.mayAsk();
  }

  get pending(): number {
    return this.#waiting.length + this.#rounds.size + this.#confirmed.length;
  }

  /** Runs a stale read if the local state is fresh enough. Returns false if it must be queued. */
  runFresh(read: PendingRead): boolean {
    if (read.mode.kind !== 'stale' || this.#freshSince === null) return false;
    // The bound is exclusive, so a bound of 0 always requires a round.
    if (this.#host.monotonic() - this.#freshSince >= read.mode.maxStalenessMs) return false;
    this.run(read, false);
    return true;
  }

  /** Returns false if the queue is full. */
  add(read: PendingRead): boolean {
    if (this.#waiting.length >= this.#limits.maxWaitingRequests) return false;
    this.#waiting.push(read);
    return true;
  }

  /** Starts rounds for all queued reads. `readIndex` passes a round's context to the Raft core. */
  begin(ask: (context: number, mode: 'confirmed' | 'lease') => void): void {
    this.onApplied(this.#host.applied());
    if (!this.hasWork) return;
    const all = this.#waiting;
    this.#waiting = [];
    const since = this.#host.monotonic();
    const lease = all.filter((read) => read.mode.kind === 'lease');
    const confirmed = lease.length === 0 ? all : all.filter((read) => read.mode.kind !== 'lease');
    for (const [reads, mode] of [
      [confirmed, 'confirmed'],
      [lease, 'lease'],
    ] as const) {
      if (reads.length === 0) continue;
      const context = this.#nextContext++;
      this.#rounds.set(context, { reads, since, batch: this.#host.roundBegins(reads.length) });
      ask(context, mode);
    }
  }

  onState(state: ReadState): void {
    const round = this.#rounds.get(state.context);
    if (round === undefined) return;
    this.#rounds.delete(state.context);
    this.#host.roundEnds(round.batch);
    const { reads, since } = round;
    if (state.outcome === 'lost') {
      for (const read of reads) read.done({ kind: 'not-leader' });
      return;
    }
    const confirmed = { index: state.index, reads, since };
    if (state.index <= this.#host.applied()) this.#runAll([confirmed]);
    else this.#confirmed.push(confirmed);
  }

  /** Runs the reads whose index is applied, including those deferred by the time budget. */
  onApplied(applied: LogIndex): void {
    if (this.#confirmed.length === 0) return;
    const reached = this.#confirmed.filter((confirmed) => confirmed.index <= applied);
    if (reached.length === 0) return;
    this.#confirmed = this.#confirmed.filter((confirmed) => confirmed.index > applied);
    this.#runAll(reached);
  }

  /** Runs reads until the time budget is spent and defers the rest to the next iteration. */
  #runAll(all: readonly Confirmed[]): void {
    const end = this.#host.monotonic() + this.#limits.runMs;
    let isLeft = false;
    for (const { index, reads, since } of all) {
      this.#noteFresh(since);
      const done = isLeft ? 0 : this.#runUntil(end, reads);
      if (done === reads.length) continue;
      this.#confirmed.push({ index, reads: reads.slice(done), since });
      isLeft = true;
    }
    if (isLeft) this.#host.wake();
  }

  #noteFresh(since: MonoMs): void {
    const isNews = this.#freshSince === null || since > this.#freshSince;
    if (isNews && !isFrozen(this.#host.machine())) this.#freshSince = since;
  }

  /** Runs at least one read and returns the number run. */
  #runUntil(end: number, reads: readonly PendingRead[]): number {
    let done = 0;
    for (const read of reads) {
      this.run(read, false);
      done += 1;
      if (this.#host.monotonic() > end) break;
    }
    return done;
  }

  /** Executes a read. `timeAdvanced` is true if log time was already advanced for it. */
  run(read: PendingRead, settled: boolean): void {
    const machine = this.#host.machine();
    if (machine === null) {
      read.done({ kind: 'not-leader' });
      return;
    }
    if (isFrozen(machine)) {
      read.done({ kind: 'moved' });
      return;
    }
    let result: ReadResult | Promise<ReadResult>;
    try {
      result = machine.read(read.command, this.#host.clusterNow(), settled, read.deadline);
    } catch (error) {
      this.#fail(read, error);
      return;
    }
    if (!(result instanceof Promise)) {
      this.#finish(read, result);
      return;
    }
    result.then(
      (value) => this.#finish(read, value),
      (error: unknown) => this.#fail(read, error),
    );
  }

  #finish(read: PendingRead, result: ReadResult): void {
    if (result.kind === 'needs-time') {
      this.#host.needTime(read);
      return;
    }
    // The process may have paused since the lease check. If the lease expired, retry with
    // ReadIndex.
    if (read.mode.kind === 'lease' && !this.#host.leaseHolds()) {
      if (this.add({ ...read, mode: LINEARIZABLE })) this.#host.wake();
      else read.done({ kind: 'refused', code: 'OVERLOADED' });
      return;
    }
    // Epochs only increase, so a match now means that the range was unchanged throughout the read.
    const { rangeEpoch } = read;
    const isOther = (): boolean => rangeEpoch !== this.#host.machine()?.state.descriptor.rangeEpoch;
    read.done(rangeEpoch !== undefined && isOther() ? { kind: 'moved' } : result);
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
    read.done({ kind: 'refused', code: 'FENCED' });
    this.#host.fail(error);
  }

  /** Fails all reads with `not-leader`, so that they are retried on another replica. */
  drop(): void {
    const reads = [
      ...this.#waiting,
      ...[...this.#rounds.values()].flatMap((round) => round.reads),
      ...this.#confirmed.flatMap((confirmed) => confirmed.reads),
    ];
    this.#waiting = [];
    for (const { batch } of this.#rounds.values()) this.#host.roundEnds(batch);
    this.#rounds.clear();
    this.#confirmed = [];
    this.#freshSince = null;
    for (const read of reads) read.done({ kind: 'not-leader' });
  }

  sweep(now: MonoMs): void {
    this.#waiting = this.#late(this.#waiting, now);
    for (const round of this.#rounds.values()) round.reads = this.#late(round.reads, now);
    this.#confirmed = this.#confirmed.map((confirmed) => ({
      ...confirmed,
      reads: this.#late(confirmed.reads, now),
    }));
  }

  #late<T extends readonly PendingRead[]>(reads: T, now: MonoMs): PendingRead[] {
    const isLate = ({ deadline, waitUntil = deadline }: PendingRead): boolean =>
      deadline <= now || waitUntil <= now;
    const late = reads.filter(isLate);
    if (late.length === 0) return reads as unknown as PendingRead[];
    for (const read of late) read.done({ kind: 'refused', code: 'TIMEOUT' });
    return reads.filter((read) => !isLate(read));
  }
}
