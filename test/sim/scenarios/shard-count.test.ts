/** The balancer splits for load but not for added nodes, and merges once the reason has gone. */

import { describe, expect, it, vi } from 'vitest';
import { command } from './client.js';
import { SCENARIO_TIMEOUT_MS, Scenario } from './scenario.js';

vi.setConfig({ testTimeout: SCENARIO_TIMEOUT_MS });

const MERGE_AFTER_MS = 500;

const open = (nodes: number): Promise<Scenario> =>
  Scenario.open({
    nodes,
    replicas: 3,
    spreadLeaders: false,
    options: { shards: 'auto', balanceMs: 1_000, mergeAfterMs: MERGE_AFTER_MS },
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

  it('splits for the sustained load of clients that follow, and outlasts a lull', async () => {
    const scenario = await open(3);
    /** Sends 250 writes a second, which take this percentage of one main thread. */
    const load = async (percent: number, follows: boolean, seconds: number) => {
      for (const node of scenario.cluster.nodes) node.cpuMsPerWrite = percent / 25;
      const { metrics } = scenario.node(1).running!.grpc!;
      for (let i = 1; i <= 250 * seconds; i++) {
        scenario.send(command('set', `k${i % 50}`, 'v'));
        metrics.observe(0);
        if (follows) metrics.followingRequests++;
        if (i % 25 === 0) await scenario.advance(100);
      }
    };
    await load(100, false, 13);
    await load(100, true, 1);
    await scenario.advance(3_000);
    expect(await shardIds(scenario)).toEqual([1]);
    await load(100, true, 14);
    expect(await shardIds(scenario)).toEqual([1, 2]);
    expect(scenario.leader(1)?.id).not.toBe(scenario.leader(2)?.id);
    await load(75, true, 12);
    await scenario.advance(12 * MERGE_AFTER_MS);
    expect(await shardIds(scenario)).toEqual([1, 2]);
    await writeUntil(scenario, 1, [1, 2, 3]);
  });
});
