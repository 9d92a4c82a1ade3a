/** From any starting state, the planner terminates and only takes valid steps. */
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { balancerRequestId, type ClusterView } from '../../../src/cluster/balancer/cluster-view.js';
import {
  nextMoves,
  nextSteps,
  planAll,
  simulateSteps,
} from '../../../src/cluster/balancer/plan.js';
import { taken, theShard } from '../metadata/support.js';
import {
  anyNode,
  anyShard,
  type DrawnShard,
  gap,
  leadersOf,
  PLAIN,
  replicasOf,
  sharedZones,
  sightOf,
  votersWhereNoneMayBe,
} from './support.js';

const MIB = 1024 * 1024;
const planOf = (sight: ClusterView) => [...planAll(sight)];
const small: DrawnShard = {
  nodeIndexes: [0, 1, 2],
  bytes: 1000,
  load: 0,
  loadSplit: null,
  preferredLeader: null,
};

const anySight = fc
  .tuple(
    fc.array(anyNode, { minLength: 1, maxLength: 8 }),
    fc.array(anyShard, { minLength: 1, maxLength: 16 }),
    fc.constantFrom(null, 'a', 'b'),
    fc.record({
      splitBytes: fc.constantFrom(0, 300 * MIB),
      splitLoad: fc.constantFrom(0, 500, 8_000),
      mergeAfterMs: fc.constantFrom(0, 1),
    }),
    fc.uniqueArray(fc.nat(15), { maxLength: 16 }),
  )
  .map(([nodes, shards, zone, rules, cuts]): ClusterView => {
    const sight = sightOf(nodes, shards, zone, rules);
    const autoBoundaries = cuts.map((at) => sight.metadata.shards[at]?.range.first ?? 0);
    return { ...sight, metadata: { ...sight.metadata, autoBoundaries } };
  });

const placesOf = ({ metadata: { shards } }: ClusterView): string =>
  JSON.stringify(
    shards.map(({ range, members, preferredLeader }) => [
      range,
      members.map((m) => m.node),
      preferredLeader,
    ]),
  );

function mustBeAllowed(sight: ClusterView): void {
  for (const step of nextMoves(sight)) {
    if (step.do === 'split' || step.do === 'merge') continue;
    const node = sight.metadata.nodes.find(({ id }) => id === step.to);
    const seen = sight.nodes.get(step.to);
    expect(node?.labels.votes).toBe(step.do === 'copy' ? 'no' : undefined);
    expect(node?.lifecycle).toBe('serving');
    expect(seen?.state).toBe('up');
    expect(seen?.availableBytes).not.toBe(0);
  }
  for (const { members } of sight.metadata.shards) {
    const nodes = members.map(({ node }) => node);
    expect(new Set(nodes).size).toBe(nodes.length);
  }
}

describe('any plan', () => {
  it('terminates, never revisits a state, and never puts two replicas of a shard on one node', () => {
    fc.assert(
      fc.property(anySight, (start) => {
        const seen = new Set([placesOf(start)]);
        let now = start;
        for (;;) {
          mustBeAllowed(now);
          const steps = nextSteps(now);
          if (steps.length === 0) break;
          now = simulateSteps(now, steps);
          const nodeIndexes = placesOf(now);
          expect(seen.has(nodeIndexes)).toBe(false);
          seen.add(nodeIndexes);
        }
        expect(planOf(now)).toEqual([]);
      }),
      { numRuns: 100 },
    );
  });

  it('never worsens zone spread or replica counts', () => {
    fc.assert(
      fc.property(anySight, (start) => {
        const worth = (sight: ClusterView): readonly number[] => [
          votersWhereNoneMayBe(sight),
          sharedZones(sight),
          replicasOf(sight).reduce((sum, count) => sum + count ** 2, 0),
        ];
        let now = start;
        for (let moves = nextMoves(now); moves.length > 0; moves = nextMoves(now)) {
          const before = worth(now);
          now = simulateSteps(now, moves);
          if (moves[0]?.do !== 'move') continue;
          const change = worth(now).map((value, i) => value - (before[i] as number));
          expect(change.find((difference) => difference !== 0) ?? 0).toBeLessThanOrEqual(0);
        }
      }),
      { numRuns: 100 },
    );
  });

  it('evens out leader and replica counts to within one when unconstrained', () => {
    const shards = fc.array(
      anyShard.map((shard) => ({ ...shard, nodeIndexes: [0, 1, 2], bytes: 0, load: 0 })),
      { minLength: 1, maxLength: 20 },
    );
    fc.assert(
      fc.property(fc.integer({ min: 3, max: 9 }), shards, (nodes, drawn) => {
        const start = sightOf(Array(nodes).fill(PLAIN), drawn);
        let now = start;
        for (const step of planOf(start)) now = simulateSteps(now, [step]);
        expect(gap(replicasOf(now))).toBeLessThanOrEqual(1);
        expect(gap(leadersOf(now))).toBeLessThanOrEqual(1);
      }),
    );
  });
});

