/** Leaders stay together near their clients, and spread only off a saturated node. */

import { describe, expect, it, vi } from 'vitest';
import type { JobRequest } from '../../../src/api/jobs.js';
import { command } from './client.js';
import { SCENARIO_TIMEOUT_MS, Scenario, type ScenarioOptions } from './scenario.js';

vi.setConfig({ testTimeout: SCENARIO_TIMEOUT_MS });

const SHARDS = [1, 2, 3, 4];
const WRITES_PER_SECOND = 40;
/** Enough for the balancer's delay and for the transfers. */
const SETTLE_MS = 8_000;

const open = ({ options, ...config }: ScenarioOptions = {}): Promise<Scenario> =>
  Scenario.open({
    spreadLeaders: false,
    options: { shards: 4, balanceMs: 1_000, ...options },
    ...config,
  });

const leaders = (scenario: Scenario, shards = SHARDS) =>
  shards.map((shard) => scenario.leader(shard)?.id);

const terms = (scenario: Scenario) =>
  [...(scenario.node(3).running?.raftStore?.replicas.values() ?? [])].map((it) => it.view().term);

/** Sets the cost of a write so that leading all shards takes this percentage of a main thread. */
function setCpuDemand(scenario: Scenario, percent: number): void {
  for (const node of scenario.cluster.nodes)
    node.cpuMsPerWrite = (10 * percent) / WRITES_PER_SECOND;
}

/** Writes evenly to all shards, taking turns among the nodes or following the leaders. */
async function write(
  scenario: Scenario,
  via: readonly number[] | 'leaders',
  ms = SETTLE_MS,
  shards = 4,
) {
  for (let i = 0; i < (ms * WRITES_PER_SECOND) / 1000; i++) {
    // These keys belong to shards 1 to 4.
    const key = 'bcda'.charAt(i % 4);
    const node =
      via === 'leaders'
        ? scenario.leader((i % shards) + 1)
        : scenario.node(via[i % via.length] ?? 0);
    const metrics = node?.running?.grpc?.metrics;
    if (node && metrics) {
      scenario.send(command('set', key, 'v'), node);
      metrics.observe(0);
      if (via === 'leaders') metrics.followingRequests++;
    }
    await scenario.advance(1000 / WRITES_PER_SECOND);
  }
}

const startJob = (scenario: Scenario, job: JobRequest) =>
  scenario.administer(({ jobs }) => jobs.start(job.kind, job, 5_000));

describe('leaders', () => {
  it('start together, and stay while clients use all nodes evenly', async () => {
    const scenario = await open();
    expect(leaders(scenario)).toEqual([1, 1, 1, 1]);
    const before = terms(scenario);
    await write(scenario, [1, 2, 3]);
    expect(terms(scenario)).toEqual(before);
  });

  it('follow sustained requests, but not a burst, and split children stay with them', async () => {
    const scenario = await open();
    await write(scenario, [2], 800);
    await scenario.advance(SETTLE_MS);
    expect(leaders(scenario)).toEqual([1, 1, 1, 1]);
    await write(scenario, [2]);
    expect(leaders(scenario)).toEqual([2, 2, 2, 2]);
    const { nodes } = await scenario.administer((admin) => admin.balance('plan', 5_000));
    expect(nodes[1]).toMatchObject({ node: 2, leaders: 4, why: 'receives most requests' });

    await scenario.administer((admin) => admin.balance('pause', 5_000));
    await startJob(scenario, { kind: 'split', shard: 4, at: null, into: 2 });
    await scenario.advance(SETTLE_MS);
    expect(leaders(scenario, [...SHARDS, 5])).toEqual([2, 2, 2, 2, 2]);
  });

  it('get more shards once a setting lowers splitLoad', async () => {
    const scenario = await open({ options: { shards: 1, splitLoad: 0 } });
    const shardsAfterLoad = async (ms = SETTLE_MS) => {
      await write(scenario, 'leaders', ms, 1);
      return scenario.node(3).running!.grpc!.admin.topology().shards.length;
    };
    setCpuDemand(scenario, 100);
    // The load sampler needs about 2,000 requests to find a split point.
    expect(await shardsAfterLoad(65_000)).toBe(1);
    await scenario.administer(({ settings }) =>
      settings.change('ann', { values: { splitLoad: 1 } }, 5_000),
    );
    expect(await shardsAfterLoad()).toBeGreaterThan(1);
  });

  it('gather after a failover, and stay when the failed node returns', async () => {
    const scenario = await open();
    scenario.kill(1);
    const allLed = () => leaders(scenario).every((node) => node !== undefined);
    await scenario.until('every shard has a leader', allLed, 1_000);
    await scenario.makeLeader(2, scenario.cluster.groupIds.slice(1, 2));
    await scenario.makeLeader(3, scenario.cluster.groupIds.slice(2));
    await write(scenario, 'leaders');
    expect(leaders(scenario)).toEqual([3, 3, 3, 3]);
    await scenario.start(1);
    await write(scenario, 'leaders');
    expect(leaders(scenario)).toEqual([3, 3, 3, 3]);
  });

  it('spread off a saturated node, and gather again only with a wide margin', async () => {
    const scenario = await open();
    setCpuDemand(scenario, 75);
    await write(scenario, 'leaders');
    expect(leaders(scenario)).toEqual([1, 1, 1, 1]);
    setCpuDemand(scenario, 100);
    await write(scenario, 'leaders');
    expect(leaders(scenario).sort()).toEqual([1, 1, 2, 3]);
    const spread = terms(scenario);
    for (const percent of [75, 100, 75]) {
      setCpuDemand(scenario, percent);
      await write(scenario, 'leaders');
    }
    expect(terms(scenario)).toEqual(spread);
    setCpuDemand(scenario, 40);
    await write(scenario, 'leaders');
    expect(leaders(scenario)).toEqual([1, 1, 1, 1]);
  });

  it('follow a client under load, but do not return to its node after saturating it', async () => {
    const scenario = await open();
    setCpuDemand(scenario, 70);
    await write(scenario, [2]);
    expect(leaders(scenario)).toEqual([2, 2, 2, 2]);
    setCpuDemand(scenario, 100);
    await write(scenario, [2]);
    expect(leaders(scenario).sort()).toEqual([1, 2, 2, 3]);
    const spread = terms(scenario);
    await write(scenario, [2], 2 * SETTLE_MS);
    expect(terms(scenario)).toEqual(spread);
  });

  it('stay in the leader zone despite requests and saturation, unless transferred', async () => {
    const scenario = await open({
      options: { leaderZone: 'b' },
      before: (it) => Object.assign(it.node(2).labels, { zone: 'b' }),
    });
    setCpuDemand(scenario, 130);
    await write(scenario, [1], 2 * SETTLE_MS);
    expect(leaders(scenario)).toEqual([2, 2, 2, 2]);
    await scenario.administer((admin) => admin.transferLeader(4, 3, 5_000));
    await write(scenario, [1]);
    expect(leaders(scenario)).toEqual([2, 2, 2, 3]);
  });

  it('leave a draining node although it receives all requests', async () => {
    const scenario = await open({ nodes: 4, replicas: 3 });
    await write(scenario, [1], 2_000);
    expect(leaders(scenario)).toContain(1);
    await startJob(scenario, { kind: 'drain', node: 1 });
    await write(scenario, [1], 2 * SETTLE_MS);
    expect(leaders(scenario)).toEqual([2, 2, 2, 2]);
  });
});
