/**
 * The traffic of a web application: a few connections, each shared by concurrent callers, with 70%
 * reads. Most Redis clients multiplex like this, so nearly every command arrives in a pipeline.
 */
import assert from 'node:assert/strict';
import { createHistogram } from 'node:perf_hooks';
import { recordLatency } from '../../src/tools/bench/load.js';
import { cpuTimeMs } from '../lib/process.js';
import { redisBenchmark } from './redis-benchmark.js';
import { type CommandArgs, connectResp, isError, type RespClient } from './resp-client.js';
import { onRespServers, type RespServer, startRkv } from './resp-servers.js';
import type { Sample, Scenario } from './scenario.js';

const CONNECTIONS = 8;
const CALLERS_PER_CONNECTION = 16;
const KEYS_PER_KIND = 20_000;
const VALUE = 'x'.repeat(256);
const TIMEOUT_MS = 30_000;

const below = (limit: number): number => Math.floor(Math.random() * limit);
const key = (kind: string, id = below(KEYS_PER_KIND)): string => `${kind}:${id}`;

const MIX: readonly (readonly [percent: number, command: () => CommandArgs])[] = [
  [40, () => ['GET', key('page')]],
  [15, () => ['HGETALL', key('user')]],
  [10, () => ['MGET', ...Array.from({ length: 5 }, () => key('page'))]],
  [5, () => ['LRANGE', key('feed'), '0', '9']],
  [14, () => ['SET', key('page'), VALUE, 'EX', '3600']],
  [6, () => ['INCR', key('views')]],
  [6, () => ['HSET', key('user'), `field${below(4)}`, VALUE]],
  [4, () => ['LPUSH', key('feed'), VALUE]],
];
const COMMANDS = MIX.flatMap(([percent, command]) => Array<typeof command>(percent).fill(command));

const PLAIN_WORKLOADS = [
  { workload: 'SET, 64 clients', flags: '-c 64 -t set', requests: 40_000 },
  { workload: 'SET, 64 clients, pipeline 16', flags: '-c 64 -P 16 -t set', requests: 80_000 },
  { workload: 'GET, 64 clients, pipeline 16', flags: '-c 64 -P 16 -t get', requests: 160_000 },
];

/** Creates the keys that are read, so that the results do not depend on how long the load has run. */
async function preload(connection: RespClient, keys: number): Promise<void> {
  const commands = Array.from({ length: keys }, (_, id) => [
    ['SET', key('page', id), VALUE],
    ['HSET', key('user', id), 'field0', VALUE],
    ['LPUSH', key('feed', id), VALUE],
  ]);
  assert(!(await connection.pipeline(commands.flat())).some(isError), 'The preload failed.');
}

async function runTraffic(
  connections: readonly RespClient[],
  pids: readonly number[],
  requests: number,
): Promise<Sample['metrics']> {
  const latencies = createHistogram();
  let remaining = requests;
  let errors = 0;
  const runCaller = async (connection: RespClient) => {
    while (remaining-- > 0) {
      const sentAt = performance.now();
      if (isError(await connection.callWithArgs(COMMANDS[below(COMMANDS.length)]!()))) errors++;
      else recordLatency(latencies, (performance.now() - sentAt) * 1000);
    }
  };
  const cpuBefore = cpuTimeMs(pids);
  const startedAt = performance.now();
  await Promise.all(Array(CALLERS_PER_CONNECTION).fill(connections).flat().map(runCaller));
  return {
    'ops/s': (latencies.count * 1000) / (performance.now() - startedAt),
    'p50 ms': latencies.percentile(50) / 1000,
    'p99 ms': latencies.percentile(99) / 1000,
    'server CPU µs/op': ((cpuTimeMs(pids) - cpuBefore) * 1000) / requests,
    errors,
  };
}

async function* measure(server: RespServer, quick: boolean): AsyncGenerator<Sample> {
  const scale = quick ? 1 / 50 : 1;
  const connections = await Promise.all(
    Array.from({ length: CONNECTIONS }, () => connectResp(`127.0.0.1:${server.port}`, TIMEOUT_MS)),
  );
  try {
    await preload(connections[0]!, KEYS_PER_KIND * scale);
    for (const workload of ['Web traffic, cold start', 'Web traffic']) {
      const metrics = await runTraffic(connections, server.pids, 60_000 * scale);
      await server.settle();
      yield { workload, metrics };
    }
  } finally {
    for (const connection of connections) connection.close();
  }
  yield* redisBenchmark(server, quick, PLAIN_WORKLOADS);
}

const onServers = onRespServers(measure);

export const WEB_SCENARIO: Scenario = {
  name: 'web',
  description: 'the mixed traffic of a web application, and plain SET and GET',
  ...onServers,
  references: [
    {
      name: 'rkv, 4 shards',
      async *run(context) {
        yield* measure(await startRkv(context, ['--shards', '4']), context.quick);
      },
    },
    ...onServers.references,
  ],
};
