/**
 * Keeps garbage within a node's memory budget, like Go's `GOMEMLIMIT`. V8 sizes its heap in proportion
 * to the live objects, however little memory is left, and so would collect too late.
 *
 * The process is expected to hold its reserve, the components' charges and the caches. Resident memory
 * beyond that is the excess: garbage, or live data that no component has charged. Three rules apply:
 *
 * 1. When the process nears the expected size, an incremental collection starts.
 * 2. When it nears its memory limit, a blocking collection runs. The excess that survives is not garbage,
 *    so it is charged to the budget as `other`, which leaves less for caches and requests.
 * 3. V8's heap can fill up while the process has memory left. If a full collection leaves more than
 *    `MAX_HEAP_BYTES`, `other` is raised until the budget is overdrawn by the difference.
 *
 * @see docs/internals/connections.md#the-memory-budget
 */

import { existsSync, openSync, readSync } from 'node:fs';
import { constants, type PerformanceEntry, PerformanceObserver } from 'node:perf_hooks';
import { getHeapSpaceStatistics, getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { MAX_HEAP_BYTES, type MemoryBudget } from './budget.js';

const MIB = 1024 * 1024;
/** A buffer this large makes V8 start a collection: twice its `kExternalAllocationSoftLimit`. */
const GC_TRIGGER_BYTES = 128 * MIB;
const STATUS_PATH = '/proc/self/status';
const SAMPLE_INTERVAL_MS = 250;
/** Reading large values leaves up to a megabyte of garbage per millisecond. */
const MAX_GROWTH_BYTES_PER_MS = MIB;
/** Collections start this far below a limit, because memory keeps growing while they run. */
const HEADROOM_BYTES = 32 * MIB;
/**
 * Growth of the old generation required between two incremental collections. Without it, they would
 * run back to back while the live objects alone exceed the budget.
 */
const MIN_HEAP_GROWTH_FACTOR = 1.25;
/** Growth of resident memory required between two blocking collections near the limit. */
const MIN_RESIDENT_GROWTH_BYTES = 16 * MIB;
/** While the heap is full, only a collection can show that evictions have made room. */
const FULL_HEAP_RECHECK_MS = 500;

/**
 * Starts a full collection which, unlike `gc()`, is incremental.
 *
 * Measured peak memory with and without it: 177 and 198 MiB for a scan of 300 MB, which takes 58% more
 * CPU with it; 135 and 143 MiB while deleting 1.5 million keys; 166 and 174 MiB under writes. `gc()`
 * saves as much, but its longest pause is 38 ms instead of 21 ms, and grows with the heap.
 */
export function requestCollection(): void {
  // V8 counts the buffer as external memory. Its pages are never touched, so none becomes resident.
  void new ArrayBuffer(GC_TRIGGER_BYTES);
}

/**
 * Returns a function that is given samples of the memory that is left and of the old generation, in
 * bytes, and says whether to collect now.
 */
export function createCollectionPolicy(): (leftBytes: number, oldBytes: number) => boolean {
  // The smallest old generation since the last request, which estimates the live objects.
  let liveBytes = Infinity;
  return (leftBytes, oldBytes) => {
    liveBytes = Math.min(liveBytes, oldBytes);
    if (leftBytes > HEADROOM_BYTES || oldBytes < MIN_HEAP_GROWTH_FACTOR * liveBytes) return false;
    liveBytes = oldBytes;
    return true;
  };
}

/**
 * Applies this module's rules for the life of the process.
 *
 * @param cacheBytes - Returns the memory that caches may currently borrow from the budget.
 * @returns A function that reads the resident bytes without mapped files, or 0 if they are unknown.
 */
export function monitorMemory(budget: MemoryBudget, cacheBytes: () => number): () => number {
  const monitor = new MemoryMonitor(budget, cacheBytes);
  monitor.start();
  return monitor.readResidentBytes;
}

class MemoryMonitor {
  readonly readResidentBytes = existsSync(STATUS_PATH) ? openMemoryStatus() : estimateResidentBytes;
  readonly #budget: MemoryBudget;
  readonly #cacheBytes: () => number;
  readonly #collectBlocking = exposeGc();
  readonly #shouldCollect = createCollectionPolicy();
  /** The last measurement. The excess is negative while the process is below its expected size. */
  readonly #latest = { residentBytes: 0, excessBytes: 0 };
  /** The minimums since the last blocking collection, which estimate what has survived it. */
  readonly #lowest = { residentBytes: 0, excessBytes: 0 };
  #blockingCollectionAt = 0;
  #fullCollectionAt = 0;
  /** The charge that rule 2 asks for. */
  #excessChargeBytes = 0;
  /** The charge that rule 3 asks for. 0 unless the heap is full. */
  #heapChargeBytes = 0;
  /** The budget's current charge for `other`: the larger of the two, as of its last refresh. */
  #chargedBytes = 0;

  constructor(budget: MemoryBudget, cacheBytes: () => number) {
    this.#budget = budget;
    this.#cacheBytes = cacheBytes;
  }

  start(): void {
    onFullCollection(() => this.#chargeFullHeap());
    this.#budget.meter('other', () => {
      this.#chargedBytes = Math.max(this.#excessChargeBytes, this.#heapChargeBytes);
      return this.#chargedBytes;
    });
    // Large charges refresh the budget too, so rule 2 also applies while no timer can fire.
    this.#budget.onRefresh(() => {
      this.#measure();
      this.#enforceLimit();
    });
    this.#sample();
  }

  /** What the budget would have free without this monitor's own charge. */
  get #freeBytesBeforeCharge(): number {
    return this.#budget.freeBytes + this.#chargedBytes;
  }

  get #blockingThresholdBytes(): number {
    return this.#budget.limitBytes - HEADROOM_BYTES;
  }

  #measure(): void {
    const latest = this.#latest;
    const lowest = this.#lowest;
    latest.residentBytes = this.readResidentBytes();
    const expectedBytes =
      this.#budget.limitBytes - this.#freeBytesBeforeCharge + this.#cacheBytes();
    latest.excessBytes = latest.residentBytes - expectedBytes;
    lowest.residentBytes = Math.min(lowest.residentBytes, latest.residentBytes);
    lowest.excessBytes = Math.min(lowest.excessBytes, latest.excessBytes);
  }

  /** Rule 1. Runs again before the process can have grown to the threshold of rule 2. */
  readonly #sample = (): void => {
    this.#budget.refresh();
    const { residentBytes, excessBytes } = this.#latest;
    const oldBytes = oldGenerationBytes();
    const leftBytes = Math.min(-excessBytes, MAX_HEAP_BYTES - oldBytes);
    const isHeapRecheckDue =
      this.#heapChargeBytes > 0 &&
      performance.now() - this.#fullCollectionAt > FULL_HEAP_RECHECK_MS;
    if (this.#shouldCollect(leftBytes, oldBytes) || isHeapRecheckDue) requestCollection();
    const roomBytes = Math.max(
      MIN_RESIDENT_GROWTH_BYTES,
      this.#blockingThresholdBytes - residentBytes,
    );
    const delayMs = Math.min(SAMPLE_INTERVAL_MS, roomBytes / MAX_GROWTH_BYTES_PER_MS);
    setTimeout(this.#sample, delayMs).unref();
  };

  /** Rule 2. */
  #enforceLimit(): void {
    const { residentBytes, excessBytes } = this.#latest;
    const lowest = this.#lowest;
    const mustCollect =
      residentBytes > this.#blockingThresholdBytes &&
      residentBytes > lowest.residentBytes + MIN_RESIDENT_GROWTH_BYTES;
    // V8 frees buffers in the background, so the excess is still too high just after a collection.
    const hasSettled = performance.now() - this.#blockingCollectionAt > SAMPLE_INTERVAL_MS;
    if (mustCollect || hasSettled)
      this.#excessChargeBytes = Math.max(0, Math.floor(lowest.excessBytes));
    if (!mustCollect) return;
    this.#collectBlocking();
    this.#blockingCollectionAt = performance.now();
    lowest.residentBytes = this.readResidentBytes();
    const freedBytes = residentBytes - lowest.residentBytes;
    lowest.excessBytes = excessBytes - freedBytes;
  }

  /**
   * Rule 3. The charge stays fixed until the next full collection, so the overdraft ends once evictions
   * have freed as much as the heap was over its limit.
   */
  #chargeFullHeap(): void {
    const overBytes = oldGenerationBytes() - MAX_HEAP_BYTES;
    this.#heapChargeBytes = overBytes > 0 ? this.#freeBytesBeforeCharge + overBytes : 0;
    this.#fullCollectionAt = performance.now();
    this.#budget.refresh();
  }
}

