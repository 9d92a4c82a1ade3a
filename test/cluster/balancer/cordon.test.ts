import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import type { ClusterView } from '../../../src/cluster/balancer/cluster-view.js';
import { nextMerges } from '../../../src/cluster/balancer/merges.js';
import { planAll } from '../../../src/cluster/balancer/plan.js';
import { applyMetaCommand } from '../../../src/cluster/metadata/commands.js';
import { anyNode, anyShard, buildView, HEALTHY_NODE, type ShardSpec } from './support.js';

const SHARD: ShardSpec = {
  nodeIndexes: [0, 1, 2],
  bytes: 0,
  load: 0,
  loadSplit: null,
  preferredLeader: null,
};
const NODES = [HEALTHY_NODE, HEALTHY_NODE, HEALTHY_NODE, HEALTHY_NODE];

const cordon = (view: ClusterView, node: number): ClusterView => ({
  ...view,
  metadata: { ...view.metadata, cordonedNodes: [node] },
});

it('gives a cordoned node no leader or replica, and takes no replica from it', async () => {
  const size = { minLength: 2, maxLength: 6 };
  await fc.assert(
    fc.property(fc.array(anyNode, size), fc.array(anyShard, size), (nodes, shards) => {
      for (const step of planAll(cordon(buildView(nodes, shards), 1))) {
        expect(step).not.toMatchObject({ to: 1 });
        expect(step).not.toMatchObject({ do: 'move', from: 1 });
      }
    }),
    { numRuns: 1_000 },
  );
});

it('keeps balancing other shards while a cordoned node is down', () => {
  const view = buildView([...NODES, { ...HEALTHY_NODE, state: 'unreachable' }], [SHARD, SHARD]);
  expect([...planAll(view)]).toEqual([]);
  expect([...planAll(cordon(view, 5))]).toMatchObject([{ do: 'move', to: 4 }]);
});

it('merges only shards that have no replica on a cordoned node', () => {
  const built = buildView(NODES, [SHARD, SHARD], null, { mergeAfterMs: 1 });
  const view = { ...built, metadata: { ...built.metadata, autoSplitBoundaries: [128] } };
  expect(nextMerges(cordon(view, 4))).toHaveLength(1);
  expect(nextMerges(cordon(view, 3))).toEqual([]);
});

it.each([
  [2, true],
  [3, false],
  [4, false],
])('accepts a move from 3 to 4 that was planned before the cordon of %i: %s', (node, ok) => {
  const { metadata } = cordon(buildView(NODES, [SHARD]), node);
  const desired = [1, 2, 4].map((id) => ({ node: id, role: 'voter' as const }));
  const plan = { kind: 'rebalance', args: { shard: 1, desired } } as const;
  expect(applyMetaCommand(metadata, { op: 'start-job', request: 'stale', plan }).reply.ok).toBe(ok);
});
