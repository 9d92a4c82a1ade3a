/** Generators of random cluster views, and balance metrics that are independent of the planner. */
import * as fc from 'fast-check';
import type {
  ClusterView,
  NodeView,
  ShardStats,
} from '../../../src/cluster/balancer/cluster-view.js';
import { preferredLeaderNode } from '../../../src/cluster/balancer/leader-loads.js';
import type {
  ClusterMetadata,
  NodeRecord,
  ShardRecord,
} from '../../../src/cluster/metadata/cluster-metadata.js';
import type { NodeLoadReport } from '../../../src/cluster/status/reports.js';
import { defaultOptions } from '../../../src/config/options.js';
import { newMetadata } from '../metadata/support.js';

const MIB = 1024 * 1024;

export interface NodeSpec {
  readonly zone: 'a' | 'b' | 'c' | null;
  readonly lifecycle: NodeRecord['lifecycle'];
  readonly state: NodeView['state'];
  readonly availableBytes: number | null;
  readonly votes: boolean;
  readonly load?: Partial<NodeLoadReport>;
}

export const HEALTHY_NODE: NodeSpec = {
  zone: null,
  lifecycle: 'serving',
  state: 'up',
  availableBytes: null,
  votes: true,
};

export interface ShardSpec extends Omit<ShardStats, 'leader'> {
  /** Defaults to unknown. */
  readonly leader?: ShardStats['leader'] | undefined;
  /** Zero-based node indexes, modulo the node count. */
  readonly nodeIndexes: readonly number[];
  readonly preferredLeader: ShardRecord['preferredLeader'];
}

export const anyNode: fc.Arbitrary<NodeSpec> = fc.record({
  zone: fc.constantFrom('a', 'b', 'c', null),
  lifecycle: fc.constantFrom('serving', 'serving', 'serving', 'draining'),
  state: fc.constantFrom('up', 'up', 'up', 'up', 'up', 'lost', 'unreachable'),
  availableBytes: fc.constantFrom(null, null, 0, 500 * MIB, 1e12),
  votes: fc.constantFrom(true, true, true, true, false),
  load: fc.record({
    requests: fc.constantFrom(0, 0, 100, 150, 220, 5_000),
    cpuPercent: fc.constantFrom(0, 30, 55, 70, 90, 100),
    waitPercent: fc.constantFrom(0, 0, 40),
  }),
});

export const anyShard: fc.Arbitrary<ShardSpec> = fc.record({
  nodeIndexes: fc.uniqueArray(fc.nat(8), { minLength: 1, maxLength: 3 }),
  bytes: fc.constantFrom(0, 1000, 10 * MIB, 200 * MIB, 900 * MIB),
  load: fc.constantFrom(0, 10, 900, 20_000),
  loadSplit: fc.option(
    fc.record({ bucket: fc.nat(255), lighterFraction: fc.constantFrom(0.1, 0.3, 0.5) }),
  ),
  leader: fc.option(
    fc.record({ node: fc.integer({ min: 1, max: 9 }), cpuPercent: fc.constantFrom(0, 5, 25, 90) }),
  ),
  preferredLeader: fc.option(
    fc.record({
      node: fc.integer({ min: 1, max: 9 }),
      by: fc.constantFrom('operator', 'balancer'),
    }),
  ),
});

const IDLE: NodeLoadReport = {
  commands: { total: 0, crossShard: 0, multiBucket: 0 },
  requests: 0,
  followingRequests: 0,
  cpuPercent: 0,
  waitPercent: 0,
  cpuCores: 1,
};

/** Builds a view of these nodes and shards, both numbered from 1. */
export function buildView(
  nodes: readonly NodeSpec[],
  shards: readonly ShardSpec[],
  leaderZone: string | null = null,
  policy: Partial<ClusterView['policy']> = {},
): ClusterView {
  const initial = newMetadata(nodes.length, shards.length);
  const metadata: ClusterMetadata = {
    ...initial,
    nodes: initial.nodes.map((node, i) => {
      const { zone, lifecycle, votes } = nodes[i] as NodeSpec;
      const labels = { ...(zone === null ? {} : { zone }), ...(votes ? {} : { votes: 'no' }) };
      return { ...node, lifecycle, labels };
    }),
    shards: initial.shards.map((shard, i): ShardRecord => {
      const { nodeIndexes, preferredLeader } = shards[i] as ShardSpec;
      const members = [...new Set(nodeIndexes.map((index) => (index % nodes.length) + 1))].map(
        (node, at) => ({ node, replica: at + 1, role: 'voter' as const }),
      );
      return { ...shard, members, preferredLeader };
    }),
  };
  return {
    metadata,
    nodes: new Map(
      nodes.map(({ state, availableBytes, load }, i) => [
        i + 1,
        { state, availableBytes, logFillPerSecond: 0, load: { ...IDLE, ...load } },
      ]),
    ),
    shards: new Map(
      shards.map(({ bytes, load, loadSplit, leader = null }, i) => [
        i + 1,
        { bytes, load, loadSplit, leader },
      ]),
    ),
    policy: defaultOptions({ leaderZone, splitBytes: 0, splitLoad: 0, mergeAfterMs: 0, ...policy }),
    mergeableBoundaries: null,
  };
}

const tally = (nodes: readonly (number | null)[], all: readonly NodeRecord[]): readonly number[] =>
  all.map(({ id }) => nodes.filter((node) => node === id).length);

/** Number of leaders on each node. */
export const leaderCounts = ({ metadata }: ClusterView): readonly number[] =>
  tally(metadata.shards.map(preferredLeaderNode), metadata.nodes);

export const replicaCounts = ({ metadata }: ClusterView): readonly number[] =>
  tally(
    metadata.shards.flatMap((shard) => shard.members.map(({ node }) => node)),
    metadata.nodes,
  );

export const gap = (counts: readonly number[]): number => Math.max(...counts) - Math.min(...counts);

export const votersOnLostNodes = ({ metadata, nodes }: ClusterView): number =>
  metadata.shards
    .flatMap(({ members }) => members)
    .filter(({ node }) => nodes.get(node)?.state === 'lost').length;

export const votersOnNonVotingNodes = ({ metadata }: ClusterView): number => {
  const nonVoting = new Set(
    metadata.nodes.filter(({ labels }) => labels.votes === 'no').map(({ id }) => id),
  );
  const members = metadata.shards.flatMap((shard) => shard.members);
  return members.filter(({ node, role }) => role === 'voter' && nonVoting.has(node)).length;
};

/** Number of voters that share a zone with an earlier voter of the same shard. */
export const sharedZones = ({ metadata }: ClusterView): number =>
  metadata.shards.reduce((sum, { members }) => {
    const zones = members
      .filter(({ role }) => role === 'voter')
      .map(({ node }) => metadata.nodes.find(({ id }) => id === node)?.labels.zone)
      .filter((zone) => zone !== undefined);
    return sum + zones.filter((zone, i) => zones.indexOf(zone) !== i).length;
  }, 0);
