/** Times a store's point reads, and tells waiting for the disk from waiting for the event loop. */
import { LatencyHistogram } from '../../common/metrics.js';

/** Background work has fewer reads pending, and so has a disk that keeps up, most of the time. */
const BACKLOG_READS = 4;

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
  #pendingReads = 0;
  #backlogIdleMs = 0;
  #lastIdleMs = 0;

  constructor(clock = eventLoopClock) {
    this.#clock = clock;
  }

  /** The number of unfinished reads in the thread pool. */
  get pendingReads(): number {
    return this.#pendingReads;
  }

  /**
   * Cumulative milliseconds that the event loop was idle while reads were backlogged. Unlike the
   * latency of those reads, it does not grow when a busy event loop is late to collect them.
   */
  get backlogIdleMs(): number {
    this.#addPendingReads(0);
    return this.#backlogIdleMs;
  }

  /** Returns a timed version of a synchronous read. Calls that throw are not counted. */
  wrapSync<Args extends unknown[], Result>(read: (...args: Args) => Result): typeof read {
    return (...args) => {
      const startedAt = this.#clock.now();
      const result = read(...args);
      this.latency.sync.observe(this.#clock.now() - startedAt);
      return result;
    };
  }

  /** Returns a timed version of a read in the thread pool. */
  wrapPool<Args extends unknown[], Result>(read: (...args: Args) => Promise<Result>): typeof read {
    return async (...args) => {
      const startedAt = this.#clock.now();
      this.#addPendingReads(1);
      try {
        return await read(...args);
      } finally {
        this.#addPendingReads(-1);
        this.latency.pool.observe(this.#clock.now() - startedAt);
      }
    };
  }

  #addPendingReads(count: number): void {
    const idleMs = this.#clock.idleMs();
    if (this.#pendingReads >= BACKLOG_READS) this.#backlogIdleMs += idleMs - this.#lastIdleMs;
    this.#lastIdleMs = idleMs;
    this.#pendingReads += count;
  }
}
