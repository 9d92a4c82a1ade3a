/** Throughput and latency of a default three-node cluster and of the reference systems. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { TempCluster } from '../lib/cluster.js';
import { cpuTimeMs, freePort, residentMb, waitFor } from '../lib/process.js';
import { startBareCluster } from './bare/start.js';
import {
  type BenchContext,
  bundleProgram,
  loadMetrics,
  type Sample,
  type Scenario,
} from './scenario.js';

const GRPC_WORKLOADS = [
  { workload: 'SET, 64 clients, cold start', flags: '--clients 64' },
  { workload: 'SET, 64 clients', flags: '--clients 64', warmup: '20s' },
  { workload: 'SET, 64 clients, 16 in flight', flags: '--clients 64 --in-flight 16' },
  { workload: 'SET, 1000 clients', flags: '--clients 1000' },
  { workload: 'GET, 64 clients', flags: '--clients 64 --reads 1' },
  { workload: 'SET, 1 client', flags: '--clients 1' },
];

const RESP_WORKLOADS = [
  { workload: 'SET, 64 clients, cold start', flags: '-t set -c 64', requests: 50_000 },
  { workload: 'SET, 64 clients', flags: '-t set -c 64', requests: 100_000 },
  { workload: 'SET, 1000 clients', flags: '-t set -c 1000', requests: 100_000 },
  { workload: 'SET, 64 clients, pipeline 16', flags: '-t set -c 64 -P 16', requests: 400_000 },
  { workload: 'GET, 64 clients', flags: '-t get -c 64', requests: 200_000 },
  { workload: 'SET, 1 client', flags: '-t set -c 1', requests: 3_000 },
];

/** A fixed-window rate limiter with three calls. */
const RATE_LIMITER = `
  redis.call('SET', KEYS[1], 0, 'EX', ARGV[2], 'NX')
  return {redis.call('INCRBY', KEYS[1], ARGV[1]), redis.call('PTTL', KEYS[1])}`;

/** The fixed workload of `etcdctl check perf --load xl`. It runs for one minute. */
const ETCD_WORKLOAD = 'SET new keys, 1000 clients, 1 KiB values';

async function* rkvOverGrpc({ scope, root, quick }: BenchContext): AsyncGenerator<Sample> {
  const cluster = await TempCluster.start(scope, { root });
  for (const { workload, flags, warmup } of GRPC_WORKLOADS) {
    await cluster.waitForBalancedLeaders();
    const fullSize = warmup ? `--duration 10s --warmup ${warmup}` : '--duration 10s';
    const size = quick ? '--duration 2s --warmup 0s --keys 2000' : fullSize;
    const { result } = await cluster.bench(`${flags} ${size}`);
    await cluster.waitUntilIdle();
    yield { workload, metrics: loadMetrics(result) };
  }
}

async function* redisBenchmark(
  { port, pids }: { port: number; pids: number[] },
  quick: boolean,
  workloads = RESP_WORKLOADS,
): AsyncGenerator<Sample> {
  for (const { workload, flags, requests } of workloads) {
    const count = quick ? requests / 50 : requests;
    const cpuBefore = cpuTimeMs(pids);
    const { stdout } =
      await execa`redis-benchmark -p ${port} -d 256 -r 100000 -n ${count} --csv ${flags.split(' ')}`;
    const [header = [], values = []] = stdout
      .replaceAll('"', '')
      .split('\n')
      .slice(-2)
      .map((line) => line.split(','));
    const column = (name: string) => {
      const value = Number(values[header.indexOf(name)]);
      assert(Number.isFinite(value), `redis-benchmark did not report ${name}: ${stdout}`);
      return value;
    };
    const metrics = {
      'ops/s': column('rps'),
      'p50 ms': column('p50_latency_ms'),
      'p99 ms': column('p99_latency_ms'),
      'server CPU µs/op': ((cpuTimeMs(pids) - cpuBefore) * 1000) / count,
    };
    yield { workload, metrics };
  }
}

async function* rkvOverResp({ scope, root, quick }: BenchContext): AsyncGenerator<Sample> {
  const cluster = await TempCluster.start(scope, { root });
  await cluster.waitForBalancedLeaders();
  const { shards } = await cluster.status();
  assert(
    shards.length === 4 && shards.every(({ members }) => members.length === 3),
    'Expected four shards with three replicas each. Unset any RKV_* variables.',
  );
  const nodes = await cluster.runningNodes();
  const port = Number(nodes[0]?.addresses.redis?.split(':')[1]);
  for await (const sample of redisBenchmark({ port, pids: nodes.map(({ pid }) => pid) }, quick)) {
    await cluster.waitUntilIdle();
    yield sample;
    await cluster.waitForBalancedLeaders();
  }
}

