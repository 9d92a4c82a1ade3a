/** How throughput changes with the amount of data, and how long operations take on a large cluster. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { defaultOptions } from '../../src/config/options.js';
import { MIB } from '../../src/config/units.js';
import { TempCluster } from '../lib/cluster.js';
import { diskBytesWritten, residentMb, timeMs, waitFor } from '../lib/process.js';
import { median } from './compare.js';
import {
  countStrings,
  loadKeys,
  rewriteRandomString,
  stringKey,
  VALUE_BYTES,
  verifyKeys,
} from './dataset.js';
import { runWorkload } from './redis-benchmark.js';
import { connectPool, connectResp } from './resp-client.js';
import { onRespServers, type RespServer } from './resp-servers.js';
import type { BenchContext, Sample, Scenario } from './scenario.js';
import { runTraffic } from './traffic.js';
import { warmUp } from './warm-up.js';

const SMALL_KEYS = 100_000;
const REQUESTS = { set: 25_000, get: 75_000 };
/** Enough to fill LevelDB's write buffer several times, so that compactions are included. */
const SUSTAINED_WRITES = 200_000;
const AFTER_RESTART_MS = 60_000;
const OPERATION_TIMEOUT_MS = 3_600_000;
/** Exceeds the old segments that the WAL keeps even after the leader has released their entries. */
const RELEASED_LOG_BYTES = 256 * MIB;
/** New keys that are written while a follower receives its snapshot. */
const CATCH_UP_KEYS = 10_000;

type Command = keyof typeof REQUESTS;

/** Operations per second of 64 clients on random strings among the first `keys` keys. */
async function rate(
  port: number,
  keys: number,
  command: Command,
  requests = REQUESTS[command],
): Promise<number> {
  const flags = `-t ${command} -c 64 -d ${VALUE_BYTES} -r ${countStrings(keys)}`;
  const workload = { workload: command, flags, requests };
  return (await runWorkload({ port, pids: [] }, workload)).metrics['ops/s']!;
}

async function* growth(
  server: RespServer,
  { quick, cases, repeats }: BenchContext,
): AsyncGenerator<Sample> {
  let loaded = 0;
  for (const keys of quick ? [1_000, 10_000] : [10_000, SMALL_KEYS, 1_000_000]) {
    const ms = await timeMs(() => loadKeys(`127.0.0.1:${server.port}`, loaded, keys));
    const loadRate = (1000 * (keys - loaded)) / ms;
    loaded = keys;
    await server.settle();
    yield { workload: `Load up to ${keys} keys`, metrics: { 'ops/s': loadRate } };
    for (const command of ['set', 'get'] as const) {
      const workload = `${command.toUpperCase()}, ${keys} keys`;
      if (!cases.test(workload)) continue;
      const requests = REQUESTS[command] / (quick ? 25 : 1);
      const warmUpTime = await warmUp(workload, () =>
        rate(server.port, keys, command, requests / 4),
      );
      await server.settle();
      yield warmUpTime;
      for (let i = 0; i < repeats; i++) {
        const metrics = { 'ops/s': await rate(server.port, keys, command, requests) };
        await server.settle();
        yield { workload, metrics };
      }
    }
  }
}

/** A cluster and the number of keys in it. */
export interface Loaded {
  readonly cluster: TempCluster;
  readonly keys: number;
  /** Shortens each measurement by this factor. */
  readonly speedup?: number;
}

async function measure({ cluster, keys, speedup = 1 }: Loaded, command: Command): Promise<number> {
  return rate(await cluster.redisPort(), keys, command, REQUESTS[command] / speedup);
}

/**
 * Measures write amplification, including the compactions that follow the writes. redis-benchmark
 * would understate it, because it repeats one value, which compresses to almost nothing.
 */
async function sustainedWrites(
  { scope }: BenchContext,
  { cluster, keys, speedup = 1 }: Loaded,
): Promise<Sample> {
  const pids = await cluster.pids();
  const callers = await connectPool(scope, `127.0.0.1:${await cluster.redisPort()}`, 64, 60_000);
  const requests = SUSTAINED_WRITES / speedup;
  const bytesBefore = diskBytesWritten(pids);
  const metrics = await runTraffic({
    callers,
    requests,
    nextCommand: () => rewriteRandomString(keys),
  });
  await cluster.waitUntilIdle();
  const bytesPerNode = (diskBytesWritten(pids) - bytesBefore) / pids.length;
  return {
    workload: `Sustained SET, ${keys} keys`,
    metrics: {
      ...metrics,
      'disk bytes per write and node': bytesPerNode / (requests - metrics.errors),
    },
  };
}

