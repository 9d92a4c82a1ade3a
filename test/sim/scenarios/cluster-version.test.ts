/** The cluster version that nodes use after a bootstrap or a join. */
import { expect, it, vi } from 'vitest';
import { SUPPORTED_VERSIONS } from '../../../src/cluster/metadata/cluster-metadata.js';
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

it('a node that finishes its bootstrap after an upgrade creates the same shards as the others', async () => {
  const scenario = Scenario.create({ nodes: 5, replicas: 3, options: { shards: 2 } });
  const { nodes } = scenario.cluster;
  // The simulator's checks expect the two shards that `auto` means at version 9.
  for (const { deps, id } of nodes)
    Object.assign(deps.options, { shards: 'auto', holdClusterVersion: id === 1 });
  const isBootstrapped = ({ dataDir }: (typeof nodes)[number]) => dataDir.identity?.bootstrapped;
  scenario.cluster.start();
  await scenario.until('a node has bootstrapped', () => nodes.some(isBootstrapped));
  for (const { id } of nodes) scenario.kill(id);
  expect(nodes.every(isBootstrapped)).toBe(false);
  Object.assign(scenario.node(1).deps.options, { holdClusterVersion: false });
  await scenario.start(1, 2, 3, 4, 5);
  await scenario.advance(SETTLE_MS);
  for (const { running, dataDir } of nodes) {
    expect(running!.grpc!.admin.topology().shards).toHaveLength(2);
    expect(dataDir.identity).toMatchObject({ bootstrapVersion: 9, clusterVersion: 10 });
  }
});
