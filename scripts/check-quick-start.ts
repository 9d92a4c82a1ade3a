/**
 * `npm run check quick-start`: does what a new user does with a built checkout, on any platform.
 * It needs only Node.js and npm. The timeouts allow for emulators.
 */
import assert from 'node:assert/strict';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { execa } from 'execa';
import { Redis } from 'ioredis';
import type { ClusterView } from '../src/launcher/view.js';
import { parseOptions, selectByName } from './lib/options.js';
import { ROOT } from './lib/paths.js';
import { killPid, timeMs, waitFor } from './lib/process.js';
import { runMain } from './lib/scope.js';

const USAGE = 'npm run check quick-start -- [--only STEP,...] [--list]';
const flags = parseOptions(USAGE, { only: { type: 'string' }, list: { type: 'boolean' } });

const BIN = join(ROOT, 'bin', 'run.js');
const TIMEOUT_MS = 600_000;
const WAIT = `--wait-timeout=${TIMEOUT_MS}ms`;
const REQUEST_TIMEOUT = '--timeout=60s';
const moduleUrl = (name: string) => JSON.stringify(pathToFileURL(join(ROOT, 'dist/src', name)));

/** The files of the user's project. */
const PROJECT = {
  'package.json': JSON.stringify({ scripts: { test: 'node test.mjs', job: 'node job.mjs' } }),
  'test.mjs': `
    const url = process.env.RKV_HTTP_URL + '/v1/kv/greeting?timeout=60s';
    await fetch(url, { method: 'PUT', body: 'hello' });
    console.log('read', await (await fetch(url)).text());`,
  'job.mjs': `
    import { writeFileSync } from 'node:fs';
    writeFileSync(process.argv[2], String(process.pid));
    setTimeout(() => {}, ${TIMEOUT_MS});`,
  'start-cluster.mjs': `
    import { connect } from ${moduleUrl('index.js')};
    import { startCluster } from ${moduleUrl('testing.js')};
    const cluster = await startCluster({ nodes: 1, timeoutMs: ${TIMEOUT_MS} });
    const client = await connect({ endpoints: cluster.endpoints, timeoutMs: 60_000 });
    await client.set('greeting', 'hello');
    await cluster.killNode(1);
    await cluster.restartNode(1);
    console.log(String((await client.get('greeting')).value));
    await client.close();
    await cluster.stop();`,
};

const run = execa({ stdin: 'ignore', timeout: 2 * TIMEOUT_MS });
/** Uses the shebang, except on Windows, which has none. */
const spawnRkv = (...args: string[]) =>
  process.platform === 'win32' ? run(process.execPath, [BIN, ...args]) : run(BIN, args);
const rkv = async (...args: string[]) => (await spawnRkv(...args)).stdout;
const request = (...args: string[]) => rkv(...args, REQUEST_TIMEOUT);
const cluster = async (...args: string[]): Promise<ClusterView> =>
  JSON.parse(await rkv('cluster', ...args, '-o', 'json'));
const pidsOf = (view: ClusterView) => [view.supervisor!, ...view.nodes].map(({ pid }) => pid!);

function isRunning(pid: number): boolean {
  try {
    process.kill(pid, 0);
    // The first process of a container may never reap orphans.
    return process.platform !== 'linux' || !/\) Z /.test(readFileSync(`/proc/${pid}/stat`, 'utf8'));
  } catch {
    return false;
  }
}

const waitUntilGone = (pids: number[]) =>
  waitFor(`the processes ${pids} to exit`, () => !pids.some(isRunning));

async function up(): Promise<void> {
  const view = await cluster('up', '-n', '3', '-d', '--ports=auto', '--write-env=rkv.env', WAIT);
  assert.equal(view.nodes.filter(({ state }) => state === 'up').length, 3);
  assert.match(readFileSync('rkv.env', 'utf8'), /^RKV_ENDPOINTS=127/m);
  assert.equal(await request('set', 'user:1', 'ann'), 'OK');
}

async function clients(): Promise<void> {
  assert.equal(await request('get', 'user:1'), 'ann');
  assert.match(await request('scan', '--prefix', 'user:'), /user:1/);
  await request('status');
  const { addresses } = (await cluster('status')).nodes[1]!;
  assert.match(await (await fetch(`http://${addresses.http}/`)).text(), /<html/);
  const redis = new Redis(`redis://${addresses.redis}`);
  try {
    assert.equal(await redis.eval("return redis.call('GET', KEYS[1]):upper()", 1, 'user:1'), 'ANN');
  } finally {
    redis.disconnect();
  }
}

