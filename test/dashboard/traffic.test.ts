import { expect, it } from 'vitest';
import { NodeMetrics } from '../../src/common/metrics.js';
import { trafficBetween } from '../../src/dashboard/traffic.js';

function reading(node: number, uptimeMs: number, latenciesMs: number[]) {
  const metrics = new NodeMetrics();
  for (const ms of latenciesMs) metrics.api.resp.observe(ms);
  return { node, uptimeMs, ...metrics.requestTotals() };
}

it('combines the requests that all nodes served between two readings', () => {
  const traffic = trafficBetween(
    [reading(1, 1000, [900]), reading(2, 5000, [])],
    [reading(2, 6000, [2, 2]), reading(1, 3000, [900, 2, 2])],
  );
  expect(traffic).toEqual({ resp: 3, grpc: 0, http: 0, errors: 0, p50Ms: 1.5, p99Ms: 1.99 });
});

it('ignores nodes that restarted or joined', () => {
  const traffic = trafficBetween(
    [reading(1, 9000, [1, 1])],
    [reading(1, 500, [1]), reading(2, 500, [1])],
  );
  expect(traffic).toMatchObject({ resp: 0, p50Ms: null });
});

it('caps a percentile at the highest bucket bound', () => {
  expect(trafficBetween([reading(1, 0, [])], [reading(1, 1, [60_000])]).p99Ms).toBe(10_000);
});
