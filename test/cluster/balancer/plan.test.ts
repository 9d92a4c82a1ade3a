/** From any starting state, the planner terminates and only takes valid steps. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { balancerRequestId, type ClusterView } from '../../../src/cluster/balancer/cluster-view.js';
import { nextPlacementSteps, nextSteps, planAll } from '../../../src/cluster/balancer/plan.js';
import { simulateSteps } from '../../../src/cluster/balancer/simulate.js';
import { applyAll, getShard } from '../metadata/support.js';
import {
  anyNode,
  anyShard,
  buildView,
  gap,
  HEALTHY_NODE,
  type NodeSpec,
  replicaCounts,
  type ShardSpec,
  sharedZones,
  votersOnLostNodes,
  votersOnNonVotingNodes,
} from './support.js';

const MIB = 1024 * 1024;
const fullPlan = (view: ClusterView) => [...planAll(view)];
const small: ShardSpec = {
  nodeIndexes: [0, 1, 2],
  bytes: 1000,
  load: 0,
  loadSplit: null,
  preferredLeader: null,
};

const anyView = fc
  .tuple(
    fc.array(anyNode, { minLength: 1, maxLength: 8 }),
    fc.array(anyShard, { minLength: 1, maxLength: 16 }),
    fc.constantFrom(null, 'a', 'b'),
    fc.record({
      splitBytes: fc.constantFrom(0, 300 * MIB, 'auto' as const),
      movableShardBytes: fc.constant(300 * MIB),
      splitLoad: fc.constantFrom(0, 500, 8_000),
      mergeAfterMs: fc.constantFrom(0, 1),
    }),
    fc.uniqueArray(fc.nat(15), { maxLength: 16 }),
  )
  .map(([nodes, shards, zone, policy, boundaries]): ClusterView => {
    const view = buildView(nodes, shards, zone, policy);
    const autoSplitBoundaries = boundaries.map((at) => view.metadata.shards[at]?.range.first ?? 0);
    return {
      ...view,
      metadata: { ...view.metadata, autoSplitBoundaries },
    };
  });

const placementKey = ({ metadata: { shards } }: ClusterView): string =>
  JSON.stringify(
    shards.map(({ range, members, preferredLeader }) => [
      range,
      members.map((m) => m.node),
      preferredLeader,
    ]),
  );

function expectValidSteps(view: ClusterView): void {
  for (const step of nextPlacementSteps(view)) {
    if (step.do === 'split' || step.do === 'merge') continue;
    const node = view.metadata.nodes.find(({ id }) => id === step.to);
    const seen = view.nodes.get(step.to);
    expect(node?.labels.votes).toBe(step.do === 'copy' ? 'no' : undefined);
    expect(node?.lifecycle).toBe('serving');
    expect(seen?.state).toBe('up');
    expect(seen?.availableBytes).not.toBe(0);
  }
  for (const { members } of view.metadata.shards) {
    const nodes = members.map(({ node }) => node);
    expect(new Set(nodes).size).toBe(nodes.length);
  }
}

describe('any plan', () => {
  it('terminates, never revisits a state, and never puts two replicas of a shard on one node', async () => {
    await fc.assert(
      fc.property(anyView, (start) => {
        const seen = new Set([placementKey(start)]);
        let current = start;
        for (;;) {
          expectValidSteps(current);
          const steps = nextSteps(current);
          if (steps.length === 0) break;
          current = simulateSteps(current, steps);
          const nodeIndexes = placementKey(current);
          expect(seen.has(nodeIndexes)).toBe(false);
          seen.add(nodeIndexes);
        }
        expect(fullPlan(current)).toEqual([]);
      }),
      { numRuns: 100 },
    );
  });

  it('never worsens zone spread or replica counts', async () => {
    await fc.assert(
      fc.property(anyView, (start) => {
        const cost = (view: ClusterView): readonly number[] => [
          votersOnLostNodes(view),
          votersOnNonVotingNodes(view),
          sharedZones(view),
          replicaCounts(view).reduce((sum, count) => sum + count ** 2, 0),
        ];
        let current = start;
        for (
          let moves = nextPlacementSteps(current);
          moves.length > 0;
          moves = nextPlacementSteps(current)
        ) {
          const before = cost(current);
          current = simulateSteps(current, moves);
          if (moves[0]?.do !== 'move') continue;
          const change = cost(current).map((value, i) => value - (before[i] as number));
          expect(change.find((difference) => difference !== 0) ?? 0).toBeLessThanOrEqual(0);
        }
      }),
      { numRuns: 100 },
    );
  });

  it('evens out replica counts to within one when unconstrained', async () => {
    const shards = fc.array(
      anyShard.map((shard) => ({ ...shard, nodeIndexes: [0, 1, 2], bytes: 0, load: 0 })),
      { minLength: 1, maxLength: 20 },
    );
    await fc.assert(
      fc.property(fc.integer({ min: 3, max: 9 }), shards, (nodes, specs) => {
        const start = buildView(Array(nodes).fill(HEALTHY_NODE), specs);
        let current = start;
        for (const step of fullPlan(start)) current = simulateSteps(current, [step]);
        expect(gap(replicaCounts(current))).toBeLessThanOrEqual(1);
      }),
    );
  });
});

describe('the balancer', () => {
  it('gives a fourth node its share and reports the reasons', () => {
    const plan = fullPlan(buildView(Array(4).fill(HEALTHY_NODE), Array(4).fill(small)));
    expect(plan.filter(({ do: kind }) => kind === 'move')).toHaveLength(3);
    expect(plan[0]).toMatchObject({ do: 'move', to: 4, why: 'replicas by number' });
  });

  it('moves nothing while a node is unreachable, and ignores the node once it is lost', () => {
    const withFourth = (state: 'unreachable' | 'lost') =>
      buildView(
        [HEALTHY_NODE, HEALTHY_NODE, HEALTHY_NODE, HEALTHY_NODE, { ...HEALTHY_NODE, state }],
        Array(4).fill(small),
      );
    expect(nextPlacementSteps(withFourth('unreachable'))).toEqual([]);
    expect(nextPlacementSteps(withFourth('lost'))).toMatchObject([{ to: 4 }]);
  });

  it('replaces a lost voter on a spare, given a quorum and a suitable zone', () => {
    const plan = (...nodes: Partial<NodeSpec>[]) =>
      nextPlacementSteps(
        buildView(
          nodes.map((node) => ({ ...HEALTHY_NODE, ...node })),
          [small],
        ),
      );
    const lost = { state: 'lost', zone: 'b' } as const;
    expect(plan({}, lost, {}, { availableBytes: 0 }, {})).toMatchObject([{ from: 2, to: 5 }]);
    expect(plan({}, { state: 'unreachable' }, {}, {})).toEqual([]);
    expect(plan({}, lost, lost, {})).toEqual([]);
    expect(plan({ zone: 'a' }, lost, { zone: 'c' }, { zone: 'a' })).toEqual([]);
  });

  it('replaces a lost voter despite an unrelated job that is stuck or was canceled', () => {
    const lost = { ...HEALTHY_NODE, state: 'lost' } as const;
    const view = buildView(
      [lost, lost, ...Array(4).fill(HEALTHY_NODE)],
      [small, { ...small, nodeIndexes: [0, 3, 4] }],
    );
    const moving = (shard: number, request: string) => {
      const desired = [4, 5, 6].map((node) => ({ node, role: 'voter' as const }));
      return applyAll(view.metadata, {
        op: 'start-job',
        request,
        plan: { kind: 'rebalance', args: { shard, desired } },
      });
    };
    const canceled = (request: string) =>
      applyAll(moving(2, request), { op: 'cancel-job', job: 1 });
    const repaired = (metadata: ClusterView['metadata']) =>
      nextPlacementSteps({ ...view, metadata }).map(({ shard }) => shard);
    expect(repaired(moving(1, 'balance-1'))).toEqual([2]);
    expect(repaired(moving(2, 'balance-2'))).toEqual([]);
    expect(repaired(canceled('balance-2'))).toEqual([2]);
    expect(repaired(canceled('balance-2-off-1'))).toEqual([]);
  });

  it('splits a shard that fills its disks while other nodes have room, and keeps the halves', () => {
    const finalReplicas = (...availableMib: number[]) => {
      const nodes = availableMib.map((mib) => ({ ...HEALTHY_NODE, availableBytes: mib * MIB }));
      const policy = { splitBytes: 5_000 * MIB, splitLoad: 100, mergeAfterMs: 1 };
      const view = buildView(nodes, [{ ...small, bytes: 600 * MIB }], null, policy);
      return replicaCounts(simulateSteps(view, fullPlan(view)));
    };
    expect(finalReplicas(400, 400, 400, 1000, 1000, 1000)).toEqual([1, 1, 1, 1, 1, 1]);
    expect(finalReplicas(700, 700, 700, 1300)).toEqual([1, 1, 1, 0]);
    expect(finalReplicas(400, 400, 400, 100)).toEqual([1, 1, 1, 0]);
    expect(finalReplicas(400, 400, 400)).toEqual([1, 1, 1]);
  });

  it('spreads replicas over zones first', () => {
    const zones = (['a', 'a', 'b', 'c'] as const).map((zone) => ({ ...HEALTHY_NODE, zone }));
    expect(fullPlan(buildView(zones, [small]))[0]).toMatchObject({
      to: 4,
      why: 'replicas over zones and hosts',
    });
  });

  it('moves leaders to the preferred zone unless an operator pinned them', () => {
    const zones = (['a', 'b', 'c'] as const).map((zone) => ({ ...HEALTHY_NODE, zone }));
    const pinned: ShardSpec = { ...small, preferredLeader: { node: 1, by: 'operator' } };
    const plan = fullPlan(buildView(zones, [small, small, small, pinned], 'b'));
    expect(plan).toMatchObject([
      { do: 'lead', shard: 1, to: 2 },
      { do: 'lead', shard: 2, to: 2 },
      { do: 'lead', shard: 3, to: 2 },
    ]);
  });

  it('swaps replicas to balance bytes only when the difference exceeds the tolerance', () => {
    const pair = (bytes: number): ShardSpec[] => [
      { ...small, nodeIndexes: [0], bytes },
      { ...small, nodeIndexes: [0], bytes },
      { ...small, nodeIndexes: [1] },
      { ...small, nodeIndexes: [1] },
    ];
    const two = [HEALTHY_NODE, HEALTHY_NODE];
    expect(fullPlan(buildView(two, pair(40 * MIB)))).toEqual([]);
    const steps = nextPlacementSteps(buildView(two, pair(400 * MIB)));
    expect(steps).toMatchObject([
      { from: 1, to: 2 },
      { from: 2, to: 1 },
    ]);
  });

  it('adds exactly one read replica per non-voting zone', () => {
    const reader = { ...HEALTHY_NODE, zone: 'a' as const, votes: false };
    const nodes = [
      HEALTHY_NODE,
      HEALTHY_NODE,
      HEALTHY_NODE,
      reader,
      reader,
      { ...reader, zone: 'b' as const },
    ];
    const steps = fullPlan(buildView(nodes, [small, small]));
    expect(steps).toMatchObject([
      { do: 'copy', shard: 1, to: 4 },
      { do: 'copy', shard: 1, to: 6 },
      { do: 'copy', shard: 2, to: 5 },
      { do: 'copy', shard: 2, to: 6 },
    ]);
    const wrong = fullPlan(buildView([reader, HEALTHY_NODE, HEALTHY_NODE, HEALTHY_NODE], [small]));
    expect(wrong).toMatchObject([
      { do: 'move', from: 1, to: 4 },
      { do: 'copy', to: 1 },
    ]);
  });

  it('continues after its job fails, but not after an operator cancels it', () => {
    const view = buildView(Array(4).fill(HEALTHY_NODE), [{ ...small, bytes: 900 * MIB }], null, {
      splitBytes: 300 * MIB,
    });
    const { metadata } = view;
    const request = balancerRequestId(metadata, getShard(metadata, 1));
    const desired = [1, 2, 4].map((node) => ({ node, role: 'voter' as const }));
    const plan = { kind: 'rebalance', args: { shard: 1, desired } } as const;
    const started = applyAll(metadata, { op: 'start-job', request, plan });
    const lose = { kind: 'replace', args: { node: 4 } } as const;
    const failed = applyAll(started, { op: 'start-job', request: 'lost', plan: lose });
    expect(failed.jobs[0]).toMatchObject({ state: 'failed' });
    expect(nextPlacementSteps({ ...view, metadata: failed })).toMatchObject([
      { do: 'split', shard: 1 },
    ]);
    expect(balancerRequestId(failed, getShard(failed, 1))).not.toBe(request);
    const canceled = applyAll(started, { op: 'cancel-job', job: 1 });
    expect(nextPlacementSteps({ ...view, metadata: canceled })).toEqual([]);
  });

  it('splits for load only if the parts get their own nodes, or a follower is nearly idle', () => {
    const loadSplit = { bucket: 128, lighterFraction: 0.5 };
    const busy = { ...small, load: 2_000, loadSplit, leader: { node: 1, cpuPercent: 100 } };
    const splits = (clients: NodeSpec['load'], ...percents: number[]): boolean => {
      const nodes = percents.map((cpuPercent) => ({
        ...HEALTHY_NODE,
        load: { ...clients, cpuPercent },
      }));
      return nextPlacementSteps(buildView(nodes, [busy], null, { splitLoad: 100 })).length > 0;
    };
    expect(splits({ requests: 500 }, 100, 94, 95, 67)).toBe(false);
    expect(splits({ followingRequests: 500 }, 100, 45, 45)).toBe(false);
    expect(splits({ followingRequests: 500 }, 100, 45, 45, 3, 3)).toBe(false);
    expect(splits({ followingRequests: 500 }, 100, 45, 45, 3, 3, 3)).toBe(true);
    expect(splits({ followingRequests: 500 }, 100, 10, 10)).toBe(true);
    expect(splits({ requests: 200 }, 100, 60, 60, ...Array(6).fill(35))).toBe(true);
  });

  it('halves oversized shards until none is left', () => {
    const large = { ...small, bytes: 300 * MIB };
    const view = buildView([HEALTHY_NODE, HEALTHY_NODE, HEALTHY_NODE], [large, small], null, {
      splitBytes: 100 * MIB,
    });
    const splits = fullPlan(view).filter((step) => step.do === 'split');
    expect(splits.map(({ shard, at }) => [shard, at])).toEqual([
      [1, 4096],
      [1, 2048],
      [3, 6144],
    ]);
  });

  it('splits an overloaded shard at the boundary that halves its load', () => {
    const loadSplit = { bucket: 40, lighterFraction: 0.4 };
    const busy = { ...small, load: 30_000, loadSplit, leader: { node: 1, cpuPercent: 90 } };
    const nodesAt = (percents: readonly number[]) =>
      percents.map((cpuPercent) => ({ ...HEALTHY_NODE, load: { cpuPercent } }));
    const stepsWith = (first: ShardSpec, others: ShardSpec, percents = [95, 10, 10]) =>
      nextPlacementSteps(
        buildView(nodesAt(percents), [first, others], null, { splitLoad: 10_000 }),
      );
    // No split unless the leader is saturated and a part could move.
    expect(stepsWith(busy, small, [70, 10, 10])).toEqual([]);
    expect(stepsWith(busy, small, [95, 80, 80])).toEqual([]);
    expect(stepsWith(busy, small)).toMatchObject([{ do: 'split', shard: 1, at: 40 * 64 }]);
    // No split for a single hot key, for load below the threshold, or for uniform load.
    expect(stepsWith({ ...busy, loadSplit: { bucket: 40, lighterFraction: 0.1 } }, small)).toEqual(
      [],
    );
    expect(stepsWith({ ...busy, load: 9_000 }, small)).toEqual([]);
    const uniform = buildView(nodesAt([95, 10, 10]), Array(4).fill(busy), null, {
      splitLoad: 10_000,
    });
    expect(nextPlacementSteps(uniform)).toEqual([]);
  });
});