async function split(): Promise<void> {
  assert.match(await request('shard', 'split', '4'), /1\s+2\s+3\s+4/);
}

async function backup(): Promise<void> {
  await request('backup', 'create', 'first.rkvb');
  await request('backup', 'create', 'first.rkvb', '--force');
  await rkv('backup', 'verify', 'first.rkvb');
}

/** Runs a job below npm and a shell, so that stopping only the command itself would miss it. */
async function startLockedJob(name: string) {
  const holder = spawnRkv('lock', name, REQUEST_TIMEOUT, '--', 'npm', 'run', 'job', name);
  const ended = holder.catch((error) => error);
  const readPid = () => Number(readFileSync(name, 'utf8'));
  const pid = await Promise.race([
    waitFor('the job to start', readPid, { timeoutMs: TIMEOUT_MS }),
    holder.then(() => assert.fail('The job ended early.')),
  ]);
  return { holder, ended, pid };
}

async function lock(): Promise<void> {
  const locked = (...command: string[]) => rkv('lock', 'a', REQUEST_TIMEOUT, '--', ...command);
  assert.match(await locked('node', '-p', 'process.env.RKV_FENCING_TOKEN'), /^\d+$/);
  const missing = await locked('no-such-program').catch((error) => error);
  // Wine's cmd.exe exits with 9009 instead of 1, which rkv takes for the command's own status.
  assert.match(String(missing.exitCode), /^(127|9009)$/);

  const lost = await startLockedJob('lost');
  await request('del', 'lock:lost');
  await waitUntilGone([lost.pid]);
  assert.match((await lost.ended).stderr, /lock 'lost'/);

  const killed = await startLockedJob('killed');
  killed.holder.kill('SIGKILL');
  await waitUntilGone([killed.pid]);
}

async function restart(): Promise<void> {
  const view = await cluster('status');
  await cluster('down');
  await waitUntilGone(pidsOf(view));
  for (const { log } of view.nodes) assert.match(readFileSync(log, 'utf8'), /SIGTERM.*"stopping"/);
  await cluster('up', '-d', WAIT);
  assert.equal(await request('get', 'user:1'), 'ann');
}

async function crash(): Promise<void> {
  await request('set', 'user:2', 'bob');
  const pids = pidsOf(await cluster('status'));
  // The last node must notice by itself that its supervisor is gone.
  for (const pid of pids.slice(0, -1)) killPid(pid);
  await waitUntilGone(pids);
  await cluster('up', '-d', WAIT);
  assert.equal(await request('get', 'user:2'), 'bob');
}

async function wipe(): Promise<void> {
  const view = await cluster('status');
  await cluster('down', '--wipe');
  await waitUntilGone(pidsOf(view));
  assert.equal(existsSync(view.dir), false);
}

async function clusterRun(): Promise<void> {
  assert.match(await rkv('cluster', 'run', '-n', '1', WAIT, '--', 'npm', 'test'), /read hello/);
}

async function startCluster(): Promise<void> {
  assert.equal((await run(process.execPath, ['start-cluster.mjs'])).stdout, 'hello');
}

/** The steps up to `wipe` use the cluster that `up` starts. */
const STEPS = [up, clients, split, backup, lock, restart, crash, wipe, clusterRun, startCluster];

await runMain(async (scope) => {
  const steps = flags.only === undefined ? STEPS : selectByName(USAGE, STEPS, flags.only);
  if (flags.list) {
    for (const { name } of steps) console.log(name);
    return 0;
  }
  const dir = join(scope.tempDir('quick-start'), 'my project');
  mkdirSync(dir);
  process.chdir(dir);
  // Windows cannot delete a working directory.
  scope.defer(() => process.chdir(ROOT));
  for (const [name, text] of Object.entries(PROJECT)) writeFileSync(name, text);
  // These could name one of the user's own clusters.
  delete process.env.RKV_ENDPOINTS;
  delete process.env.RKV_CLUSTER;
  // For Redis commands: under an emulator, compiling the Lua interpreter outlasts the default.
  process.env.RKV_REQUEST_TIMEOUT_MS = '120000';
  process.env.RKV_HOME = join(dir, 'home');
  scope.defer(() => existsSync('home/clusters/default') && cluster('down'));
  scope.failurePath = 'quick-start';
  for (const step of steps) console.log(`ok ${step.name} (${Math.round(await timeMs(step))} ms)`);
  scope.failurePath = undefined;
  console.log(`Passed on ${process.platform}-${process.arch} with Node.js ${process.version}.`);
  return 0;
});
