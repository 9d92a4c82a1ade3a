/** The pool of worker threads that run a node's long commands. */

import type { Clock, Timer } from '../../../common/clock.js';
import type { MemoryBudget } from '../../../memory/budget.js';
import { type CommandWorker, MIN_WORKER_BYTES } from './protocol.js';

/** An idle worker ends after this long, which frees its memory. */
const IDLE_MS = 10_000;
/**
 * The last worker stays this long while it takes at most `WARM_SHARE` of the free memory. A new one
 * spends seconds of CPU on compiling the handlers again.
 */
const WARM_IDLE_MS = 10 * 60_000;
const WARM_SHARE = 1 / 8;
/** Workers leave this share of the budget free, so that short requests are still served. */
const SPARED_SHARE = 1 / 16;
/** A worker allocates a few megabytes in this time. */
const POLL_INTERVAL_MS = 10;
/**
 * A reservation that grows by this much at once is usually for large buffers. glibc maps those
 * separately, in addition to the small ones that earlier commands have freed, which are still resident.
 * Those can take hundreds of megabytes, so the heap is trimmed first.
 */
const TRIM_HEAP_GROWTH_BYTES = 128 * 1024 * 1024;

/**
 * A node's worker threads, and their reservations in its memory budget. A thread is charged from its
 * start until it has exited.
 *
 * @see docs/internals/long-commands.md#memory
 */
export class WorkerPool {
  /** The most that one worker can reserve. */
  readonly maxBytes: number;
  /** The bytes that each thread has reserved, whether it is busy, idle or exiting. */
  readonly reserved = new Map<CommandWorker, number>();
  /** Most recently used last. */
  readonly #idle = new Map<CommandWorker, Timer>();
  readonly #exits = new Set<Promise<void>>();
  readonly #clock: Clock;
  readonly #memory: MemoryBudget;
  readonly #start: (memoryBytes: number) => CommandWorker;
  readonly #onExit: () => void;
  #pollTimer: Timer | null = null;

  constructor(
    clock: Clock,
    memory: MemoryBudget,
    start: (memoryBytes: number) => CommandWorker,
    onExit: () => void,
  ) {
    this.#clock = clock;
    this.#memory = memory;
    this.#start = start;
    this.#onExit = onExit;
    this.maxBytes = Math.floor((1 - SPARED_SHARE) * memory.sharedBytes);
    memory.onRefresh(() => {
      if (this.freeBytes < MIN_WORKER_BYTES / 2) void this.endIdle();
    });
  }

  get freeBytes(): number {
    return this.#memory.freeBytes - (this.#memory.sharedBytes - this.maxBytes);
  }

  /** Returns an idle or new worker that has `bytes` reserved, or null if they are not free. */
  take(bytes: number): CommandWorker | null {
    const idle = [...this.#idle.keys()].findLast(({ isUsable }) => isUsable);
    const idleBytes = (idle && this.reserved.get(idle)) ?? 0;
    if (bytes - idleBytes > this.freeBytes) return null;
    const worker = idle ?? this.#start(this.maxBytes);
    this.#removeFromIdle(worker);
    this.#resize(worker, Math.max(bytes, idleBytes));
    if (this.#pollTimer === null) this.#pollResidentMemory();
    return worker;
  }

  /** Raises a worker's reservation to `bytes` if they are free. */
  tryReserve(worker: CommandWorker, bytes: number): boolean {
    const growth = bytes - (this.reserved.get(worker) ?? -Infinity);
    if (growth <= 0) return true;
    if (growth > this.freeBytes) return false;
    this.#resize(worker, bytes);
    return true;
  }

  /**
   * Keeps a worker for the next command, unless the last one has left much memory behind. Then it
   * resolves once that memory is free.
   */
  async putIdle(worker: CommandWorker): Promise<void> {
    if (!worker.isUsable) return void this.#end(worker);
    if (worker.usedBytes > MIN_WORKER_BYTES + this.maxBytes / 8) return this.#end(worker);
    this.#resize(worker, worker.usedBytes);
    this.#scheduleEnd(worker, IDLE_MS);
  }

  /** Resolves once the workers that have no command now have exited. */
  async endIdle(): Promise<void> {
    for (const worker of this.#idle.keys()) void this.#end(worker);
    await Promise.all(this.#exits);
  }

  /**
   * Terminates the largest worker while the process is over its limit. A handler can allocate much
   * between two of its own checks, for example by mapping a million elements.
   */
  #pollResidentMemory(): void {
    const { residentBytes, limitBytes } = this.#memory;
    this.#pollTimer = null;
    if (residentBytes === null || this.reserved.size === this.#idle.size) return;
    this.#pollTimer = this.#clock.after(POLL_INTERVAL_MS, () => {
      // Collecting the main thread's garbage, or the exit of another worker, may be enough.
      if (residentBytes() > limitBytes) this.#memory.refresh();
      const largestFirst = [...this.reserved].sort(([, a], [, b]) => b - a).map(([each]) => each);
      if (residentBytes() > limitBytes && largestFirst.every(({ isUsable }) => isUsable))
        void largestFirst[0]?.terminate();
      this.#pollResidentMemory();
    });
  }

  /** @param idleMs - How long the worker will have been idle when the timer fires. */
  #scheduleEnd(worker: CommandWorker, idleMs: number): void {
    const timer = this.#clock.after(IDLE_MS, () => {
      const isAffordable = worker.usedBytes <= WARM_SHARE * this.freeBytes;
      if (isAffordable && this.#idle.size === 1 && idleMs < WARM_IDLE_MS)
        this.#scheduleEnd(worker, idleMs + IDLE_MS);
      else void this.#end(worker);
    });
    this.#idle.set(worker, timer);
  }

  #removeFromIdle(worker: CommandWorker): void {
    this.#idle.get(worker)?.cancel();
    this.#idle.delete(worker);
  }

  #end(worker: CommandWorker): Promise<void> {
    this.#removeFromIdle(worker);
    const exit = worker.terminate().then(() => {
      this.#resize(worker, 0);
      this.reserved.delete(worker);
      this.#exits.delete(exit);
      this.#onExit();
    });
    this.#exits.add(exit);
    return exit;
  }

  #resize(worker: CommandWorker, bytes: number): void {
    const growth = bytes - (this.reserved.get(worker) ?? 0);
    if (growth >= TRIM_HEAP_GROWTH_BYTES) this.#memory.trimHeap?.();
    this.reserved.set(worker, bytes);
    this.#memory.charge('longCommands', growth);
  }
}
