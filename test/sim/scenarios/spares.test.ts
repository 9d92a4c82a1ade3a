/** Lost nodes that no group needs do not affect the others. */
import { describe, expect, it, vi } from 'vitest';
import { CACHE_LEASE_MS } from '../../../src/cluster/router/cache-invalidation.js';
import { groupId, META_GROUP, nodeId } from '../../../src/shard/ids.js';
import { encodeCommand } from '../../redis/support/encode-command.js';
import { type Plain, plain } from '../../redis/support/resp-client.js';
import { requestJob } from '../jobs.js';
import { openRedisPort, SIMULATED_REDIS_PORT } from '../node/redis-port.js';
import { command } from './client.js';
import { SCENARIO_TIMEOUT_MS, Scenario } from './scenario.js';

vi.setConfig({ testTimeout: SCENARIO_TIMEOUT_MS });

const HOUR_MS = 3_600_000;
const SHARD = groupId(1);

/** The shard starts on the nodes with the lowest IDs, as do the 3 or 5 voters of the metadata group. */
async function open(nodes: number, replicas = 3): Promise<Scenario> {
  const options = { listenRedis: SIMULATED_REDIS_PORT };
  const scenario = await Scenario.open({ nodes, replicas, spreadLeaders: false, options });
  await scenario.set('k', 'v', ['PX', `${HOUR_MS}`]);
  await scenario.advance(1_000);
  return scenario;
}

/** Runs a call in a node's process, and returns its result and its duration in simulated time. */
async function timed<T>(scenario: Scenario, id: number, call: () => Promise<T>) {
  const { timeline } = scenario.cluster;
  const startedAt = timeline.now;
  let settled: Promise<T> | undefined;
  scenario.node(id).running!.process.receive('request', async () => {
    const result = call();
    await Promise.allSettled([result]);
    settled = result;
  });
  await scenario.until('the call returns', () => settled !== undefined);
  return { result: await settled!, ms: timeline.now - startedAt };
}

function redis(scenario: Scenario, id: number, ...args: string[]) {
  const connect = openRedisPort(scenario.node(id).running!.resp!);
  const call = (done: (reply: Plain) => void) =>
    connect((reply) => done(plain(reply))).onData(encodeCommand(args));
  return timed(scenario, id, () => new Promise(call));
}

async function health(scenario: Scenario, id: number) {
  const { grpc, resp } = scenario.node(id).running!;
  const info = await redis(scenario, id, 'INFO', 'replication');
  const view = await timed(scenario, id, () => resp!.node.sentinel.discover());
  return {
    role: /role:(\w+)/.exec(String(info.result))?.[1],
    isReady: grpc!.isReady(),
    hasTopology: grpc!.admin.topology().version > 0,
    hasMaster: view.result?.isAvailable === true,
  };
}

const NORMAL = { role: 'master', isReady: true, hasTopology: true, hasMaster: true };
const CUT_OFF = { role: 'isolated', isReady: false, hasTopology: false, hasMaster: false };

async function expectService(scenario: Scenario, ids: number[], expected: object = NORMAL) {
  await scenario.advance(6_000);
  for (const id of ids) {
    expect(await health(scenario, id)).toMatchObject(expected);
    await scenario.set('other', `${id}`, [], scenario.node(id));
    expect(await scenario.get('k', scenario.node(id))).toBe('v');
  }
}

async function restart(scenario: Scenario, ...ids: number[]): Promise<void> {
  for (const id of ids) scenario.kill(id);
  await scenario.start(...ids);
}

const votersOf = (scenario: Scenario, id: number, group = SHARD) =>
  (scenario.node(id).running!.raftStore!.replicas.get(group)?.descriptor.members ?? [])
    .flatMap(({ node, role }) => (role === 'voter' ? node : []))
    .sort()
    .join();

async function move(scenario: Scenario, from: number, to: number): Promise<void> {
  requestJob(scenario.cluster, { kind: 'move', args: { shard: SHARD, from, to } });
  await scenario.until('the replica has moved', () => votersOf(scenario, to).includes(`${to}`));
  await scenario.advance(2_000);
}

function partition(scenario: Scenario, left: number[], right: number[]): void {
  for (const a of left.map(nodeId)) {
    for (const b of right.map(nodeId)) {
      scenario.cluster.network.cut(a, b);
      scenario.cluster.network.cut(b, a);
    }
  }
}

