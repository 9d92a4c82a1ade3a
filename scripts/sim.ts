/**
 * `npm run sim`: runs the deterministic simulator.
 *
 * - `--seed N` replays one seed and prints its full trace.
 * - `--seeds N` runs N seeds in parallel, starting at `--from` in steps of `--every`.
 * - `--focus transactions`, `swarm`, `latency`, `damage` or `search` runs the seeds of that kind. `--from`
 *   counts from the first of them.
 * - `--seconds N` starts no further seeds after N seconds.
 * - `--pick N` prints the N seeds with the best coverage per CPU time.
 *
 * Exits with 8 if an invariant is violated, and with 5 if the run is inconclusive (no seed
 * finished, or a required coverage point was never reached).
 */
import { rm } from 'node:fs/promises';
import { availableParallelism } from 'node:os';
import { pathToFileURL } from 'node:url';
import type * as Simulator from '../test/sim/main.js';
import { exitWithUsage, parseInteger, parseOptions } from './lib/options.js';
import { keepResult } from './lib/test-results.js';
import { bundleSimulator } from './sim/bundle.js';
import { pickSeeds } from './sim/pick-seeds.js';
import { formatFailure, MIN_SEEDS_FOR_COVERAGE, Report } from './sim/report.js';
import { runSeeds, type WorkerResult } from './sim/workers.js';

const USAGE =
  'npm run sim -- [--focus transactions|swarm|latency|damage|search] [--seeds N] [--from N] [--every N] [--seconds N] [--workers N] [--coverage] [--pick N] | --seed N';
const flags = parseOptions(USAGE, {
  focus: { type: 'string' },
  seeds: { type: 'string' },
  from: { type: 'string' },
  every: { type: 'string' },
  seed: { type: 'string' },
  seconds: { type: 'string' },
  pick: { type: 'string' },
  workers: { type: 'string' },
  coverage: { type: 'boolean' },
});

function integerFlag(
  name: Exclude<keyof typeof flags, 'coverage' | 'focus'>,
  min = 0,
): number | undefined {
  const text = flags[name];
  return text === undefined ? undefined : parseInteger(USAGE, name, text, min);
}

const focus = (['transactions', 'swarm', 'latency', 'damage', 'search'] as const).find(
  (kind) => kind === flags.focus,
);
if (focus !== flags.focus)
  exitWithUsage(
    USAGE,
    `--focus must be 'transactions', 'swarm', 'latency', 'damage' or 'search', not '${flags.focus}'.`,
  );
const replaySeed = integerFlag('seed');
const seedCount = integerFlag('seeds', 1) ?? 200;
const firstSeed = integerFlag('from') ?? 1;
const step = integerFlag('every', 1) ?? 1;
const budgetMs = (integerFlag('seconds') ?? Infinity) * 1000;
const pickCount = integerFlag('pick', 1);
const workers = integerFlag('workers', 1) ?? availableParallelism();

async function replay(simulator: typeof Simulator, seed: number): Promise<number> {
  const result = await simulator.runSeedGuarded(seed, (line) => console.log(line));
  console.log(`seed ${seed}: trace ${result.hash}, ${result.events} events`);
  if (result.violation === null) return 0;
  console.log(formatFailure(result));
  return 8;
}

function reportFailure(text: string): void {
  console.log(`${text}\n`);
  keepResult('sim/failures.txt', `${text}\n\n`);
}

async function runBatch(simulator: typeof Simulator, bundlePath: string): Promise<number> {
  const first = firstSeed + simulator.FIRST_SEED[focus ?? 'ordinary'];
  const required = simulator.REQUIRED_COVERAGE[simulator.seedKind(first)];
  const report = new Report(required);
  const results: WorkerResult[] = [];
  const crash = await runSeeds(bundlePath, {
    seeds: Array.from({ length: seedCount }, (_, i) => first + i * step),
    workers,
    shouldStop: () => report.elapsedMs > budgetMs,
    onResult(result) {
      report.add(result);
      if (pickCount !== undefined) results.push(result);
      if (result.violation !== null) reportFailure(formatFailure(result));
      else if (report.seeds % 100 === 0) console.log(report.summary(workers));
    },
  });
  const requireCoverage = report.seeds >= MIN_SEEDS_FOR_COVERAGE;
  if (flags.coverage || requireCoverage) console.log(report.coverageTable());
  if (report.seeds > 0) console.log(report.summary(workers));
  if (pickCount !== undefined)
    console.log(`picked: ${pickSeeds(results, pickCount, required).join(', ')}`);
  if (crash !== null) reportFailure(crash);
  if (report.failedSeeds.length > 0) console.log(`Failed seeds: ${report.failedSeeds.join(', ')}`);
  if (report.failedSeeds.length > 0 || crash !== null) return 8;
  if (report.seeds === 0) {
    console.log('No seed finished in time. Increase --seconds.');
    return 5;
  }
  if (requireCoverage && report.missing.length > 0) {
    console.log(`Coverage points never reached: ${report.missing.join('; ')}`);
    return 5;
  }
  return 0;
}

const bundlePath = await bundleSimulator();
try {
  const simulator: typeof Simulator = await import(pathToFileURL(bundlePath).href);
  process.exitCode =
    replaySeed === undefined
      ? await runBatch(simulator, bundlePath)
      : await replay(simulator, replaySeed);
} finally {
  await rm(bundlePath, { force: true });
}
