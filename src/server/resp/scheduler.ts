/**
 * Shares event-loop time among locally handled commands (COMMAND, INFO, PING, errors). Without it,
 * one pipelined chunk could block the node for seconds.
 *
 * All connections share one time slice per iteration. Once it is used up, they queue and run one
 * command each, round-robin. Data commands are exempt because the in-flight limits bound them.
 *
 * To save clock reads, callers pass in timestamps that they already have.
 */
import type { Clock } from '../../common/clock.js';

/** Much longer slices would delay Raft heartbeats. */
const TIME_SLICE_MS = 5;

export class LocalScheduler {
  readonly #clock: Clock;
  readonly #atIterationEnd: (run: () => void) => void;
  readonly #onEnd = (): void => this.#onIterationEnd();
  #queue: (() => void)[] = [];
  #timingStart = 0;
  #spentMs = 0;
  #resetScheduled = false;

  constructor(clock: Clock, atIterationEnd: (run: () => void) => void) {
    this.#clock = clock;
    this.#atIterationEnd = atIterationEnd;
  }

  get mustWait(): boolean {
    return this.#spentMs >= TIME_SLICE_MS || this.#queue.length > 0;
  }

  /** Starts a measurement. Time before `now` is not charged. */
  startTiming(now: number): void {
    this.#timingStart = now;
  }

  /** Charges the time since the last measurement to the current slice. */
  charge(now: number): void {
    this.#spentMs += now - this.#timingStart;
    this.#timingStart = now;
    this.#scheduleReset();
  }

  /** Runs the task now if the slice allows it; otherwise queues it. */
  run(task: () => void): void {
    if (this.mustWait) {
      this.#queue.push(task);
      this.#scheduleReset();
    } else task();
  }

  /** Like `run`, but measures and charges the task itself. */
  runTimed<T>(work: () => T): Promise<T> {
    return new Promise((resolve, reject) => {
      this.run(() => {
        this.startTiming(this.#clock.monotonic());
        try {
          resolve(work());
        } catch (thrown) {
          reject(thrown);
        }
        this.charge(this.#clock.monotonic());
      });
    });
  }

  /** Resolves in a later iteration, reserving its whole slice for the caller. */
  nextSlice(): Promise<void> {
    return new Promise((resolve) => {
      this.#queue.push(() => {
        this.#spentMs = TIME_SLICE_MS;
        this.#scheduleReset();
        resolve();
      });
      this.#scheduleReset();
    });
  }

  #scheduleReset(): void {
    if (this.#resetScheduled) return;
    this.#resetScheduled = true;
    this.#atIterationEnd(this.#onEnd);
  }

  #onIterationEnd(): void {
    this.#resetScheduled = false;
    this.#spentMs = 0;
    const queue = this.#queue;
    let served = 0;
    // Tasks may enqueue more tasks, which can still run in this slice.
    while (served < queue.length && this.#spentMs < TIME_SLICE_MS) {
      this.startTiming(this.#clock.monotonic());
      queue[served++]?.();
    }
    this.#queue = queue.slice(served);
    if (this.#queue.length > 0) this.#scheduleReset();
  }
}
