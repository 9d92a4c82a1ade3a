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

const RETAINED_JOBS = 100_000;
const MEASURED_JOBS = 5000;

/** Adds jobs to a queue, by default a new one, and then processes them. Returns both rates. */
async function runJobs(
  port: number,
  prefix: string,
  jobs: number,
  queue?: string,
): Promise<Sample['metrics']> {
  const cwd = await installSubproject('test/applications');
  const { stdout } = await execa({
    cwd,
  })`${process.execPath} bullmq-load.js ${port} ${prefix} ${jobs} ${queue ?? []}`;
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

async function* withRetainedJobs(context: BenchContext): AsyncGenerator<Sample> {
  const { port, settle } = await startRkv(context);
  const scale = context.quick ? 1 / 50 : 1;
  async function run(jobs: number, queue?: string) {
    const metrics = await runJobs(port, '{bull}', jobs * scale, queue);
    await settle();
    return metrics;
  }
  // A cold start would lower the first rate, and so inflate the share that is kept.
  await run(MEASURED_JOBS);
  const before = await run(MEASURED_JOBS, 'aged');
  yield { workload: 'new queue', metrics: before };
  await run(RETAINED_JOBS - MEASURED_JOBS, 'aged');
  const after = await run(MEASURED_JOBS, 'aged');
  const kept = Object.entries(after).map(([metric, rate]) => [
    `% of ${metric} kept`,
    (100 * rate) / before[metric]!,
  ]);
  yield {
    workload: `after ${RETAINED_JOBS * scale} retained jobs`,
    metrics: { ...after, ...Object.fromEntries(kept) },
  };
}

export const BULLMQ_SCENARIOS: readonly Scenario[] = [
  {
    name: 'bullmq',
    description: 'empty BullMQ jobs through node 1, added and then processed at concurrency 50',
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
  {
    name: 'bullmq-retained',
    description: 'a BullMQ queue with a hash tag, before and after it retains 100,000 jobs',
    run: withRetainedJobs,
  },
];
