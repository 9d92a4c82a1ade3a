/** Runs a load until its rate is steady, which takes as long as V8 compiles and caches fill. */
import type { Sample } from './compare.js';

/** Single runs are too noisy to compare, so the rate is averaged over this many. */
const WINDOW_RUNS = 3;
const TOLERANCE = 0.05;
const MAX_RUNS = 20;

const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0);

function isSteady(rates: readonly number[]): boolean {
  if (rates.length < 2 * WINDOW_RUNS) return false;
  const previous = sum(rates.slice(-2 * WINDOW_RUNS, -WINDOW_RUNS));
  return Math.abs(sum(rates.slice(-WINDOW_RUNS)) / previous - 1) <= TOLERANCE;
}

/**
 * Repeats `run` until two consecutive windows have about the same rate, or `MAX_RUNS` times.
 *
 * @param run - Applies the load briefly, and returns its rate.
 * @returns The duration. A warm-up that gave up has its own name, so that a median cannot hide it.
 */
export async function warmUp(workload: string, run: () => Promise<number>): Promise<Sample> {
  const startedAt = performance.now();
  const rates: number[] = [];
  while (!isSteady(rates) && rates.length < MAX_RUNS) rates.push(await run());
  return {
    workload: `${workload}, warm-up${isSteady(rates) ? '' : ' (not steady)'}`,
    metrics: { seconds: (performance.now() - startedAt) / 1000 },
  };
}