/** Returns V8's blocking `gc()`, which only contexts created after the flag is set have. */
function exposeGc(): () => void {
  setFlagsFromString('--expose-gc');
  return runInNewContext('gc');
}

/**
 * Returns a function that reads the resident memory without mapped files, or 0 if it is unknown.
 *
 * It avoids `readFileSync`, which calls `fstat`. Node's `realpathSync` depends on the result of the
 * last such call, so one during an import can resolve a symlinked module to two different paths.
 */
function openMemoryStatus(): () => number {
  const fd = openSync(STATUS_PATH, 'r');
  const buffer = Buffer.alloc(4096);
  return () => {
    const status = buffer.toString('latin1', 0, readSync(fd, buffer, 0, buffer.length, 0));
    return 1024 * Number(/^RssAnon:\s+(\d+)/m.exec(status)?.[1] ?? 0);
  };
}

/**
 * Without /proc, counts only what V8 knows about. The resident set size would include the tables that
 * the stock LevelDB maps, and charging those would make a node with a large store refuse requests.
 */
function estimateResidentBytes(): number {
  const { total_physical_size, malloced_memory, external_memory } = getHeapStatistics();
  // External memory includes pages that were never touched.
  return Math.min(
    total_physical_size + malloced_memory + external_memory,
    process.memoryUsage.rss(),
  );
}

function onFullCollection(listener: () => void): void {
  new PerformanceObserver((list) => {
    const entries = list.getEntries() as (PerformanceEntry & { detail: { kind: number } })[];
    if (entries.some(({ detail }) => detail.kind === constants.NODE_PERFORMANCE_GC_MAJOR))
      listener();
  }).observe({ type: 'gc' });
}

const oldGenerationBytes = (): number =>
  getHeapSpaceStatistics()
    .filter(({ space_name }) => !space_name.startsWith('new_'))
    .reduce((sum, { space_used_size }) => sum + space_used_size, 0);
