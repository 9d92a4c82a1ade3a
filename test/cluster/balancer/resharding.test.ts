/** The balancer undoes its own splits, and only those, once their reason has gone. */
import { describe, expect, it } from 'vitest';
import {
  balancerRequestId,
  type ClusterView,
  type NodeView,
  type ShardStats,
} from '../../../src/cluster/balancer/cluster-view.js';
import { mergeCandidates, mergeDelayMs, nextMerges } from '../../../src/cluster/balancer/merges.js';
import { nextSteps, planAll } from '../../../src/cluster/balancer/plan.js';
import { simulateSteps } from '../../../src/cluster/balancer/simulate.js';
import type { ClusterMetadata } from '../../../src/cluster/metadata/cluster-metadata.js';
import { defaultOptions } from '../../../src/config/options.js';
import { ModelLeaders } from '../metadata/model-leaders.js';
import { applyAll, getShard, newMetadata } from '../metadata/support.js';
import { buildView, HEALTHY_NODE, replicaCounts } from './support.js';

const MIB = 1024 * 1024;
const POLICY = {
  ...defaultOptions(),
  splitBytes: 1024 * MIB,
  splitLoad: 10_000,
  mergeAfterMs: 600_000,
};
const SMALL: ShardStats = { bytes: MIB, load: 10, loadSplit: null, leader: null };

/** Splits a shard in half on behalf of the balancer or an operator. */
function split(
  metadata: ClusterMetadata,
  shard: number,
  by: 'balancer' | 'operator',
): ClusterMetadata {
  const request =
    by === 'balancer'
      ? balancerRequestId(metadata, getShard(metadata, shard))
      : `operator ${shard}`;
  const plan = { kind: 'split', args: { shard, at: null, into: 2 } } as const;
  const running = applyAll(metadata, { op: 'start-job', request, plan });
  return new ModelLeaders(running).converge(running);
}

const viewWithSizes = (
  metadata: ClusterMetadata,
  sizes: Readonly<Record<number, ShardStats>> = {},
): ClusterView => ({
  metadata,
  nodes: new Map(metadata.nodes.map(({ id }) => [id, { state: 'up', availableBytes: null }])),
  shards: new Map(metadata.shards.map(({ id }) => [id, sizes[id] ?? SMALL])),
  policy: POLICY,
  mergeableBoundaries: null,
});

const plannedMerges = (view: ClusterView) =>
  [...planAll(view)].flatMap((step) => (step.do === 'merge' ? [[step.shard, step.into]] : []));

describe('small adjacent shards', () => {
  it('merge across a balancer split, and the older shard keeps its ID', () => {
    const twice = split(split(newMetadata(), 1, 'balancer'), 1, 'balancer');
    expect(twice.autoSplitBoundaries).toEqual([16, 32]);
    const view = viewWithSizes(twice);
    expect(nextSteps(view)).toEqual([
      { do: 'merge', shard: 6, into: 1, why: expect.stringContaining('no longer needed') },
    ]);
    expect(plannedMerges(view)).toEqual([
      [6, 1],
      [5, 1],
    ]);
  });

  it('do not merge across an operator split or an initial boundary', () => {
    expect(plannedMerges(viewWithSizes(newMetadata()))).toEqual([]);
    const byOperator = split(newMetadata(), 4, 'operator');
    expect(plannedMerges(viewWithSizes(byOperator))).toEqual([]);
    // An operator split takes ownership of a former balancer boundary.
    const merge = { kind: 'merge', args: { target: 4, source: 5 } } as const;
    const byBalancer = split(newMetadata(), 4, 'balancer');
    const running = applyAll(byBalancer, { op: 'start-job', request: 'merge', plan: merge });
    const merged = new ModelLeaders(running).converge(running);
    expect(merged.shards).toHaveLength(4);
    expect(plannedMerges(viewWithSizes(split(merged, 4, 'operator')))).toEqual([]);
  });

  it('must total at most three quarters of the split size', () => {
    const metadata = split(newMetadata(), 1, 'balancer');
    const isSmall = (
      size: Partial<ShardStats>,
      policy: Partial<ClusterView['policy']> = {},
    ): boolean => {
      const view = viewWithSizes(metadata, { 1: { ...SMALL, ...size } });
      return mergeCandidates({ ...view, policy: { ...POLICY, ...policy } }).length > 0;
    };
    expect(isSmall({ bytes: 767 * MIB })).toBe(true);
    expect(isSmall({ bytes: 768 * MIB })).toBe(false);
    expect(isSmall({ bytes: 1e12 }, { splitBytes: 0 })).toBe(true);
    expect(isSmall({}, { mergeAfterMs: 0 })).toBe(false);
    const view = viewWithSizes(metadata);
    expect(mergeCandidates({ ...view, shards: new Map([[1, SMALL]]) })).toEqual([]);
  });
});

