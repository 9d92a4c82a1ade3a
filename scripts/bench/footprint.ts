/** Startup time, failover time and resource usage. */
import { setTimeout as sleep } from 'node:timers/promises';
import { execa } from 'execa';
import { TempCluster } from '../lib/cluster.js';
import { keyInBuckets } from '../lib/keys.js';
import { cpuTimeMs, killPid, residentMb, timeMs, waitFor } from '../lib/process.js';
import { median } from './compare.js';
import type { BenchContext, Sample, Scenario } from './scenario.js';

/** Long enough for every Raft group to finish its digest check and quiesce. */
const QUIESCE_MS = 20_000;

async function* startup({ scope, root, quick }: BenchContext): AsyncGenerator<Sample> {
  for (let i = 0; i < (quick ? 1 : 3); i++) {
    const ms = await scope.nested((inner) => timeMs(() => TempCluster.start(inner, { root })));
    yield { workload: 'rkv cluster up -n 3 -d', metrics: { ms } };
  }
  const cluster = await TempCluster.start(scope, { root });
  await cluster.rkv('set', 'k', 'v');
  for (let i = 0; i < (quick ? 1 : 7); i++) {
    const ms = await timeMs(() => cluster.rkv('get', 'k'));
    const nodeMs = await timeMs(() => execa(process.execPath, ['-e', '0']));
    yield { workload: 'rkv get k', metrics: { ms, 'of which Node startup ms': nodeMs } };
  }
}

async function* idle({ scope, root, quick }: BenchContext): AsyncGenerator<Sample> {
  const cluster = await TempCluster.start(scope, { root });
  const pids = await cluster.pids();
  if (!quick) await sleep(QUIESCE_MS);
  const before = cpuTimeMs(pids);
  const elapsedMs = await timeMs(() => sleep(quick ? 2_000 : 10_000));
  const percent = ((cpuTimeMs(pids) - before) / elapsedMs) * 100;
  yield { workload: 'three idle nodes', metrics: { '% of one core': percent } };
}

async function* memory({ scope, root, quick }: BenchContext): AsyncGenerator<Sample> {
  const cluster = await TempCluster.start(scope, { root });
  const keys = quick ? 5_000 : 1_000_000;
  await cluster.preload(keys);
  yield* (await cluster.runningNodes()).map(({ id, pid }) => ({
    workload: `${keys} keys, node ${id}`,
    metrics: { 'RSS MB': residentMb(pid), 'of which mapped files MB': residentMb(pid, 'RssFile') },
  }));
}

async function* failover({ scope, root, quick }: BenchContext): AsyncGenerator<Sample> {
  const cluster = await TempCluster.start(scope, { root });
  const client = await cluster.connect();
  const outagesMs: number[] = [];
  for (let i = 0; i < (quick ? 2 : 20); i++) {
    await waitFor(
      'a healthy cluster',
      async () => (await cluster.status()).cluster.health === 'ok',
    );
    const nodes = await cluster.runningNodes();
    // Let leadership stabilize after the previous restart.
    await sleep(2_000);
    const { shards } = await client.admin.status();
    const shard = shards[i % shards.length]!;
    const { firstBucket, lastBucket } = client.topology!.shards.find(({ id }) => id === shard.id)!;
    const key = keyInBuckets('failover:', firstBucket, lastBucket);
    const write = () => client.set(key, 'x', { timeoutMs: 10_000 });
    await write();
    killPid(nodes.find(({ id }) => id === shard.leader)!.pid);
    outagesMs.push(
      await timeMs(() =>
        waitFor('a write to succeed', write, { timeoutMs: 30_000, intervalMs: 0 }),
      ),
    );
  }
  yield {
    workload: `${outagesMs.length} leader kills`,
    metrics: {
      'median ms': median(outagesMs),
      'min ms': Math.min(...outagesMs),
      'max ms': Math.max(...outagesMs),
    },
  };
}

export const FOOTPRINT_SCENARIOS: readonly Scenario[] = [
  { name: 'startup', description: 'time to start a cluster and to run a command', run: startup },
  { name: 'idle', description: 'CPU usage without load', run: idle },
  { name: 'memory', description: 'resident memory after loading 256-byte values', run: memory },
  {
    name: 'client-failover',
    description: 'time from killing a leader to the next write of the rkv client',
    run: failover,
  },
];
