/**
 * `npm run check tarball`: installs the package outside the repository and uses it, to find files
 * and dependencies that only a checkout has. Packs this tree unless `--package` names a tarball.
 * Then it renames the package, as the release does, and uses it with Jest, Yarn and pnpm.
 *
 * `--no-compiler-from install` hides the compilers after packing, as on a user's machine.
 * `--no-compiler-from build` hides them from the start, so the package must use the stock LevelDB.
 *
 * `--git` installs the committed tree from a git URL into a project instead, so npm builds the package.
 */
import assert from 'node:assert/strict';
import { existsSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { delimiter, join, posix, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { execa } from 'execa';
import { TempCluster } from './lib/cluster.js';
import { exitWithUsage, parseOptions } from './lib/options.js';
import { ROOT } from './lib/paths.js';
import { runMain, type Scope } from './lib/scope.js';
import { checkConsumers } from './release/consumers.js';

const USAGE =
  'npm run check tarball -- [--package FILE | --git] [--no-compiler-from build|install]';
const flags = parseOptions(USAGE, {
  package: { type: 'string' },
  git: { type: 'boolean' },
  'no-compiler-from': { type: 'string' },
});
const noCompilerFrom = flags['no-compiler-from'];
if (![undefined, 'build', 'install'].includes(noCompilerFrom))
  exitWithUsage(USAGE, `--no-compiler-from must be 'build' or 'install', not '${noCompilerFrom}'.`);
if (flags.git && (flags.package !== undefined || noCompilerFrom === 'install'))
  exitWithUsage(USAGE, '--git builds and installs in one step, without a tarball.');
/** Also matches names such as x86_64-linux-gnu-g++-12. */
const BUILD_TOOL = /(^|-)(cc|gcc|clang|(c|g|clang)\+\+|make)(-[\d.]+)?$/;
const manifest = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
const KEYS = Array.from({ length: 100 }, (_, i) => `key:${i}`);
const SCRIPT = "for _, key in ipairs(KEYS) do redis.call('SET', key, key) end return #KEYS";

/** Replaces the PATH of this process with a directory of links to all other programs. */
function hideCompilers(scope: Scope): void {
  const bin = scope.tempDir('path');
  const linked = new Set<string>();
  for (const dir of process.env.PATH!.split(delimiter).filter(existsSync)) {
    for (const name of readdirSync(dir)) {
      if (!BUILD_TOOL.test(name) && !linked.has(name))
        symlinkSync(resolve(dir, name), join(bin, name));
      linked.add(name);
    }
  }
  process.env.PATH = bin;
  delete process.env.CC;
  delete process.env.CXX;
}

/** Copies the tree without its build and its caches, which have a compiled LevelDB. */
async function copyUnbuilt(scope: Scope): Promise<string> {
  const copy = scope.tempDir('source');
  const excluded = ['.git', 'dist', 'node_modules/.cache', 'test-results'];
  const exclusions = excluded.map((path) => `--exclude=./${path}`);
  await execa({ cwd: ROOT, buffer: false })`tar -c ${exclusions} .`.pipe`tar -x -C ${copy}`;
  return copy;
}

async function pack(scope: Scope): Promise<string> {
  const cwd = noCompilerFrom === 'build' ? await copyUnbuilt(scope) : ROOT;
  const dir = scope.tempDir('tarball');
  await execa({ cwd })`npm pack --pack-destination ${dir}`;
  return join(dir, readdirSync(dir)[0]!);
}

/** Runs `npm install` with `args` in `cwd`, and then the command that it has put at `bin`. */
async function install(cwd: string, args: string[], bin: string): Promise<void> {
  const run = execa({ cwd, all: true });
  const { all } = await run`npm install --loglevel warn ${args}`;
  assert.doesNotMatch(all, /npm warn/i);
  const { stdout } = await run`${join(cwd, bin)} --version`;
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

async function expectLevelDb(root: string, expected: 'patched' | 'stock'): Promise<void> {
  const code = `import('./dist/src/storage/engine/level-binary.js').then(({ levelBinary }) => {
    const { isPatched, loadError } = levelBinary();
    console.log(isPatched ? 'patched' : 'stock: ' + loadError);
  })`;
  const { stdout } = await execa({ cwd: root })`${process.execPath} --eval ${code}`;
  assert(stdout.startsWith(expected), `Expected the ${expected} LevelDB, got ${stdout}`);
  console.log(`Loaded the ${expected} LevelDB`);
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
  const { shards } = await source.status();
  assert.equal(shards.length, 2);
  await expectKeys(source);
  console.log('Split the shard');

  const backup = join(scope.tempDir('backup'), 'backup.rkvb');
  await source.rkv('backup', 'create', backup);
  const target = await TempCluster.start(scope, { root, nodes: 1 });
  await target.rkv('backup', 'restore', backup);
  await expectKeys(target);
  console.log('Restored a backup into another cluster');
}

/** Uses the package that is installed in the `node_modules` of `parent`. */
async function usePackage(scope: Scope, parent: string): Promise<void> {
  await loadExports(parent);
  const root = join(parent, 'node_modules', manifest.name);
  await expectLevelDb(root, noCompilerFrom === 'build' ? 'stock' : 'patched');
  await scope.nested((clusters) => useCluster(clusters, root), 'tarball');
}

async function checkTarball(scope: Scope): Promise<void> {
  const prefix = scope.tempDir('install');
  const tarball = flags.package === undefined ? await pack(scope) : resolve(flags.package);
  if (noCompilerFrom === 'install') hideCompilers(scope);
  await install(prefix, ['--global', '--prefix', prefix, tarball], 'bin/rkv');
  await usePackage(scope, join(prefix, 'lib'));
  if (noCompilerFrom !== 'build') await checkConsumers(scope, tarball, manifest.version);
}

async function checkGitUrl(scope: Scope): Promise<void> {
  const clone = scope.tempDir('clone');
  await execa`git clone --quiet --bare --depth 1 ${pathToFileURL(ROOT).href} ${clone}`;
  const project = scope.tempDir('project');
  writeFileSync(join(project, 'package.json'), '{ "private": true }');
  await install(project, [`git+${pathToFileURL(clone).href}`], 'node_modules/.bin/rkv');
  await usePackage(scope, project);
}

await runMain(async (scope) => {
  if (noCompilerFrom === 'build') hideCompilers(scope);
  await (flags.git ? checkGitUrl(scope) : checkTarball(scope));
  return 0;
});