describe('without a majority of the nodes', () => {
  it('two of four serve after losing the spare and a replica, and can remove the spare', async () => {
    const scenario = await open(4);
    await expectService(scenario, [2]);
    for (const id of [1, 4]) scenario.kill(id);
    await expectService(scenario, [2, 3]);
    await restart(scenario, 2, 3);
    await expectService(scenario, [2, 3]);
    requestJob(scenario.cluster, { kind: 'drain', args: { node: 4 } });
    await scenario.advance(1_000);
    await scenario.administer((admin) => admin.removeNode(4, 5_000));
  });

  it('two of four serve after the spare has replaced a node, and another one is lost', async () => {
    const scenario = await open(4);
    scenario.kill(1);
    const isReplaced = () =>
      [SHARD, META_GROUP].every((group) => votersOf(scenario, 4, group) === '2,3,4');
    await scenario.until('the spare has taken over', isReplaced, 400_000);
    await scenario.advance(1_000);
    scenario.kill(2);
    await expectService(scenario, [3, 4]);
    await restart(scenario, 3, 4);
    await expectService(scenario, [3, 4]);
  });

  it('two of four restart in the middle of a change of the metadata voters', async () => {
    const scenario = await open(4);
    await scenario.makeLeader(2, [META_GROUP, SHARD]);
    requestJob(scenario.cluster, { kind: 'drain', args: { node: 1 } });
    await scenario.until('node 4 votes', () => votersOf(scenario, 2, META_GROUP) === '2,3,4');
    for (const id of [1, 4]) scenario.kill(id);
    await restart(scenario, 2, 3);
    await expectService(scenario, [2, 3]);
  });

  it('one of two serves after losing the spare, which reports that it is cut off', async () => {
    const scenario = await open(2, 1);
    scenario.isolate(2);
    await expectService(scenario, [1]);
    expect(await health(scenario, 2)).toEqual(CUT_OFF);
  });

  it('two of five serve data after losing both spares, a replica and thus the metadata group', async () => {
    const scenario = await open(5);
    for (const id of [3, 4, 5]) scenario.kill(id);
    await expectService(scenario, [1, 2], { role: 'master', isReady: true });
    for (const id of [1, 2]) {
      await restart(scenario, id);
      await expectService(scenario, [1, 2], { role: 'master' });
    }
  });

  it('a replica that reaches only the spare reports that it is cut off', async () => {
    const scenario = await open(4);
    await expectService(scenario, [1]);
    partition(scenario, [1, 4], [2, 3]);
    await expectService(scenario, [2, 3]);
    for (const id of [1, 4]) expect(await health(scenario, id)).toEqual(CUT_OFF);
  });

  it.each([
    ['overlapping', 3],
    ['disjoint', 1],
  ])('the side with the data serves if a partition separates %s groups', async (_, replicas) => {
    const scenario = await open(4, replicas);
    await move(scenario, 1, 4);
    partition(scenario, [1, 2], [3, 4]);
    await expectService(scenario, [3, 4], { role: 'master', isReady: true });
    for (const id of [1, 2]) expect(await health(scenario, id)).toEqual(CUT_OFF);
  });
});

describe('one wrong clock expires nothing', () => {
  it('on one of two survivors', async () => {
    const scenario = await open(4);
    for (const id of [3, 4]) scenario.kill(id);
    scenario.node(1).hardwareClock.wallOffset += 24 * HOUR_MS;
    await restart(scenario, 1, 2);
    await scenario.makeLeader(1);
    await scenario.advance(10_000);
    await expectService(scenario, [1, 2]);
  });

  it('on the node with the only replica, which waits for one more clock', async () => {
    const scenario = await open(4, 1);
    for (const id of [2, 3, 4]) scenario.kill(id);
    scenario.node(1).hardwareClock.wallOffset += 24 * HOUR_MS;
    await restart(scenario, 1);
    await scenario.advance(15_000);
    expect(await health(scenario, 1)).toEqual(CUT_OFF);
    await scenario.start(2);
    await expectService(scenario, [1, 2]);
  });
});

describe('commands that involve all nodes', () => {
  const load = (version: number) => [
    'FUNCTION',
    'LOAD',
    'REPLACE',
    `#!lua name=lib\nredis.register_function('version', function() return ${version} end)`,
  ];

  it('do not wait for a dead follower or an unresponsive spare', async () => {
    const scenario = await open(4);
    scenario.kill(3);
    scenario.isolate(4);
    await scenario.advance(10_000);
    const lines = [
      'FUNCTION DELETE lib',
      'SCRIPT LOAD return',
      'SCRIPT FLUSH',
      'CONFIG SET notify-keyspace-events KEA',
      'CLIENT LIST',
      'INFO',
      'DBSIZE',
    ];
    for (const args of [load(1), ...lines.map((line) => line.split(' '))]) {
      const { result, ms } = await redis(scenario, 2, ...args);
      expect(String(result)).not.toMatch(/^-/);
      expect(ms, args.join(' ')).toBeLessThan(200);
    }
  });

  it('outlast the cached functions of a node that has just been disconnected', async () => {
    const scenario = await open(4);
    await scenario.advance(5_000);
    scenario.isolate(4);
    for (const id of [1, 2, 3]) scenario.cluster.network.disconnect(nodeId(id), nodeId(4), 'reset');
    await scenario.advance(100);
    expect((await redis(scenario, 2, ...load(1))).ms).toBeGreaterThan(CACHE_LEASE_MS);
  });

  it('outlast the cached functions of a node that only other nodes reach', async () => {
    const scenario = await open(4);
    await scenario.makeLeader(1);
    await redis(scenario, 2, ...load(1));
    partition(scenario, [2], [4]);
    await scenario.advance(10_000);
    const version = () => scenario.execute(command('fcall', 'version', '0'), scenario.node(4));
    expect(await version()).toBe('1');
    await redis(scenario, 2, ...load(2));
    expect(await version()).toBe('2');
  });
});
