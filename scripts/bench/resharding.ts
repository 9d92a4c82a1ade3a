/** The effect of splits, merges, replica moves and new nodes on clients. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Client, JobRequest, JobStatus } from '../../src/index.js';
import { type ClusterOptions, FOUR_SHARDS, TempCluster, UNTHROTTLED } from '../lib/cluster.js';
import { timeMs, waitFor } from '../lib/process.js';
import {
  type BenchContext,
  countErrors,
  loadMetrics,
  type Sample,
  type Scenario,
} from './scenario.js';

const MOVE_VALUE_BYTES = 4096;
/** Time for the disks to catch up and for LevelDB to delete the previously moved replica. */
const PAUSE_BETWEEN_MOVES_MS = 20_000;

/** Pauses the balancer, so that the only jobs are those being measured. */
async function startWithoutBalancer({ scope, root }: BenchContext, options: ClusterOptions) {
  const cluster = await TempCluster.start(scope, { root, ...options });
  await cluster.rkv('balance', 'pause');
  return { cluster, client: await cluster.connect() };
}

async function runJob({ admin }: Client, request: JobRequest): Promise<JobStatus> {
  let job = await admin.startJob(request);
  while (job.state === 'queued' || job.state === 'running') {
    job = await admin.watchJob(job.id, 60_000);
  }
  assert(job.state === 'done', `The ${job.kind} job failed: ${job.error ?? job.state}`);
  return job;
}

async function findPlacement(client: Client, shard: number) {
  const { shards, nodes } = await client.admin.status();
  const { members, leader, bytes } = shards.find(({ id }) => id === shard)!;
  const follower = members.find(({ node, role }) => role === 'voter' && node !== leader)!.node;
  const spareNode = nodes.find(({ id }) => !members.some(({ node }) => node === id))?.id;
  return { follower, spareNode, bytes };
}

/** Moves a follower to the node that has no replica of the shard. Returns the rate in MB/s. */
async function moveFollower(client: Client, shard: number): Promise<number> {
  const { follower, spareNode, bytes } = await findPlacement(client, shard);
  const ms = await timeMs(() =>
    runJob(client, { kind: 'move', shard, from: follower, to: spareNode! }),
  );
  return bytes / 1000 / ms;
}

/** Runs 64 clients during `action`. Throws if a write is lost or a history is not linearizable. */
async function underVerifiedLoad(
  cluster: TempCluster,
  action: () => Promise<void>,
): Promise<Sample['metrics']> {
  const history = join(cluster.home, 'history.jsonl');
  const totals = { operations: 0, errors: 0 };
  let finished = false;
  const runLoad = async () => {
    while (!finished) {
      const { result } = await cluster.bench(
        '--any --clients 64 --keys 2000 --reads 0.5 --warmup 0s --duration 10s --verify',
        '--record',
        history,
      );
      totals.operations += result.operations;
      totals.errors += countErrors(result);
      await cluster.rkv('verify', history);
    }
  };
  const timedAction = timeMs(action).finally(() => {
    finished = true;
  });
  const [ms] = await Promise.all([timedAction, runLoad()]);
  return { seconds: ms / 1000, ...totals };
}

async function* reshard(context: BenchContext): AsyncGenerator<Sample> {
  const { cluster, client } = await startWithoutBalancer(context, { nodes: 4, args: FOUR_SHARDS });
  const cycles = context.quick ? 2 : 20;
  const metrics = await underVerifiedLoad(cluster, async () => {
    for (let cycle = 0; cycle < cycles; cycle++) {
      const shard = 1 + (cycle % 4);
      const { shards } = await runJob(client, { kind: 'split', shard, at: null, into: 2 });
      const child = shards.find((id) => id !== shard)!;
      await moveFollower(client, shard);
      await runJob(client, { kind: 'merge', target: shard, source: child });
      await client.admin.transferLeader(shard, (await findPlacement(client, shard)).follower);
    }
  });
  yield { workload: `${cycles} cycles`, metrics };
}

async function* split(context: BenchContext): AsyncGenerator<Sample> {
  const { cluster, client } = await startWithoutBalancer(context, { args: ['--shards', '1'] });
  const keys = context.quick ? 5_000 : 1_000_000;
  await cluster.preload(keys);
  await cluster.waitUntilIdle();
  // The rate is far below saturation, so that queueing does not hide a stall.
  const runLoad = () =>
    cluster.bench(`--any --clients 64 --rate 1000 --keys ${keys} --duration 12s --keep`);
  const splitFiveTimes = async () => {
    await sleep(4_000);
    for (let i = 0; i < 5; i++) {
      await runJob(client, { kind: 'split', shard: 1, at: null, into: 2 });
      await sleep(1_000);
    }
  };
  yield { workload: 'no split', metrics: loadMetrics((await runLoad()).result) };
  const [{ result }] = await Promise.all([runLoad(), splitFiveTimes()]);
  yield { workload: 'five splits', metrics: loadMetrics(result) };
}

async function startForMoves(context: BenchContext, env: NodeJS.ProcessEnv = {}) {
  const { cluster, client } = await startWithoutBalancer(context, {
    nodes: 4,
    args: FOUR_SHARDS,
    env,
  });
  await cluster.preload(context.quick ? 4_000 : 200_000, MOVE_VALUE_BYTES);
  await cluster.waitUntilIdle();
  return { cluster, client };
}

async function* move(context: BenchContext): AsyncGenerator<Sample> {
  const { cluster, client } = await startForMoves(context);
  const runLoad = () => cluster.bench('--any --clients 16 --duration 8s --keep');
  yield { workload: 'no move', metrics: loadMetrics((await runLoad()).result) };
  const [{ result }, rate] = await Promise.all([runLoad(), moveFollower(client, 1)]);
  yield { workload: 'throttled move', metrics: { 'MB/s': rate, ...loadMetrics(result) } };
}

async function* copy(context: BenchContext): AsyncGenerator<Sample> {
  const { client } = await startForMoves(context, UNTHROTTLED);
  for (const { id } of (await client.admin.status()).shards) {
    if (!context.quick) await sleep(PAUSE_BETWEEN_MOVES_MS);
    yield { workload: 'unthrottled move', metrics: { 'MB/s': await moveFollower(client, id) } };
  }
}

async function* addNode({ scope, root }: BenchContext): AsyncGenerator<Sample> {
  const cluster = await TempCluster.start(scope, { root, args: FOUR_SHARDS });
  const isEven = (counts: number[]) => Math.max(...counts) - Math.min(...counts) <= 1;
  const isBalanced = async () => {
    const { nodes } = await cluster.status();
    return isEven(nodes.map((node) => node.replicas));
  };
  const metrics = await underVerifiedLoad(cluster, async () => {
    await cluster.rkv('node', 'add');
    await waitFor('the cluster to rebalance', isBalanced, { timeoutMs: 300_000, intervalMs: 500 });
  });
  yield { workload: 'add a fourth node', metrics };
}

export const RESHARDING_SCENARIOS: readonly Scenario[] = [
  {
    name: 'reshard',
    description: 'split, move, merge and leader transfer under verified load',
    run: reshard,
  },
  { name: 'split', description: 'write latency while a large shard splits', run: split },
  { name: 'move', description: 'write latency while a replica moves', run: move },
  { name: 'copy', description: 'replica move rate with no throttle and no load', run: copy },
  { name: 'join', description: 'time to rebalance onto a new node under load', run: addNode },
];
