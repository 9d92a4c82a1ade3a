/**
 * A steady mixed load on a large cluster, while nodes are killed. Reports memory, disk use and
 * latency for each period, all of which should level off. Throws if a job or watch event is lost.
 * With `--memory-mib`, it also throws if the kernel kills a node for exceeding that limit.
 */
import assert from 'node:assert/strict';
import { randomInt } from 'node:crypto';
import { setMaxListeners } from 'node:events';
import { createHistogram } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import { execa } from 'execa';
import { Redis } from 'ioredis';
import type { Client } from '../../src/index.js';
import { TempCluster } from '../lib/cluster.js';
import { waitFor } from '../lib/process.js';
import { installSubproject } from '../lib/subproject.js';
import { countStrings, loadKeys, stringKey, VALUE_BYTES } from './dataset.js';
import { limitNodeMemory } from './memory-limits.js';
import type { BenchContext, Sample, Scenario } from './scenario.js';
import { measureResources } from './soak-resources.js';

const NODES = 3;
const PERIODS = 15;
const WATCHERS = 200;
const TICK_MS = 50;
/** Requests are dropped rather than queued beyond this, as a client with a timeout would. */
const MAX_IN_FLIGHT = 500;
const DRAIN_TIMEOUT_MS = 300_000;
const VALUE = 'v'.repeat(VALUE_BYTES);

/** Sends requests at a fixed rate, so that a slow cluster does not get an easier load. */
class RedisLoad {
  readonly reads = createHistogram();
  readonly writes = createHistogram();
  failures = 0;
  /** Requests that were not sent, because `MAX_IN_FLIGHT` were waiting. */
  dropped = 0;
  readonly #redis: Redis;
  readonly #strings: number;
  #inFlight = 0;

  constructor(redis: Redis, strings: number) {
    this.#redis = redis;
    this.#strings = strings;
  }

  tick(): void {
    const redis = this.#redis;
    const anyString = () => stringKey(randomInt(this.#strings));
    for (let i = 0; i < 10; i++) this.#send(this.reads, () => redis.get(anyString()));
    for (let i = 0; i < 5; i++) {
      this.#send(this.writes, () => redis.set(anyString(), VALUE));
      const session = `session:${randomInt(2 ** 40)}`;
      this.#send(this.writes, () => redis.set(session, VALUE, 'EX', randomInt(10, 60)));
    }
    this.#send(this.writes, () => redis.xadd('events', 'MAXLEN', '~', 1000, '*', 'value', VALUE));
    this.#send(this.writes, () => redis.zincrby('board', 1, String(randomInt(2000))));
  }

  #send(latencies: typeof this.reads, request: () => Promise<unknown>): void {
    if (this.#inFlight >= MAX_IN_FLIGHT) {
      this.dropped++;
      return;
    }
    this.#inFlight++;
    const startedAt = process.hrtime.bigint();
    void request()
      .then(
        () => latencies.record(process.hrtime.bigint() - startedAt),
        () => this.failures++,
      )
      .finally(() => this.#inFlight--);
  }
}

/** Increments watched counters until `signal` fires. Each watcher must see every value, in order. */
async function runWatchers(client: Client, signal: AbortSignal): Promise<void> {
  const run = `watched/${Date.now()}`;
  const seen = new Array<number>(WATCHERS).fill(0);
  const acknowledged = [...seen];
  const stopWatching = new AbortController();
  setMaxListeners(WATCHERS, stopWatching.signal);
  const watchers = seen.map(async (_, i) => {
    const options = { prefix: `${run}/${i}/`, initial: true, signal: stopWatching.signal };
    for await (const event of client.watch(options)) {
      if (event.type !== 'put') continue;
      const value = Number(event.value);
      // The first event may be the initial state.
      assert(seen[i] === 0 || value === seen[i]! + 1, `Watcher ${i}: ${value} after ${seen[i]}`);
      seen[i] = value;
    }
  });
  const write = async () => {
    while (!signal.aborted) {
      const i = randomInt(WATCHERS);
      await client.incr(`${run}/${i}/counter`).then(
        (value) => acknowledged.splice(i, 1, Number(value)),
        () => undefined,
      );
      await sleep(TICK_MS);
    }
    const hasCaughtUp = () => seen.every((value, i) => value >= acknowledged[i]!);
    await waitFor('the watchers to catch up', hasCaughtUp, { timeoutMs: DRAIN_TIMEOUT_MS });
  };
  await Promise.all([...watchers, write().finally(() => stopWatching.abort())]);
}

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
  const nodes = await cluster.runningNodes();
  const ports = nodes.map(({ addresses }) => Number(addresses.sentinel!.split(':')[1]));
  const sentinels = ports.map((port) => ({ host: '127.0.0.1', port }));
  const redis = new Redis({ name: 'mymaster', sentinels, socketTimeout: 15_000 });
  scope.defer(() => redis.disconnect());
  const load = new RedisLoad(
    redis.on('error', () => undefined),
    countStrings(keys),
  );
  const timer = setInterval(() => load.tick(), TICK_MS);
  scope.defer(() => clearInterval(timer));
  const cwd = await installSubproject('test/applications');
  const queue = scope.adopt(execa({ cwd })`${process.execPath} bullmq-soak.js ${ports}`);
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
      'read p50 ms': load.reads.percentile(50) / 1e6,
      'read p99 ms': load.reads.percentile(99) / 1e6,
      'write p50 ms': load.writes.percentile(50) / 1e6,
      'write p99 ms': load.writes.percentile(99) / 1e6,
      'max ms': Math.max(load.reads.max, load.writes.max) / 1e6,
      errors: load.failures,
      dropped: load.dropped,
    };
    load.reads.reset();
    load.writes.reset();
    load.failures = 0;
    load.dropped = 0;
    yield { workload, metrics };
  }

  clearInterval(timer);
  stop.abort();
  queue.stdin!.end();
  await waitFor('all jobs to be processed', () => queue.exitCode !== null, {
    timeoutMs: DRAIN_TIMEOUT_MS,
  });
  await watchers;
  yield { workload: 'BullMQ', metrics: { jobs: Number((await queue).stdout) } };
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
