/** Runs the planner against a model of CPU usage, which is measured again after every step. */
import { describe, expect, it } from 'vitest';
import type { BalanceStep } from '../../../src/api/balance.js';
import type { ClusterView, ShardStats } from '../../../src/cluster/balancer/cluster-view.js';
import { preferredLeaderNode } from '../../../src/cluster/balancer/leader-loads.js';
import { nextLeaderTransfers } from '../../../src/cluster/balancer/leaders.js';
import { nextSteps } from '../../../src/cluster/balancer/plan.js';
import { forecastSplits, simulateSteps } from '../../../src/cluster/balancer/simulate.js';
import type { ShardRecord } from '../../../src/cluster/metadata/cluster-metadata.js';
import { shardsOn } from '../../../src/cluster/metadata/shards.js';
import { createPrng } from '../../../src/common/prng.js';
import { BUCKETS } from '../../../src/shard/slot.js';
import { buildView, HEALTHY_NODE, leaderCounts, replicaCounts } from './support.js';

/** Requests per second that saturate a leader. */
const LEADER_CAPACITY = 20_000;
const MOSTLY_READS: Workload = { followerCost: 0.05 };
const HOT_BUCKET = 77;

interface Workload {
  /** Requests per second. By default, clients send as many as the busiest node allows. */
  readonly demand?: number;
  /** A follower's CPU time per request, relative to the leader's. */
  readonly followerCost?: number;
  readonly hotKeyShare?: number;
  readonly multiBucketShare?: number;
}

const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0);

function newCluster(nodes: number, shards = 1): ClusterView {
  const shard = {
    nodeIndexes: [0, 1, 2],
    bytes: 0,
    load: 0,
    loadSplit: null,
    preferredLeader: null,
  };
  const policy = { splitBytes: 2 ** 30, splitLoad: 100, mergeAfterMs: 1 };
  return buildView(Array(nodes).fill(HEALTHY_NODE), Array(shards).fill(shard), null, policy);
}

function grow(view: ClusterView, count: number): ClusterView {
  return { ...view, metadata: { ...view.metadata, nodes: newCluster(count).metadata.nodes } };
}

const shareOf = (first: number, last: number, { hotKeyShare = 0 }: Workload): number =>
  ((1 - hotKeyShare) * (last - first + 1)) / BUCKETS +
  (first <= HOT_BUCKET && HOT_BUCKET <= last ? hotKeyShare : 0);

function medianOf({ range: { first, last } }: ShardRecord, workload: Workload) {
  let best: ShardStats['loadSplit'] = null;
  for (let bucket = first + 1; bucket <= last; bucket++) {
    const upper = shareOf(bucket, last, workload) / shareOf(first, last, workload);
    const lighterFraction = Math.min(upper, 1 - upper);
    if (best === null || lighterFraction > best.lighterFraction) best = { bucket, lighterFraction };
  }
  return best;
}

/** Returns the request rate, and the view with the statistics that the nodes would report. */
function measure(view: ClusterView, workload: Workload, noise: () => number) {
  const { metadata } = view;
  const { followerCost = 0.35 } = workload;
  const share = ({ range }: ShardRecord) => shareOf(range.first, range.last, workload);
  const led = (node: number) =>
    sum(metadata.shards.filter((shard) => preferredLeaderNode(shard) === node).map(share));
  const cost = (node: number) =>
    (1 - followerCost) * led(node) + followerCost * sum(shardsOn(metadata, node).map(share));
  const ids = metadata.nodes.map(({ id }) => id);
  const rate = Math.min(workload.demand ?? Infinity, LEADER_CAPACITY / Math.max(...ids.map(cost)));
  const nodes = new Map(
    ids.map((id) => {
      const total = rate * led(id);
      const multiBucket = total * (workload.multiBucketShare ?? 0.1);
      const load = {
        requests: 0,
        followingRequests: total,
        cpuPercent: (100 * rate * cost(id) * noise()) / LEADER_CAPACITY,
        waitPercent: 0,
        cpuCores: 1,
        commands: { total, multiBucket, crossShard: metadata.shards.length > 1 ? multiBucket : 0 },
      };
      return [id, { state: 'up', availableBytes: null, load }] as const;
    }),
  );
  const shards = new Map(
    metadata.shards.map((shard) => {
      const node = preferredLeaderNode(shard)!;
      const cpuPercent = (nodes.get(node)!.load.cpuPercent * share(shard)) / led(node);
      const load = Math.round(rate * share(shard) * noise());
      return [
        shard.id,
        { bytes: 0, load, loadSplit: medianOf(shard, workload), leader: { node, cpuPercent } },
      ];
    }),
  );
  return { rate, view: { ...view, nodes, shards } };
}

