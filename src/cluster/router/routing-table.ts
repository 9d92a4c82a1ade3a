/** Implements `Routing` from the cluster metadata, the known leaders and the local replicas. */

import type { CommitMetrics } from '../../common/metrics.js';
import { shortBudget } from '../../kv/handler/budget.js';
import type { RaftStore } from '../../raftstore/raft-store.js';
import type { Replica } from '../../raftstore/replica/replica.js';
import { epoch, type GroupId, nodeId, shardId } from '../../shard/ids.js';
import { BUCKETS } from '../../shard/slot.js';
import type { ClusterContext } from '../context.js';
import type { ClusterMetadata, ShardReport } from '../metadata/cluster-metadata.js';
import { toShardReport } from '../metadata/shards.js';
import { forwardToLeaders } from './forwarder.js';
import type { LocalShard, Routing, ShardRoute } from './types.js';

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

/** Adapts a replica to the router's interface. */
const localShard = (replica: Replica, { health }: RaftStore): LocalShard => ({
  get isLeader() {
    return replica.isLeader && !replica.quarantined && !replica.stopped;
  },
  get readable() {
    // Nothing is applied while the disk is stalled.
    return (
      !health.diskStalled &&
      !replica.quarantined &&
      !replica.stopped &&
      replica.stateMachine !== null
    );
  },
  write: (pending) => replica.write(pending),
  read: (pending) => replica.read(pending),
  lockNow: (lock) => replica.lockNow(lock),
  readNow: (read) => replica.readNow(read),
  findPage(tree, page, token) {
    try {
      return this.readable ? replica.findPage(tree, page, token) : null;
    } catch {
      // The failed read has quarantined the replica, and the shard's leader still has the page.
      return null;
    }
  },
});

export function createRouting(
  { node, clock, options, raftStore, meta, peers }: ClusterContext,
  metrics: CommitMetrics,
  randomBytes: (count: number) => Buffer,
): Routing {
  let table: RoutingTable = { routes: [], firstBuckets: [] };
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
    table = buildTable([...shards, ...localChanges]);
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
  raftStore.leaders.onChange(notify);
  const locals = new WeakMap<Replica, LocalShard>();
  const local = (group: GroupId): LocalShard | null => {
    const replica = raftStore.replicas.get(group);
    if (replica === undefined) return null;
    let shard = locals.get(replica);
    if (shard === undefined) {
      shard = localShard(replica, raftStore);
      locals.set(replica, shard);
    }
    return shard;
  };
  return {
    node,
    metrics,
    clock,
    pageBytes: options.pageBytes,
    budget: shortBudget(options.shortCommandSteps),
    maxBusyMs: () => options.longCommandTimeoutMs,
    clusterNow: () => raftStore.clusterClock.now(),
    wallOffsetMs: () => raftStore.clusterClock.wallOffsetMs,
    keyspaceEvents: raftStore.keyspaceEvents,
    // Request IDs contain a timestamp, so requests wait until the cluster time is known.
    route: (bucket) => (raftStore.clusterClock.trusted ? (table.routes[bucket] ?? null) : null),
    firstBuckets: () => table.firstBuckets,
    leader: (group) => raftStore.leaders.get(group),
    alive: (peer) => raftStore.heartbeats.isAlive(peer),
    isIsolated: () => !raftStore.heartbeats.majorityAlive,
    isolatedMs: () => raftStore.heartbeats.isolatedMs,
    local,
    forward: forwardToLeaders(clock, raftStore.leaders, peers),
    onChange: (listener) => void listeners.push(listener),
    newSession: () => randomBytes(16).toString('latin1'),
  };
}
