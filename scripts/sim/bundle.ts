import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { build } from 'esbuild';
import { ROOT } from '../lib/paths.js';

/**
 * Bundles the simulator of the source tree at `root`, so that workers start quickly.
 *
 * @returns The path of the bundle. The caller deletes it.
 */
export async function bundleSimulator(root = ROOT): Promise<string> {
  const outfile = join(ROOT, 'node_modules/.cache/rkv-sim', `${randomUUID()}.mjs`);
  await build({
    entryPoints: [join(root, 'test/sim/main.ts')],
    bundle: true,
    platform: 'node',
    format: 'esm',
    packages: 'external',
    sourcemap: 'inline',
    outfile,
    logLevel: 'error',
  });
  return outfile;
}
