/**
 * What an application sees if it waits for each reply, as most do. Nothing is batched then, so each
 * command pays for all of its quorum rounds and syncs.
 */
import assert from 'node:assert/strict';
import { TempCluster } from '../../lib/cluster.js';
import { markdownTable } from '../../lib/markdown.js';
import { timeMs, waitFor, waitUntilIdle } from '../../lib/process.js';
import { formatFigure, type Results } from '../compare.js';
import { connectResp, type RespClient } from '../resp-client.js';
import { startRedis } from '../resp-servers.js';
import type { BenchContext, Sample, Scenario } from '../scenario.js';
import { APPLICATIONS, type Application, timeTasks } from './applications.js';
import {
  COMMAND_CASES,
  type CommandCase,
  preload,
  type Repetition,
  SET,
  timeOperation,
} from './commands.js';

const TIMEOUT_MS = 60_000;
const ROLES = ['leader', 'follower'] as const;
/** A new cluster takes about this many writes to compile its write path. */
const WARM_UP_WRITES = 2000;
const REPETITION: Repetition = { durationMs: 250, minCount: 5, maxCount: 1000 };
/** Divides the numbers of tasks and writes with `--quick`. */
const QUICK_DIVISOR = 20;

type Role = (typeof ROLES)[number];
type Metrics = Sample['metrics'];

interface Servers {
  /** Returns the current Redis address of a node with each role. */
  addresses(): Promise<Record<Role, string>>;
  /** Waits for background work, which would distort the next measurement. */
  settle(): Promise<void>;
}

interface Measurement {
  readonly workload: string;
  readonly role: Role;
  run(address: string): Promise<Metrics>;
}

type Start = (context: BenchContext) => Promise<Servers>;

const startCluster: Start = async ({ scope, root }) => {
  const cluster = await TempCluster.start(scope, { root });
  await cluster.waitForBalancedLeaders();
  const [nodes, client] = await Promise.all([cluster.runningNodes(), cluster.connect()]);
  return {
    async addresses() {
      const leader = await waitFor('a leader', async () => {
        const { shards } = await client.admin.status();
        assert.equal(shards.length, 1, 'Expected one shard. Unset any RKV_* variables.');
        return nodes.find(({ id }) => id === shards[0]!.leader);
      });
      const follower = nodes.find((node) => node !== leader)!;
      return { leader: leader.addresses.redis!, follower: follower.addresses.redis! };
    },
    settle: () => waitUntilIdle(nodes.map(({ pid }) => pid)),
  };
};

/** The one process stands in for both roles, so that every row has a ratio to Redis. */
const startSingleRedis: Start = async (context) => {
  const { port, settle } = await startRedis(context);
  const address = `127.0.0.1:${port}`;
  return { addresses: async () => ({ leader: address, follower: address }), settle };
};

async function withConnection<T>(address: string, use: (connection: RespClient) => Promise<T>) {
  const connection = await connectResp(address, TIMEOUT_MS);
  try {
    return await use(connection);
  } finally {
    connection.close();
  }
}

function commandMeasurement(
  { quick }: BenchContext,
  { name, operation }: CommandCase,
  role: Role,
): Measurement {
  const repetition = quick ? { durationMs: 0, minCount: 1, maxCount: 1 } : REPETITION;
  const measure = async (connection: RespClient): Promise<Metrics> => ({
    ms: await timeOperation(connection, operation, repetition),
  });
  return { workload: `${name}, ${role}`, role, run: (address) => withConnection(address, measure) };
}

function applicationMeasurement(
  { scope, quick }: BenchContext,
  application: Application,
  age: 'new' | 'warm',
): Measurement {
  const tasks = quick ? application.tasks / QUICK_DIVISOR : application.tasks;
  const counts = { tasks, warmUpTasks: age === 'warm' ? tasks : 0 };
  return {
    workload: `${application.name}, ${age} cluster`,
    role: 'leader',
    run: (address) => timeTasks(scope, application, address, counts),
  };
}

