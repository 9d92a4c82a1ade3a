/**
 * Latency from the leaders' zone, without and with a delay between three zones. The target is that
 * the delay adds at most one round trip to a request.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { healFaults, injectFault } from '../../src/launcher/operations.js';
import { TempCluster } from '../lib/cluster.js';
import { timeMs, waitFor } from '../lib/process.js';
import { type CommandArgs, connectResp, isError, type RespClient } from './resp-client.js';
import type { BenchContext, Sample, Scenario } from './scenario.js';

const ROUND_TRIP_MS = 40;
/** By node ID, from 1. Nodes 1 and 4 each lead two of the four shards. */
const ZONES = ['a', 'b', 'c', 'a'];
const NODES = ZONES.map((zone, i) => ({ id: i + 1, labels: { zone }, ports: 'auto' }));
const INCR_BOTH = "redis.call('incr', KEYS[1]) return redis.call('incr', KEYS[2])";

const WORKLOADS: Record<string, (a: string, b: string) => CommandArgs[]> = {
  SET: (_, b) => [['SET', b, '1']],
  MSET: (a, b) => [['MSET', a, '1', b, '1']],
  MULTI: (a, b) => [['MULTI'], ['INCR', a], ['INCR', b], ['EXEC']],
  EVAL: (a, b) => [['EVAL', INCR_BOTH, '2', a, b]],
  GET: (_, b) => [['GET', b]],
  MGET: (a, b) => [['MGET', a, b]],
};

/** Returns keys of two shards that node 1 leads, and one of a shard that node 4 leads. */
async function findKeys(cluster: TempCluster): Promise<string[]> {
  const client = await cluster.connect();
  const keys = Array.from({ length: 1000 }, (_, i) => `key:${i}`);
  const keyByShard = new Map(keys.map((key) => [client.shardOf(key), key]));
  const { shards } = await cluster.status();
  const ledBy = (node: number) =>
    shards.filter(({ leader }) => leader === node).map(({ id }) => keyByShard.get(id)!);
  return [...ledBy(1).slice(0, 2), ...ledBy(4).slice(0, 1)];
}

/** On a busy machine, the minimum shows the number of round trips better than the median. */
async function latencyMs(redis: RespClient, commands: CommandArgs[], samples: number) {
  const send = async (): Promise<void> => {
    const error = (await redis.pipeline(commands)).find(isError);
    if (error !== undefined) throw new Error(`The request failed: ${error}`);
  };
  const times: number[] = [];
  while (times.length < samples) times.push(await timeMs(send));
  times.sort((a, b) => a - b);
  return { min: times[0]!, median: times[samples >> 1]! };
}

async function* run({
  scope,
  root,
  quick,
  cases: selection,
}: BenchContext): AsyncGenerator<Sample> {
  const spec = join(scope.tempDir('zones'), 'cluster.yaml');
  writeFileSync(spec, JSON.stringify({ nodes: NODES, shards: 4, options: { leaderZone: 'a' } }));
  const cluster = await TempCluster.start(scope, { root, spec, args: ['--proxied'] });
  await cluster.waitForBalancedLeaders();
  const [first, local, remote] = await findKeys(cluster);
  if (!first || !local || !remote) throw new Error('Nodes 1 and 4 do not share the leaders.');
  const [node] = await cluster.runningNodes();
  const redis = await connectResp(node!.addresses.redis!, 30_000);
  scope.defer(() => redis.close());

  const cases = Object.entries({
    'leaders on this node': local,
    'a leader on another': remote,
  })
    .flatMap(([placement, key]) =>
      Object.entries(WORKLOADS).map(([name, workload]) => ({
        workload: `${name}, ${placement}`,
        measure: () => latencyMs(redis, workload(first, key), quick ? 15 : 101),
      })),
    )
    .filter(({ workload }) => selection.test(workload));
  for (const key of [first, local, remote]) await latencyMs(redis, [['SET', key, '1']], 1);
  // Warm up every code path.
  for (const { measure } of cases) await measure();
  const undelayedMs: number[] = [];
  for (const { measure } of cases) undelayedMs.push((await measure()).median);

  const links = NODES.flatMap((from) =>
    NODES.filter((to) => to.labels.zone !== from.labels.zone).map((to) => ({
      from: from.id,
      to: to.id,
    })),
  );
  const fault = { kind: 'delay', links, delayMs: ROUND_TRIP_MS / 2, forMs: 600_000 } as const;
  const delay = injectFault(cluster.ref, fault);
  const probe = () => latencyMs(redis, [['SET', local, '1']], 15);
  await waitFor('the delay', async () => (await probe()).min >= ROUND_TRIP_MS);
  for (const [i, { workload, measure }] of cases.entries()) {
    const { min, median } = await measure();
    const metrics = { 'p50 ms without delay': undelayedMs[i]!, 'p50 ms': median, 'min ms': min };
    yield { workload, metrics };
  }
  await healFaults(cluster.ref);
  await delay;
}

export const ZONE_SCENARIO: Scenario = {
  name: 'zones',
  description: `one client in the leaders' zone, with a ${ROUND_TRIP_MS} ms round trip between three zones`,
  run,
};
