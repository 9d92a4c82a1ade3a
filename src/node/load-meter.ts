/** Measures a node's request rates and CPU usage, for the balancer and the cluster status. */
import type { CommandSpans } from '../cluster/router/span-sampler.js';
import { type NodeLoadReport, Rates } from '../cluster/status/reports.js';
import type { NodeMetrics } from '../common/metrics.js';
import type { Environment } from './environment.js';

const toPercent = (msPerSecond: number): number => Math.min(100, Math.round(msPerSecond / 10));

/** Returns a function that reports the load since an earlier call; see `Rates`. */
export function createLoadMeter(
  environment: Pick<Environment, 'clock' | 'mainThreadTime' | 'processCpu'>,
  { api }: NodeMetrics,
  commandCounts: () => CommandSpans,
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

  return () => ({ ...requestRates(), ...cpuUsage(), commands: commandRates() });
}
