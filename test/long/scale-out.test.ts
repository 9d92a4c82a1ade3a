/** A saturated cluster grows from three nodes to nine. Each node has a CPU quota, as in a container. */
import { Cluster } from 'ioredis';
import { expect, it, onTestFinished } from 'vitest';
import { CORES_PER_NODE } from '../../scripts/bench/scale-out/limited-cluster.js';
import { TempCluster } from '../../scripts/lib/cluster.js';
import { canLimitCpu, limitCpu } from '../../scripts/lib/cpu-quota.js';
import { waitFor } from '../../scripts/lib/process.js';
import { Scope } from '../../scripts/lib/scope.js';
import { parseAddress } from '../../src/common/address.js';
import { failurePath } from '../support/failure-logs.js';

/** Low enough that one client process can saturate nine nodes on any machine. */
const CORES = Math.min(CORES_PER_NODE, 0.17);
const CALLERS_PER_CLIENT = 192;
const KEYS_PER_CALLER = 32;
const WRITE_SHARE = 0.3;
const WARM_UP_REQUESTS = 30_000;
const PATIENCE = { timeoutMs: 480_000, intervalMs: 2_000 };

type Call = (command: 'incr' | 'get', key: string) => Promise<unknown>;

/** Each counter has one caller, so any lost, repeated or stale operation shows in a reply. */
function startCheckedLoad(clients: Readonly<Record<string, Call>>) {
  const counters = new Map<string, number>();
  const failures = new Set<string>();
  let requests = 0;
  let isRunning = true;

  async function run(name: string, call: Call, caller: number): Promise<void> {
    while (isRunning) {
      const key = `${name}:${caller}:${Math.floor(Math.random() * KEYS_PER_CALLER)}`;
      const command = Math.random() < WRITE_SHARE ? 'incr' : 'get';
      const expected = (counters.get(key) ?? 0) + (command === 'incr' ? 1 : 0);
      const reply = await call(command, key);
      if (Number(reply) !== expected)
        throw new Error(`${command} ${key} returned ${reply} instead of ${expected}`);
      counters.set(key, expected);
      requests++;
    }
  }

  const callers = Object.entries(clients).flatMap(([name, call]) =>
    Array.from({ length: CALLERS_PER_CLIENT }, (_, caller) =>
      run(name, call, caller).catch((error) => failures.add(`${name}: ${error}`)),
    ),
  );
  const stop = async (): Promise<void> => {
    isRunning = false;
    await Promise.all(callers);
  };
  return { counters, failures, requests: () => requests, stop };
}

it.runIf(canLimitCpu())('grows from three nodes to nine with no failed request', async () => {
  const scope = new Scope();
  onTestFinished(({ task }) => {
    scope.failurePath = failurePath(task);
    return scope.close();
  });
  const cluster = await TempCluster.start(scope, { nodes: 3 });
  const founders = await cluster.runningNodes();
  const client = await cluster.connect();
  const redis = new Cluster(
    founders.map(({ addresses }) => parseAddress(addresses.redisCluster!)!),
  );
  scope.defer(() => redis.disconnect());
  const load = startCheckedLoad({
    ioredis: (command, key) => redis[command](key),
    rkv: (command, key) => client.call(command, [key]),
  });
  scope.defer(load.stop);

  async function runUntil(goal: string, isReached: () => boolean | Promise<boolean>) {
    await waitFor(goal, () => load.failures.size > 0 || isReached(), PATIENCE);
    expect([...load.failures]).toEqual([]);
  }
  async function usesNineNodes(): Promise<boolean> {
    const { shards } = await client.admin.status();
    const isSettled = shards.every(({ state }) => state === 'serving');
    const used = new Set(shards.flatMap(({ members }) => members.map(({ node }) => node)));
    return isSettled && used.size === 9;
  }

  await runUntil('the warm-up', () => load.requests() > WARM_UP_REQUESTS);
  for (const { pid } of founders) limitCpu(scope, pid, CORES);

  for (let count = 4; count <= 9; count++) {
    await cluster.rkv('node', 'add');
    limitCpu(scope, (await cluster.pids()).at(-1)!, CORES);
  }
  await runUntil('nine nodes to have replicas', usesNineNodes);
  const before = load.requests();
  await runUntil('requests to the new leaders', () => load.requests() > before + 50_000);

  await load.stop();
  expect([...load.failures]).toEqual([]);
  const stored = await Promise.all([...load.counters.keys()].map((key) => redis.get(key)));
  expect(stored.map(Number)).toEqual([...load.counters.values()]);
});
