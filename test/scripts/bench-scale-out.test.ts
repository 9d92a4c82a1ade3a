import { expect, test } from 'vitest';
import { estimateSpeedup } from '../../scripts/bench/scale-out/report.js';

test.each([
  ['perfect scaling continues', 40, 10],
  ['a serial part of 30 µs remains', 60, 120 / 39],
  ['a cluster that gains nothing stays level', 120, 1],
  ['a loss is not extrapolated', 240, 0.5],
  ['growth is at most linear', 30, 120 / 9],
])('the estimate for 30 nodes: %s', (_, cpuUs, speedup) => {
  expect(estimateSpeedup({ nodes: 3, cpuUs: 120 }, { nodes: 9, cpuUs }, 30)).toBeCloseTo(speedup);
});