/** Compares the clusters in alternating runs, in disk writes, and in the first minute after a restart. */
async function* compareRates(
  context: BenchContext,
  small: Loaded,
  large: Loaded,
): AsyncGenerator<Sample> {
  const baseline = { set: 0, get: 0 };
  const sample = (workload: string, command: Command, perSecond: number): Sample => ({
    workload: `${command.toUpperCase()}${workload}`,
    metrics: { 'ops/s': perSecond, '% of small': (100 * perSecond) / baseline[command] },
  });
  for (const command of ['set', 'get'] as const) {
    const rates: [number[], number[]] = [[], []];
    // The first round warms up.
    for (let round = 0; round <= 3; round++) {
      for (const [i, loaded] of [small, large].entries()) {
        const perSecond = await measure(loaded, command);
        if (round > 0) rates[i]!.push(perSecond);
        await loaded.cluster.waitUntilIdle();
      }
    }
    baseline[command] = median(rates[0]);
    yield sample(`, ${small.keys} keys`, command, baseline[command]);
    yield sample(`, ${large.keys} keys`, command, median(rates[1]));
  }
  if (context.cases.test('disk')) {
    for (const loaded of [large, small]) yield await sustainedWrites(context, loaded);
  }
  if (!context.cases.test('restart')) return;
  for (const command of ['set', 'get'] as const) {
    await large.cluster.manage('down');
    const ms = await timeMs(() => large.cluster.manage('up', '-d', '--wait-timeout', '5m'));
    yield { workload: 'Restart of all nodes', metrics: { seconds: ms / 1000 } };
    const port = await large.cluster.redisPort();
    const startedAt = performance.now();
    let requests = 0;
    const { speedup = 1 } = large;
    const perRun = REQUESTS[command] / speedup;
    for (; performance.now() - startedAt < AFTER_RESTART_MS / speedup; requests += perRun)
      await rate(port, large.keys, command, perRun);
    const perSecond = (1000 * requests) / (performance.now() - startedAt);
    yield sample(', first minute after a restart', command, perSecond);
  }
}

/** Times `action`, and samples the nodes' memory meanwhile. */
async function operation(
  workload: string,
  cluster: TempCluster,
  action: () => Promise<unknown>,
): Promise<Sample> {
  const pids = await cluster.pids();
  let peakMb = 0;
  const timer = setInterval(() => {
    peakMb = Math.max(peakMb, ...pids.map((pid) => residentMb(pid, 'RssAnon')));
  }, 100);
  const ms = await timeMs(action).finally(() => clearInterval(timer));
  return { workload, metrics: { seconds: ms / 1000, 'peak node memory MB': peakMb } };
}

const countKeys = async (cluster: TempCluster): Promise<number> =>
  (await cluster.status()).shards.reduce((sum, { keys }) => sum + keys, 0);

/**
 * Restarts node 3 after the log has moved on, and runs SETs until it has caught up.
 *
 * @param shardBytes - The shard's size, which decides how much log the leader retains for node 3.
 * @see docs/adr/0041-catching-up.md
 */
async function catchUp({ cluster, keys }: Loaded, shardBytes: number): Promise<Sample> {
  const port = await cluster.redisPort();
  const address = `127.0.0.1:${port}`;
  const client = await cluster.connect({ timeoutMs: 60_000 });
  await cluster.manage('kill', '3');
  const retainedBytes = Math.min(defaultOptions().logBytesPerGroup, 2 * shardBytes);
  for (let written = 0; written < retainedBytes + RELEASED_LOG_BYTES; written += MIB)
    await client.set('filler', randomBytes(MIB));
  await client.mdel(['filler']);
  let hasSeenSnapshot = false;
  let isDone = false;
  const hasCaughtUp = async () => {
    const { shards } = await client.admin.status();
    const members = shards.flatMap(({ members }) => members.filter(({ node }) => node === 3));
    hasSeenSnapshot ||= members.some(({ state }) => state === 'snapshot');
    return members.every(({ state, lag }) => state === 'replicate' && lag <= 64);
  };
  const rates: number[] = [];
  const write = async () => {
    while (!isDone) rates.push(await rate(port, keys, 'set', REQUESTS.set / 5));
  };
  const recover = () =>
    Promise.all([
      cluster.manage('restart', '3', '--timeout', '10m'),
      waitFor('node 3 to catch up', hasCaughtUp, {
        timeoutMs: OPERATION_TIMEOUT_MS,
        intervalMs: 250,
      }),
    ]).finally(() => {
      isDone = true;
    });
  const [ms] = await Promise.all([
    timeMs(recover),
    write(),
    loadKeys(address, keys, keys + CATCH_UP_KEYS),
  ]);
  assert(hasSeenSnapshot, 'Node 3 was not seen receiving a snapshot. Use more keys.');
  return {
    workload: 'Catch-up by snapshot, during SETs',
    metrics: { seconds: ms / 1000, 'ops/s': median(rates) },
  };
}

