/**
 * Shares a node's time and memory among its running searches. A query is one search for each shard.
 *
 * Each running search holds a view of the store and a page of rows, so their number is limited. With a
 * single limit, a few broad queries would keep all others waiting: on eight shards, six of them take
 * 48 permits. So long searches may hold only some of the permits:
 *
 * 1. Every search starts as a short one, because its cost is not known in advance.
 * 2. Once it has used its first time slices, it also needs a `long` permit.
 * 3. If none is free, it closes its view, returns its `running` permit, and queues for a `long` one.
 *    It then starts over, which repeats only those first time slices.
 */

import { MAX_SEARCH_MEMORY_BYTES } from '../../../api/search.js';
import type { Clock } from '../../../common/clock.js';
import { RkvError } from '../../../common/errors.js';
import { Semaphore } from '../../../common/semaphore.js';
import { SLICE_MS, Slicer, type Steps } from '../../../common/steps.js';
import type { MonoMs } from '../../../common/time.js';
import type { MemoryBudget } from '../../../memory/budget.js';

const NODE_PERMITS = { running: 64, long: 48 };
const USER_PERMITS = { running: 48, long: 32 };
/** How many time slices a search may use before it counts as long. */
const SHORT_SLICES = 3;
const MAX_WAITING = 1024;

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

/** Unwinds a search that has turned out to be long while no `long` permit is free. */
const MUST_QUEUE = new Error('the search must wait for other long searches');

type Permits = Record<keyof typeof NODE_PERMITS, Semaphore>;

export class SearchScheduler {
  readonly #clock: Clock;
  readonly #memory: MemoryBudget;
  readonly #permits: Permits;
  /** The users that have a search running or waiting. */
  readonly #users = new Map<string, { readonly permits: Permits; count: number }>();
  /**
   * The searches that wait for their next time slice, in order. One of each queue continues in each
   * event-loop iteration. A cheap search can lose a slice to a garbage collection, and must then not
   * wait for the turns of all long ones.
   */
  readonly #paused = { short: [] as (() => void)[], long: [] as (() => void)[] };

  constructor(clock: Clock, memory: MemoryBudget) {
    this.#clock = clock;
    this.#memory = memory;
    this.#permits = this.#newPermits(NODE_PERMITS);
  }

  /**
   * Runs a search once the node has room for it.
   *
   * @param search - May be called a second time, after the budget has made the first call throw.
   * @throws {RkvError} `OVERLOADED` if too many are waiting, or `TIMEOUT`.
   */
  async run<T>(
    user: string,
    deadline: MonoMs,
    search: (budget: SearchBudget) => Promise<T>,
  ): Promise<T> {
    const own = this.#users.get(user) ?? { permits: this.#newPermits(USER_PERMITS), count: 0 };
    this.#users.set(user, own);
    own.count++;
    try {
      return await this.#attempt(own.permits, 'short', deadline, search);
    } catch (error) {
      if (error !== MUST_QUEUE) throw error;
      return await this.#attempt(own.permits, 'long', deadline, search);
    } finally {
      if (--own.count === 0) this.#users.delete(user);
    }
  }

  async #attempt<T>(
    own: Permits,
    startAs: 'short' | 'long',
    deadline: MonoMs,
    search: (budget: SearchBudget) => Promise<T>,
  ): Promise<T> {
    const long = [own.long, this.#permits.long];
    const running = [own.running, this.#permits.running];
    const held: Semaphore[] = [];
    let usedSlices = 0;
    const nextTurn = async (): Promise<void> => {
      if (startAs === 'short' && ++usedSlices === SHORT_SLICES) {
        for (const semaphore of long) {
          if (!semaphore.tryAcquire()) throw MUST_QUEUE;
          held.push(semaphore);
        }
      }
      await this.#nextTurn(startAs === 'short' && usedSlices < SHORT_SLICES ? 'short' : 'long');
    };
    const budget = new SearchBudget(this.#clock, this.#memory, deadline, nextTurn);
    try {
      for (const semaphore of startAs === 'long' ? [...long, ...running] : running) {
        if (!semaphore.tryAcquire()) await this.#waitForPermit(semaphore, deadline);
        held.push(semaphore);
      }
      return await search(budget);
    } finally {
      budget.releaseMemory();
      for (const semaphore of held) semaphore.release();
    }
  }

  /** A semaphore checks deadlines only when a permit is released, which can be a minute away. */
  #waitForPermit(semaphore: Semaphore, deadline: MonoMs): Promise<void> {
    return new Promise((resolve, reject) => {
      let hasFailed = false;
      const fail = (error: RkvError): void => {
        hasFailed = true;
        timer?.cancel();
        reject(error);
      };
      const waitMs = Math.max(0, deadline - this.#clock.monotonic());
      const timer = waitMs === Infinity ? null : this.#clock.after(waitMs, () => fail(TIMED_OUT));
      const onAcquired = (): void => {
        timer?.cancel();
        if (hasFailed) semaphore.release();
        else resolve();
      };
      if (!semaphore.acquire({ deadline, onAcquired, onRejected: () => fail(TIMED_OUT) }))
        fail(TOO_MANY);
    });
  }

  #newPermits({ running, long }: typeof NODE_PERMITS): Permits {
    const semaphore = (permits: number) =>
      new Semaphore(() => this.#clock.monotonic(), { permits, maxWaiters: MAX_WAITING });
    return { running: semaphore(running), long: semaphore(long) };
  }

  get #pausedCount(): number {
    return this.#paused.short.length + this.#paused.long.length;
  }

  #nextTurn(queue: 'short' | 'long'): Promise<void> {
    return new Promise((resume) => {
      this.#paused[queue].push(resume);
      if (this.#pausedCount === 1) this.#clock.defer(this.#resumeSome);
    });
  }

  readonly #resumeSome = (): void => {
    this.#paused.short.shift()?.();
    this.#paused.long.shift()?.();
    if (this.#pausedCount > 0) this.#clock.defer(this.#resumeSome);
  };
}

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
