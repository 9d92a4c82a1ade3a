/** The cluster version that nodes use after a bootstrap or a join. */
import { describe, expect, it, vi } from 'vitest';
import { SUPPORTED_VERSIONS } from '../../../src/api/cluster-versions.js';
import { bulk, replyByProtocol } from '../../../src/api/reply.js';
import { command } from './client.js';
import { SCENARIO_TIMEOUT_MS, Scenario } from './scenario.js';

vi.setConfig({ testTimeout: SCENARIO_TIMEOUT_MS });

/** Long enough for a node to get the metadata, and for the cluster to raise its version. */
const SETTLE_MS = 5000;
const TIMEOUT_MS = 5000;

it('a new node uses the latest version although a bootstrap node has never registered', async () => {
  const scenario = Scenario.create();
  scenario.cluster.start();
  await scenario.until('all nodes have bootstrapped', () =>
    scenario.cluster.nodes.every(({ dataDir }) => dataDir.identity?.bootstrapped),
  );
  scenario.kill(2);
  await scenario.advance(SETTLE_MS);
  await scenario.addNode();
  await scenario.advance(SETTLE_MS);
  const { admin } = scenario.node(4).running!.grpc!;
  const { cluster } = await scenario.administer(() => admin.status(TIMEOUT_MS));
  expect(cluster.version).toBe(SUPPORTED_VERSIONS.max);
});

it('the only node that holds the version still holds it after losing its disk', async () => {
  const scenario = await Scenario.open({
    before: (created) => Object.assign(created.node(1).deps.options, { holdClusterVersion: true }),
  });
  await scenario.advance(SETTLE_MS);
  scenario.kill(1);
  scenario.node(1).loseDisk(scenario.cluster.groupIds);
  await scenario.advance(SETTLE_MS);
  await scenario.administer(({ jobs }) =>
    jobs.start('r', { kind: 'replace', node: 1 }, TIMEOUT_MS),
  );
  await scenario.start(1);
  await scenario.advance(SETTLE_MS);
  for (const { dataDir } of scenario.cluster.nodes)
    expect(dataDir.identity?.clusterVersion).toBe(SUPPORTED_VERSIONS.min);
});

it('accepts JSON commands only once the version has risen', async () => {
  const scenario = await Scenario.open({
    before: (created) => Object.assign(created.node(1).deps.options, { holdClusterVersion: true }),
  });
  const refused = [
    command('json.type', 'k'),
    command('rkv.once', 'id', 'json.type', 'k'),
    command('rkv.exec', '0', '0', 'json.type', '1', 'k'),
    command('eval', "redis.call('json.set', KEYS[1], '$', '1')", '1', 'k'),
  ];
  for (const request of refused)
    await expect(scenario.execute(request)).rejects.toThrow('needs cluster version 10');

  scenario.kill(1);
  Object.assign(scenario.node(1).deps.options, { holdClusterVersion: false });
  await scenario.start(1);
  await scenario.advance(SETTLE_MS);
  await scenario.execute(command('json.set', 'k', '$', '1'));
  // The retries get the recorded reply, from the leader or forwarded.
  const requestId = scenario.nextRequestId();
  for (const node of scenario.cluster.nodes) {
    const attempt = scenario.send(command('json.numincrby', 'k', '.', '1'), node, requestId);
    await scenario.awaitReply(attempt);
    expect(attempt.reply).toEqual(replyByProtocol(bulk('2'), [2]));
  }
});

describe('a bootstrap whose shards depend on the version', () => {
  const ALL = [1, 2, 3, 4];
  // The simulator's checks expect the two shards that `auto` means at version 9.
  const create = () => Scenario.create({ nodes: ALL.length, replicas: 3, options: { shards: 2 } });
  const identities = ({ cluster }: Scenario) =>
    cluster.nodes.map(({ dataDir }) => dataDir.identity);

  function restart(scenario: Scenario, held: readonly number[]): void {
    for (const node of scenario.cluster.nodes) {
      if (node.up) scenario.kill(node.id);
      Object.assign(node.deps.options, {
        shards: 'auto',
        holdClusterVersion: held.includes(node.id),
      });
      node.start();
    }
  }

  it('waits while only some nodes are at version 9', async () => {
    const scenario = create();
    restart(scenario, [1]);
    await scenario.advance(SETTLE_MS);
    expect(identities(scenario)).toMatchObject(ALL.map(() => ({ bootstrapped: false })));
  });

  it.each(['bootstrapVersion', 'bootstrapped'] as const)(
    'stays at version 9 if the nodes are upgraded once one has recorded %s',
    async (field) => {
      const scenario = create();
      restart(scenario, ALL);
      await scenario.until('a node has got that far', () =>
        identities(scenario).some((identity) => identity?.[field]),
      );
      expect(identities(scenario).every((identity) => identity?.bootstrapped)).toBe(false);
      restart(scenario, []);
      await scenario.advance(SETTLE_MS);
      expect(identities(scenario).map((identity) => identity?.bootstrapVersion)).not.toContain(
        SUPPORTED_VERSIONS.max,
      );
      restart(scenario, ALL);
      await scenario.advance(SETTLE_MS);
      for (const { running } of scenario.cluster.nodes)
        expect(running!.grpc!.admin.topology().shards).toHaveLength(2);
    },
  );
});
