/**
 * `npm run check:tarball`: installs the package outside the repository and uses it, to find files
 * and dependencies that only a checkout has. Packs this tree unless `--package` names a tarball.
 */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join, posix, resolve } from 'node:path';
import { execa } from 'execa';
import { TempCluster } from './lib/cluster.js';
import { parseOptions } from './lib/options.js';
import { ROOT } from './lib/paths.js';
import { runMain, type Scope } from './lib/scope.js';

const flags = parseOptions('npm run check:tarball -- [--package FILE]', {
  package: { type: 'string' },
});
const manifest = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
const KEYS = Array.from({ length: 100 }, (_, i) => `key:${i}`);
const SCRIPT = "for _, key in ipairs(KEYS) do redis.call('SET', key, key) end return #KEYS";

async function pack(scope: Scope): Promise<string> {
  const dir = scope.tempDir('tarball');
  await execa({ cwd: ROOT })`npm pack --pack-destination ${dir}`;
  return join(dir, readdirSync(dir)[0]!);
}

async function install(tarball: string, prefix: string): Promise<void> {
  const run = execa({ cwd: prefix, all: true });
  const { all } = await run`npm install --global --prefix ${prefix} --loglevel warn ${tarball}`;
  assert.doesNotMatch(all, /npm warn/i);
  const { stdout } = await run`${join(prefix, 'bin/rkv')} --version`;
  assert(stdout.includes(manifest.version), `Expected ${manifest.version}, got ${stdout}`);
  console.log(`Installed without warnings: ${stdout}`);
}

async function loadExports(cwd: string): Promise<void> {
  for (const path of Object.keys(manifest.exports).filter((path) => !path.endsWith('.json'))) {
    const name = posix.join(manifest.name, path);
    const code = `import('${name}').then((module) => console.log(Object.keys(module).length))`;
    const { stdout, stderr } = await execa({ cwd })`${process.execPath} --eval ${code}`;
    assert.equal(stderr, '');
    assert(Number(stdout) > 0, `${name} exports nothing`);
    console.log(`Loaded ${name}`);
  }
}

async function loadPatchedLevelDb(root: string): Promise<void> {
  await execa({ cwd: root })`${process.execPath} --eval ${"require('./dist/classic-level')"}`;
  console.log('Loaded the patched LevelDB');
}

async function expectKeys(cluster: TempCluster): Promise<void> {
  const client = await cluster.connect();
  assert.equal(String(await client.call('MGET', KEYS)), String(KEYS));
}

async function useCluster(scope: Scope, root: string): Promise<void> {
  const source = await TempCluster.start(scope, { root, nodes: 3 });
  await source.rkv('exec', 'EVAL', SCRIPT, String(KEYS.length), ...KEYS);
  await expectKeys(source);
  console.log('Ran a script on three nodes');

  await source.rkv('shard', 'split', '2');
  assert.equal((await source.status()).shards.length, 2);
  await expectKeys(source);
  console.log('Split the shard');

  const backup = join(scope.tempDir('backup'), 'backup.rkvb');
  await source.rkv('backup', 'create', backup);
  const target = await TempCluster.start(scope, { root, nodes: 1 });
  await target.rkv('backup', 'restore', backup);
  await expectKeys(target);
  console.log('Restored a backup into another cluster');
}

await runMain(async (scope) => {
  const prefix = scope.tempDir('install');
  await install(flags.package === undefined ? await pack(scope) : resolve(flags.package), prefix);
  await loadExports(join(prefix, 'lib'));
  const root = join(prefix, 'lib/node_modules', manifest.name);
  await loadPatchedLevelDb(root);
  await scope.nested((clusters) => useCluster(clusters, root), 'tarball');
  return 0;
});
