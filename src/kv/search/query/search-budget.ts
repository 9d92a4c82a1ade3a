/** The time and memory of one search in one shard. */

import { GUARANTEED_SEARCH_BYTES, MAX_SEARCH_MEMORY_BYTES } from '../../../api/search.js';
import type { Clock } from '../../../common/clock.js';
import { RkvError } from '../../../common/errors.js';
import type { Steps } from '../../../common/steps.js';
import type { MemoryBudget } from '../../../memory/budget.js';

const TOO_LARGE = new RkvError(
  'LIMIT',
  `the query needs more than ${MAX_SEARCH_MEMORY_BYTES} bytes in one shard; narrow the query, lower LIMIT, or ask for fewer fields or groups`,
);

/** A search's place in the `SearchScheduler`. */
export interface Turns {
  /** Whether the search may take a step now. Throws if it must end or start over. */
  mayRun(): boolean;
  /** Resolves in a later event-loop iteration, when `mayRun` is worth asking again. */
  next(): Promise<void>;
  /** Reports the duration of a step. */
  charge(ms: number): void;
  shorten(deadline: number, error: RkvError): void;
  markBroad(): void;
}

/** Its methods throw once the search must stop. The search must then free what it holds, and rethrow. */
export class SearchBudget {
  readonly #clock: Clock;
  readonly #memory: MemoryBudget;
  readonly #turns: Turns;
  #bytes = 0;

  constructor(clock: Clock, memory: MemoryBudget, turns: Turns) {
    this.#clock = clock;
    this.#memory = memory;
    this.#turns = turns;
  }

  /** Runs the steps in the search's turns. Time outside of this method is neither counted nor paced. */
  async run<T>(steps: Steps<T>): Promise<T> {
    for (;;) {
      while (!this.#turns.mayRun()) await this.#turns.next();
      const startedAt = this.#clock.monotonic();
      const step = steps.next();
      this.#turns.charge(this.#clock.monotonic() - startedAt);
      if (step.done) return step.value;
    }
  }

  markBroad(): void {
    this.#turns.markBroad();
  }

  /** Ends the search with `error` after `ms`, unless its deadline is earlier. */
  shorten(ms: number, error: RkvError): void {
    this.#turns.shorten(this.#clock.monotonic() + ms, error);
  }

  /** Waits for the search's next turn. Call it between pieces of work that cannot be steps. */
  async checkpoint(): Promise<void> {
    this.#turns.mayRun();
    do await this.#turns.next();
    while (!this.#turns.mayRun());
  }

  /** Frees memory if `bytes` is negative. */
  charge(bytes: number): void {
    if (bytes <= 0 || this.#bytes + bytes <= GUARANTEED_SEARCH_BYTES)
      this.#memory.charge('searches', bytes);
    else if (this.#bytes + bytes > MAX_SEARCH_MEMORY_BYTES) throw TOO_LARGE;
    else if (!this.#memory.tryReserve('searches', bytes))
      throw this.#memory.refusal('the query', bytes);
    this.#bytes += bytes;
  }

  releaseMemory(): void {
    this.charge(-this.#bytes);
  }
}
