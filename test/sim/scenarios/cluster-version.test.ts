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
