/**
 * Measures a node's load for its status report: request rates, CPU usage and waits for the disk. The
 * balancer uses them to find busy nodes, and the cluster status to name a bottleneck.
 *
 * Every input is a cumulative counter, which `Rates` turns into an increase per second. A counter of
 * milliseconds thus becomes milliseconds per second: a thread that has run for 800 ms in two seconds has
 * a rate of 400, or 40%. All times below are such rates, except for `meanMs`.
 */
import type { CommandSpans } from '../../cluster/router/span-sampler.js';
import { type NodeLoadReport, Rates } from '../../cluster/status/reports.js';
import type { LatencyHistogram, NodeMetrics } from '../../common/metrics.js';
import type { ReadMeter } from '../../storage/engine/read-meter.js';
import type { Environment } from '../environment.js';

const toPercent = (msPerSecond: number): number => Math.min(100, Math.round(msPerSecond / 10));

/**
 * Returns a function that reports the load since an earlier call of it, normally one that is at least a
 * second old. The first call reports rates of 0.
 *
 * @param commandCounts - Returns the cumulative numbers of commands that this node has routed.
 * @param reads - The store's read timings. The memory engine has none.
 */
export function createLoadMeter(
  environment: Pick<Environment, 'clock' | 'mainThreadTime' | 'processCpu' | 'eventLoopActiveMs'>,
  { api }: NodeMetrics,
  commandCounts: () => CommandSpans,
  reads?: ReadMeter,
): () => NodeLoadReport {
  // The first argument of `rates.sample` is only a key, under which it keeps the earlier counters.
  const rates = new Rates(environment.clock);

  /**
   * Counts two kinds of client apart. A Redis Cluster client or a gRPC session follows leaders: it sends
   * each request to the shard's leader, so its load moves when the balancer moves that leader. Any other
   * client keeps sending to the node that it has connected to.
   */
  function requestRates() {
    const { resp, grpc, http } = api;
    const following = resp.followingRequests + grpc.followingRequests;
    const others = resp.count + grpc.count + http.count - following;
    const [requests = 0, followingRequests = 0] = rates.sample(api, [others, following]);
    return { requests, followingRequests };
  }

  /** `multiBucket` counts the commands whose keys a split could separate, and `crossShard` those that one has. */
  function commandRates(): CommandSpans {
    const counts = commandCounts();
    const counters = [counts.total, counts.crossShard, counts.multiBucket];
    const [total = 0, crossShard = 0, multiBucket = 0] = rates.sample(commandCounts, counters);
    return { total, crossShard, multiBucket };
  }

  /**
   * Tells a node that has used up its CPU from one whose CPU is taken by other processes.
   *
   * A node can run out in two ways: its main thread fills one core, or all of its threads together fill
   * its quota. `cpuPercent` is the greater of the two shares. `waitPercent` is the rest of the time in
   * which the main thread was runnable, that is, running or waiting for a core.
   *
   * Suppose that in one second the main thread runs for 400 ms and waits for 550 ms, so it is runnable
   * 95% of the time. The whole process runs for 480 ms.
   *
   * - With a quota of half a core, the process has used 96% of it. The thread waited because the kernel
   *   throttled it, which those 96% already express. `cpuPercent` is 96, and `waitPercent` is 0.
   * - With four cores, the process has used only 12% of them, so the thread waited for other processes.
   *   `cpuPercent` is the thread's 40, and `waitPercent` is 95 - 40 = 55.
   */
  function cpuUsage() {
    const thread = environment.mainThreadTime();
    const { cpuMs, cores } = environment.processCpu();
    const counters = [thread.cpuMs, thread.waitMs, cpuMs];
    const [threadMs = 0, waitMs = 0, processMs = 0] = rates.sample(environment, counters);
    const cpuPercent = toPercent(Math.max(threadMs, processMs / cores));
    const runnablePercent = toPercent(threadMs + waitMs);
    const waitPercent = Math.max(0, runnablePercent - cpuPercent);
    return { cpuPercent, waitPercent, cpuCores: cores };
  }

  /**
   * Estimates how much of its time the main thread loses to reads from the disk. The latency of the reads
   * does not show that, since a read of a cached file takes time too, and so does a read whose callback
   * waits for a busy event loop. The thread loses time in two ways:
   *
   * - A synchronous read blocks it. Suppose that the event loop is active for 900 ms of a second, but the
   *   kernel has the thread as runnable for only 300 ms. It was then blocked for 600 ms. Other calls can
   *   block too, so no more counts than the synchronous reads took in total. If the files are cached,
   *   the thread stays runnable, and the difference is 0.
   * - It has nothing to do while reads are queued in the thread pool, say for another 50 ms.
   *
   * `diskWaitPercent` is the sum, here 65. The rate and the mean latency describe the kind of read that
   * lost more time, here the synchronous kind.
   */
  function storeReads(meter: ReadMeter) {
    const { cpuMs, waitMs } = environment.mainThreadTime();
    const counters = [meter.backlogIdleMs, environment.eventLoopActiveMs?.() ?? 0, cpuMs + waitMs];
    const [backlogIdleMs = 0, activeMs = 0, runnableMs = 0] = rates.sample(meter, counters);
    const sync = readRates(meter.latency.sync);
    const pool = readRates(meter.latency.pool);
    const blockedMs = Math.min(sync.totalMs, Math.max(0, activeMs - runnableMs));
    const { perSecond, totalMs } = blockedMs > backlogIdleMs ? sync : pool;
    const meanMs = totalMs / Math.max(1, perSecond);
    return { diskWaitPercent: toPercent(blockedMs + backlogIdleMs), perSecond, meanMs };
  }

  function readRates(latency: LatencyHistogram) {
    const [perSecond = 0, totalMs = 0] = rates.sample(latency, [latency.count, latency.sumMs]);
    return { perSecond, totalMs };
  }

  return () => ({
    ...requestRates(),
    ...cpuUsage(),
    commands: commandRates(),
    ...(reads && { storeReads: storeReads(reads) }),
  });
}
