/** Loads and queries a catalog of products, on rkv and on RediSearch 1.2. A full scan checks every total. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { createPrng } from '../../../src/common/prng.js';
import { TempCluster } from '../../lib/cluster.js';
import { markdownTable } from '../../lib/markdown.js';
import { cpuTimeMs, residentMb, timeMs, waitUntilIdle } from '../../lib/process.js';
import { formatFigure, type Results } from '../compare.js';
import { type CommandArgs, connectPool, type RespClient } from '../resp-client.js';
import { startRedis } from '../resp-servers.js';
import type { BenchContext, Sample, Scenario } from '../scenario.js';
import { contention, contentionSummary } from './contention.js';
import {
  createIndex,
  fieldsOf,
  keyOf,
  QUERIES,
  relativeIndexSize,
  SCHEMA,
  sendAll,
  setProduct,
  timeCommand,
  timeQueries,
  waitForIndex,
  warmUp,
} from './products.js';

/** Where Debian's `redis-redisearch` installs it. */
const REDISEARCH_MODULE = '/usr/lib/redis/modules/redisearch.so';
/** It counts 44,626 matches of a word that 44,624 documents have. */
const REDISEARCH_TOLERANCE = 0.001;
const TIMEOUT_MS = 120_000;
const WARM_UP_MS = 15_000;
const LOADERS = 4;
/** The last update restores each document, so that the totals are those of a fresh index. */
const UPDATE_VERSIONS = [1, 2, 3, 4, 0];
const DIMENSIONS = 1536;
/** Longer than the age at which changes are flushed, and then indexed. */
const FLUSH_MS = 1200;

interface Server {
  readonly pids: readonly number[];
  readonly pool: readonly RespClient[];
  readonly settle: () => Promise<void>;
}

const settingsOf = ({ keys, quick, cases }: BenchContext) => ({
  count: keys ?? (quick ? 2000 : 100_000),
  cases,
  durationMs: quick ? 0 : 500,
});

const isSelected = ({ cases }: BenchContext, phase: string): boolean =>
  ['load', ...Object.keys(QUERIES)].some((name) => cases.test(`${phase}: ${name}`));

/** The rate counts until a query has seen the last document. The CPU time includes later background work. */
async function load(
  { pids, pool, settle }: Server,
  count: number,
  command: (i: number) => CommandArgs,
  commands = count,
) {
  const cpuBefore = cpuTimeMs(pids);
  const ms = await timeMs(async () => {
    await sendAll(pool, commands, command);
    await waitForIndex(pool[0]!, 'products');
  });
  await settle();
  return {
    'ops/s': (1000 * commands) / ms,
    'CPU µs': (1000 * (cpuTimeMs(pids) - cpuBefore)) / commands,
    'index ÷ data': await relativeIndexSize(pool[0]!, count),
    'peak RSS MB': Math.max(...pids.map((pid) => residentMb(pid, 'VmHWM'))),
  };
}

/** Clients connect to the leader of the first shard. */
async function startRkv({ scope, root, nodeCount = 3, memoryMib }: BenchContext, shards: number) {
  const args = ['--shards', String(shards), '--replicas', String(nodeCount), '--ports=auto'];
  if (memoryMib !== undefined) args.push('--memory', `${memoryMib}MiB`);
  const cluster = await TempCluster.start(scope, { root, nodes: nodeCount, args });
  await cluster.waitForBalancedLeaders();
  const [nodes, status] = await Promise.all([cluster.runningNodes(), cluster.status()]);
  const address = nodes.find(({ id }) => id === status.shards[0]!.leader)!.addresses.redis!;
  const pids = nodes.map(({ pid }) => pid);
  const pool = await connectPool(scope, address, LOADERS, TIMEOUT_MS);
  await sendAll(pool, 1, () => createIndex('products', 'product:'));
  const settle = () => sleep(FLUSH_MS).then(() => waitUntilIdle(pids, 500));
  return { cluster, address, pids, pool, settle };
}

