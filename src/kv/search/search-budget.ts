/** Shares a node's time and memory among its running searches. */

import { MAX_SEARCH_MEMORY_BYTES } from '../../api/search.js';
import type { Clock } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import { Semaphore } from '../../common/semaphore.js';
import { SLICE_MS, Slicer, type Steps } from '../../common/steps.js';
import type { MonoMs } from '../../common/time.js';
import type { MemoryBudget } from '../../memory/budget.js';

/**
 * Each running search holds a view of the store and a page of rows. The limit is high, because a cheap
 * search should not queue behind broad ones. It gets its first time slice at once.
 */
const MAX_RUNNING = 64;
const MAX_RUNNING_PER_USER = 48;
const MAX_WAITING = 1024;
/** How many of the searches that have used up a time slice get another in one event-loop iteration. */
const TURNS_PER_ITERATION = 2;

const TIMED_OUT = new RkvError(
  'TIMEOUT',
  'the query did not finish in time; make it more selective, or give it a longer TIMEOUT',
);
const TOO_MANY = new RkvError(
  'OVERLOADED',
  'too many searches are queued on this node; retry later',
);
const TOO_LARGE = new RkvError(
  'LIMIT',
  `the query needs more than ${MAX_SEARCH_MEMORY_BYTES} bytes in one shard; lower LIMIT, or use RETURN`,
);

export class SearchScheduler {
  readonly #clock: Clock;
  readonly #memory: MemoryBudget;
  readonly #running: Semaphore;
  /** The users that have a search running or waiting. */
  readonly #users = new Map<string, { readonly running: Semaphore; count: number }>();
  /** The searches that wait for their next time slice, in order. */
  readonly #paused: (() => void)[] = [];

  constructor(clock: Clock, memory: MemoryBudget) {
    this.#clock = clock;
    this.#memory = memory;
    this.#running = this.#semaphore(MAX_RUNNING);
  }

  /**
   * Runs a search once the node has room for it.
   *
   * @throws {RkvError} `OVERLOADED` if too many are waiting, or `TIMEOUT`.
   */
  async run<T>(
    user: string,
    deadline: MonoMs,
    search: (budget: SearchBudget) => Promise<T>,
  ): Promise<T> {
    const own = this.#users.get(user) ?? {
      running: this.#semaphore(MAX_RUNNING_PER_USER),
      count: 0,
    };
    this.#users.set(user, own);
    own.count++;
    const held: Semaphore[] = [];
    const budget = new SearchBudget(this.#clock, this.#memory, deadline, this.#nextTurn);
    try {
      for (const semaphore of [own.running, this.#running]) {
        await acquire(semaphore, deadline);
        held.push(semaphore);
      }
      return await search(budget);
    } finally {
      budget.releaseMemory();
      for (const semaphore of held) semaphore.release();
      if (--own.count === 0) this.#users.delete(user);
    }
  }

  #semaphore(permits: number): Semaphore {
    return new Semaphore(() => this.#clock.monotonic(), { permits, maxWaiters: MAX_WAITING });
  }

  readonly #nextTurn = (): Promise<void> =>
    new Promise((resume) => {
      if (this.#paused.push(resume) === 1) this.#clock.defer(this.#resumeSome);
    });

  readonly #resumeSome = (): void => {
    for (const resume of this.#paused.splice(0, TURNS_PER_ITERATION)) resume();
    if (this.#paused.length > 0) this.#clock.defer(this.#resumeSome);
  };
}

const acquire = (semaphore: Semaphore, deadline: MonoMs): Promise<void> =>
  new Promise((onAcquired, reject) => {
    const onRejected = (): void => reject(TIMED_OUT);
    if (!semaphore.acquire({ deadline, onAcquired, onRejected })) reject(TOO_MANY);
  });

/** The time and memory of one search in one shard. Its methods throw an `RkvError` once either is used up. */
export class SearchBudget {
  readonly #clock: Clock;
  readonly #memory: MemoryBudget;
  #deadline: number;
  #timeoutError = TIMED_OUT;
  readonly #slicer: Slicer;
  readonly #nextTurn: () => Promise<void>;
  #bytes = 0;

  constructor(clock: Clock, memory: MemoryBudget, deadline: MonoMs, nextTurn: () => Promise<void>) {
    this.#clock = clock;
    this.#memory = memory;
    this.#deadline = deadline;
    this.#slicer = new Slicer(clock, SLICE_MS.search, () => this.checkpoint());
    this.#nextTurn = nextTurn;
  }

  run<T>(steps: Steps<T>): Promise<T> {
    this.#checkTime();
    return this.#slicer.run(steps);
  }

  /** Ends the search with `error` after `ms`, unless its deadline is earlier. */
  shorten(ms: number, error: RkvError): void {
    const deadline = this.#clock.monotonic() + ms;
    if (deadline < this.#deadline) [this.#deadline, this.#timeoutError] = [deadline, error];
  }

  /** Lets other searches have their turn. Call it after a read whose result needs no steps. */
  async checkpoint(): Promise<void> {
    await this.#nextTurn();
    this.#checkTime();
  }

  /** Frees memory if `bytes` is negative. */
  charge(bytes: number): void {
    if (bytes <= 0) this.#memory.charge('searches', bytes);
    else if (this.#bytes + bytes > MAX_SEARCH_MEMORY_BYTES) throw TOO_LARGE;
    else if (!this.#memory.tryReserve('searches', bytes))
      throw this.#memory.refusal('the query', bytes);
    this.#bytes += bytes;
  }

  releaseMemory(): void {
    this.charge(-this.#bytes);
  }

  #checkTime(): void {
    if (this.#clock.monotonic() >= this.#deadline) throw this.#timeoutError;
  }
}
