/** Throughput and latency of a default three-node cluster and of the reference systems. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { execa } from 'execa';
import { TempCluster } from '../lib/cluster.js';
import { freePort } from '../lib/free-port.js';
import { cpuTimeMs, waitFor } from '../lib/process.js';
import { redisBenchmark } from './redis-benchmark.js';
import { startKvrocks, startRedis } from './resp-servers.js';
import type { BenchContext, Sample, Scenario } from './scenario.js';

const ETCD_PUT = 'put --key-size 16 --key-space-size 100000 --val-size 256';
/** The same loads for redis-benchmark (`flags`) and etcd's benchmark tool (`etcdFlags`). */
const COMPARED_WORKLOADS = [
  {
    workload: 'SET, 64 clients, cold start',
    flags: '-t set -c 64',
    etcdFlags: `${ETCD_PUT} --conns 64 --clients 64`,
    requests: 40_000,
  },
  {
    workload: 'SET, 64 clients, pipeline 16',
    flags: '-t set -c 64 -P 16',
    etcdFlags: `${ETCD_PUT} --conns 64 --clients 1024`,
    requests: 100_000,
  },
  {
    workload: 'SET, 1000 clients',
    flags: '-t set -c 1000',
    etcdFlags: `${ETCD_PUT} --conns 1000 --clients 1000`,
    requests: 40_000,
  },
  {
    workload: 'SET, 64 clients',
    flags: '-t set -c 64',
    etcdFlags: `${ETCD_PUT} --conns 64 --clients 64`,
    requests: 30_000,
  },
  { workload: 'SET, 1 client', flags: '-t set -c 1', etcdFlags: ETCD_PUT, requests: 2_000 },
  {
    workload: 'GET, 64 clients',
    flags: '-t get -c 64',
    // The tool can only read one key repeatedly.
    etcdFlags: 'range key --consistency l --conns 64 --clients 64',
    requests: 60_000,
  },
];

async function* rkvOverResp({ scope, root, quick }: BenchContext): AsyncGenerator<Sample> {
  const cluster = await TempCluster.start(scope, { root });
  await cluster.waitForBalancedLeaders();
  const { shards } = await cluster.status();
  assert(
    shards.every(({ members }) => members.length === 3),
    'Expected three replicas of each shard. Unset any RKV_* variables.',
  );
  const nodes = await cluster.runningNodes();
  const port = Number(nodes[0]?.addresses.redis?.split(':')[1]);
  const pids = nodes.map(({ pid }) => pid);
  for await (const sample of redisBenchmark({ port, pids }, quick, COMPARED_WORKLOADS)) {
    await cluster.waitUntilIdle();
    yield sample;
    await cluster.waitForBalancedLeaders();
  }
}

/** The arguments of http-load.lua. The reads use one key, since a missing one is an HTTP error. */
const HTTP_REQUESTS = {
  'HTTP PUT': ['PUT', '/v1/kv/KEY', 'VALUE'],
  'REST SET': ['POST', '/upstash', '["SET","KEY","VALUE"]'],
  'HTTP GET': ['GET', '/v1/kv/popular'],
  'REST GET': ['POST', '/upstash', '["GET","popular"]'],
};

async function httpLoad(address: string, request: string[], pids: number[], quick: boolean) {
  const script = join(import.meta.dirname, 'http-load.lua');
  const cpuBefore = cpuTimeMs(pids);
  const { stdout } =
    await execa`wrk -t 1 -c 64 -d ${quick ? 2 : 10}s --timeout 10s -s ${script} http://${address} -- ${request}`;
  const { requests, durationUs, errors, p50Us, p99Us } = JSON.parse(stdout.split('\n').at(-1)!);
  assert(errors === 0, `Some requests failed: ${stdout}`);
  return {
    'ops/s': (requests / durationUs) * 1e6,
    'p50 ms': p50Us / 1000,
    'p99 ms': p99Us / 1000,
    'server CPU µs/op': ((cpuTimeMs(pids) - cpuBefore) * 1000) / requests,
  };
}

