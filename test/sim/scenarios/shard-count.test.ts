/** The balancer splits for load but not for added nodes, and merges once the reason has gone. */

import { describe, expect, it, vi } from 'vitest';
import { command } from './client.js';
import { SCENARIO_TIMEOUT_MS, Scenario, type ScenarioOptions } from './scenario.js';

vi.setConfig({ testTimeout: SCENARIO_TIMEOUT_MS });

const MERGE_AFTER_MS = 500;

const open = (nodes: number, options: ScenarioOptions['options'] = {}): Promise<Scenario> =>
  Scenario.open({
    nodes,
    replicas: 3,
    spreadLeaders: false,
    options: { shards: 'auto', balanceMs: 1_000, mergeAfterMs: MERGE_AFTER_MS, ...options },
  });

const status = (scenario: Scenario) => scenario.administer((admin) => admin.status(5_000));

/** Counts up on two distant keys until the shards are on these nodes, and checks every reply. */
async function writeUntil(scenario: Scenario, shardCount: number, nodes: readonly number[]) {
  let count = Number(await scenario.get('a'));
  for (let round = 0; round < 100; round++) {
    count++;
    for (const key of 'ab') {
      const reply = await scenario.execute(
        command('incr', key),
        scenario.node(3),
        scenario.nextRequestId(),
      );
      expect(reply).toBe(String(count));
    }
    await scenario.advance(300);
    const { shards } = await status(scenario);
    const used = new Set(shards.flatMap(({ members }) => members.map(({ node }) => node)));
    const isSettled = shards.every(
      ({ state, members }) => state === 'serving' && members.length === 3,
    );
    if (isSettled && shards.length === shardCount && [...used].sort().join() === nodes.join())
      return;
  }
  expect.fail(`never had ${shardCount} shards on nodes ${nodes}`);
}

const drain = (scenario: Scenario, node: number) =>
  scenario.administer(({ jobs }) => jobs.start(`drain ${node}`, { kind: 'drain', node }, 5_000));

const shardIds = async (scenario: Scenario) => (await status(scenario)).shards.map(({ id }) => id);

describe('a default cluster', () => {
  it('keeps its one shard in place when it grows from three nodes to six', async () => {
    const scenario = await open(3);
    for (let i = 0; i < 3; i++) await scenario.addNode();
    await scenario.advance(15_000);
    expect(await shardIds(scenario)).toEqual([1]);
    await writeUntil(scenario, 1, [1, 2, 3]);
  });

  const SMALL_LIMITS = { movableShardBytes: 75_000, jobBytesPerSecond: 65_536 };
  async function write100Kb(scenario: Scenario) {
    for (let i = 0; i < 100; i++) {
      await scenario.advance(20);
      await scenario.set(`key${i}`, 'v'.repeat(1000));
    }
  }

  it('splits a large shard only once there are nodes to move it to', async () => {
    const scenario = await open(3, SMALL_LIMITS);
    await write100Kb(scenario);
    await scenario.advance(5_000);
    expect(await shardIds(scenario)).toEqual([1]);
    await scenario.addNode();
    await writeUntil(scenario, 2, [1, 2, 3, 4]);
  });

  it('splits a large shard while its snapshot would outlast the log, and not just until a lull', async () => {
    const scenario = await open(3, { ...SMALL_LIMITS, snapshotLogBytes: 300 });
    await write100Kb(scenario);
    await scenario.advance(5_000);
    expect(await shardIds(scenario)).toEqual([1]);
    await write100Kb(scenario);
    await scenario.advance(60_000);
    expect(await shardIds(scenario)).toEqual([1, 2]);
    await scenario.advance(600_000);
    expect(await shardIds(scenario)).toEqual([1, 2]);
  });

  it('starts with one shard on six nodes, and drains onto a spare', async () => {
    const scenario = await open(6);
    expect(await shardIds(scenario)).toEqual([1]);
    for (const node of [1, 5, 6]) await drain(scenario, node);
    await writeUntil(scenario, 1, [2, 3, 4]);
  });

  it('does not split to replace a dead node', async () => {
    const scenario = await open(3);
    scenario.kill(2);
    await scenario.addNode();
    await scenario.advance(5_000);
    expect(await shardIds(scenario)).toEqual([1]);
    await drain(scenario, 2);
    await writeUntil(scenario, 1, [1, 3, 4]);
  });

  it('replaces a node that stays down with a spare, and lets it return as one', async () => {
    const scenario = await open(4);
    await writeUntil(scenario, 1, [1, 2, 3]);
    scenario.kill(2);
    await scenario.advance(280_000);
    await writeUntil(scenario, 1, [1, 2, 3]);
    await scenario.advance(20_000);
    await writeUntil(scenario, 1, [1, 3, 4]);
    await scenario.start(2);
    const replicas = () => scenario.node(2).running?.raftStore?.replicas.size;
    await scenario.until('only the metadata replica is left', () => replicas() === 1, 120_000);
    await writeUntil(scenario, 1, [1, 3, 4]);
  });

  it('splits for sustained load unless it would span shards, and outlasts a lull', async () => {
    const scenario = await open(3);
    /** Sends 250 writes a second to all nodes, which take this percentage of one main thread. */
    const load = async (percent: number, keysPerWrite: number, seconds: number) => {
      for (const node of scenario.cluster.nodes) node.cpuMsPerWrite = percent / 25;
      for (let i = 1; i <= 250 * seconds; i++) {
        const node = scenario.node(1 + (i % 3));
        const pairs = Array.from({ length: keysPerWrite }, (_, k) => [`k${(i + k) % 50}`, 'v']);
        scenario.send(command('mset', ...pairs.flat()), node);
        node.running!.grpc!.metrics.observe(0);
        if (i % 25 === 0) await scenario.advance(100);
      }
    };
    await load(100, 2, 13);
    await load(100, 1, 1);
    await scenario.advance(3_000);
    expect(await shardIds(scenario)).toEqual([1]);
    await load(130, 1, 8);
    expect([1, 2, 3].map((shard) => scenario.leader(shard)?.id).sort()).toEqual([1, 2, 3]);
    await load(130, 1, 6);
    await scenario.advance(12 * MERGE_AFTER_MS);
    expect(await shardIds(scenario)).toEqual([1, 2, 3]);
    await writeUntil(scenario, 1, [1, 2, 3]);
  });
});
