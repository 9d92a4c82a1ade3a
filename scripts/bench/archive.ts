/**
 * Continuous backup. Targets: the last point is at most 15 s old; web traffic keeps 0.85 of its rate;
 * changing 1% of the records adds at most 3% of a full backup; and a replay is as fast as the writes.
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { TempCluster } from '../lib/cluster.js';
import { cpuTimeMs, residentMb, timeMs } from '../lib/process.js';
import { startArchiver, startBackupCommand } from './archiver.js';
import { connectPool, isError, type RespClient } from './resp-client.js';
import type { BenchContext, Sample, Scenario } from './scenario.js';
import { runTraffic } from './traffic.js';
import { KEYS_PER_KIND, preloadWebKeys, webCommands } from './web-mix.js';

const CONNECTIONS = 8;
const CALLERS_PER_CONNECTION = 16;
const PIPELINE_DEPTH = 125;
/** The two clusters take turns with this many requests, so that a noisy machine affects both. */
const REQUESTS_PER_TURN = 30_000;
const WARM_UP_TURNS = 4;
const MEASURED_TURNS = 10;
const RECORD_BYTES = 1000;
const SAMPLE_MS = 250;
const TIMEOUT_MS = 600_000;

const randomText = (bytes: number): string => randomBytes(bytes / 2).toString('hex');

async function startCluster({ scope, root }: BenchContext, nodes: number, shards = 1) {
  const cluster = await TempCluster.start(scope, { root, nodes, args: ['--shards', `${shards}`] });
  await cluster.waitForBalancedLeaders();
  const { addresses } = (await cluster.runningNodes())[0]!;
  const pool = await connectPool(scope, addresses.redis!, CONNECTIONS, TIMEOUT_MS);
  return { endpoint: addresses.grpc!, pool, pids: await cluster.pids(), cluster };
}

/** Returns the highest sample that was taken while `work` ran. */
async function peakDuring(work: Promise<unknown>, sample: () => number | Promise<number>) {
  const isDone = work.then(() => true);
  let peak = 0;
  while (!(await Promise.race([isDone, sleep(SAMPLE_MS, false)])))
    peak = Math.max(peak, await sample());
  return peak;
}

async function saturate(
  pool: readonly RespClient[],
  count: number,
  command: (i: number) => string[],
) {
  let sent = 0;
  const runClient = async (connection: RespClient) => {
    while (sent < count) {
      const length = Math.min(PIPELINE_DEPTH, count - sent);
      const replies = await connection.pipeline(Array.from({ length }, () => command(sent++)));
      assert(!replies.some(isError), 'A write failed.');
    }
  };
  await Promise.all(pool.map(runClient));
}

/** Saves the latest point to a file. The time includes the CLI's start, the full backup and the output. */
async function replay(context: BenchContext, dir: string) {
  const file = join(context.scope.tempDir('point'), 'point.rkvb');
  const cpuBefore = cpuTimeMs([process.pid], 'children');
  const child = startBackupCommand(context, ['restore', dir, '--to-file', file]);
  const ms = timeMs(() => once(child, 'exit'));
  // A process that is exiting reports no memory.
  const peakMb = await peakDuring(ms, () => residentMb(child.pid!, 'RssAnon') || 0);
  assert.equal(child.exitCode, 0, 'The replay failed.');
  return { ms: await ms, cpuMs: cpuTimeMs([process.pid], 'children') - cpuBefore, peakMb };
}

type Case = (context: BenchContext) => Promise<Sample['metrics']>;

