import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';

it.skipIf(process.platform !== 'linux')(
  'a full heap evicts only some clients, and the budget recovers',
  async () => {
    const args = [
      '--max-old-space-size=400',
      '--expose-gc',
      '--import=tsx',
      'test/support/fill-heap.ts',
    ];
    const { stdout } = await promisify(execFile)(process.execPath, args, { timeout: 30_000 });
    expect(Number(stdout)).toBeGreaterThan(50);
    expect(Number(stdout)).toBeLessThan(85);
  },
);
