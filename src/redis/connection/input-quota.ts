/**
 * Counts the input that all connections have processed in this event-loop iteration. Up to the
 * quota, commands start without a clock read. Beyond it, connections take turns in the scheduler.
 * The unit is `RequestParser.work`: about one argument.
 */

/** About 3,000 `SET`s, so that ordinary pipelining never waits. */
const WORK_PER_ITERATION = 16 * 1024;
/** What a connection parses in one task of the scheduler, once the quota is used up. */
export const WORK_PER_TASK = 256;

export class InputQuota {
  remaining = WORK_PER_ITERATION;
  readonly #atIterationEnd: (run: () => void) => void;
  readonly #refill = (): void => {
    this.remaining = WORK_PER_ITERATION;
  };

  constructor(atIterationEnd: (run: () => void) => void) {
    this.#atIterationEnd = atIterationEnd;
  }

  spend(work: number): void {
    if (work > 0 && this.remaining === WORK_PER_ITERATION) this.#atIterationEnd(this.#refill);
    this.remaining -= work;
  }
}