/** Balances until ten measurements in a row, each with 3% of noise, call for no step. */
function settle(start: ClusterView, workload: Workload = {}) {
  const prng = createPrng(1);
  const noise = () => 0.97 + prng.below(61) / 1000;
  const steps: BalanceStep[] = [];
  let current = measure(start, workload, noise);
  for (let quietRounds = 0; quietRounds < 10;) {
    const next = nextSteps(current.view);
    quietRounds = next.length === 0 ? quietRounds + 1 : 0;
    steps.push(...next);
    expect(steps.length).toBeLessThan(20 * start.metadata.nodes.length);
    current = measure(simulateSteps(current.view, next), workload, noise);
  }
  return { ...current, steps, speedup: current.rate / LEADER_CAPACITY };
}

describe('under load that stays within shards', () => {
  it.each([3, 4, 5, 6, 8, 9, 18])('%i nodes get one shard per set of replicas', (nodes) => {
    const sets = Math.floor(nodes / 3);
    const { view, speedup } = settle(newCluster(nodes));
    expect(view.metadata.shards).toHaveLength(sets);
    expect(speedup).toBeGreaterThan(0.9 * sets);
  });

  it('six nodes gain from three more', () => {
    const { view, speedup } = settle(grow(settle(newCluster(6)).view, 9));
    expect(replicaCounts(view)).not.toContain(0);
    expect(speedup).toBeGreaterThan(2.5);
  });

  it('the leaders of one shard per node spread to all nodes', () => {
    expect(leaderCounts(settle(newCluster(9, 9)).view)).toEqual(Array(9).fill(1));
  });

  const three = () => settle(newCluster(3), MOSTLY_READS).view;

  it.each([3, 4, 5, 8])('%i nodes are all used for reads, with few shards', (nodes) => {
    // Three equal shards do not divide evenly among these numbers of nodes.
    for (const [start, efficiency] of [
      [newCluster(nodes), 0.8],
      [grow(three(), nodes), 0.7],
    ] as const) {
      const { view, speedup } = settle(start, MOSTLY_READS);
      expect(replicaCounts(view)).not.toContain(0);
      expect(speedup).toBeGreaterThan((efficiency * nodes) / 1.1);
      expect(view.metadata.shards.length).toBeLessThanOrEqual(2 * nodes);
    }
  });

  it('nine nodes lead one shard each for reads, after six moves', () => {
    for (const start of [newCluster(9), grow(three(), 9)]) {
      const { view, steps, speedup } = settle(start, MOSTLY_READS);
      expect(leaderCounts(view)).toEqual(Array(9).fill(1));
      expect(steps.filter((step) => step.do === 'move')).toHaveLength(6);
      expect(speedup).toBeGreaterThan((0.95 * 9) / 1.1);
    }
  });

  it('the parts of a split get their own leaders, even if the followers are busy', () => {
    const { view } = measure(newCluster(9), {}, () => 1);
    for (const follower of [2, 3]) view.nodes.get(follower)!.load.cpuPercent = 84;
    let forecast = forecastSplits(view, nextSteps(view));
    for (let i = 0; i < 3; i++) forecast = simulateSteps(forecast, nextLeaderTransfers(forecast));
    expect(leaderCounts(forecast).slice(0, 3)).toEqual([1, 1, 1]);
  });

  it('splitting stops once no node is saturated', () => {
    expect(settle(newCluster(9), { demand: 0.8 * LEADER_CAPACITY }).steps).toEqual([]);
    const { view } = settle(newCluster(9), { demand: 1.5 * LEADER_CAPACITY });
    expect(view.metadata.shards).toHaveLength(3);
  });

  it('a hot key does not cause endless splits', () => {
    expect(settle(newCluster(9), { hotKeyShare: 0.9 }).steps).toEqual([]);
    const { view, rate } = settle(newCluster(9), { hotKeyShare: 0.3 });
    expect(view.metadata.shards.length).toBeLessThanOrEqual(9);
    expect(rate).toBeGreaterThan(1.8 * LEADER_CAPACITY);
  });

  it('nothing changes when the load halves, and the shards merge when it ends', () => {
    const { view, rate } = settle(newCluster(9));
    expect(settle(view, { demand: rate / 2 }).steps).toEqual([]);
    expect(settle(view, { demand: 0 }).view.metadata.shards).toHaveLength(1);
  });
});

describe('under pipelines that span buckets', () => {
  const pipelines = { multiBucketShare: 0.9 };

  it('no shard splits and no leader spreads', () => {
    expect(settle(newCluster(9), pipelines).steps).toEqual([]);
    expect(settle(newCluster(3, 4), pipelines).steps).toEqual([]);
  });

  it('the shards of an earlier load merge, although their leaders are saturated', () => {
    expect(settle(settle(newCluster(9)).view, pipelines).view.metadata.shards).toHaveLength(1);
  });
});
