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
const TURN_MS = 5;

export class Turns {
  readonly #clock: Clock;
  readonly #atTurnEnd: (run: () => void) => void;
  readonly #onEnd = (): void => this.#onTurnEnd();
  #line: (() => void)[] = [];
  #since = 0;
  #spentMs = 0;
  #counting = false;

  constructor(clock: Clock, atTurnEnd: (run: () => void) => void) {
    this.#clock = clock;
    this.#atTurnEnd = atTurnEnd;
  }

  get full(): boolean {
    return this.#spentMs >= TURN_MS || this.#line.length > 0;
  }

  /** Starts a measurement. Time before `now` is not charged. */
  begin(now: number): void {
    this.#since = now;
  }

  /** Charges the time since the last measurement to the current slice. */
  charge(now: number): void {
    this.#spentMs += now - this.#since;
    this.#since = now;
    this.#count();
  }

  /** Runs the task now if the slice allows it; otherwise queues it. */
  run(one: () => void): void {
    if (this.full) {
      this.#line.push(one);
      this.#count();
    } else one();
  }

  /** Like `run`, but measures and charges the task itself. */
  share<T>(work: () => T): Promise<T> {
    return new Promise((resolve, reject) => {
      this.run(() => {
        this.begin(this.#clock.monotonic());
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
  next(): Promise<void> {
    return new Promise((resolve) => {
      this.#line.push(() => {
        this.#spentMs = TURN_MS;
        this.#count();
        resolve();
      });
      this.#count();
    });
  }

  #count(): void {
    if (this.#counting) return;
    this.#counting = true;
    this.#atTurnEnd(this.#onEnd);
  }

  #onTurnEnd(): void {
    this.#counting = false;
    this.#spentMs = 0;
    const line = this.#line;
    let served = 0;
    // Tasks may enqueue more tasks, which can still run in this slice.
    while (served < line.length && this.#spentMs < TURN_MS) {
      this.begin(this.#clock.monotonic());
      line[served++]?.();
    }
    this.#line = line.slice(served);
    if (this.#line.length > 0) this.#count();
  }
}
