/**
 * The traffic of a web application, with 70% reads. Clients either share a few connections among
 * concurrent callers, so that nearly every command arrives in a pipeline, or take a connection from
 * a pool for each request.
 */
import { FOUR_SHARDS } from '../lib/cluster.js';
import { cpuTimeMs, timeMs } from '../lib/process.js';
import type { SummaryRow } from './compare.js';
import { redisBenchmark } from './redis-benchmark.js';
import { connectPool, type RespClient } from './resp-client.js';
import { onRespServers, type RespServer, startRkv } from './resp-servers.js';
import type { BenchContext, Sample, Scenario } from './scenario.js';
import { runTraffic, type Traffic } from './traffic.js';
import { warmUp } from './warm-up.js';
import { KEYS_PER_KIND, preloadWebKeys, webCommands } from './web-mix.js';

const SHARED_CONNECTIONS = 8;
const CALLERS_PER_CONNECTION = 16;
const POOL_CONNECTIONS = 48;
/** Below the capacity of every system. Otherwise, latency would depend on the length of the run. */
const ARRIVALS_PER_SECOND = 2000;
/** Counts instead of durations, so that the lists and hashes of a faster system do not grow larger. */
const REQUESTS = { coldStart: 60_000, warmUpRun: 15_000, closedLoop: 30_000, openLoop: 10_000 };
const TIMEOUT_MS = 30_000;
const SHARED = 'Web traffic, shared connections';
const POOL = 'Web traffic, pool';
const SCHEDULED = `Web traffic, ${ARRIVALS_PER_SECOND} arrivals per second`;

const PLAIN_WORKLOADS = [
  { workload: 'SET, 64 clients', flags: '-c 64 -t set', requests: 40_000 },
  { workload: 'SET, 64 clients, pipeline 16', flags: '-c 64 -P 16 -t set', requests: 80_000 },
  { workload: 'GET, 64 clients, pipeline 16', flags: '-c 64 -P 16 -t get', requests: 160_000 },
];

async function* measure(
  server: RespServer,
  { scope, quick, cases, repeats }: BenchContext,
): AsyncGenerator<Sample> {
  const scale = quick ? 1 / 50 : 1;
  const nextCommand = webCommands();
  const run = async (traffic: Omit<Traffic, 'nextCommand'>) => {
    const requests = traffic.requests * scale;
    const cpuBefore = cpuTimeMs(server.pids);
    const metrics = await runTraffic({ ...traffic, requests, nextCommand });
    return {
      ...metrics,
      'server CPU µs/op': ((cpuTimeMs(server.pids) - cpuBefore) * 1000) / requests,
    };
  };
  const pool = await connectPool(scope, `127.0.0.1:${server.port}`, POOL_CONNECTIONS, TIMEOUT_MS);
  const shared = Array<RespClient[]>(CALLERS_PER_CONNECTION)
    .fill(pool.slice(0, SHARED_CONNECTIONS))
    .flat();
  await preloadWebKeys(pool[0]!, KEYS_PER_KIND * scale);

  const coldStart = await run({ callers: shared, requests: REQUESTS.coldStart });
  // Pipelines and single requests take different code paths, so each run has both.
  const warmUpTime = await warmUp('Web traffic', async () => {
    const ms = await timeMs(async () => {
      for (const callers of [shared, pool])
        await run({ callers, requests: REQUESTS.warmUpRun / 2 });
    });
    return REQUESTS.warmUpRun / ms;
  });
  await server.settle();
  yield { workload: 'Web traffic, cold start', metrics: coldStart };
  yield warmUpTime;

  const workloads = [
    { workload: SHARED, callers: shared, requests: REQUESTS.closedLoop },
    { workload: POOL, callers: pool, requests: REQUESTS.closedLoop },
    {
      workload: SCHEDULED,
      callers: pool,
      requests: REQUESTS.openLoop,
      arrivalsPerSecond: ARRIVALS_PER_SECOND,
    },
  ];
  const isSelected = ({ workload }: { workload: string }) => cases.test(workload);
  for (let i = 0; i < repeats; i++) {
    for (const { workload, ...traffic } of workloads.filter(isSelected)) {
      const metrics = await run(traffic);
      await server.settle();
      yield { workload, metrics };
    }
  }
  for (let i = 0; i < repeats; i++)
    yield* redisBenchmark(server, quick, PLAIN_WORKLOADS.filter(isSelected));
}

const SUMMARY_ROWS: readonly SummaryRow[] = [
  ...[SHARED, POOL, ...PLAIN_WORKLOADS.map(({ workload }) => workload)].map(
    (workload): SummaryRow => [workload.replace(/^[GS]ET/, '`$&`'), workload, 'ops/s'],
  ),
  ['Scheduled web traffic, median in ms', SCHEDULED, 'p50 ms'],
  ['Scheduled web traffic, 99th percentile in ms', SCHEDULED, 'p99 ms'],
];

export const WEB_SCENARIOS: readonly Scenario[] = [
  {
    name: 'web',
    description: 'the mixed traffic of a web application, and plain SET and GET',
    ...onRespServers(measure),
    summary: (results) => results.bySystem('Load', SUMMARY_ROWS),
    releaseParts: [{ flags: '--repeats 3' }],
  },
  {
    name: 'web-sharded',
    description: 'the same traffic on one shard and on four',
    ...onRespServers(measure, []),
    references: [
      {
        name: 'rkv, 4 shards',
        async *run(context) {
          yield* measure(await startRkv(context, FOUR_SHARDS), context);
        },
      },
    ],
  },
];
