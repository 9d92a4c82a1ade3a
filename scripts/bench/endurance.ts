/**
 * Two hours of alternating busy and light phases on small nodes, with an archiver. Unlike `soak`, it
 * restarts no process, so a slow leak adds up. Throws unless every process's memory levels off.
 */
import assert from 'node:assert/strict';
import { randomBytes, randomInt, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { TempCluster } from '../lib/cluster.js';
import { residentMb } from '../lib/process.js';
import { startArchiver, startBackupCommand } from './archiver.js';
import { countStrings, loadKeys } from './dataset.js';
import { LONG_SCRIPT, limitNodeMemory } from './memory-limits.js';
import type { BenchContext, Sample, Scenario } from './scenario.js';
import { connectThroughSentinel, RedisLoad, runWatchers, startQueue } from './soak-load.js';
import { measureResources } from './soak-resources.js';

const NODES = 3;
const CYCLES = 12;
/** 2,200 and 22 commands per second, and 10 and 0.1 short connections. */
const BUSY = { durationMs: 60_000, tickMs: 10, connectionIntervalMs: 100 };
const LIGHT = { durationMs: 540_000, tickMs: 1000, connectionIntervalMs: 10_000 };
const QUICK_PHASE_MS = 5000;
/** How far a peak in the last third may exceed that of the second third. The caches fill in the first. */
const MAX_MEMORY_GROWTH = 1.05;

/** Uses a new connection, channel, script and key, all of which a node must forget afterward. */
async function runShortConnection(address: string): Promise<void> {
  const redis = new Redis(`redis://${address}`, { retryStrategy: null });
  redis.on('error', () => undefined);
  const name = randomUUID();
  const document = JSON.stringify({ name, body: randomBytes(10_000).toString('hex') });
  try {
    await redis.watch(name);
    await redis.multi().set(name, document, 'EX', 30).publish(name, 'changed').exec();
    await redis.eval(`return redis.call('GET', KEYS[1]) -- ${name}`, 1, name);
    await redis.blpop(`${name}:queue`, 0.01);
    await redis.subscribe(name);
  } finally {
    redis.disconnect();
  }
}

/** Connects to random nodes until `signal` fires. Returns the number of connections that failed. */
async function runShortConnections(
  addresses: readonly string[],
  intervalMs: number,
  signal: AbortSignal,
): Promise<number> {
  let failures = 0;
  while (!signal.aborted) {
    await Promise.all([
      runShortConnection(addresses[randomInt(addresses.length)]!).catch(() => failures++),
      sleep(intervalMs, undefined, { signal }).catch(() => undefined),
    ]);
  }
  return failures;
}

function assertMemoryLevelsOff(phases: readonly Record<string, number>[]): void {
  const third = phases.length / 3;
  for (const metric of Object.keys(phases[0]!).filter((name) => name.endsWith('memory MB'))) {
    const values = phases.map((phase) => phase[metric]!);
    const limit = MAX_MEMORY_GROWTH * Math.max(...values.slice(third, 2 * third));
    assert(Math.max(...values.slice(2 * third)) <= limit, `${metric} kept growing: ${values}`);
  }
}

async function* run(context: BenchContext): AsyncGenerator<Sample> {
  const { scope, root, quick, memoryMib = 512, keys = quick ? 10_000 : 1_000_000 } = context;
  const { env, oomKills } = limitNodeMemory(scope, NODES, memoryMib);
  const cluster = await TempCluster.start(scope, { root, nodes: NODES, env });
  const pids = await cluster.pids();
  const nodes = await cluster.runningNodes();
  const addresses = nodes.map((node) => node.addresses.redis!);
  await loadKeys(`127.0.0.1:${await cluster.redisPort()}`, 0, keys);
  const archiver = await startArchiver(context, nodes[0]!.addresses.grpc!);
  const client = await cluster.connect({ timeoutMs: 60_000 });
  const redis = await connectThroughSentinel(scope, cluster);
  const load = new RedisLoad(redis, countStrings(keys));
  const phases: Record<string, number>[] = [];

  async function runPhase({ durationMs, tickMs, connectionIntervalMs }: typeof BUSY) {
    const stop = new AbortController();
    const timer = setInterval(() => load.tick(), tickMs);
    const connections = runShortConnections(addresses, connectionIntervalMs, stop.signal);
    const resources = await measureResources(cluster, quick ? QUICK_PHASE_MS : durationMs).finally(
      () => {
        clearInterval(timer);
        stop.abort();
      },
    );
    const metrics = {
      leader: (await client.admin.status()).shards[0]!.leader ?? 0,
      'archiver memory MB': residentMb(archiver.pid, 'RssAnon'),
      ...resources,
      ...load.takeMetrics(),
      'failed connections': await connections,
    };
    phases.push(metrics);
    return metrics;
  }

  for (let cycle = 1; cycle <= (quick ? 1 : CYCLES); cycle++) {
    const drainQueue = await startQueue(scope, cluster);
    const stopWatchers = new AbortController();
    const [metrics] = await Promise.all([
      runPhase(BUSY).finally(() => stopWatchers.abort()),
      runWatchers(client, stopWatchers.signal),
    ]);
    yield { workload: `Busy ${cycle}`, metrics: { ...metrics, jobs: await drainQueue() } };
    assert.equal(await redis.eval(LONG_SCRIPT, 1, 'cycles'), cycle);
    yield { workload: `Light ${cycle}`, metrics: await runPhase(LIGHT) };
  }

  assert.equal(oomKills(), 0, 'A node was killed for exceeding its memory limit');
  assert.deepEqual(await cluster.pids(), pids, 'A node restarted');
  await archiver.stop();
  const verify = startBackupCommand(context, ['verify', archiver.dir]);
  assert.deepEqual(await once(verify, 'exit'), [0, null], 'The archive is damaged');
  if (!quick) assertMemoryLevelsOff(phases);
}

export const ENDURANCE_SCENARIO: Scenario = {
  name: 'endurance',
  description: 'two hours of busy and light phases in 512 MiB, with an archiver and no restart',
  run,
  defaultRounds: 1,
  releaseParts: [{ minutes: 135 }],
};
