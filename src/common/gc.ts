/** Requests garbage collections that V8 would start too late for a node's memory budget. */
import { existsSync, openSync, readSync } from 'node:fs';
import { getHeapSpaceStatistics } from 'node:v8';

const MIB = 1024 * 1024;
/** Twice V8's `kExternalAllocationSoftLimit`. */
const GC_TRIGGER_BYTES = 128 * MIB;
const STATUS_PATH = '/proc/self/status';
const SAMPLE_INTERVAL_MS = 250;
/** Memory keeps growing while an incremental collection runs. */
const HEADROOM_BYTES = 32 * MIB;
/** Bounds the time spent on collections while the live objects alone exceed the budget. */
const MIN_GROWTH = 1.25;

/** Starts a full collection which, unlike `gc()`, is incremental. */
export function requestCollection(): void {
  // The buffer's pages are never touched.
  void new ArrayBuffer(GC_TRIGGER_BYTES);
}

/**
 * Returns a function that is given samples of the process's memory and of its old generation, in
 * bytes, and says whether to collect now.
 */
export function createCollectionPolicy(
  budgetBytes: number,
): (usedBytes: number, oldBytes: number) => boolean {
  // The smallest old generation since the last request, which estimates the live objects.
  let liveBytes = Infinity;
  return (usedBytes, oldBytes) => {
    liveBytes = Math.min(liveBytes, oldBytes);
    if (usedBytes < budgetBytes - HEADROOM_BYTES || oldBytes < MIN_GROWTH * liveBytes) return false;
    liveBytes = oldBytes;
    return true;
  };
}

/**
 * Collects garbage early whenever the process nears `budgetBytes`, like Go's `GOMEMLIMIT`. V8 sizes
 * its heap in proportion to the live objects, whatever memory is left. Does nothing outside Linux.
 */
export function collectNearBudget(budgetBytes: number): void {
  if (!existsSync(STATUS_PATH)) return;
  const anonymousBytes = openMemoryStatus();
  const shouldCollect = createCollectionPolicy(budgetBytes);
  const timer = setInterval(() => {
    if (shouldCollect(anonymousBytes(), oldGenerationBytes())) requestCollection();
  }, SAMPLE_INTERVAL_MS);
  timer.unref();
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

const oldGenerationBytes = (): number =>
  getHeapSpaceStatistics()
    .filter(({ space_name }) => !space_name.startsWith('new_'))
    .reduce((sum, { space_used_size }) => sum + space_used_size, 0);