describe('the shard count', () => {
  const automatic = (nodes: number) => newMetadata(nodes, 1);
  const splitReasons = (view: ClusterView) =>
    [...planAll(view)].flatMap((step) => (step.do === 'split' ? [step.why] : []));

  it.each([4, 9])('does not grow for %i nodes, which do not prevent a merge either', (nodes) => {
    expect(splitReasons(viewWithSizes(automatic(nodes)))).toEqual([]);
    expect(plannedMerges(viewWithSizes(split(automatic(nodes), 1, 'balancer')))).toEqual([[2, 1]]);
  });
});

describe('40 GiB of data', () => {
  const GIB = 1024 * MIB;
  const oneShard = viewWithSizes(newMetadata(3, 1), { 1: { ...SMALL, bytes: 40 * GIB } });
  const ROOMY: NodeView = { state: 'up', availableBytes: 500 * GIB, logFillPerSecond: 0 };

  /** Runs the whole plan. Only node 2 has the given statistics. */
  function settle(start: ClusterView, stats: Partial<NodeView> = {}, policy = {}) {
    const nodes = new Map(start.metadata.nodes.map(({ id }) => [id, ROOMY]));
    nodes.set(2, { ...ROOMY, ...stats });
    const view = { ...start, nodes, policy: defaultOptions(policy) };
    const settled = simulateSteps(view, [...planAll(view)]);
    expect(nextSteps(settled)).toEqual([]);
    return settled;
  }

  it.each([
    [1, 'by default', {}, {}],
    [8, 'with the former default set explicitly', {}, { splitBytes: 5 * GIB }],
    [1, 'with a high limit on a full disk', { availableBytes: GIB }, { splitBytes: 50 * GIB }],
    [2, 'if one disk cannot hold a second copy', { availableBytes: 39 * GIB }, {}],
    [1, 'while that copy arrives', { availableBytes: 39 * GIB, incomingBytes: 30 * GIB }, {}],
    [8, 'on a full disk', { availableBytes: 0 }, {}],
    [4, 'if the log lasts ten minutes', { logFillPerSecond: 1 / 600 }, {}],
    [2, 'with faster copies', { logFillPerSecond: 1 / 600 }, { jobBytesPerSecond: GIB }],
    [8, 'if a node has not reported', { logFillPerSecond: undefined }, {}],
  ])('take %i shards on three nodes %s', (count, _, stats, policy) => {
    expect(settle(oneShard, stats, policy).metadata.shards).toHaveLength(count);
  });

  it('merge after an upgrade, unless the limit is explicit', () => {
    const before = settle(oneShard, { logFillPerSecond: undefined });
    expect(settle(before).metadata.shards).toHaveLength(1);
    expect(settle(before, {}, { splitBytes: 5 * GIB }).metadata.shards).toHaveLength(8);
  });

  it('stay split while the write rate varies around the limit', () => {
    const withLog = (view: ClusterView, seconds: number) =>
      settle(view, { logFillPerSecond: 1 / seconds });
    expect(withLog(oneShard, 2100).metadata.shards).toHaveLength(1);
    const halves = withLog(oneShard, 2000);
    expect(withLog(halves, 2600).metadata.shards).toHaveLength(2);
    expect(withLog(halves, 2800).metadata.shards).toHaveLength(1);
  });

  it('merge only after a whole day at a low write rate', () => {
    const halves = settle(oneShard, { logFillPerSecond: 1 / 2000 });
    expect(mergeDelayMs(halves, 128)).toBe(24 * 3600 * 1000);
  });

  it('split once they have doubled, even without writes', () => {
    const doubled = viewWithSizes(newMetadata(3, 1), { 1: { ...SMALL, bytes: 80 * GIB } });
    expect(settle(doubled).metadata.shards).toHaveLength(2);
  });

  it('move from a lost node to one without room for a second copy', () => {
    const metadata = { ...oneShard.metadata, nodes: newMetadata(4, 1).nodes };
    const nodes = new Map(metadata.nodes.map(({ id }) => [id, ROOMY]));
    nodes.set(2, { ...ROOMY, state: 'lost' }).set(4, { ...ROOMY, availableBytes: 50 * GIB });
    const steps = nextSteps({ ...oneShard, metadata, nodes, policy: defaultOptions() });
    expect(steps[0]).toMatchObject({ do: 'move', from: 2, to: 4 });
  });

  it('split and spread over added nodes', () => {
    const metadata = { ...oneShard.metadata, nodes: newMetadata(6, 1).nodes };
    expect(replicaCounts(settle({ ...oneShard, metadata }))).toEqual(Array(6).fill(4));
  });
});

