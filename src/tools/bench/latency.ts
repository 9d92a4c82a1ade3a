/** Latency statistics on top of Node's built-in HdrHistogram (three significant digits). */
import type { Histogram, RecordableHistogram } from 'node:perf_hooks';

export interface LatencySummary {
  readonly count: number;
  readonly meanUs: number;
  readonly p50Us: number;
  readonly p90Us: number;
  readonly p99Us: number;
  readonly p999Us: number;
  readonly maxUs: number;
}

/** Rounds the latency up, because the histogram accepts only positive integers. */
export function recordLatency(histogram: RecordableHistogram, latencyUs: number): void {
  histogram.record(Math.max(1, Math.ceil(latencyUs)));
}

/** All fields are 0 for an empty histogram. */
export function summarizeLatency(histogram: Histogram): LatencySummary {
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
