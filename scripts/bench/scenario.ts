import { join } from 'node:path';
import { build } from 'esbuild';
import type { LoadResult } from '../../src/tools/bench/load.js';
import type { Scope } from '../lib/scope.js';
import type { BarGroup } from './chart.js';
import type { Results, Sample } from './compare.js';

export interface BenchContext {
  /** Closed at the end of the round. */
  readonly scope: Scope;
  /** The built source tree to measure. */
  readonly root: string;
  /** Use tiny workloads, just enough to check that the scenario runs. */
  readonly quick: boolean;
  /** Overrides the number of keys in the `ten-million`, `cold`, `soak`, `import` and `commands` scenarios. */
  readonly keys?: number | undefined;
  /** These three override the cluster size, container size and time per measurement in `cold`. */
  readonly nodeCount?: number | undefined;
  readonly memoryMib?: number | undefined;
  readonly seconds?: number | undefined;
  /** Selects workloads by name. docs/benchmarks.md lists the scenarios that support this and `repeats`. */
  readonly cases: RegExp;
  /** Measurements of each workload within a round, which share its servers, data and warm-up. */
  readonly repeats: number;
}

export type { Sample };

/** Runs one round. At each `yield` the driver switches to the next system under comparison. */
type Round = (context: BenchContext) => AsyncGenerator<Sample>;

interface Reference {
  readonly name: string;
  /** Must be on the PATH if this system runs, which with `--against` needs `--references`. */
  readonly program?: string;
  readonly run: Round;
}

export interface Scenario {
  readonly name: string;
  readonly description: string;
  /** Programs that must be on the PATH. */
  readonly requires?: readonly string[];
  readonly run: Round;
  /** Other systems that run the same workloads. */
  readonly references?: readonly Reference[];
  readonly defaultRounds?: number;
  /** Replaces the standard Markdown table. */
  readonly report?: (results: Results) => string;
  /** Replaces the standard chart, which has a bar for each system. */
  readonly chart?: (results: Results) => BarGroup[];
}

export const countErrors = (result: LoadResult): number =>
  Object.values(result.errors).reduce((sum, count) => sum + count, 0);

/** Extracts the metrics from the result of `rkv bench`. */
export function loadMetrics(result: LoadResult): Sample['metrics'] {
  return {
    'ops/s': result.perSecond,
    'p50 ms': result.all.p50Us / 1000,
    'p90 ms': result.all.p90Us / 1000,
    'p99 ms': result.all.p99Us / 1000,
    'p99.9 ms': result.all.p999Us / 1000,
    'max ms': result.all.maxUs / 1000,
    'longest stall ms': result.longestStallMs,
    errors: countErrors(result),
  };
}

/** Bundles a program that will be measured; the name-preserving wrappers of tsx would slow it. */
export async function bundleProgram(scope: Scope, entryPoint: string): Promise<string> {
  const outfile = join(scope.tempDir('bundle'), 'main.mjs');
  await build({
    entryPoints: [entryPoint],
    outfile,
    bundle: true,
    platform: 'node',
    format: 'esm',
  });
  return outfile;
}
