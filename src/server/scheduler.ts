/**
 * Shares event-loop time among costly client requests, so that they cannot delay Raft heartbeats.
 * A node has one scheduler for all of its APIs and connections.
 *
 * There is one time slice per event-loop iteration. Once it is used up, tasks queue and run one
 * step each, round-robin. A step is never interrupted, so the caller must bound its cost. Only the
 * step is charged, not the code that awaits its result.
 *
 * - One costly step: `await scheduler.runTimed(() => parse(body))`.
 * - A long loop: `await scheduler.runSteps(generator)`, with a `yield` every millisecond or so.
 *   common/steps.ts has helpers for writing one.
 * - Work that is known to be small should bypass the scheduler, and so never waits for a slice.
 *
 * `startTiming`, `charge` and `run` are for hot paths that already have a timestamp.
 */

import type { Clock } from '../common/clock.js';
import { SLICE_MS } from '../common/steps.js';

export class RequestScheduler {
  readonly #clock: Clock;
  readonly #onEnd = (): void => this.#onIterationEnd();
  #queue: (() => void)[] = [];
  #timingStart = 0;
  #spentMs = 0;
  #resetScheduled = false;
  /** The position of the task whose wait is being measured, and the start of that wait. */
  #probe = { position: 0, since: 0 };
  /** How long a recent task waited in the queue, in milliseconds. Zero once the queue has emptied. */
  delayMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get mustWait(): boolean {
    return this.#spentMs >= SLICE_MS.requests || this.#queue.length > 0;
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
    if (this.mustWait) this.enqueue(task);
    else task();
  }

  /** Runs the task after those already queued, never at once. The task must charge its time. */
  enqueue(task: () => void): void {
    this.#queue.push(task);
    this.#scheduleReset();
  }

  /** Runs `work` as soon as the slice allows it, and charges it. Rejects with what it throws. */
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

  /**
   * Runs a generator to its end. The code between two `yield`s is one step.
   *
   * @returns The generator's return value. Rejects with what it throws.
   */
  async runSteps<T>(steps: Iterator<unknown, T, undefined>): Promise<T> {
    for (;;) {
      const step = await this.runTimed(() => steps.next());
      if (step.done) return step.value;
    }
  }

  /** Resolves when the slice allows it, and charges an estimate for the code that awaits it. */
  admit(costMs: number): Promise<void> {
    return new Promise((resolve) => {
      this.run(() => {
        this.#spentMs += costMs;
        this.#scheduleReset();
        resolve();
      });
    });
  }

  /** Resolves in a later iteration, reserving its whole slice for the caller. */
  nextSlice(): Promise<void> {
    return new Promise((resolve) => {
      this.enqueue(() => {
        this.#spentMs = SLICE_MS.requests;
        this.#scheduleReset();
        resolve();
      });
    });
  }

  #scheduleReset(): void {
    if (this.#resetScheduled) return;
    this.#resetScheduled = true;
    this.#clock.defer(this.#onEnd);
  }

  #onIterationEnd(): void {
    this.#resetScheduled = false;
    this.#spentMs = 0;
    const queue = this.#queue;
    let served = 0;
    // Tasks may enqueue more tasks, which can still run in this slice.
    while (served < queue.length && this.#spentMs < SLICE_MS.requests) {
      this.startTiming(this.#clock.monotonic());
      queue[served++]?.();
    }
    this.#queue = queue.slice(served);
    if (this.#queue.length > 0) this.#scheduleReset();
    this.#measureDelay(served);
  }

  #measureDelay(served: number): void {
    const { position, since } = this.#probe;
    const { length } = this.#queue;
    if (position > served) this.#probe.position -= served;
    else {
      this.delayMs = position > 0 && length > 0 ? this.#timingStart - since : 0;
      this.#probe = { position: length, since: this.#timingStart };
    }
  }
}
