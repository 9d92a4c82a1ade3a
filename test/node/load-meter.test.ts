import { expect, it } from 'vitest';
import { hasHeadroom, isSaturated } from '../../src/cluster/balancer/workload.js';
import type { Clock } from '../../src/common/clock.js';
import { NodeMetrics } from '../../src/common/metrics.js';
import { createLoadMeter } from '../../src/node/load-meter.js';

it.each([
  ['a busy main thread', { cores: 8, threadMs: 950, waitMs: 0, processMs: 1_400 }, 'saturated'],
  ['an exhausted quota', { cores: 0.2, threadMs: 140, waitMs: 800, processMs: 195 }, 'saturated'],
  ['brief throttling', { cores: 0.2, threadMs: 90, waitMs: 400, processMs: 120 }, 'headroom'],
  ['a quota that others use', { cores: 1, threadMs: 250, waitMs: 600, processMs: 300 }, 'neither'],
])('classifies %s', (_, { cores, threadMs, waitMs, processMs }, expected) => {
  let seconds = 0;
  const environment = {
    clock: { monotonic: () => seconds * 1_000 } as Clock,
    mainThreadTime: () => ({ cpuMs: seconds * threadMs, waitMs: seconds * waitMs }),
    // The quota is imposed after the first measurement.
    processCpu: () => ({ cpuMs: seconds * processMs, cores: seconds === 0 ? 64 : cores }),
  };
  const noCommands = () => ({ total: 0, crossShard: 0, multiBucket: 0 });
  const measure = createLoadMeter(environment, new NodeMetrics(), noCommands);
  measure();
  seconds = 5;
  const load = measure();
  expect(isSaturated(load)).toBe(expected === 'saturated');
  expect(hasHeadroom(load)).toBe(expected === 'headroom');
});
