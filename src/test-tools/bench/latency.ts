/** Records latencies in a histogram, and summarizes them as percentiles. */

import type { Histogram, RecordableHistogram } from 'node:perf_hooks';

/** Rounds the latency up, because the histogram accepts only positive integers. */
export function recordLatency(histogram: RecordableHistogram, latencyUs: number): void {
  histogram.record(Math.max(1, Math.ceil(latencyUs)));
}

export type LatencySummary = ReturnType<typeof summarizeLatency>;

/** Summarizes an HdrHistogram (three significant digits). All fields are 0 if it is empty. */
export function summarizeLatency(histogram: Histogram) {
  return {
    count: histogram.count,
    meanUs: histogram.count === 0 ? 0 : Math.round(histogram.mean),
    p50Us: histogram.percentile(50),
    p90Us: histogram.percentile(90),
    p99Us: histogram.percentile(99),
    p999Us: histogram.percentile(99.9),
    maxUs: histogram.max,
  };
}
