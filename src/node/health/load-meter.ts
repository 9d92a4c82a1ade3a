/** Measures a node's request rates, CPU usage and disk waits, for the balancer and the cluster status. */
import type { CommandSpans } from '../../cluster/router/span-sampler.js';
import { type NodeLoadReport, Rates } from '../../cluster/status/reports.js';
import type { LatencyHistogram, NodeMetrics } from '../../common/metrics.js';
import type { ReadMeter } from '../../storage/engine/read-meter.js';
import type { Environment } from '../environment.js';

const toPercent = (msPerSecond: number): number => Math.min(100, Math.round(msPerSecond / 10));

/** Returns a function that reports the load since an earlier call; see `Rates`. */
export function createLoadMeter(
  environment: Pick<Environment, 'clock' | 'mainThreadTime' | 'processCpu' | 'eventLoopActiveMs'>,
  { api }: NodeMetrics,
  commandCounts: () => CommandSpans,
  reads?: ReadMeter,
): () => NodeLoadReport {
  const rates = new Rates(environment.clock);

  function requestRates() {
    const { resp, grpc, http } = api;
    const following = resp.followingRequests + grpc.followingRequests;
    const fixed = resp.count + grpc.count + http.count - following;
    const [requests = 0, followingRequests = 0] = rates.sample(api, [fixed, following]);
    return { requests, followingRequests };
  }

  function commandRates(): CommandSpans {
    const counts = commandCounts();
    const counters = [counts.total, counts.crossShard, counts.multiBucket];
    const [total = 0, crossShard = 0, multiBucket = 0] = rates.sample(commandCounts, counters);
    return { total, crossShard, multiBucket };
  }

  function cpuUsage() {
    const thread = environment.mainThreadTime();
    const { cpuMs, cores } = environment.processCpu();
    const counters = [thread.cpuMs, thread.waitMs, cpuMs];
    const [threadMs = 0, waitMs = 0, processMs = 0] = rates.sample(environment, counters);
    const cpuPercent = toPercent(Math.max(threadMs, processMs / cores));
    // A throttled thread also waits, but `cpuPercent` already accounts for the node's own quota.
    const waitPercent = Math.max(0, toPercent(threadMs + waitMs) - cpuPercent);
    return { cpuPercent, waitPercent, cpuCores: cores };
  }

  function storeReads(meter: ReadMeter) {
    const { cpuMs, waitMs } = environment.mainThreadTime();
    const counters = [meter.backlogIdleMs, environment.eventLoopActiveMs?.() ?? 0, cpuMs + waitMs];
    const [idleMs = 0, activeMs = 0, runnableMs = 0] = rates.sample(meter, counters);
    const sync = readRates(meter.latency.sync);
    const pool = readRates(meter.latency.pool);
    // Synchronous reads of cached files take time too, but the thread stays runnable.
    const blockedMs = Math.min(sync.totalMs, Math.max(0, activeMs - runnableMs));
    const { perSecond, totalMs } = blockedMs > idleMs ? sync : pool;
    const meanMs = totalMs / Math.max(1, perSecond);
    return { diskWaitPercent: toPercent(blockedMs + idleMs), perSecond, meanMs };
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
