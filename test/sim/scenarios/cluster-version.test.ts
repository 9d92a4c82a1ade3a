/** The cluster version that nodes use after a bootstrap or a join. */

import { beforeEach, describe, expect, it, vi } from 'vitest';
import { SUPPORTED_VERSIONS } from '../../../src/api/cluster-versions.js';
import type { SimNode } from '../node/sim-node.js';
import { simulateNextRelease } from './next-release.js';
import { SCENARIO_TIMEOUT_MS, Scenario } from './scenario.js';

vi.setConfig({ testTimeout: SCENARIO_TIMEOUT_MS });

/** Long enough for a node to get the metadata, and for the cluster to raise its version. */
const SETTLE_MS = 5000;
const TIMEOUT_MS = 5000;

beforeEach(simulateNextRelease);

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

function restartAll(scenario: Scenario, holdClusterVersion: boolean): void {
  for (const node of scenario.cluster.nodes) {
    if (node.up) scenario.kill(node.id);
    Object.assign(node.deps.options, { shards: 'auto', holdClusterVersion });
    node.start();
  }
}

describe.each([3, 4])('a crash while %i nodes bootstrap', (nodes) => {
  const STEPS: Record<string, (node: SimNode) => boolean> = {
    'created its directory': ({ dataDir }) => dataDir.identity !== null,
    finished: ({ dataDir }) => dataDir.identity?.bootstrapped === true,
  };

  it.each(Object.keys(STEPS).flatMap((step) => [true, false].map((isHeld) => ({ step, isHeld }))))(
    'is survived once a node has $step (still held: $isHeld)',
    async ({ step, isHeld }) => {
      const scenario = Scenario.create({ nodes, replicas: 3, options: { shards: 1 } });
      const all = scenario.cluster.nodes;
      restartAll(scenario, true);
      await scenario.until(`a node has ${step}`, () => all.some(STEPS[step]!));
      expect(all.every(STEPS.finished!)).toBe(false);
      restartAll(scenario, isHeld);
      await scenario.advance(SETTLE_MS);
      await scenario.set('k', 'v');
      for (const node of all) {
        expect(await scenario.get('k', node)).toBe('v');
        expect(node.dataDir.identity).toMatchObject({
          clusterVersion: isHeld ? SUPPORTED_VERSIONS.min : SUPPORTED_VERSIONS.max,
          bootstrapVersion: all[0]!.dataDir.identity?.bootstrapVersion,
        });
      }
    },
  );
});
