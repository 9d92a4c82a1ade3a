import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { build } from 'esbuild';
import { FAST_COMMANDS } from '../../src/cli/fast-commands.js';
import { listFiles, ROOT } from '../lib/paths.js';

const BUNDLED_PACKAGES = ['@oclif/core', '@grpc/grpc-js', '@sinclair/typebox'];
/** oclif loads these on demand to run TypeScript sources. The built CLI does not need them. */
const OPTIONAL_PACKAGES = ['ts-node', 'typescript', 'tsx', '@swc/*'];

/** Defines the globals that bundled CommonJS code expects. */
const COMMONJS_SHIM = [
  "import { createRequire as shimCreateRequire } from 'node:module';",
  'const require = shimCreateRequire(import.meta.url);',
  'const __filename = import.meta.filename;',
  'const __dirname = import.meta.dirname;',
].join('\n');

/**
 * Bundles the CLI and the server into a few chunks. Unbundled, resolving hundreds of small modules
 * dominates startup time (ADR 10).
 */
export async function bundleCli(): Promise<void> {
  const { dependencies } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
  const unbundled = Object.keys(dependencies).filter((name) => !BUNDLED_PACKAGES.includes(name));
  const commands = listFiles(join(ROOT, 'commands')).filter((path) => path.endsWith('.ts'));
  rmSync(join(ROOT, 'dist/chunks'), { recursive: true, force: true });
  await build({
    absWorkingDir: ROOT,
    entryPoints: [...commands, 'src/cli/main.ts', 'src/cluster/txn/long/worker-main.ts'],
    outbase: ROOT,
    outdir: 'dist',
    bundle: true,
    splitting: true,
    chunkNames: 'chunks/[name]-[hash]',
    format: 'esm',
    platform: 'node',
    target: 'node20',
    sourcemap: true,
    sourcesContent: false,
    banner: { js: COMMONJS_SHIM },
    external: [...unbundled, ...OPTIONAL_PACKAGES],
    logLevel: 'warning',
  });
  await bundleFastCommands();
}

/**
 * Bundles the short-lived commands into one CommonJS file, the only form for which Node 20 offers
 * V8's code cache. Its modules are evaluated on first use.
 */
async function bundleFastCommands(): Promise<void> {
  const options = {
    absWorkingDir: ROOT,
    bundle: true,
    format: 'cjs',
    platform: 'node',
    target: 'node20',
    // A script that is restored from the code cache cannot call import().
    supported: { 'dynamic-import': false },
    logLevel: 'warning',
    logOverride: { 'empty-import-meta': 'error' },
  } as const;
  const loaders = FAST_COMMANDS.map((name) => `${name}: () => import('./commands/${name}.js')`);
  const contents = `export { main } from './src/cli/main.js';
    export const commands = { ${loaders.join()} };`;
  await build({
    ...options,
    stdin: { contents, resolveDir: ROOT },
    outfile: 'dist/fast-commands.cjs',
    // Most runs use none of these. grpc-js needs proto-loader only to serve channelz and ORCA.
    external: ['yaml', 'cli-table3', '@grpc/proto-loader', ...OPTIONAL_PACKAGES],
  });
  await build({
    ...options,
    entryPoints: ['src/cli/fast-commands.ts'],
    outfile: 'dist/find-command.cjs',
  });
}
