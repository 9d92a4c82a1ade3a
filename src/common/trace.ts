/**
 * Attributes a request's time to phases, for the slow log. A request is in exactly one phase at a time,
 * so its phases add up to its duration. Every client request is traced, since any may turn out slow.
 *
 * @see docs/guide/runbook.md, "Why was a request slow?", which defines the phases
 */
import type { Clock } from './clock.js';

/** Peers exchange the numbers, and the admin API reports the names. Add new phases at the end. */
export const Phase = {
  pipeline: 0,
  admission: 1,
  routing: 2,
  forwarding: 3,
  queue: 4,
  locks: 5,
  blockedByLongCommand: 6,
  workerWait: 7,
  diskRead: 8,
  scan: 9,
  execution: 10,
  fsync: 11,
  replication: 12,
  applyLag: 13,
  publish: 14,
  archiveMark: 15,
} as const;
export type Phase = (typeof Phase)[keyof typeof Phase];
export const PHASE_NAMES = Object.keys(Phase);

/** Milliseconds, indexed by `Phase`. */
export type PhaseTimes = readonly number[];

/** Starts with fractions, so that V8 stores doubles and need not convert each copy. */
const NO_TIMES = PHASE_NAMES.map(() => 0.5).fill(0);

/** All times are monotonic milliseconds. Pass `now` where it is at hand, to save reading the clock. */
export class Trace {
  readonly startedAt: number;
  /** Excludes the time since the current phase was entered. */
  readonly times = NO_TIMES.slice();
  /** The shard and node of the last try, or of the longest joined trace. */
  shard: number | undefined;
  servedBy: number | undefined;
  readonly #clock: Pick<Clock, 'monotonic'>;
  #phase: Phase;
  /** `times` covers everything before this time. Infinite once stopped. */
  #accountedUntil = 0;
  #longestJoinMs = 0;

  constructor(clock: Pick<Clock, 'monotonic'>, phase: Phase, now: number = clock.monotonic()) {
    this.#clock = clock;
    this.#phase = phase;
    this.startedAt = now;
    this.#accountedUntil = now;
  }

  /** Ends the current phase, and begins another. */
  enter(phase: Phase, now: number = this.#clock.monotonic()): void {
    if (now > this.#accountedUntil) {
      this.times[this.#phase]! += now - this.#accountedUntil;
      this.#accountedUntil = now;
    }
    this.#phase = phase;
  }

  /** Freezes `times`, although work may continue after a timeout. Idempotent. */
  stop(now: number): void {
    this.enter(this.#phase, now);
    this.#accountedUntil = Infinity;
  }

  /** Starts a trace for work that runs in parallel with other work, or that several requests share. */
  fork(): Trace {
    return new Trace(this.#clock, this.#phase);
  }

  /**
   * Adds a forked trace whose work has just ended. Time that an earlier join has covered counts only
   * once: the rest is divided in the proportions of the child's phases.
   */
  join(child: Trace | undefined): void {
    if (child === undefined) return;
    const now = this.#clock.monotonic();
    child.enter(child.#phase, now);
    this.enter(this.#phase, child.startedAt);
    const uncoveredMs = now - this.#accountedUntil;
    if (uncoveredMs <= 0) return;
    this.attribute(child.times, uncoveredMs / (now - child.startedAt));
    if (uncoveredMs < this.#longestJoinMs) return;
    this.#longestJoinMs = uncoveredMs;
    this.shard = child.shard;
    this.servedBy = child.servedBy;
  }

  /** Moves time from the current phase to phases that were measured elsewhere, such as on a peer. */
  attribute(times: PhaseTimes, scale = 1): void {
    if (this.#accountedUntil === Infinity) return;
    for (let phase = 0; phase < this.times.length; phase++) {
      const ms = (times[phase] ?? 0) * scale;
      this.times[phase]! += ms;
      this.#accountedUntil += ms;
    }
  }
}
