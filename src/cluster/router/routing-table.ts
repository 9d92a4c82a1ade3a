/** The router's access to the routing table, the known leaders, the local replicas and other nodes. */

import type { CommitMetrics } from '../../common/metrics.js';
import { shortBudget } from '../../kv/handler/budget.js';
import type { Replica } from '../../raftstore/replica/replica.js';
import type { BucketRange } from '../../shard/descriptor.js';
import { type Epoch, epoch, type GroupId, type NodeId, nodeId, shardId } from '../../shard/ids.js';
import { BUCKETS } from '../../shard/slot.js';
import type { ClusterContext } from '../context.js';
import type { ClusterMetadata, ShardReport } from '../metadata/cluster-metadata.js';
import { toShardReport } from '../metadata/shards.js';
import { forwardToLeaders } from '../peers/forwarding.js';
import { RebalanceGrace } from './rebalance-grace.js';

export interface ShardRoute {
  readonly group: GroupId;
  readonly range: BucketRange;
  readonly rangeEpoch: Epoch;
  /** Nodes that host a voter. */
  readonly nodes: readonly NodeId[];
}

/** A replica on this node. */
export type LocalShard = Pick<
  Replica,
  'isLeader' | 'quarantined' | 'stopped' | 'write' | 'read' | 'lockNow' | 'readNow' | 'findPage'
>;

export type Routing = Readonly<ReturnType<typeof createRouting>>;

interface RoutingTable {
  readonly routes: readonly (ShardRoute | null)[];
  readonly firstBuckets: readonly number[];
}

/** For each bucket, the highest range epoch wins. Ties go to the first shard. */
function buildTable(shards: readonly ShardReport[]): RoutingTable {
  const routes: (ShardRoute | null)[] = new Array(BUCKETS).fill(null);
  for (const { id, range, rangeEpoch, members } of shards) {
    const voters = members.filter((member) => member.role === 'voter');
    const route: ShardRoute = {
      group: shardId(id),
      range,
      rangeEpoch: epoch(rangeEpoch),
      nodes: voters.map((member) => nodeId(member.node)),
    };
    for (let bucket = range.first; bucket <= range.last; bucket++) {
      if (rangeEpoch > (routes[bucket]?.rangeEpoch ?? 0)) routes[bucket] = route;
    }
  }
  const isFirst = (bucket: number) => routes[bucket]?.group !== routes[bucket - 1]?.group;
  return { routes, firstBuckets: [...routes.keys()].filter(isFirst) };
}

export function createRouting(
  { node, clock, options, raftStore, meta, peers }: ClusterContext,
  metrics: CommitMetrics,
  randomBytes: (count: number) => Buffer,
) {
  let table: RoutingTable = { routes: [], firstBuckets: [] };
  const grace = new RebalanceGrace(clock, options, (bucket) => table.routes[bucket]?.group);
  const listeners: (() => void)[] = [];
  const notify = (): void => {
    for (const listener of listeners) listener();
  };
  // Locally applied splits and merges take effect before the metadata reflects them.
  let localChanges: readonly ShardReport[] = [];
  const rebuild = ({ shards, merged }: ClusterMetadata): void => {
    const knownEpoch = (id: number): number =>
      shards.find((shard) => shard.id === id)?.rangeEpoch ?? 0;
    const isMerged = (id: number): boolean => merged.some(({ shard }) => shard === id);
    localChanges = localChanges.filter(
      ({ id, rangeEpoch }) => rangeEpoch > knownEpoch(id) && !isMerged(id),
    );
    const previous = table.routes;
    table = buildTable([...shards, ...localChanges]);
    for (const bucket of table.firstBuckets) {
      const route = table.routes[bucket];
      if (route && route.rangeEpoch !== previous[bucket]?.rangeEpoch)
        grace.onReassigned(route.group);
    }
    grace.setMoving(shards.filter(({ desired }) => desired !== null).map(({ id }) => id));
    notify();
  };
  meta.watch(rebuild);
  raftStore.splits.onSplit(({ parent, child }) => {
    localChanges = [...localChanges, toShardReport(parent), toShardReport(child)];
    rebuild(meta.metadata);
  });
  raftStore.mergeApplier.onMerge(({ target }) => {
    localChanges = [...localChanges, toShardReport(target)];
    rebuild(meta.metadata);
  });
  raftStore.leaders.onChange((group) => {
    if (raftStore.leaders.get(group) !== null) grace.onReassigned(group);
    notify();
  });
  return {
    node,
    metrics,
    clock,
    grace,
    pageBytes: options.pageBytes,
    /** The execution budget of a handler that runs on the event loop. */
    budget: shortBudget(options.shortCommandSteps),
    /** How long a request may wait for long commands, in addition to its timeout. */
    maxBusyMs: () => options.longCommandTimeoutMs,
    /** Whether the settings let reads rely on leases, and thus on clocks. */
    usesLeases: (): boolean => options.leaderLeases === 'on',
    clusterNow: () => raftStore.clusterClock.now(),
    /** See `ClusterClock.missingClocks`. */
    missingClocks: () => raftStore.clusterClock.missingClocks,
    wallOffsetMs: () => raftStore.clusterClock.wallOffsetMs,
    /** The current `notify-keyspace-events` mask. */
    keyspaceEvents: raftStore.keyspaceEvents,
    clusterVersion: () => meta.clusterVersion,
    /** Null until there is a routing table and the cluster time, which request IDs contain, is known. */
    route: (bucket: number) =>
      raftStore.clusterClock.trusted ? (table.routes[bucket] ?? null) : null,
    /** Every shard's first bucket, in order. */
    firstBuckets: () => table.firstBuckets,
    leader: (group: GroupId) => raftStore.leaders.get(group),
    alive: (peer: NodeId) => raftStore.heartbeats.isAlive(peer),
    /** Whether a node, which may be this one, is much slower than its peers. */
    isSlow: (id: NodeId) => raftStore.heartbeats.isSlow(id),
    /** Whether this node cannot reach a quorum. Other nodes may still be able to serve requests. */
    isIsolated: () => !raftStore.heartbeats.quorumAlive,
    /** For how long `isIsolated` has been true, in milliseconds. */
    isolatedMs: () => raftStore.heartbeats.isolatedMs,
    local: (group: GroupId): LocalShard | null => raftStore.replicas.get(group) ?? null,
    /** Whether a local replica can serve reads. Nothing is applied while the disk is stalled. */
    isReadable: (group: GroupId) =>
      !raftStore.health.diskStalled && raftStore.replicas.get(group)?.unavailable === false,
    forward: forwardToLeaders(clock, raftStore.leaders, peers.forward),
    /** Subscribes to changes of leaders, routes and node liveness. */
    onChange: (listener: () => void): void => void listeners.push(listener),
    /** 16 random bytes as a latin1 string. */
    newSession: () => randomBytes(16).toString('latin1'),
  };
}