/** Reads the data through node 3, and waits until the digests of all replicas agree. */
async function verify({ scope }: BenchContext, cluster: TempCluster, keys: number): Promise<void> {
  const connection = await connectResp((await cluster.runningNodes())[2]!.addresses.redis!, 60_000);
  scope.defer(() => connection.close());
  // redis-benchmark always writes the same value. This puts it into the first key.
  await rate(await cluster.redisPort(), 25, 'set', 1000);
  const [overwritten] = await connection.pipeline([['GET', stringKey(0)]]);
  assert.equal(String(overwritten).length, VALUE_BYTES);
  await verifyKeys(connection, keys, overwritten);
  const agree = async () =>
    (await cluster.status()).shards.every(({ members }) =>
      members.every(({ digest }) => digest && digest.value === members[0]!.digest?.value),
    );
  await waitFor('equal digests', agree, { timeoutMs: 120_000, intervalMs: 1000 });
}

/** Adds a node, and copies the data to a new cluster through a backup. */
async function* administer(
  { scope, root }: BenchContext,
  cluster: TempCluster,
): AsyncGenerator<Sample> {
  const keys = await countKeys(cluster);
  yield await operation('Add a fourth node', cluster, async () => {
    await cluster.rkv('node', 'add');
    const isEven = async () => {
      const { nodes, shards } = await cluster.status();
      const counts = nodes.map(({ replicas }) => replicas);
      const isMoving = shards.some(({ state }) => state !== 'serving');
      return !isMoving && Math.max(...counts) - Math.min(...counts) <= 1;
    };
    const options = { timeoutMs: OPERATION_TIMEOUT_MS, intervalMs: 5000 };
    await waitFor('the cluster to rebalance', isEven, options);
  });
  const file = join(scope.tempDir('backup'), 'large.rkvb');
  const backup = await operation('Backup', cluster, () => cluster.rkv('backup', 'create', file));
  yield { ...backup, metrics: { ...backup.metrics, 'file MB': statSync(file).size / 1e6 } };
  const copy = await TempCluster.start(scope, { root });
  yield await operation('Restore', copy, () => copy.rkv('backup', 'restore', file));
  assert.deepEqual([await countKeys(cluster), await countKeys(copy)], [keys, keys]);
}

async function* atFullSize(context: BenchContext): AsyncGenerator<Sample> {
  const start = async (keys: number) => ({
    cluster: await TempCluster.start(context.scope, context),
    keys,
    speedup: context.quick ? 50 : 1,
  });
  const small = await start(context.quick ? 1_000 : SMALL_KEYS);
  const large = await start(context.keys ?? (context.quick ? 100_000 : 10_000_000));
  for (const { cluster, keys } of [small, large]) {
    const address = `127.0.0.1:${await cluster.redisPort()}`;
    yield await operation(`Load ${keys} keys`, cluster, () => loadKeys(address, 0, keys));
    await cluster.waitUntilIdle();
  }
  yield* compareRates(context, small, large);
  await small.cluster.manage('down');
  const { cluster, keys } = large;
  const { shards } = await cluster.status();
  const bytes = shards.reduce((sum, shard) => sum + shard.bytes, 0);
  yield { workload: 'Size', metrics: { shards: shards.length, MB: bytes / 1e6 } };
  if (!context.cases.test('admin')) return;
  yield await catchUp(large, bytes);
  yield await operation('Split into four', cluster, () => cluster.rkv('shard', 'split', '4'));
  yield await operation('Verify', cluster, () => verify(context, cluster, keys + CATCH_UP_KEYS));
  yield* administer(context, cluster);
}

export const GROWTH_SCENARIOS: readonly Scenario[] = [
  {
    name: 'growth',
    description: 'SET and GET with 64 clients, as data of mixed types grows to a million keys',
    ...onRespServers(growth),
  },
  {
    name: 'ten-million',
    description:
      'ten million keys (--keys): rates, disk writes, restart, catch-up, split, a new node, backup and restore',
    requires: ['redis-benchmark'],
    run: atFullSize,
  },
];
