/**
 * The seeds of every change: a fixed set, and some drawn from the hash of the commit, so that each
 * commit looks somewhere else. Every seed that found a bug stays in FOUND.
 */
import { execFileSync } from 'node:child_process';
import { rm } from 'node:fs/promises';
import { availableParallelism } from 'node:os';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { bundleSimulator } from '../../scripts/sim/bundle.js';
import { formatFailure, MIN_SEEDS_FOR_COVERAGE, Report } from '../../scripts/sim/report.js';
import { runSeeds } from '../../scripts/sim/workers.js';
import { FIXED_SEEDS } from './fixed-seeds.js';
import { REQUIRED_ROWS } from './required-coverage.js';

/**
 * What they found: 4, a cut-off clock that set itself; 123, a lagging clock; 148, an installed
 * snapshot that was deleted; 1011, a deadline from a clock that nobody trusted; 15, a write refused
 * though an earlier try of it was applied; 31, a snapshot that rotted before it was installed;
 * 26001688, a voter that needed the vote of one who had lost it, and got none; 86005415, a shard
 * that a split had made while its node still opened the others, and that was then opened once more;
 * 87000749, a leader with a new disk that was refused by who had not heard of that disk; 93001149,
 * a new shard that was never opened, as its parent had left the node.
 */
const FOUND = [4, 15, 31, 123, 148, 1011, 26_001_688, 86_005_415, 87_000_749, 93_001_149];
const DRAWN = 50;
const SEEDS_OF_COMMITS = 1_000_000;
/** A slow machine does fewer and says so, but never fewer than this. */
const BUDGET_MS = 115_000;
const LEAST = 12;

/** The commit that is checked; a copy without its history has fixed seeds only. */
function drawnSeeds(): number[] {
  let hash: string;
  try {
    hash = execFileSync('git', ['rev-parse', 'HEAD'], { encoding: 'utf8', stdio: 'pipe' });
  } catch {
    return [];
  }
  const first = SEEDS_OF_COMMITS + Number.parseInt(hash.slice(0, 7), 16);
  return Array.from({ length: DRAWN }, (_, at) => first + at);
}

/** Found ones first, then one that this commit has drawn for every three fixed ones. */
function inTurn(): number[] {
  const drawn = drawnSeeds();
  const step = Math.floor(FIXED_SEEDS.length / DRAWN);
  const mixed = FIXED_SEEDS.flatMap((seed, at) =>
    at % step === 0 ? [seed, ...drawn.splice(0, 1)] : [seed],
  );
  return [...new Set([...FOUND, ...mixed, ...drawn])];
}

let file = '';
beforeAll(async () => {
  file = await bundleSimulator();
}, 60_000);
afterAll(() => rm(file, { force: true }));

describe('the simulator', () => {
  it('finds nothing wrong in its fixed seeds and those of this commit', async () => {
    const began = performance.now();
    const seeds = inTurn();
    const failed: string[] = [];
    const report = new Report(REQUIRED_ROWS);
    const died = await runSeeds(file, {
      seeds,
      workers: availableParallelism(),
      shouldStop: () => report.seeds >= LEAST && performance.now() - began > BUDGET_MS,
      onResult(result) {
        report.add(result);
        if (result.violation !== null) failed.push(formatFailure(result));
      },
    });
    const seconds = ((performance.now() - began) / 1000).toFixed(0);
    console.info(`${report.seeds} of ${seeds.length} seeds in ${seconds} s`);
    expect(failed.join('\n\n')).toBe('');
    expect(died).toBeNull();
    const whole = report.seeds >= MIN_SEEDS_FOR_COVERAGE;
    expect(report.missing.filter((row: string) => whole || row.startsWith('checked: '))).toEqual(
      [],
    );
    expect(report.seeds).toBeGreaterThanOrEqual(LEAST);
  }, 300_000);
});
