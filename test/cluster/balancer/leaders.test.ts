import { describe, expect, it } from 'vitest';
import { planAll } from '../../../src/cluster/balancer/plan.js';
import { simulateSteps } from '../../../src/cluster/balancer/simulate.js';
import { buildView, HEALTHY_NODE, leaderCounts, type NodeSpec, type ShardSpec } from './support.js';

const ledBy = (node: number, cpuPercent = 0): ShardSpec => ({
  nodeIndexes: [0, 1, 2],
  bytes: 0,
  load: 0,
  loadSplit: null,
  preferredLeader: { node, by: 'balancer' },
  leader: { node, cpuPercent },
});
const together = (cpuPercent: number): ShardSpec[] => Array(4).fill(ledBy(1, cpuPercent / 4));
const loaded = (...loads: NonNullable<NodeSpec['load']>[]): NodeSpec[] =>
  [0, 1, 2].map((i) => ({ ...HEALTHY_NODE, load: loads[i] ?? {} }));

/** The number of leaders on each node once the plan has run. */
function planned(nodes: readonly NodeSpec[], shards: readonly ShardSpec[]): readonly number[] {
  const view = buildView(nodes, shards);
  return leaderCounts(simulateSteps(view, [...planAll(view)]));
}

describe('leaders', () => {
  it('gather on the node that leads the most shards, except those an operator placed', () => {
    const pinned: ShardSpec = { ...ledBy(1), preferredLeader: { node: 1, by: 'operator' } };
    expect(planned(loaded(), [pinned, pinned, ledBy(2), ledBy(3), ledBy(3)])).toEqual([2, 0, 3]);
  });

  it('move only for a clear and significant majority of requests', () => {
    expect(planned(loaded({ requests: 100 }, { requests: 190 }), together(0))).toEqual([4, 0, 0]);
    expect(planned(loaded({}, { requests: 15 }), together(0))).toEqual([4, 0, 0]);
    const nodes = loaded({ requests: 100, followingRequests: 900 }, { requests: 210 });
    expect(planned(nodes, together(0))).toEqual([0, 4, 0]);
  });

  it('follow a client although both nodes are half busy, since the target stops following', () => {
    const nodes = loaded(
      { cpuPercent: 55, followingRequests: 400 },
      { cpuPercent: 40, requests: 150 },
      { cpuPercent: 25 },
    );
    expect(planned(nodes, [ledBy(1, 55)])).toEqual([0, 1, 0]);
    expect(planned(nodes, together(55))).toEqual([0, 4, 0]);
    expect(planned(nodes, [ledBy(1, 55), ledBy(2, 20), ledBy(2, 20)])).toEqual([0, 3, 0]);
  });

  it('spread only to nodes that are not waiting for a core', () => {
    const withWait = (waitPercent: number) =>
      loaded({ cpuPercent: 90 }, ...Array(2).fill({ cpuPercent: 35, waitPercent }));
    expect(planned(withWait(0), together(90))).toEqual([2, 1, 1]);
    expect(planned(withWait(30), together(90))).toEqual([4, 0, 0]);
  });

  it('join and stay with a node that is saturated by cheap requests of its own clients', () => {
    const busy = { cpuPercent: 95, requests: 8_000 };
    expect(planned(loaded(busy), together(95))).toEqual([4, 0, 0]);
    expect(planned(loaded({ cpuPercent: 70 }, busy), together(70))).toEqual([0, 4, 0]);
    expect(planned(loaded({ ...busy, requests: 100 }), together(95))).toEqual([2, 1, 1]);
    const mixed = loaded({ ...busy, followingRequests: 20_000 });
    expect(planned(mixed, together(95))).toEqual([2, 1, 1]);
  });

  it('stay on an unreachable node until another has been elected', () => {
    const nodes = [{ ...HEALTHY_NODE, state: 'unreachable' as const }, HEALTHY_NODE, HEALTHY_NODE];
    expect(planned(nodes, [{ ...ledBy(1), leader: null }])).toEqual([1, 0, 0]);
    expect(planned(nodes, [{ ...ledBy(1), leader: { node: 3, cpuPercent: 0 } }])).toEqual([
      0, 0, 1,
    ]);
  });
});
