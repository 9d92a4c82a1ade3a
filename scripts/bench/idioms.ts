/** Everyday idioms, each relative to a simpler form that does the same useful work. */
import assert from 'node:assert/strict';
import { TempCluster } from '../lib/cluster.js';
import { cpuTimeMs } from '../lib/process.js';
import { type CommandArgs, connectResp, isError, type RespClient } from './resp-client.js';
import type { BenchContext, Sample, Scenario } from './scenario.js';

const TIMEOUT_MS = 60_000;
const WORKERS = 100;
const PRODUCERS = 10;

/** Performs `count` operations. `connect` opens connections to all nodes in turn. */
type Load = (connect: (clients: number) => Promise<RespClient[]>, count: number) => Promise<void>;

interface Idiom {
  readonly name: string;
  readonly shards: readonly number[];
  readonly count: number;
  readonly load: Load;
  readonly baseline: Load;
}

async function call(connection: RespClient, command: CommandArgs): Promise<void> {
  const [reply = null] = await connection.pipeline([command]);
  assert(reply !== null && !isError(reply), `${command[0]} replied ${reply}`);
}

/** Sends `count` commands in total, one at a time on each connection. */
async function share(connections: RespClient[], count: number, build: (i: number) => CommandArgs) {
  let next = 0;
  await Promise.all(
    connections.map(async (connection) => {
      while (next < count) await call(connection, build(next++));
    }),
  );
}

const jobs =
  (queueCount: number): Load =>
  async (connect, count) => {
    const queues = Array.from({ length: queueCount }, (_, i) => `queue:${i}`);
    const [workers, producers] = [await connect(WORKERS), await connect(PRODUCERS)];
    await Promise.all([
      share(workers, count, () => ['BRPOP', ...queues, 0]),
      share(producers, count, (i) => ['LPUSH', queues[(i * 7) % queueCount]!, `job ${i}`]),
    ]);
  };

const events =
  (clients: number, key: string, idCall: string): Load =>
  async (connect, count) => {
    const script = `return redis.call('SET', 'event:' .. redis.call(${idCall}), 'payload')`;
    await share(await connect(clients), count, () => ['EVAL', script, 1, key]);
  };

const IDIOMS: readonly Idiom[] = [
  { name: 'BRPOP on 270 queues', shards: [1, 4], count: 2000, load: jobs(270), baseline: jobs(3) },
  ...[32, 1].map((clients) => ({
    name: `XADD script, ${clients} client(s)`,
    shards: [4],
    count: clients === 1 ? 200 : 1500,
    load: events(clients, '{s}stream', "'XADD', KEYS[1], '*', 'f', 'v'"),
    baseline: events(clients, '{s}counter', "'INCR', KEYS[1]"),
  })),
];

async function measure(cluster: TempCluster, load: Load, count: number) {
  const [nodes, pids] = [await cluster.runningNodes(), await cluster.pids()];
  const opened: RespClient[] = [];
  const connect = async (clients: number) => {
    for (let i = 0; i < clients; i++)
      opened.push(await connectResp(nodes[i % nodes.length]!.addresses.redis!, TIMEOUT_MS));
    return opened.slice(-clients);
  };
  const [startedAt, cpuBeforeMs] = [performance.now(), cpuTimeMs(pids)];
  try {
    await load(connect, count);
    return {
      perSecond: (count * 1000) / (performance.now() - startedAt),
      cpuUs: ((cpuTimeMs(pids) - cpuBeforeMs) * 1000) / count,
    };
  } finally {
    for (const connection of opened) connection.close();
  }
}

async function* run({ scope, root, quick, cases, repeats }: BenchContext): AsyncGenerator<Sample> {
  for (const shards of [1, 4]) {
    let cluster: TempCluster | undefined;
    for (const idiom of IDIOMS) {
      const workload = `${idiom.name}, ${shards} shard(s)`;
      if (!idiom.shards.includes(shards) || !cases.test(workload)) continue;
      cluster ??= await TempCluster.start(scope, { root, args: ['--shards', `${shards}`] });
      await cluster.waitForBalancedLeaders();
      const count = quick ? idiom.count / 20 : idiom.count;
      // Repeat 0 is the warm-up.
      for (let repeat = quick ? 1 : 0; repeat <= repeats; repeat++) {
        const baseline = await measure(cluster, idiom.baseline, count);
        const { perSecond, cpuUs } = await measure(cluster, idiom.load, count);
        const metrics = {
          'ops/s': perSecond,
          'server CPU µs/op': cpuUs,
          'baseline CPU µs/op': baseline.cpuUs,
          'ops/s ÷ baseline': perSecond / baseline.perSecond,
          'CPU ÷ baseline': cpuUs / baseline.cpuUs,
        };
        if (repeat > 0) yield { workload, metrics };
      }
    }
  }
}

export const IDIOM_SCENARIO: Scenario = {
  name: 'idioms',
  description: 'BRPOP on 270 queues relative to three, and keys named by XADD relative to INCR',
  run,
};
