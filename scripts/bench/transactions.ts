/**
 * The cost of transactions relative to SET. The targets for two shards are at most 1.3 times the
 * latency with one client, and at least 0.35 times the throughput with 64 clients on disjoint keys.
 */
import assert from 'node:assert/strict';
import { createHistogram } from 'node:perf_hooks';
import { recordLatency } from '../../src/tools/bench/latency.js';
import { FOUR_SHARDS, TempCluster } from '../lib/cluster.js';
import { type CommandArgs, connectResp, isError, type RespClient } from './resp-client.js';
import type { BenchContext, Sample, Scenario } from './scenario.js';

const VALUE = 'x'.repeat(256);
const CLIENTS = 64;
const TIMEOUT_MS = 30_000;

/** `key` returns one of the client's own keys, or a shared one, in a shard relative to the current one. */
type Workload = (
  key: (shardOffset: number, set: 'own' | 'other' | 'shared') => string,
) => CommandArgs[];

const multi = (...commands: CommandArgs[]): CommandArgs[] => [['MULTI'], ...commands, ['EXEC']];

/** The first workload is the baseline. */
const WORKLOADS: Record<string, Workload> = {
  SET: (key) => [['SET', key(0, 'own'), VALUE]],
  'MULTI in one shard': (key) =>
    multi(['SET', key(0, 'own'), VALUE], ['SET', key(0, 'other'), VALUE]),
  'MULTI in two shards': (key) =>
    multi(['SET', key(0, 'own'), VALUE], ['SET', key(1, 'own'), VALUE]),
  'MGET in two shards': (key) => [['MGET', key(0, 'own'), key(1, 'own')]],
  'transfers among four hot keys': (key) =>
    multi(['DECR', key(0, 'shared')], ['INCR', key(1, 'shared')]),
};

/** Returns one hash tag for each shard. */
async function findShardTags(cluster: TempCluster): Promise<string[]> {
  const client = await cluster.connect();
  const tags = Array.from({ length: 1000 }, (_, i) => `{${i}}`);
  const tagByShard = new Map(tags.map((tag) => [client.shardOf(tag), tag]));
  assert(tagByShard.size === 4, 'Expected four shards.');
  return [...tagByShard.values()];
}

/** Every client cycles through the shards, so that the placement of leaders favors no workload. */
async function measure(
  connections: readonly RespClient[],
  tags: readonly string[],
  workload: Workload,
  durationMs: number,
) {
  const latencies = createHistogram();
  const startedAt = performance.now();
  let errors = 0;
  const runClient = async (connection: RespClient, client: number) => {
    for (let shard = client; performance.now() - startedAt < durationMs; shard++) {
      const commands = workload(
        (offset, set) =>
          `${tags[(shard + offset) % tags.length]}${set}${set === 'shared' ? '' : client}`,
      );
      const sentAt = performance.now();
      const replies = await connection.pipeline(commands);
      if (replies.some(isError)) errors++;
      else recordLatency(latencies, (performance.now() - sentAt) * 1000);
    }
  };
  await Promise.all(connections.map(runClient));
  return {
    'ops/s': (latencies.count * 1000) / (performance.now() - startedAt),
    'p50 ms': latencies.percentile(50) / 1000,
    'p99 ms': latencies.percentile(99) / 1000,
    errors,
  };
}

async function* run({ scope, root, quick }: BenchContext): AsyncGenerator<Sample> {
  const cluster = await TempCluster.start(scope, { root, args: FOUR_SHARDS });
  await cluster.waitForBalancedLeaders();
  const tags = await findShardTags(cluster);
  const nodes = await cluster.runningNodes();
  const connections = await Promise.all(
    Array.from({ length: CLIENTS }, (_, i) =>
      connectResp(nodes[i % nodes.length]!.addresses.redis!, TIMEOUT_MS),
    ),
  );
  const durationMs = quick ? 500 : 5000;
  try {
    // Warm up every code path before measuring the baseline.
    for (const workload of Object.values(WORKLOADS))
      await measure(connections, tags, workload, durationMs);
    for (const clients of [CLIENTS, 1]) {
      let baseline: Awaited<ReturnType<typeof measure>> | undefined;
      for (const [name, workload] of Object.entries(WORKLOADS)) {
        const metrics = await measure(connections.slice(0, clients), tags, workload, durationMs);
        baseline ??= metrics;
        yield {
          workload: `${name}, ${clients === 1 ? '1 client' : `${clients} clients`}`,
          metrics: {
            ...metrics,
            'ops/s ÷ SET': metrics['ops/s'] / baseline['ops/s'],
            'p50 ÷ SET': metrics['p50 ms'] / baseline['p50 ms'],
          },
        };
      }
    }
  } finally {
    for (const connection of connections) connection.close();
  }
}

export const TRANSACTION_SCENARIO: Scenario = {
  name: 'txn',
  description: 'transactions relative to SET, over Redis connections to all nodes',
  run,
};