/** Returns one sample, or none if the node may have had another role for part of the time. */
async function sample(servers: Servers, { workload, role, run }: Measurement): Promise<Sample[]> {
  const before = await servers.addresses();
  const metrics = await run(before[role]);
  if ((await servers.addresses()).leader === before.leader) return [{ workload, metrics }];
  console.error(`${workload}: discarded, since the leader changed`);
  return [];
}

async function loadAndWarmUp(
  servers: Servers,
  commands: readonly Measurement[],
  { quick }: BenchContext,
): Promise<void> {
  const count = quick ? WARM_UP_WRITES / QUICK_DIVISOR : WARM_UP_WRITES;
  const { leader, follower } = await servers.addresses();
  await withConnection(leader, preload);
  // Writes through a follower also compile the code that forwards them.
  await withConnection(follower, (connection) =>
    timeOperation(connection, [SET], { durationMs: 0, minCount: count, maxCount: count }),
  );
  for (const measurement of commands) await sample(servers, measurement);
  await servers.settle();
}

const runOn = (start: Start) =>
  async function* (context: BenchContext): AsyncGenerator<Sample> {
    const isSelected = ({ workload }: Measurement) => context.cases.test(workload);
    const applicationsOn = (age: 'new' | 'warm') =>
      APPLICATIONS.map((each) => applicationMeasurement(context, each, age)).filter(isSelected);
    const commands = ROLES.flatMap((role) =>
      COMMAND_CASES.map((each) => commandMeasurement(context, each, role)),
    ).filter(isSelected);

    // Each application needs new servers, since it warms them up. The last one's servers are kept.
    const onNewServers = applicationsOn('new');
    for (const measurement of onNewServers.slice(0, -1)) {
      yield* await context.scope.nested(
        async (scope) => sample(await start({ ...context, scope }), measurement),
        'bench/sequential',
      );
    }
    const servers = await start(context);
    for (const measurement of onNewServers.slice(-1)) yield* await sample(servers, measurement);

    const warmUpMs = await timeMs(() => loadAndWarmUp(servers, commands, context));
    // Yielding here lets every system warm up before any of them is measured.
    yield { workload: 'Loading and warm-up', metrics: { seconds: warmUpMs / 1000 } };
    for (let i = 0; i < context.repeats; i++) {
      for (const measurement of [...commands, ...applicationsOn('warm')])
        yield* await sample(servers, measurement);
    }
  };

function summary(results: Results): string {
  /** A row with rkv's time for each variant, and Redis's for the first. */
  const row = (name: string, metric: string, variants: readonly string[]) => [
    name.replace(/\b[A-Z]{3,}(?=s?\b)/g, '`$&`'),
    ...[
      ...variants.map((variant) => results.median(`${name}, ${variant}`, metric, 'rkv')),
      results.median(`${name}, ${variants[0]}`, metric, 'Redis'),
    ].map(formatFigure),
  ];
  return [
    markdownTable(
      ['Request', 'On the leader', 'Through a follower', 'Redis'],
      COMMAND_CASES.map(({ name }) => row(name, 'ms', ROLES)),
    ),
    markdownTable(
      ['Application', 'Warm cluster', 'New cluster', 'Redis'],
      APPLICATIONS.map(({ name }) => row(name, 'ms per task', ['warm cluster', 'new cluster'])),
    ),
  ].join('\n\n');
}

export const SEQUENTIAL_SCENARIO: Scenario = {
  name: 'sequential',
  description: 'one client that waits for each reply, and the tasks of Sidekiq and Celery',
  requires: ['redis-cli', 'sidekiq'],
  run: runOn(startCluster),
  references: [{ name: 'Redis', program: 'redis-server', run: runOn(startSingleRedis) }],
  summary,
  releaseParts: [{ flags: '--repeats 3' }],
};