describe('the balancer', () => {
  it('gives a fourth node its share and reports the reasons', () => {
    const plan = planOf(sightOf(Array(4).fill(PLAIN), Array(4).fill(small)));
    expect(plan.filter(({ do: kind }) => kind === 'move')).toHaveLength(3);
    expect(plan[0]).toMatchObject({ do: 'move', to: 4, why: 'replicas by number' });
    expect(plan.at(-1)).toMatchObject({ do: 'lead', why: 'leaders by number' });
  });

  it('moves nothing while a node is unreachable, and ignores the node once it is lost', () => {
    const withFourth = (state: 'unreachable' | 'lost') =>
      sightOf([PLAIN, PLAIN, PLAIN, PLAIN, { ...PLAIN, state }], Array(4).fill(small));
    expect(nextMoves(withFourth('unreachable'))).toEqual([]);
    expect(nextMoves(withFourth('lost'))).toMatchObject([{ to: 4 }]);
  });

  it('spreads replicas over zones first', () => {
    const zones = (['a', 'a', 'b', 'c'] as const).map((zone) => ({ ...PLAIN, zone }));
    expect(planOf(sightOf(zones, [small]))[0]).toMatchObject({
      to: 4,
      why: 'replicas over zones',
    });
  });

  it('moves leaders to the preferred zone unless an operator pinned them', () => {
    const zones = (['a', 'b', 'c'] as const).map((zone) => ({ ...PLAIN, zone }));
    const chosen: DrawnShard = { ...small, preferredLeader: { node: 1, by: 'operator' } };
    const plan = planOf(sightOf(zones, [small, small, small, chosen], 'b'));
    expect(plan).toMatchObject([
      { do: 'lead', shard: 1, to: 2 },
      { do: 'lead', shard: 3, to: 2 },
    ]);
    expect(plan).toHaveLength(2);
  });

  it('swaps replicas to balance bytes only when the difference exceeds the tolerance', () => {
    const pair = (bytes: number): DrawnShard[] => [
      { ...small, nodeIndexes: [0], bytes },
      { ...small, nodeIndexes: [0], bytes },
      { ...small, nodeIndexes: [1] },
      { ...small, nodeIndexes: [1] },
    ];
    const two = [PLAIN, PLAIN];
    expect(planOf(sightOf(two, pair(40 * MIB)))).toEqual([]);
    const steps = nextMoves(sightOf(two, pair(400 * MIB)));
    expect(steps).toMatchObject([
      { from: 1, to: 2 },
      { from: 2, to: 1 },
    ]);
  });

  it('adds exactly one read replica per non-voting zone', () => {
    const reader = { ...PLAIN, zone: 'a' as const, votes: false };
    const nodes = [PLAIN, PLAIN, PLAIN, reader, reader, { ...reader, zone: 'b' as const }];
    const steps = planOf(sightOf(nodes, [small, small]));
    expect(steps).toMatchObject([
      { do: 'copy', shard: 1, to: 4 },
      { do: 'copy', shard: 1, to: 6 },
      { do: 'copy', shard: 2, to: 5 },
      { do: 'copy', shard: 2, to: 6 },
    ]);
    const wrong = planOf(sightOf([reader, PLAIN, PLAIN, PLAIN], [small]));
    expect(wrong).toMatchObject([
      { do: 'move', from: 1, to: 4 },
      { do: 'copy', to: 1 },
    ]);
  });

  it('continues after its job fails, but not after an operator cancels it', () => {
    const sight = sightOf(Array(4).fill(PLAIN), [{ ...small, bytes: 900 * MIB }], null, {
      splitBytes: 300 * MIB,
    });
    const { metadata } = sight;
    const request = balancerRequestId(metadata, theShard(metadata, 1));
    const desired = [1, 2, 4].map((node) => ({ node, role: 'voter' as const }));
    const plan = { kind: 'rebalance', args: { shard: 1, desired } } as const;
    const started = taken(metadata, { op: 'start-job', request, plan });
    const lose = { kind: 'replace', args: { node: 4 } } as const;
    const failed = taken(started, { op: 'start-job', request: 'lost', plan: lose });
    expect(failed.jobs[0]).toMatchObject({ state: 'failed' });
    expect(nextMoves({ ...sight, metadata: failed })).toMatchObject([{ do: 'split', shard: 1 }]);
    expect(balancerRequestId(failed, theShard(failed, 1))).not.toBe(request);
    const refused = taken(started, { op: 'cancel-job', job: 1 });
    expect(nextMoves({ ...sight, metadata: refused })).toEqual([]);
  });

  it('halves oversized shards until none is left', () => {
    const large = { ...small, bytes: 300 * MIB };
    const sight = sightOf([PLAIN, PLAIN, PLAIN], [large, small], null, { splitBytes: 100 * MIB });
    const splits = planOf(sight).filter((step) => step.do === 'split');
    expect(splits.map(({ shard, at }) => [shard, at])).toEqual([
      [1, 4096],
      [1, 2048],
      [3, 6144],
    ]);
  });

  it('splits an overloaded shard at the boundary that halves its load', () => {
    const busy = { ...small, load: 30_000, loadSplit: { at: 40, part: 0.4 } };
    const nextOf = (first: DrawnShard, others: DrawnShard) =>
      nextMoves(sightOf(Array(3).fill(PLAIN), [first, others], null, { splitLoad: 10_000 }));
    expect(nextOf(busy, small)).toMatchObject([{ do: 'split', shard: 1, at: 40 * 64 }]);
    // No split for a single hot key, for load below the threshold, or for uniform load.
    expect(nextOf({ ...busy, loadSplit: { at: 40, part: 0.1 } }, small)).toEqual([]);
    expect(nextOf({ ...busy, load: 9_000 }, small)).toEqual([]);
    const alike = sightOf(Array(3).fill(PLAIN), Array(4).fill(busy), null, { splitLoad: 10_000 });
    expect(nextMoves(alike)).toEqual([]);
  });
});