const webTraffic =
  (shards: number): Case =>
  async (context) => {
    const scale = context.quick ? 1 / 100 : 1;
    const requests = REQUESTS_PER_TURN * scale;
    const plain = { ...(await startCluster(context, 3, shards)), ms: 0 };
    const followed = { ...(await startCluster(context, 3, shards)), ms: 0 };
    for (const { pool } of [plain, followed]) await preloadWebKeys(pool[0]!, KEYS_PER_KIND * scale);
    const archiver = await startArchiver(context, followed.endpoint);
    const nextCommand = webCommands();
    const takeTurns = async (turns: number) => {
      plain.ms = followed.ms = 0;
      for (let turn = 0; turn < turns; turn++)
        for (const side of [plain, followed]) {
          const callers = Array<RespClient[]>(CALLERS_PER_CONNECTION).fill(side.pool).flat();
          side.ms += await timeMs(() => runTraffic({ callers, requests, nextCommand }));
        }
    };
    await takeTurns(WARM_UP_TURNS);
    const startCpuMeter = (pids: readonly number[]) => {
      const before = cpuTimeMs(pids);
      return () => cpuTimeMs(pids) - before;
    };
    const plainCpuMs = startCpuMeter(plain.pids);
    const followedCpuMs = startCpuMeter([...followed.pids, archiver.pid]);
    const ageMs = await peakDuring(
      takeTurns(MEASURED_TURNS),
      async () => Date.now() - (await archiver.chain()).points!.last.time,
    );
    return {
      'ops/s': (1000 * MEASURED_TURNS * requests) / followed.ms,
      '% of the rate without': (100 * plain.ms) / followed.ms,
      '% of the CPU time without': (100 * followedCpuMs()) / plainCpuMs(),
      'greatest age of the last point ms': ageMs,
    };
  };

/** One node suffices, since the archive's size does not depend on replication. */
const changeRecords: Case = async (context) => {
  const keys = context.keys ?? (context.quick ? 10_000 : 1_000_000);
  const { cluster, endpoint, pool } = await startCluster(context, 1);
  const setRecord = (i: number) => ['SET', `record:${i}`, randomText(RECORD_BYTES)];
  await saturate(pool, keys, setRecord);
  const archiver = await startArchiver(context, endpoint);
  await saturate(pool, keys / 100, (i) => setRecord(100 * i));
  const { fullBytes, segmentBytes } = await archiver.stop();
  await cluster.waitUntilIdle();
  const { ms, peakMb } = await replay(context, archiver.dir);
  return {
    '% of a full backup': (100 * segmentBytes) / fullBytes!,
    'restored keys/s': (1000 * keys) / ms,
    'peak MB of the restore': peakMb,
  };
};

const replayOf =
  (command: (id: number, value: string, i: number) => string[]): Case =>
  async (context) => {
    const writes = context.keys ?? (context.quick ? 10_000 : 600_000);
    const values = Array.from({ length: 4096 }, () => randomText(256));
    const { cluster, endpoint, pool } = await startCluster(context, 3);
    const archiver = await startArchiver(context, endpoint);
    const next = (i: number) =>
      command(Math.floor((Math.random() * writes) / 4), values[i % values.length]!, i);
    const writeMs = await timeMs(() => saturate(pool, writes, next));
    await archiver.stop();
    await cluster.waitUntilIdle();
    const { ms, cpuMs, peakMb } = await replay(context, archiver.dir);
    return {
      'ops/s': (1000 * writes) / ms,
      "% of the cluster's rate": (100 * writeMs) / ms,
      'CPU µs/op': (1000 * cpuMs) / writes,
      'peak MB of the restore': peakMb,
    };
  };

const editCollection = (id: number, value: string, i: number): string[] =>
  [
    ['HSET', `user:${id >> 3}`, `field${id & 7}`, value],
    ['LPUSH', `feed:${id >> 7}`, value],
    ['ZADD', `ranking:${id & 3}`, `${i}`, `member:${id}`],
  ][i % 3]!;

const CASES: Readonly<Record<string, Case>> = {
  'web traffic, 1 shard': webTraffic(1),
  'web traffic, 4 shards': webTraffic(4),
  'change 1% of the records': changeRecords,
  'replay SET': replayOf((id, value) => ['SET', `key:${id}`, value, 'EX', '3600']),
  'replay HSET, LPUSH and ZADD': replayOf(editCollection),
};

export const ARCHIVE_SCENARIO: Scenario = {
  name: 'archive',
  description: 'the cost, lag and size of continuous backup, and the speed and memory of a replay',
  defaultRounds: 1,
  async *run(context) {
    // A baseline from before continuous backup has nothing to measure.
    if (!existsSync(join(context.root, 'commands/backup/list.ts'))) return;
    for (const [workload, measure] of Object.entries(CASES)) {
      if (!context.cases.test(workload)) continue;
      const metrics = await context.scope.nested((scope) => measure({ ...context, scope }));
      yield { workload, metrics };
    }
  },
};
