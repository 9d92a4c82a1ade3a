/** A few cheap simulator seeds for the fast test tier. seeds.test.ts runs the full set. */
import { rm } from 'node:fs/promises';
import { expect, it, onTestFinished } from 'vitest';
import { bundleSimulator } from '../../scripts/sim/bundle.js';
import { formatFailure } from '../../scripts/sim/report.js';
import { runSeeds, type WorkerResult } from '../../scripts/sim/workers.js';
import { FIXED_SEEDS } from './fixed-seeds.js';
import { FIRST_SEED, ONE_SHARD_OFFSET } from './plan.js';

it('violates no invariant in the first few seeds of each kind', async () => {
  const bundlePath = await bundleSimulator();
  onTestFinished(() => rm(bundlePath));
  const seeds = [
    ...FIXED_SEEDS.slice(0, 1),
    ...[1, 2, 3, 4].flatMap((n) => [FIRST_SEED.transactions + n, FIRST_SEED.swarm + n]),
    FIRST_SEED.swarm + ONE_SHARD_OFFSET + 1,
  ];
  const results: WorkerResult[] = [];
  const crash = await runSeeds(bundlePath, {
    seeds,
    workers: 2,
    onResult: (result) => results.push(result),
  });
  expect(crash).toBeNull();
  expect(results.filter(({ violation }) => violation !== null).map(formatFailure)).toEqual([]);
  expect(results).toHaveLength(seeds.length);
});