/** Alternates `/v1/kv` and Upstash's REST protocol on the same node. The first round warms up both. */
async function* rkvOverRest({ scope, root, quick }: BenchContext): AsyncGenerator<Sample> {
  const cluster = await TempCluster.start(scope, { root });
  const nodes = await cluster.runningNodes();
  const http = nodes[0]!.addresses.http!;
  const pids = nodes.map(({ pid }) => pid);
  await fetch(`http://${http}/v1/kv/popular`, { method: 'PUT', body: 'x'.repeat(256) });
  for (const suffix of [', cold start', '', '', '']) {
    for (const [name, request] of Object.entries(HTTP_REQUESTS)) {
      await cluster.waitUntilIdle();
      yield { workload: name + suffix, metrics: await httpLoad(http, request, pids, quick) };
    }
  }
}

const referenceServer = (start: typeof startRedis) =>
  async function* (context: BenchContext): AsyncGenerator<Sample> {
    yield* redisBenchmark(await start(context), context.quick, COMPARED_WORKLOADS);
  };

async function* etcd({ scope, quick }: BenchContext): AsyncGenerator<Sample> {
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
    ];
    return scope.adopt(spawn('etcd', args, { stdio: 'ignore' })).pid!;
  });
  const env = {
    ETCDCTL_API: '3',
    ETCDCTL_ENDPOINTS: members.map(({ client }) => client).join(','),
  };
  await waitFor('etcd to start', () => execa({ env })`etcdctl endpoint health`);
  await execa({ env })`etcdctl put key ${'x'.repeat(256)}`;
  // Connecting to the leader avoids forwarding, which is etcd's best case for writes.
  const target = ['--endpoints', env.ETCDCTL_ENDPOINTS, '--target-leader', '--precise'];
  for (const { workload, etcdFlags, requests } of COMPARED_WORKLOADS) {
    const count = quick ? requests / 50 : requests;
    const cpuBefore = cpuTimeMs(pids);
    const { stdout } =
      await execa`etcd-benchmark ${etcdFlags.split(' ')} --total ${count} ${target}`;
    assert(!stdout.includes('Error distribution'), `Some requests failed: ${stdout.slice(-500)}`);
    const numberAfter = (label: string) => {
      const value = Number.parseFloat(stdout.split(label)[1] ?? '');
      assert(quick || value > 0, `etcd-benchmark did not report ${label}: ${stdout.slice(-500)}`);
      return value;
    };
    const metrics = {
      'ops/s': numberAfter('Requests/sec:'),
      'p50 ms': numberAfter(' 50% in') * 1000,
      'p99 ms': numberAfter(' 99% in') * 1000,
      'server CPU µs/op': ((cpuTimeMs(pids) - cpuBefore) * 1000) / count,
    };
    yield { workload, metrics };
  }
}

export const THROUGHPUT_SCENARIOS: readonly Scenario[] = [
  {
    name: 'upstash',
    description: "Upstash's REST protocol and /v1/kv against node 1, with 64 clients",
    requires: ['wrk'],
    run: rkvOverRest,
  },
  {
    name: 'compare',
    description:
      'three rkv nodes, three etcd members, and one durable process each of Redis and Kvrocks',
    requires: [
      'etcd',
      'etcdctl',
      'etcd-benchmark',
      'redis-benchmark',
      'redis-server',
      'redis-cli',
      'kvrocks',
    ],
    run: rkvOverResp,
    releaseParts: [{ flags: '--chart test-results/throughput.svg' }],
    chartedWorkloads: /^(?!.*cold start)/,
    references: [
      { name: 'etcd', run: etcd },
      { name: 'Redis', run: referenceServer(startRedis) },
      { name: 'Kvrocks', run: referenceServer(startKvrocks) },
    ],
  },
];
