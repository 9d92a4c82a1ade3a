/** BullMQ's throughput with and without a hash tag. */
import { execa } from 'execa';
import { installSubproject } from '../lib/subproject.js';
import { onRespServers, type RespServer, startRkv } from './resp-servers.js';
import type { BenchContext, Sample, Scenario } from './scenario.js';

const WORKLOADS = [
  { workload: 'hash tag, cold start', prefix: '{bull}', jobs: 5000 },
  { workload: 'hash tag', prefix: '{bull}', jobs: 5000 },
  { workload: 'no hash tag', prefix: 'bull', jobs: 2000 },
];

/** Adds jobs to a new queue, and then processes them. Returns both rates. */
async function runJobs(port: number, prefix: string, jobs: number): Promise<Sample['metrics']> {
  const cwd = await installSubproject('test/applications');
  const { stdout } = await execa({
    cwd,
  })`${process.execPath} bullmq-load.js ${port} ${prefix} ${jobs}`;
  return JSON.parse(stdout);
}

async function* runWorkloads(
  { port, settle }: RespServer,
  { quick }: BenchContext,
): AsyncGenerator<Sample> {
  for (const { workload, prefix, jobs } of WORKLOADS) {
    const metrics = await runJobs(port, prefix, quick ? jobs / 10 : jobs);
    await settle();
    yield { workload, metrics };
  }
}

export const BULLMQ_SCENARIOS: readonly Scenario[] = [
  {
    name: 'bullmq',
    description: 'empty BullMQ jobs on the leader, added and then processed at concurrency 50',
    // Kvrocks 2.14 cannot run BullMQ: it rejects `XADD ... MAXLEN ~`.
    ...onRespServers(runWorkloads, ['Redis']),
  },
  {
    name: 'bullmq-sharded',
    description: 'the same BullMQ jobs on four shards',
    async *run(context) {
      yield* runWorkloads(await startRkv(context, ['--shards', '4']), context);
    },
  },
];
