/** What job queues cost the servers, in CPU time and in traffic between nodes. */
import { randomUUID } from 'node:crypto';
import { execa } from 'execa';
import { TempCluster } from '../lib/cluster.js';
import { cpuTimeMs, waitUntilIdle } from '../lib/process.js';
import { installSubproject } from '../lib/subproject.js';
import { type RespServer, startRedis } from './resp-servers.js';
import type { BenchContext, Sample, Scenario } from './scenario.js';

/** `port` and `pids` are those of the leader. */
interface Target extends RespServer {
  readonly cluster?: { readonly followerPort: number; readonly peerPorts: readonly number[] };
}

interface Case {
  readonly workload: string;
  /** @param scale - Multiplies the amount of work. */
  measure(target: Target, scale: number): Promise<Sample['metrics']>;
}

const portOf = (address: string | null): number => Number(address?.split(':')[1]);

/** Starts the servers, and returns a function that finds their current leader. */
type Start = (context: BenchContext) => Promise<() => Promise<Target>>;

const startSingleRedis: Start = async (context) => {
  const server = await startRedis(context);
  return async () => server;
};

const startCluster: Start = async ({ scope, root }) => {
  const cluster = await TempCluster.start(scope, { root });
  await cluster.waitForBalancedLeaders();
  return () => findLeader(cluster);
};

async function findLeader(cluster: TempCluster): Promise<Target> {
  const nodes = await cluster.runningNodes();
  const [shard] = (await cluster.status()).shards;
  const leader = nodes.find(({ id }) => id === shard?.leader)!;
  return {
    port: portOf(leader.addresses.redis),
    pids: [leader.pid],
    settle: () => waitUntilIdle(nodes.map(({ pid }) => pid)),
    cluster: {
      followerPort: portOf(nodes.find((node) => node !== leader)!.addresses.redis),
      peerPorts: nodes.map(({ addresses }) => portOf(addresses.peer)),
    },
  };
}

/** Returns a function that runs steps of bullmq-steps.js on one new queue. */
async function newQueue(port: number, jobs: number, payloadBytes = 0) {
  const cwd = await installSubproject('test/applications');
  const args = ['bullmq-steps.js', port, randomUUID(), jobs, payloadBytes].map(String);
  return (...steps: string[]) => execa(process.execPath, [...args, ...steps], { cwd });
}

async function leaderCpuMs({ pids }: Target, action: () => Promise<unknown>): Promise<number> {
  const before = cpuTimeMs(pids);
  await action();
  return cpuTimeMs(pids) - before;
}

/** The TCP payload of the open connections to these ports, in both directions. */
async function transferredBytes(ports: readonly number[]): Promise<number> {
  const { stdout } = await execa`ss -tinH ${ports.map((port) => `sport = :${port}`).join(' or ')}`;
  const counters = [...stdout.matchAll(/bytes_(?:acked|received):(\d+)/g)];
  return counters.reduce((sum, [, bytes]) => sum + Number(bytes), 0);
}

const QUEUE_CASES: readonly Case[] = [
  {
    workload: 'Add and process a job',
    async measure(target, scale) {
      const jobs = 6000 * scale;
      const run = await newQueue(target.port, jobs);
      const ms = await leaderCpuMs(target, () => run('add', 'process'));
      return { 'leader CPU µs': (1000 * ms) / jobs };
    },
  },
  {
    workload: 'A flow of 2,000 children',
    async measure(target, scale) {
      const run = await newQueue(target.port, 2000 * scale);
      return { 'leader CPU ms': await leaderCpuMs(target, () => run('flow')) };
    },
  },
  {
    workload: 'Obliterate 10,000 jobs',
    async measure(target, scale) {
      const run = await newQueue(target.port, 10_000 * scale);
      await run('addBulk');
      await target.settle();
      return { 'leader CPU ms': await leaderCpuMs(target, () => run('obliterate')) };
    },
  },
];

const TRAFFIC_CASES = (['leader', 'follower'] as const).map(
  (role): Case => ({
    workload: `A job of 1 KB through the ${role}`,
    async measure({ port, cluster }, scale) {
      const { followerPort, peerPorts } = cluster!;
      const jobs = 500 * scale;
      const run = await newQueue(role === 'leader' ? port : followerPort, jobs, 1000);
      const before = await transferredBytes(peerPorts);
      await run('add', 'process');
      return { 'bytes between nodes': ((await transferredBytes(peerPorts)) - before) / jobs };
    },
  }),
);

const runCases = (start: Start, all: readonly Case[]) =>
  async function* (context: BenchContext): AsyncGenerator<Sample> {
    const findTarget = await start(context);
    let target = await findTarget();
    for (const { workload, measure } of all.filter((each) => context.cases.test(each.workload))) {
      // The first run includes compiling the code, so it gets its own row.
      for (let i = 0; i <= context.repeats; i++) {
        const metrics = await measure(target, context.quick ? 1 / 20 : 1);
        await target.settle();
        const { port } = target;
        target = await findTarget();
        if (target.port !== port) console.error(`${workload}: discarded, since the leader changed`);
        else yield { workload: i === 0 ? `${workload}, first run` : workload, metrics };
      }
    }
  };

export const QUEUE_COST_SCENARIO: Scenario = {
  name: 'queue-costs',
  description: "the leader's CPU time and the traffic between nodes, for BullMQ",
  requires: ['redis-cli', 'ss'],
  run: runCases(startCluster, [...QUEUE_CASES, ...TRAFFIC_CASES]),
  references: [
    {
      name: 'Redis',
      program: 'redis-server',
      run: runCases(startSingleRedis, QUEUE_CASES),
    },
  ],
};
