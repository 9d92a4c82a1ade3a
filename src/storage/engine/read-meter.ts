/** Times a store's point reads, and tells waiting for the disk from waiting for the event loop. */
import { LatencyHistogram } from '../../common/metrics.js';

/** Background work has fewer reads pending, and so has a disk that keeps up, most of the time. */
const BACKLOG_READS = 4;
/** Cloud volumes count a long transfer as several operations, and also limit throughput. */
const BYTES_PER_OPERATION = 64 * 1024;

type GetMany = (keys: readonly Uint8Array[]) => Promise<readonly (Uint8Array | undefined)[]>;

/** The longest reads of a period, in milliseconds. */
export interface LongestReads {
  syncMs: number;
  poolMs: number;
}

/** Both times are cumulative milliseconds. */
interface EventLoopClock {
  now(): number;
  idleMs(): number;
}

const { nodeTiming } = performance;
const eventLoopClock: EventLoopClock = {
  now: performance.now.bind(performance),
  idleMs: () => nodeTiming.idleTime,
};

export class ReadMeter {
  /** Reads on the event loop, and reads in the thread pool including their wait for a slot. */
  readonly latency = { sync: new LatencyHistogram(), pool: new LatencyHistogram() };
  readonly #clock: EventLoopClock;
  /** The unfinished reads in the thread pool, oldest first. */
  readonly #pending = new Set<{ readonly startedAt: number }>();
  #longest: LongestReads = { syncMs: 0, poolMs: 0 };
  #operations = 0;
  #backlogIdleMs = 0;
  #lastIdleMs = 0;

  constructor(clock = eventLoopClock) {
    this.#clock = clock;
  }

  /** The number of unfinished reads in the thread pool. */
  get pendingReads(): number {
    return this.#pending.size;
  }

  /** Estimates how many disk operations all reads in the thread pool have needed so far. */
  get operations(): number {
    return this.#operations;
  }

  /** Returns the longest reads since the previous call, including those that are unfinished. */
  takeLongest(): LongestReads {
    const { syncMs, poolMs } = this.#longest;
    this.#longest = { syncMs: 0, poolMs: 0 };
    const [oldest] = this.#pending;
    return { syncMs, poolMs: Math.max(poolMs, oldest ? this.#clock.now() - oldest.startedAt : 0) };
  }

  /**
   * Cumulative milliseconds that the event loop was idle while reads were backlogged. Unlike the
   * latency of those reads, it does not grow when a busy event loop is late to collect them.
   */
  get backlogIdleMs(): number {
    this.#updateBacklogIdle();
    return this.#backlogIdleMs;
  }

  /** Returns a timed version of a synchronous read. Calls that throw are not counted. */
  wrapSync<Args extends unknown[], Result>(read: (...args: Args) => Result): typeof read {
    return (...args) => {
      const startedAt = this.#clock.now();
      const result = read(...args);
      const elapsedMs = this.#clock.now() - startedAt;
      this.latency.sync.observe(elapsedMs);
      this.#longest.syncMs = Math.max(this.#longest.syncMs, elapsedMs);
      return result;
    };
  }

  /** Returns a timed version of a read in the thread pool. */
  wrapPool(getMany: GetMany): GetMany {
    return async (keys) => {
      const read = { startedAt: this.#clock.now() };
      this.#updateBacklogIdle();
      this.#pending.add(read);
      try {
        const values = await getMany(keys);
        // The Bloom filters answer for a missing key.
        for (const value of values)
          this.#operations += Math.ceil((value?.length ?? 0) / BYTES_PER_OPERATION);
        return values;
      } finally {
        this.#updateBacklogIdle();
        this.#pending.delete(read);
        const elapsedMs = this.#clock.now() - read.startedAt;
        this.latency.pool.observe(elapsedMs);
        this.#longest.poolMs = Math.max(this.#longest.poolMs, elapsedMs);
      }
    };
  }

  /** Must precede each change of `#pending`. */
  #updateBacklogIdle(): void {
    const idleMs = this.#clock.idleMs();
    if (this.#pending.size >= BACKLOG_READS) this.#backlogIdleMs += idleMs - this.#lastIdleMs;
    this.#lastIdleMs = idleMs;
  }
}