/** Alternates SET and the rate limiter on the same node. The first round warms up both. */
async function* rkvRateLimiter({ scope, root, quick }: BenchContext): AsyncGenerator<Sample> {
  const cluster = await TempCluster.start(scope, { root });
  const nodes = await cluster.runningNodes();
  const port = Number(nodes[0]?.addresses.redis?.split(':')[1]);
  const { stdout: sha } = await execa`redis-cli -p ${port} script load ${RATE_LIMITER}`;
  if (sha.startsWith('ERR unknown command')) {
    console.error('Skipping the baseline: it predates Lua scripts.');
    return;
  }
  const workloads = ['64 clients, cold start', '64 clients'].flatMap((round) => [
    { workload: `SET, ${round}`, flags: '-t set -c 64', requests: 100_000 },
    {
      workload: `Rate limiter, ${round}`,
      flags: `-c 64 evalsha ${sha} 1 limit:__rand_int__ 1 600`,
      requests: 100_000,
    },
  ]);
  await cluster.waitForBalancedLeaders();
  for await (const sample of redisBenchmark(
    { port, pids: nodes.map(({ pid }) => pid) },
    quick,
    workloads,
  )) {
    await cluster.waitUntilIdle();
    yield sample;
  }
}

async function httpPutLoad(address: string, pids: number[], quick: boolean) {
  const script = join(import.meta.dirname, 'http-put.lua');
  const cpuBefore = cpuTimeMs(pids);
  const { stdout } =
    await execa`wrk -t 1 -c 64 -d ${quick ? 2 : 10}s --timeout 10s -s ${script} http://${address}`;
  const { requests, durationUs, errors, p50Us, p99Us } = JSON.parse(stdout.split('\n').at(-1)!);
  assert(errors === 0, `Some requests failed: ${stdout}`);
  return {
    'ops/s': (requests / durationUs) * 1e6,
    'p50 ms': p50Us / 1000,
    'p99 ms': p99Us / 1000,
    'server CPU µs/op': ((cpuTimeMs(pids) - cpuBefore) * 1000) / requests,
  };
}

/** Alternates RESP SET and HTTP PUT on the same node. The first round warms up both. */
async function* rkvOverHttp({ scope, root, quick }: BenchContext): AsyncGenerator<Sample> {
  const cluster = await TempCluster.start(scope, { root });
  const nodes = await cluster.runningNodes();
  const { http, redis } = nodes[0]!.addresses;
  if (http === null) {
    console.error('Skipping the baseline: it predates the HTTP API.');
    return;
  }
  const target = { port: Number(redis?.split(':')[1]), pids: nodes.map(({ pid }) => pid) };
  for (const round of ['64 clients, cold start', '64 clients']) {
    await cluster.waitForBalancedLeaders();
    yield* redisBenchmark(target, quick, [
      { workload: `RESP SET, ${round}`, flags: '-t set -c 64', requests: 100_000 },
    ]);
    await cluster.waitUntilIdle();
    const metrics = await httpPutLoad(http, target.pids, quick);
    await cluster.waitUntilIdle();
    yield { workload: `HTTP PUT, ${round}`, metrics };
  }
}

/** One unreplicated Redis process that syncs every write. */
export async function startDurableRedis({
  scope,
}: BenchContext): Promise<{ port: number; pids: number[] }> {
  const port = await freePort();
  const durability = ['--appendonly', 'yes', '--appendfsync', 'always', '--save', ''];
  const args = ['--port', String(port), '--bind', '127.0.0.1', '--dir', scope.tempDir('redis')];
  const server = scope.adopt(spawn('redis-server', [...args, ...durability], { stdio: 'ignore' }));
  await waitFor('redis-server to start', () => execa`redis-cli -p ${port} ping`);
  return { port, pids: [server.pid!] };
}

async function* redis(context: BenchContext): AsyncGenerator<Sample> {
  yield* redisBenchmark(await startDurableRedis(context), context.quick);
}

async function* bare({ scope, quick }: BenchContext): AsyncGenerator<Sample> {
  yield* redisBenchmark(await startBareCluster(scope), quick);
}