async function* nearestNeighbors(
  context: BenchContext,
  { pool, settle }: Server,
): AsyncGenerator<Sample> {
  const workload = `KNN among 10,000 vectors of ${DIMENSIONS} dimensions`;
  if (!context.cases.test(workload)) return;
  const vector = (seed: number): Buffer => {
    const random = createPrng(seed);
    const values = Float32Array.from({ length: DIMENSIONS }, () => random.below(2000) / 1000 - 1);
    return Buffer.from(values.buffer);
  };
  const field = `v VECTOR HNSW 6 TYPE FLOAT32 DIM ${DIMENSIONS} DISTANCE_METRIC COSINE`;
  await sendAll(pool, 1, () => `FT.CREATE vectors PREFIX 1 vector: SCHEMA ${field}`.split(' '));
  const count = context.quick ? 100 : 10_000;
  await sendAll(pool, count, (i) => ['HSET', `vector:${i}`, 'v', vector(i)], 20);
  await settle();
  const options = ['PARAMS', 2, 'q', vector(0), 'NOCONTENT', 'DIALECT', 2];
  const query = ['FT.SEARCH', 'vectors', '*=>[KNN 10 @v $q]', ...options];
  const check = (reply: unknown[]) => assert(reply.includes('vector:0'));
  const metrics = await timeCommand(pool[0]!, query, settingsOf(context).durationMs, check);
  yield { workload, metrics };
}

async function* onRkv(context: BenchContext): AsyncGenerator<Sample> {
  const settings = settingsOf(context);
  const { count } = settings;
  const add = (id: number) => setProduct(id, count);
  async function* queries({ pool }: Server, phase: string): AsyncGenerator<Sample> {
    await warmUp(pool[0]!, context.quick ? 0 : WARM_UP_MS);
    yield* timeQueries(pool[0]!, settings, phase);
  }
  const server = await startRkv(context, 1);
  yield { workload: 'fresh: load', metrics: await load(server, count, add) };
  yield* queries(server, 'fresh');
  if (isSelected(context, '8 shards')) {
    const sharded = await startRkv(context, 8);
    yield { workload: '8 shards: load', metrics: await load(sharded, count, add) };
    yield* queries(sharded, '8 shards');
    await sharded.cluster.manage('down');
  }
  if (isSelected(context, 'updated')) {
    // In an order that spreads each batch over all earlier ones.
    const update = (i: number) =>
      setProduct((i * 7919) % count, count, UPDATE_VERSIONS[Math.floor(i / count)]);
    const metrics = await load(server, count, update, UPDATE_VERSIONS.length * count);
    yield { workload: 'updated: load', metrics };
    yield* queries(server, 'updated');
  }
  yield* nearestNeighbors(context, server);
  yield* contention(context, server);
}

/** Its fresh index, in one process, is the reference for all of rkv's phases. */
async function* onRediSearch(context: BenchContext): AsyncGenerator<Sample> {
  assert(existsSync(REDISEARCH_MODULE), 'install redis-redisearch, or pass --no-references');
  const settings = settingsOf(context);
  const { count } = settings;
  // After its default timeout, it would return a partial total.
  const redis = await startRedis(context, ['--loadmodule', REDISEARCH_MODULE, 'TIMEOUT', '60000']);
  const pool = await connectPool(context.scope, `127.0.0.1:${redis.port}`, LOADERS, TIMEOUT_MS);
  await sendAll(pool, 1, () => `FT.CREATE products ${SCHEMA}`.split(' '));
  const add = (id: number) => [
    'FT.ADD',
    'products',
    keyOf(id),
    1,
    'FIELDS',
    ...fieldsOf(id, count),
  ];
  const metrics = await load({ ...redis, pool }, count, add);
  for (const phase of ['fresh', '8 shards', 'updated']) {
    if (phase !== 'fresh' && !isSelected(context, phase)) continue;
    yield { workload: `${phase}: load`, metrics };
    yield* timeQueries(pool[0]!, settings, phase, REDISEARCH_TOLERANCE);
  }
}

function summary(results: Results): string {
  const columns = [
    ['rkv', 'fresh', 'rkv'],
    ['RediSearch', 'fresh', 'RediSearch'],
    ['rkv, after five updates', 'updated', 'rkv'],
    ['rkv, eight shards', '8 shards', 'rkv'],
  ] as const;
  const row = (label: string, workload: string, metric: string): string[] => [
    label,
    ...columns.map(([, phase, system]) =>
      formatFigure(results.median(`${phase}: ${workload}`, metric, system)),
    ),
  ];
  const queries = markdownTable(
    ['Milliseconds', ...columns.map(([title]) => title)],
    [
      ...Object.keys(QUERIES).map((name) => row(name, name, 'ms')),
      row('Documents written per second', 'load', 'ops/s'),
      row('Index ÷ data', 'load', 'index ÷ data'),
    ],
  );
  return `${queries}\n\n${contentionSummary(results)}`;
}

export const SEARCH_SCENARIO: Scenario = {
  name: 'search',
  description:
    'queries on 100,000 hashes: fresh, on eight shards, after five updates, and under load',
  requires: ['redis-cli'],
  defaultRounds: 1,
  run: onRkv,
  summary,
  references: [{ name: 'RediSearch', program: 'redis-server', run: onRediSearch }],
};
