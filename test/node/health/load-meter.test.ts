import { describe, expect, it } from 'vitest';
import { hasHeadroom, isSaturated } from '../../../src/cluster/balancer/workload.js';
import type { Clock } from '../../../src/common/clock.js';
import { NodeMetrics } from '../../../src/common/metrics.js';
import { createLoadMeter } from '../../../src/node/health/load-meter.js';
import { ReadMeter } from '../../../src/storage/engine/read-meter.js';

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

describe('the wait for the disk', () => {
  function createNode() {
    const spent = { cpu: 0, idle: 0, blocked: 0 };
    const now = () => spent.cpu + spent.idle + spent.blocked;
    const reads = new ReadMeter({ now, idleMs: () => spent.idle });
    const environment = {
      clock: { monotonic: now } as Clock,
      mainThreadTime: () => ({ cpuMs: spent.cpu, waitMs: 0 }),
      eventLoopActiveMs: () => spent.cpu + spent.blocked,
      processCpu: () => ({ cpuMs: spent.cpu, cores: 2 }),
    };
    const noCommands = () => ({ total: 0, crossShard: 0, multiBucket: 0 });
    const measure = createLoadMeter(environment, new NodeMetrics(), noCommands, reads);
    measure();
    return { spent, reads, measure: () => measure().storeReads };
  }

  it.each([
    ['a saturated disk', { callers: 48, cpu: 4, idle: 12 }, 75],
    ['a saturated event loop', { callers: 48, cpu: 16, idle: 0 }, 0],
    ['a background task', { callers: 1, cpu: 0, idle: 50 }, 0],
    ['a moderate rate of cold reads', { callers: 2, cpu: 0, idle: 1 }, 0],
  ])('with %s', async (_, { callers, cpu, idle }, diskWaitPercent) => {
    const { spent, reads, measure } = createNode();
    const read = reads.wrapPool(async () => []);
    while (spent.cpu + spent.idle < 2_000) {
      const pending = Array.from({ length: callers }, () => read([]));
      spent.cpu += cpu;
      spent.idle += idle;
      await Promise.all(pending);
    }
    const meanMs = cpu + idle;
    expect(measure()).toEqual({ diskWaitPercent, meanMs, perSecond: (1000 * callers) / meanMs });
    spent.idle += 2_000;
    expect(measure()?.diskWaitPercent).toBe(0);
  });

  it.each([
    ['cold', 'blocked', 100],
    ['cached', 'cpu', 0],
  ] as const)('with synchronous reads of %s files', (_, state, expected) => {
    const { spent, reads, measure } = createNode();
    const read = reads.wrapSync(() => spent[state]++);
    for (let i = 0; i < 2_000; i++) read();
    expect(measure()?.diskWaitPercent).toBe(expected);
  });
});
