/**
 * Runs the regression seeds, the fixed seeds, and seeds derived from the commit hash, so that every
 * commit explores new schedules. The short seeds get about a third of the time.
 */
import { execFileSync } from 'node:child_process';
import { rm } from 'node:fs/promises';
import { availableParallelism } from 'node:os';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { bundleSimulator } from '../../scripts/sim/bundle.js';
import { formatFailure, MIN_SEEDS_FOR_COVERAGE, Report } from '../../scripts/sim/report.js';
import { runSeeds } from '../../scripts/sim/workers.js';
import { FIXED_SEEDS } from './fixed-seeds.js';
import { FIRST_SEED, ONE_SHARD_OFFSET, seedKind } from './plan.js';
import { REQUIRED_COVERAGE } from './required-coverage.js';

/** Seeds that once found a bug. Add every new one. */
const REGRESSION_SEEDS = [
  4, // An isolated node adjusted cluster time on its own.
  15, // A write was rejected although an earlier attempt had been applied.
  31, // A snapshot was corrupted before installation. A failed apply left the core's applied index behind.
  123, // A lagging clock.
  148, // An installed snapshot was deleted.
  285, // The simulated network kept a backlog after its bandwidth was restored.
  436, // The model rejected a start that failed on a full disk, which had been freed while it hung.
  1002, // A commit larger than the write queue was refused on every retry.
  1011, // An expiry time came from an untrusted clock.
  1748, // A SCAN that waited for several long commands went to the coordinator, which refused it.
  26_001_688, // A candidate needed the vote of a demoted replica and did not get it.
  86_005_415, // A split child created during node startup was opened twice.
  87_000_749, // A leader with a new disk was rejected by a peer unaware of the replacement.
  93_001_149, // A split child was never opened because its parent had left the node.
  198_257_565, // The watch model ignored the leaves that COPY appends whole.
  1_000_000_667, // A dead coordinator's queued lock request blocked a key for a second lease.
  1_246_609_701, // A new leader copied its lock table before it had applied its log.
  2_000_091_276, // The final operations began while a long command waited for a dropped call.
];
/** Counted from the first latency seed. In 67, a FLUSHDB once held up the transactions of another database. */
const LATENCY_SEEDS = [1, 67];
/** With `LATENCY_SEEDS`, these cover each kind of lasting fault and each role. */
const MORE_LATENCY_SEEDS = [2, 8, 9, 15];
const COMMIT_SEED_COUNT = 50;
const COMMIT_SEED_BASE = 1_000_000;
/** How many transaction seeds, and how many swarm seeds, follow each other seed. */
const SHORT_SEEDS_PER_SEED = 2;
/** A slow machine stops after this time, but always runs at least `MIN_SEEDS` ordinary seeds. */
const BUDGET_MS = 120_000;
const MIN_SEEDS = REGRESSION_SEEDS.length;

/** Derives seeds from HEAD. Returns none outside a git checkout. */
function commitSeeds(): number[] {
  let hash: string;
  try {
    hash = execFileSync('git', ['rev-parse', 'HEAD'], { encoding: 'utf8', stdio: 'pipe' });
  } catch {
    return [];
  }
  const first = COMMIT_SEED_BASE + Number.parseInt(hash.slice(0, 7), 16);
  return Array.from({ length: COMMIT_SEED_COUNT }, (_, at) => first + at);
}

/**
 * Regression seeds first, then one commit seed for every three fixed seeds. Each is followed by
 * transaction and swarm seeds, which also depend on the commit.
 */
function orderedSeeds(): number[] {
  const perCommit = commitSeeds();
  let next = perCommit[0] ?? 1;
  const step = Math.floor(FIXED_SEEDS.length / COMMIT_SEED_COUNT);
  const mixed = FIXED_SEEDS.flatMap((seed, at) =>
    at % step === 0 ? [seed, ...perCommit.splice(0, 1)] : [seed],
  );
  return [...new Set([...REGRESSION_SEEDS, ...mixed, ...perCommit])].flatMap((seed) => [
    seed,
    ...Array.from({ length: SHORT_SEEDS_PER_SEED }, () => next++).flatMap((n) => [
      FIRST_SEED.transactions + n,
      FIRST_SEED.swarm + n,
    ]),
  ]);
}

