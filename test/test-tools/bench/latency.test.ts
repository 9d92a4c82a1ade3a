import { createHistogram } from 'node:perf_hooks';
import { describe, expect, it } from 'vitest';
import { recordLatency, summarizeLatency } from '../../../src/test-tools/bench/latency.js';

function summarize(latenciesUs: readonly number[]) {
  const histogram = createHistogram();
  for (const latencyUs of latenciesUs) recordLatency(histogram, latencyUs);
  return summarizeLatency(histogram);
}

describe('latency summary', () => {
  it('is all zeros without samples', () => {
    expect(summarize([])).toEqual({
      count: 0,
      meanUs: 0,
      p50Us: 0,
      p90Us: 0,
      p99Us: 0,
      p999Us: 0,
      maxUs: 0,
    });
  });

  it('is exact for small values', () => {
    const summary = summarize(Array.from({ length: 200 }, (_, i) => i + 1));
    expect(summary).toMatchObject({ count: 200, p50Us: 100, p90Us: 180, p99Us: 198, maxUs: 200 });
  });

  it('rounds up to a positive whole microsecond', () => {
    expect(summarize([-1, 0, 2.1])).toMatchObject({ count: 3, p50Us: 1, maxUs: 3 });
  });
});
