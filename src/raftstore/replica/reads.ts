/**
 * Linearizable reads of one shard: all that wait at a turn share one read index, then wait until it
 * is applied here, then read the machine (thesis 6.4). Contexts are never used twice, so a retry
 * after a pause cannot ride on an old confirmation. A stale read runs at once while the last round
 * that was served here is young enough, else it joins the next.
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
  /** When it began: its index covers all that was acknowledged before. */
  readonly since: MonoMs;
  /** What the node counts it under. */
  readonly batch: number;
}

/** What the reads need of their replica. */
export interface ReadHost {
  machine(): StateMachine | null;
  applied(): LogIndex;
  monotonic(): MonoMs;
  clusterNow(): EpochMs;
  /** A read met a deadline that has passed: have time advanced through the log. */
  needTime(read: PendingRead): void;
  leaseHolds(): boolean;
  /** Somebody waits for a turn again. */
  wake(): void;
  fail(error: unknown): void;
  /** Whether a round may begin now; if not, the replica is woken when it may. */
  mayAsk(): boolean;
  /** A round of so many reads begins; the number it gets is told when it ends. */
  roundBegins(reads: number): number;
  roundEnds(batch: number): void;
}

/** It waits to become part of a neighbour, which may have its keys already, and newer values. */
export const isFrozen = (machine: StateMachine | null): boolean =>
  machine?.state.descriptor.pact.kind === 'frozen';

export class ReadQueue {
  readonly #limits: ReplicaLimits;
  readonly #host: ReadHost;
  #waiting: PendingRead[] = [];
  #rounds = new Map<number, Round>();
  #confirmed: Confirmed[] = [];
  #nextContext = 1;
  /** All that was acknowledged anywhere before this moment is applied here. */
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

  /** Runs a stale read if what is applied here is young enough; else it waits as any other. */
  runFresh(read: PendingRead): boolean {
    if (read.mode.kind !== 'stale' || this.#freshSince === null) return false;
    // Below, not at: with a bound of 0 every read is confirmed.
    if (this.#host.monotonic() - this.#freshSince >= read.mode.maxStalenessMs) return false;
    this.run(read, false);
    return true;
  }

  /** False: too much waits already. */
  add(read: PendingRead): boolean {
    if (this.#waiting.length >= this.#limits.maxWaitingRequests) return false;
    this.#waiting.push(read);
    return true;
  }

  /** Begins a round for everything that waits; `ask` hands its context to the core. */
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

  /** Reads whose index is reached run, also those that a turn before this one had no time for. */
  onApplied(applied: LogIndex): void {
    if (this.#confirmed.length === 0) return;
    const reached = this.#confirmed.filter((confirmed) => confirmed.index <= applied);
    if (reached.length === 0) return;
    this.#confirmed = this.#confirmed.filter((confirmed) => confirmed.index > applied);
    this.#runAll(reached);
  }

  /** Runs them for as long as a turn may take; the next goes on, when others had the event loop. */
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

  /** How many ran: at least one. */
  #runUntil(end: number, reads: readonly PendingRead[]): number {
    let done = 0;
    for (const read of reads) {
      this.run(read, false);
      done += 1;
      if (this.#host.monotonic() > end) break;
    }
    return done;
  }

  /** Reads the machine as it is now; `settled` after time was advanced for it. */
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
    // Scenario 22: a pause between lease check and read; a lost lease sends the read round again.
    if (read.mode.kind === 'lease' && !this.#host.leaseHolds()) {
      if (this.add({ ...read, mode: LINEARIZABLE })) this.#host.wake();
      else read.done({ kind: 'refused', code: 'OVERLOADED' });
      return;
    }
    // Epochs only rise: if it is still this one, it was so all along, however long the read took.
    const { rangeEpoch } = read;
    const isOther = (): boolean => rangeEpoch !== this.#host.machine()?.state.descriptor.rangeEpoch;
    read.done(rangeEpoch !== undefined && isOther() ? { kind: 'moved' } : result);
  }

  /** What the machine refuses is no failure: it was replaced meanwhile, or too much waits. */
  #fail(read: PendingRead, error: unknown): void {
    if (error instanceof RkvError && error.kind === 'refused') {
      const { code } = error;
      read.done(code === 'NOT_READY' ? { kind: 'not-leader' } : { kind: 'refused', code });
      return;
    }
    read.done({ kind: 'refused', code: 'FENCED' });
    this.#host.fail(error);
  }

  /** The replica stops or is rebuilt: everybody has to ask elsewhere. */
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