let file = '';
beforeAll(async () => {
  file = await bundleSimulator();
}, 60_000);
afterAll(() => rm(file, { force: true }));

describe('the simulator', () => {
  it('finds no violation in the regression, fixed and per-commit seeds', async () => {
    const startedAt = performance.now();
    const seeds = orderedSeeds();
    const failed: string[] = [];
    let ordinarySeeds = 0;
    const report = new Report(REQUIRED_COVERAGE.ordinary);
    const crash = await runSeeds(file, {
      seeds,
      workers: availableParallelism(),
      shouldStop: () => ordinarySeeds >= MIN_SEEDS && performance.now() - startedAt > BUDGET_MS,
      onResult(result) {
        report.add(result);
        if (seedKind(result.seed) === 'ordinary') ordinarySeeds++;
        if (result.violation !== null) failed.push(formatFailure(result));
      },
    });
    const seconds = ((performance.now() - startedAt) / 1000).toFixed(0);
    console.info(`${report.seeds} of ${seeds.length} seeds in ${seconds} s`);
    expect(failed.join('\n\n')).toBe('');
    expect(crash).toBeNull();
    const expectFullCoverage = ordinarySeeds >= MIN_SEEDS_FOR_COVERAGE;
    expect(
      report.missing.filter(
        (counter: string) => expectFullCoverage || counter.startsWith('checked: '),
      ),
    ).toEqual([]);
    expect(ordinarySeeds).toBeGreaterThanOrEqual(MIN_SEEDS);
  }, 900_000);

  async function expectNoViolation(seeds: readonly number[]): Promise<void> {
    const outcomes: string[] = [];
    const crash = await runSeeds(file, {
      seeds,
      workers: availableParallelism(),
      onResult: (result) => outcomes.push(result.violation === null ? 'ok' : formatFailure(result)),
    });
    expect(crash).toBeNull();
    expect(outcomes).toEqual(seeds.map(() => 'ok'));
  }

  const range = (first: number, last: number) =>
    Array.from({ length: last - first + 1 }, (_, i) => first + i);
  const oneShard = (ordinary: readonly number[], swarm: readonly number[]) => [
    ...ordinary.map((n) => FIRST_SEED.ordinary + ONE_SHARD_OFFSET + n),
    ...swarm.map((n) => FIRST_SEED.swarm + ONE_SHARD_OFFSET + n),
  ];

  it.each([
    ['in clusters that start with one shard', oneShard(range(1, 3), range(1, 20))],
    ['when several stores are damaged', range(1, 12).map((n) => FIRST_SEED.damage + n)],
    ['in searches', range(1, 4).map((n) => FIRST_SEED.search + n)],
    ['under faults that last a minute', LATENCY_SEEDS.map((n) => FIRST_SEED.latency + n)],
  ])('finds no violation %s', (_, seeds) => expectNoViolation(seeds));

  it.for([
    ['clusters that start with one shard', oneShard(range(4, 8), range(21, 40))],
    ['faults that last a minute', MORE_LATENCY_SEEDS.map((n) => FIRST_SEED.latency + n)],
  ] as const)('finds no violation in more %s', { tags: ['nightly'] }, ([, seeds]) =>
    expectNoViolation(seeds),
  );

  // A search seed takes up to ten seconds of CPU, so each test runs only eight.
  it.for([5, 13, 21, 29, 37, 45, 53])(
    'finds no violation in more searches, from seed %i',
    { tags: ['nightly'] },
    (first) => expectNoViolation(range(first, first + 7).map((n) => FIRST_SEED.search + n)),
  );
});
