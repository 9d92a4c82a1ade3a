import { execa } from 'execa';
import { expect, it } from 'vitest';
import { installSubproject } from '../../scripts/lib/subproject.js';

it('examples/job-queue loses no job while nodes are killed and a shard is split', async () => {
  const { stdout } = await execa({ cwd: await installSubproject('examples/job-queue') })`npm start`;
  expect(Number(/(\d+) acknowledged, \d+ completed, 0 lost/.exec(stdout)?.[1])).toBeGreaterThan(
    4900,
  );
});