describe('a merge', () => {
  const metadata = split(newMetadata(), 1, 'balancer');

  it('waits for the merge delay and for all other work', () => {
    const view = viewWithSizes(metadata);
    expect(plannedMerges({ ...view, mergeableBoundaries: new Set() })).toEqual([]);
    expect(plannedMerges({ ...view, mergeableBoundaries: new Set([32]) })).toEqual([[5, 1]]);
    const large = { 3: { ...SMALL, bytes: 1_100 * MIB } };
    const steps = [...planAll(viewWithSizes(metadata, large))].map((step) => step.do);
    expect(steps.indexOf('split')).toBe(0);
    expect(steps.indexOf('merge')).toBe(steps.length - 1);
    const plan = { kind: 'split', args: { shard: 3, at: null, into: 2 } } as const;
    const busy = applyAll(metadata, { op: 'start-job', request: 'split', plan });
    expect(plannedMerges(viewWithSizes(busy))).toEqual([]);
  });

  it('skips shards with a replica on a slow node', () => {
    const view = viewWithSizes(metadata);
    const nodes = new Map(view.nodes).set(3, { ...view.nodes.get(3)!, isSlow: true });
    expect(plannedMerges(view)).toEqual([[5, 1]]);
    expect(plannedMerges({ ...view, nodes })).toEqual([]);
  });

  it('skips shards with a pinned leader, a canceled merge or an unreachable node', () => {
    const preference = { node: 2, by: 'operator' } as const;
    expect(
      plannedMerges(
        viewWithSizes(applyAll(metadata, { op: 'set-preferred-leader', shard: 5, preference })),
      ),
    ).toEqual([]);
    const plan = { kind: 'merge', args: { target: 1, source: 5 } } as const;
    const request = balancerRequestId(metadata, getShard(metadata, 5));
    const running = applyAll(metadata, { op: 'start-job', request, plan });
    const [job] = running.jobs.slice(-1);
    const canceled = applyAll(running, { op: 'cancel-job', job: job?.id ?? 0 });
    expect(plannedMerges(viewWithSizes(new ModelLeaders(canceled).converge(canceled)))).toEqual([]);
    const view = viewWithSizes(metadata);
    const nodes = new Map(view.nodes).set(3, { state: 'unreachable', availableBytes: null });
    expect(plannedMerges({ ...view, nodes })).toEqual([]);
  });

  it('is not retried forever, and its failure does not block other steps', () => {
    const plan = { kind: 'merge', args: { target: 1, source: 5 } } as const;
    const request = balancerRequestId(metadata, getShard(metadata, 5));
    let current = applyAll(metadata, { op: 'start-job', request, plan });
    const leaders = new ModelLeaders(current);
    while (current.jobs.at(-1)?.state === 'running') {
      const attempt = current.merges[0]?.attempt ?? 0;
      current = applyAll(current, { op: 'abort-merge', attempt, reason: 'too slow' });
      for (const id of [1, 5]) {
        leaders.step(id, current);
        current = applyAll(current, leaders.report(id));
      }
    }
    expect(current.jobs.at(-1)).toMatchObject({ state: 'failed', tries: 5 });
    expect(plannedMerges(viewWithSizes(current))).toEqual([]);
    const large = { 5: { ...SMALL, bytes: 1_100 * MIB } };
    expect(nextSteps(viewWithSizes(current, large))).toMatchObject([{ do: 'split', shard: 5 }]);
  });

  it('waits longer if the reason for the split is no longer known', () => {
    expect(mergeDelayMs(viewWithSizes(metadata), 32)).toBe(POLICY.mergeAfterMs);
    expect(mergeDelayMs(viewWithSizes({ ...metadata, jobs: [] }), 32)).toBe(
      20 * POLICY.mergeAfterMs,
    );
  });

  it('copies no data during an outage, or while splits are disabled', () => {
    const specs = [0, 1].map((node) => ({ ...SMALL, nodeIndexes: [node], preferredLeader: null }));
    const view = buildView(Array(3).fill(HEALTHY_NODE), specs, null, POLICY);
    const apart = { ...view.metadata, autoSplitBoundaries: [128] };
    const merges = (change: Partial<ClusterView>) =>
      nextMerges({ ...view, metadata: apart, ...change });
    expect(merges({})).toHaveLength(1);
    const nodes = new Map(view.nodes).set(3, { state: 'unreachable', availableBytes: null });
    expect(merges({ nodes })).toEqual([]);
    expect(merges({ policy: { ...POLICY, splitBytes: 0 } })).toEqual([]);
    expect(merges({ policy: { ...POLICY, splitLoad: 0 } })).toEqual([]);
  });

  it('prefers colocated shards and only copies to nodes with capacity', () => {
    const specs = [
      [0, 1],
      [2, 3],
      [0, 1],
      [0, 1],
      [2, 3],
      [2, 3],
    ].map((nodeIndexes) => ({ ...SMALL, nodeIndexes, preferredLeader: null }));
    const view = buildView(Array(4).fill(HEALTHY_NODE), specs, null, POLICY);
    const ranges = view.metadata.shards.map(({ range }) => range.first);
    const nextMergeWith = (autoSplitBoundaries: number[], availableBytes: number | null = null) => {
      const nodes = new Map(
        [1, 2, 3, 4].map((id) => [id, { state: 'up', availableBytes }] as const),
      );
      const [next] = nextMerges({
        ...view,
        nodes,
        metadata: { ...view.metadata, autoSplitBoundaries },
      });
      return next?.do === 'merge' ? [next.shard, next.into] : null;
    };
    expect(nextMergeWith(ranges)).toEqual([4, 3]);
    expect(nextMergeWith(ranges.slice(0, 2))).toEqual([2, 1]);
    expect(nextMergeWith(ranges.slice(0, 2), MIB)).toBe(null);
  });
});
