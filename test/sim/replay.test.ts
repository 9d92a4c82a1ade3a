/** Determinism: a seed produces an identical trace in every process. */
import { execFile } from 'node:child_process';
import { rm } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { describe, expect, it, onTestFinished } from 'vitest';
import { bundleSimulator } from '../../scripts/sim/bundle.js';
import { runSeeds } from '../../scripts/sim/workers.js';
import { FIRST_SEED } from './plan.js';

const run = promisify(execFile);
const script = fileURLToPath(new URL('../../scripts/sim.ts', import.meta.url));

/** Returns the last output line, which contains the trace hash. */
async function runTrace(seed: number): Promise<string> {
  const { stdout } = await run(
    process.execPath,
    ['--import', 'tsx', script, '--seed', String(seed)],
    {
      maxBuffer: 64 * 1024 * 1024,
    },
  );
  return stdout.trim().split('\n').at(-1) ?? '';
}

describe('a seed', () => {
  it('produces the same trace in two processes, with the balancer enabled', {
    tags: ['nightly'],
  }, async () => {
    const [first, second] = await Promise.all([runTrace(5), runTrace(5)]);
    expect(first).toMatch(/^seed 5: trace [0-9a-f]{16}, \d+ events$/);
    expect(second).toBe(first);
  });

  it('produces the same trace in two processes, with long commands', {
    tags: ['nightly'],
  }, async () => {
    const seed = FIRST_SEED.transactions + 1;
    const [first, second] = await Promise.all([runTrace(seed), runTrace(seed)]);
    expect(first).toMatch(/^seed \d+: trace [0-9a-f]{16}, \d+ events$/);
    expect(second).toBe(first);
  });

  it('produces the same swarm trace whichever seeds the process has run before', {
    tags: ['nightly'],
  }, async () => {
    const bundlePath = await bundleSimulator();
    onTestFinished(() => rm(bundlePath));
    const hashes = async (seeds: readonly number[]): Promise<Map<number, string>> => {
      const bySeed = new Map<number, string>();
      await runSeeds(bundlePath, {
        seeds,
        workers: 1,
        onResult: ({ seed, hash }) => bySeed.set(seed, hash),
      });
      return bySeed;
    };
    const seeds = [1, 2, 3, 4].map((n) => FIRST_SEED.swarm + n);
    const forward = await hashes(seeds);
    expect(forward.size).toBe(seeds.length);
    expect(await hashes(seeds.toReversed())).toEqual(forward);
  });
});

describe('npm run sim', () => {
  it.each([
    [['--seed', 'abc'], /--seed must be a whole number/],
    [['--seeds', '-1'], /--seeds/],
    [['--focus', 'lists'], /--focus must be/],
    [['--sedes', '3'], /--sedes/],
  ])('rejects %s with a message and exit code 2', async (args, message) => {
    const failed = run(process.execPath, ['--import', 'tsx', script, ...args]);
    await expect(failed).rejects.toMatchObject({
      code: 2,
      stderr: expect.stringMatching(message),
    });
  });
});