function etcdSample(perSecond: number, maxMs: number, pids: number[]): Sample {
  const rss = Math.max(...pids.map((pid) => residentMb(pid)));
  return {
    workload: ETCD_WORKLOAD,
    metrics: { 'ops/s': perSecond, 'max ms': maxMs, 'largest RSS MB': rss },
  };
}

async function* rkvWithEtcdWorkload({ scope, root, quick }: BenchContext): AsyncGenerator<Sample> {
  const cluster = await TempCluster.start(scope, { root });
  const { result } = await cluster.bench(
    `--clients 1000 --value-bytes 1024 --keys 100000000 --keep --duration ${quick ? 2 : 60}s`,
  );
  await cluster.waitUntilIdle();
  yield etcdSample(result.perSecond, result.all.maxUs / 1000, await cluster.pids());
}

async function* etcd({ scope }: BenchContext): AsyncGenerator<Sample> {
  const freeUrl = async () => `http://127.0.0.1:${await freePort()}`;
  const members = await Promise.all(
    ['m1', 'm2', 'm3'].map(async (name) => ({
      name,
      client: await freeUrl(),
      peer: await freeUrl(),
    })),
  );
  const initialCluster = members.map(({ name, peer }) => `${name}=${peer}`).join(',');
  const pids = members.map(({ name, client, peer }) => {
    const args = [
      `--name=${name}`,
      `--data-dir=${scope.tempDir('etcd')}`,
      `--listen-client-urls=${client}`,
      `--advertise-client-urls=${client}`,
      `--listen-peer-urls=${peer}`,
      `--initial-advertise-peer-urls=${peer}`,
      `--initial-cluster=${initialCluster}`,
      // The default quota rejects writes beyond 2 GiB.
      `--quota-backend-bytes=${8 * 2 ** 30}`,
    ];
    return scope.adopt(spawn('etcd', args, { stdio: 'ignore' })).pid!;
  });
  const env = {
    ETCDCTL_API: '3',
    ETCDCTL_ENDPOINTS: members.map(({ client }) => client).join(','),
  };
  await waitFor('etcd to start', () => execa({ env })`etcdctl endpoint health`);
  // `check perf` exits with 1 when etcd misses the tool's own throughput target.
  const { all: output } = await execa({
    env,
    all: true,
    reject: false,
  })`etcdctl check perf --load xl --auto-compact`;
  const perSecond = Number(/Throughput\D*(\d+) writes/.exec(output)?.[1]);
  const slowestSeconds = Number(/Slowest request took\D*([\d.]+)s/.exec(output)?.[1]);
  assert(perSecond > 0 && !output.includes('too many errors'), `etcdctl: ${output.slice(-500)}`);
  yield etcdSample(perSecond, slowestSeconds * 1000, pids);
}

/** The microbenchmark uses internal APIs, so each commit runs its own copy of it. */
async function* respCodec({ scope, root }: BenchContext): AsyncGenerator<Sample> {
  const source = join(root, 'scripts/bench/resp-codec.ts');
  if (!existsSync(source)) {
    console.error('Skipping the baseline: it predates this microbenchmark.');
    return;
  }
  const { stdout } = await execa(process.execPath, [await bundleProgram(scope, source)]);
  yield* JSON.parse(stdout) as Sample[];
}

export const THROUGHPUT_SCENARIOS: readonly Scenario[] = [
  {
    name: 'redis',
    description: 'redis-benchmark against node 1, with 256-byte values',
    requires: ['redis-benchmark', 'redis-server', 'redis-cli'],
    run: rkvOverResp,
    references: [
      { name: 'Redis', run: redis },
      { name: 'bare', run: bare },
    ],
  },
  {
    name: 'http',
    description: 'HTTP PUT (wrk) and RESP SET against node 1, with 256-byte values',
    requires: ['wrk', 'redis-benchmark'],
    run: rkvOverHttp,
  },
  {
    name: 'rate-limiter',
    description: 'a three-call Lua script (EVALSHA) and SET against node 1',
    requires: ['redis-benchmark', 'redis-cli'],
    run: rkvRateLimiter,
  },
  { name: 'grpc', description: '`rkv bench` through the TypeScript client', run: rkvOverGrpc },
  {
    name: 'etcd',
    description: 'writes compared with three etcd members (etcdctl sends at most 15,000 ops/s)',
    requires: ['etcd', 'etcdctl'],
    run: rkvWithEtcdWorkload,
    references: [{ name: 'etcd', run: etcd }],
  },
  { name: 'codec', description: 'the RESP codec alone, on one core', run: respCodec },
];
