/** BullMQ's throughput with all keys in one shard (a hash tag), and spread over four. */
import { execa } from 'execa';
import { TempCluster } from '../lib/cluster.js';
import { installSubproject } from '../lib/subproject.js';
import type { BenchContext, Sample, Scenario } from './scenario.js';
import { startDurableRedis } from './throughput.js';

const WORKLOADS = [
  { workload: 'hash tag, cold start', prefix: '{bull}', jobs: 5000 },
  { workload: 'hash tag', prefix: '{bull}', jobs: 5000 },
  { workload: 'no hash tag', prefix: 'bull', jobs: 2000 },
];

async function* runWorkloads(port: number, quick: boolean): AsyncGenerator<Sample> {
  const cwd = await installSubproject('test/applications');
  for (const { workload, prefix, jobs } of WORKLOADS) {
    const { stdout } = await execa({
      cwd,
    })`${process.execPath} bullmq-load.js ${port} ${prefix} ${quick ? jobs / 10 : jobs}`;
    yield { workload, metrics: JSON.parse(stdout) };
  }
}

async function* rkv({ scope, root, quick }: BenchContext): AsyncGenerator<Sample> {
  const cluster = await TempCluster.start(scope, { root });
  await cluster.waitForBalancedLeaders();
  const [node] = await cluster.runningNodes();
  for await (const sample of runWorkloads(Number(node?.addresses.redis?.split(':')[1]), quick)) {
    await cluster.waitUntilIdle();
    yield sample;
  }
}

async function* redis(context: BenchContext): AsyncGenerator<Sample> {
  yield* runWorkloads((await startDurableRedis(context)).port, context.quick);
}

export const BULLMQ_SCENARIO: Scenario = {
  name: 'bullmq',
  description: 'empty BullMQ jobs through node 1, added and then processed at concurrency 50',
  requires: ['redis-server', 'redis-cli'],
  run: rkv,
  references: [{ name: 'Redis', run: redis }],
};
