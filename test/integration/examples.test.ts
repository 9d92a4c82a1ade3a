/**
 * Runs the examples as their headers describe.
 *
 * @module-tag nightly
 */
import { execFile, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { beforeAll, expect, it, onTestFinished } from 'vitest';
import { connectToEmptyNode } from './api/support.js';
import { PROJECT, useSandbox } from './support.js';
import { grpcEndpoints } from './writers.js';

const sandbox = useSandbox('all');
let endpoints: string;
let redisUrl: string;
beforeAll(async () => {
  const cluster = await sandbox.up();
  endpoints = grpcEndpoints(cluster).join(',');
  redisUrl = `redis://${cluster.nodes[0]!.addresses.redis}`;
});

const TSX = [process.execPath, '--import', 'tsx'];
const environment = () => ({
  ...process.env,
  RKV_ENDPOINTS: endpoints,
  REDIS_URL: redisUrl,
  TMPDIR: sandbox.temp,
  TSX_DISABLE_CACHE: '1',
});

function run(...words: readonly string[]): Promise<{ code: unknown; output: string }> {
  const [program = '', ...args] = words;
  return new Promise((resolve) => {
    execFile(program, args, { cwd: PROJECT, env: environment() }, (error, stdout, stderr) =>
      resolve({ code: error === null ? 0 : error.code, output: stdout + stderr }),
    );
  });
}

it('visits.ts counts and lists visits', async () => {
  expect(await run(...TSX, 'examples/visits.ts')).toMatchObject({ code: 0 });
  const { code, output } = await run(...TSX, 'examples/visits.ts');
  expect(code, output).toBe(0);
  const keys = output.split('\n').map((line) => line.split(' ')[0]);
  expect(keys.sort()).toEqual(['', 'visit', 'visit:1', 'visit:2']);
});

it('embedded.test.ts passes', async () => {
  const { code, output } = await run(...TSX, 'examples/embedded.test.ts');
  expect(code, output).toBe(0);
  expect(output).toMatch(/pass 1/);
});

it('raft.ts converges, with one replica restored from a snapshot', async () => {
  const { code, output } = await run(...TSX, 'examples/raft.ts');
  expect(code, output).toBe(0);
  expect(output).toMatch(/replica \d is sent a snapshot/);
  const args = 'to be or not to be';
  expect(output.split('\n').slice(-4)).toEqual([`1: ${args}`, `2: ${args}`, `3: ${args}`, '']);
});

it('product-search finds products, and no longer finds one that is sold out', async () => {
  const { code, output } = await run(...TSX, 'examples/product-search/main.ts');
  expect(code, output).toBe(0);
  // The ranking depends on the shards, each of which has its own statistics.
  expect(output).toContain('Running: 4 found\n');
  expect(output).toContain('up to $150: 2 found\n  Dry bag, $25\n  Rain jacket, $140\n');
  expect(output).toContain('page 2: 5 found\n  Rain jacket, $140\n  Hiking boot, $180\n');
  expect(output).toContain('  Tags: outdoor (5), gear (2), shoes (2), clothing (1)\n');
  expect(output).toContain('  Prices: $0 to $100 (2), $100 to $200 (3)\n');
  expect(output).toContain('is sold: 2 found\n  Trail runner, $120\n  Hiking boot, $180\n');
  const hostile = await run(...TSX, 'examples/product-search/main.ts', 'the boots}|*');
  expect(hostile.output).toBe(
    'the boots}|*: 1 found\n  Hiking boot, $180\n  Tags: outdoor (1), shoes (1)\n  Prices: $100 to $200 (1)\n',
  );
});

const PLAYERS = 100_000;

it('leaderboard keeps every score and rank while its leader is killed', async () => {
  const inOwnCluster = [process.execPath, 'bin/run.js', 'cluster', 'run', '--shards', '4', '--'];
  const example = [...TSX, 'examples/leaderboard/main.ts', String(PLAYERS)];
  const { code, output } = await run(...inOwnCluster, ...example);
  expect(code, output).toBe(0);
  expect(output).toMatch(/Leader \(node \d\) killed/);
  expect(output).toContain(`${PLAYERS} players and 1000 sampled ranks match the model`);
});

/** Runs an example until the end of the test. */
function start(...args: string[]) {
  const child = spawn(process.execPath, [...TSX.slice(1), ...args], {
    cwd: PROJECT,
    env: environment(),
  });
  onTestFinished(() => void child.kill('SIGKILL'));
  return child;
}

it('config-reload.ts follows the settings', async () => {
  const client = await connectToEmptyNode(endpoints.split(',')[0]!);
  await client.mset(Object.entries({ 'config/a': '1', 'config/b': '2' }));
  const printed: object[] = [];
  createInterface(start('examples/config-reload.ts').stdout).on('line', (line) =>
    printed.push(JSON.parse(line)),
  );
  const expectLatest = () => expect.poll(() => printed.at(-1), { timeout: 30_000 });
  await expectLatest().toEqual({ 'config/a': '1', 'config/b': '2' });
  expect(printed).toHaveLength(1);
  await client.set('config/a', '3');
  await client.del('config/b');
  await expectLatest().toEqual({ 'config/a': '3' });
  await client.call('FLUSHDB');
  await expectLatest().toEqual({});
});

it.each([
  ['SIGTERM', 'delete'],
  ['SIGKILL', 'expire'],
] as const)('service-registration.ts renews its key, and %s causes %s', async (signal, type) => {
  const client = await connectToEmptyNode(endpoints.split(',')[0]!);
  const service = start('examples/service-registration.ts', 'api', 'host:1', '2');
  const types: string[] = [];
  for await (const event of client.watch({ prefix: 'services/api/', initial: true })) {
    if (types.push(event.type) === 2) service.kill(signal);
    if (event.type !== 'put') break;
  }
  expect(types.slice(-3)).toEqual(['put', 'put', type]);
});
