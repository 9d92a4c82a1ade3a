/**
 * A steady mixed load on a large cluster, while nodes are killed. Reports memory, disk use and
 * latency for each period, all of which should level off. Throws if a job or watch event is lost.
 * With `--memory-mib`, it also throws if the kernel kills a node for exceeding that limit.
 */
import assert from 'node:assert/strict';
import { randomInt } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Client } from '../../src/index.js';
import { TempCluster } from '../lib/cluster.js';
import { waitFor } from '../lib/process.js';
import { countStrings, loadKeys } from './dataset.js';
import { limitNodeMemory } from './memory-limits.js';
import type { BenchContext, Sample, Scenario } from './scenario.js';
import {
  connectThroughSentinel,
  RedisLoad,
  runWatchers,
  startQueue,
  TICK_MS,
} from './soak-load.js';
import { measureResources } from './soak-resources.js';

const NODES = 3;
const PERIODS = 15;

/**
 * Kills the first shard's leader or one of its followers, and restarts it after `downMs`. The test
 * transfers no leadership, because that would pin the leader to a node that the clients then leave.
 */
async function killNode(
  cluster: TempCluster,
  { admin }: Client,
  role: 'leader' | 'follower',
  downMs: number,
): Promise<void> {
  const victim = await waitFor('a leader', async () => {
    const { leader, members } = (await admin.status()).shards[0]!;
    assert(leader !== null);
    const followers = members.filter(({ node }) => node !== leader);
    return role === 'leader' ? leader : followers[randomInt(followers.length)]!.node;
  });
  await cluster.manage('kill', String(victim));
  await sleep(downMs);
  await cluster.manage('restart', String(victim), '--timeout', '2m');
}

/**
 * Kills one node at the start of each period but the first. The leader is spared for two thirds of
 * the periods, so that a leak shows, and is killed in each of the rest.
 */
async function* soak(
  { scope }: BenchContext,
  { cluster, keys }: { readonly cluster: TempCluster; readonly keys: number },
  periods: number,
  periodMs: number,
): AsyncGenerator<Sample> {
  const load = new RedisLoad(await connectThroughSentinel(scope, cluster), countStrings(keys));
  const timer = setInterval(() => load.tick(), TICK_MS);
  scope.defer(() => clearInterval(timer));
  const drainQueue = await startQueue(scope, cluster);
  const stop = new AbortController();
  const client = await cluster.connect({ timeoutMs: 60_000 });
  const watchers = runWatchers(client, stop.signal);

  for (let period = 0; period < periods; period++) {
    let workload = `Period ${period + 1}`;
    const downMs = period > 0 ? periodMs / 10 : 0;
    if (period > 0) {
      const role = period < (2 * periods) / 3 ? 'follower' : 'leader';
      await killNode(cluster, client, role, downMs);
      workload += `, ${role} killed`;
    }
    const metrics = {
      ...(await measureResources(cluster, periodMs - downMs)),
      ...load.takeMetrics(),
    };
    yield { workload, metrics };
  }

  clearInterval(timer);
  stop.abort();
  const jobs = await drainQueue();
  await watchers;
  yield { workload: 'BullMQ', metrics: { jobs } };
}

export const SOAK_SCENARIO: Scenario = {
  name: 'soak',
  description: 'ten million keys, and 45 minutes of jobs, expiring keys, watchers and node kills',
  defaultRounds: 1,
  // A leak shows only in one uninterrupted run.
  releaseParts: [{ flags: '--memory-mib 1024', minutes: 100 }],
  async *run(context) {
    const keys = context.keys ?? (context.quick ? 10_000 : 10_000_000);
    const { scope, root, memoryMib } = context;
    const limits = memoryMib === undefined ? null : limitNodeMemory(scope, NODES, memoryMib);
    const cluster = await TempCluster.start(scope, { root, nodes: NODES, env: { ...limits?.env } });
    if (limits !== null) {
      for (const { id, memory } of (await cluster.status()).nodes)
        assert.equal(memory?.source, 'container', `Node ${id} has not found its memory limit`);
    }
    await loadKeys(`127.0.0.1:${await cluster.redisPort()}`, 0, keys);
    yield* context.quick
      ? soak(context, { cluster, keys }, 3, 15_000)
      : soak(context, { cluster, keys }, PERIODS, 180_000);
    // The supervisor restarts such a node, so the load alone would not notice.
    assert.equal(limits?.oomKills() ?? 0, 0, 'A node was killed for exceeding its memory limit');
  },
};
