/**
 * `npm run build`: generates the protobuf code, compiles src/ and commands/ into dist/, bundles the
 * CLI, builds the patched LevelDB and writes the oclif manifest. Build tools are imported lazily
 * because `npm test` runs this script, with `--if-stale`, every time.
 *
 * The compiler is incremental. The bundles are always written anew.
 */
import { spawnSync } from 'node:child_process';
import { cpSync, existsSync, rmSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { hashInputs, isFresh, isReusable, removeStamp, writeStamp } from './build/stamp.js';
import { parseOptions } from './lib/options.js';
import { listFiles, ROOT } from './lib/paths.js';

const DIST = join(ROOT, 'dist');
/** Generated JavaScript, which the compiler does not copy. */
const GENERATED = 'src/rpc/codec/generated';

const flags = parseOptions('npm run build -- [--if-stale] [--skip-type-check] [--require-patch]', {
  'if-stale': { type: 'boolean' },
  'skip-type-check': { type: 'boolean' },
  'require-patch': { type: 'boolean' },
});

function compile(): void {
  const args = [join(ROOT, 'node_modules/typescript/bin/tsc'), '-p', join(ROOT, 'tsconfig.json')];
  args.push('--incremental', '--tsBuildInfoFile', join(DIST, 'build.tsbuildinfo'));
  if (flags['skip-type-check']) args.push('--noCheck');
  const { status } = spawnSync(process.execPath, args, { stdio: 'inherit' });
  if (status !== 0) process.exit(1);
}

/** Deletes outputs whose source is gone; oclif treats every file in dist/commands as a command. */
function removeOrphanedOutputs(): void {
  for (const output of [...listFiles(join(DIST, 'src')), ...listFiles(join(DIST, 'commands'))]) {
    const copiedFrom = join(ROOT, relative(DIST, output));
    const compiledFrom = copiedFrom.replace(/\.(js\.map|d\.ts|js)$/, '.ts');
    if (!existsSync(copiedFrom) && !existsSync(compiledFrom)) rmSync(output);
  }
}

/** The manifest lets oclif run one command without loading all the others, which saves 50 ms. */
async function writeManifest(): Promise<void> {
  const { Plugin } = await import('@oclif/core');
  const plugin = new Plugin({
    root: ROOT,
    type: 'core',
    ignoreManifest: true,
    errorOnManifestCreate: true,
    respectNoCacheDefault: true,
  });
  await plugin.load();
  writeFileSync(join(ROOT, 'oclif.manifest.json'), JSON.stringify(plugin.manifest));
}

const requiresPatch = flags['require-patch'] === true;
const lacksPatch = requiresPatch && !existsSync(join(DIST, 'classic-level'));
if (!flags['if-stale'] || lacksPatch || !isFresh(ROOT)) {
  // The compiler skips an unchanged source without looking at its output, which may be damaged.
  if (isReusable(ROOT)) removeStamp(ROOT);
  else rmSync(DIST, { recursive: true, force: true });
  await import('./gen-proto.js');
  const inputs = hashInputs(ROOT);
  compile();
  cpSync(join(ROOT, GENERATED), join(DIST, GENERATED), { recursive: true });
  removeOrphanedOutputs();
  const { bundleCli, bundleCommonJs, bundleFastCommands } = await import('./build/bundle.js');
  const { bundleDashboard } = await import('./build/dashboard.js');
  const { buildClassicLevel } = await import('./build/classic-level.js');
  await Promise.all([bundleCli(), bundleFastCommands(), bundleCommonJs(), bundleDashboard()]);
  await buildClassicLevel(requiresPatch);
  await writeManifest();
  writeStamp(ROOT, inputs);
}
