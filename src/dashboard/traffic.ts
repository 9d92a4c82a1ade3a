/** Derives cluster-wide rates and latency percentiles from two readings of the nodes' counters. */
import {
  API_NAMES,
  type ApiName,
  LATENCY_BOUNDS_MS,
  type NodeRequestTotals,
} from '../common/metrics.js';
import { sum } from './format.js';

/** Requests and errors per second. The percentiles are null if there were no requests. */
export interface Traffic extends Readonly<Record<ApiName | 'errors', number>> {
  readonly p50Ms: number | null;
  readonly p99Ms: number | null;
}

/** Skips nodes that joined, left or restarted between the readings. */
export function trafficBetween(
  previous: readonly NodeRequestTotals[],
  current: readonly NodeRequestTotals[],
): Traffic {
  const rates = { resp: 0, grpc: 0, http: 0, errors: 0 };
  const buckets: number[] = [];
  for (const after of current) {
    const before = previous.find(({ node }) => node === after.node);
    if (before === undefined || after.uptimeMs <= before.uptimeMs) continue;
    const seconds = (after.uptimeMs - before.uptimeMs) / 1000;
    for (const api of API_NAMES)
      rates[api] += (after.requests[api] - before.requests[api]) / seconds;
    rates.errors += (after.errors - before.errors) / seconds;
    for (const [i, count] of after.latencyBuckets.entries()) {
      buckets[i] = (buckets[i] ?? 0) + count - before.latencyBuckets[i]!;
    }
  }
  return { ...rates, p50Ms: quantileMs(buckets, 0.5), p99Ms: quantileMs(buckets, 0.99) };
}

/** Interpolates within a bucket, like Prometheus's `histogram_quantile`. */
function quantileMs(buckets: readonly number[], quantile: number): number | null {
  let rank = quantile * sum(buckets);
  for (const [i, count] of buckets.entries()) {
    if (count > 0 && rank <= count) {
      const lower = LATENCY_BOUNDS_MS[i - 1] ?? 0;
      return lower + ((LATENCY_BOUNDS_MS[i] ?? lower) - lower) * (rank / count);
    }
    rank -= count;
  }
  return null;
}
