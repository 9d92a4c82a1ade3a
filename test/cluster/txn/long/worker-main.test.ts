import { isBuiltin } from 'node:module';
import { build } from 'esbuild';
import { expect, it } from 'vitest';
import { ROOT } from '../../../../scripts/lib/paths.js';

// Terminating a worker while it imports a CommonJS module risks aborting the process
// (nodejs/node#63323). That moment is too short to hit reliably, so this inspects the build.
it('imports no package, so that a worker can be terminated while it starts', async () => {
  const { metafile } = await build({
    absWorkingDir: ROOT,
    entryPoints: ['dist/src/cluster/txn/long/worker-main.js'],
    bundle: true,
    packages: 'external',
    platform: 'node',
    format: 'esm',
    write: false,
    metafile: true,
    logLevel: 'error',
  });
  const imported = Object.values(metafile.outputs)
    .flatMap(({ imports }) => imports)
    .filter(({ kind }) => kind === 'import-statement' || kind === 'dynamic-import')
    .map(({ path }) => path);
  expect(imported).toContain('node:worker_threads');
  expect(imported.filter((path) => !isBuiltin(path))).toEqual([]);
});
