/** Implements `RouterDeps` from the cluster metadata, the known leaders and the local replicas. */

import type { ClusterMetadata, ShardReport } from '../../cluster/metadata/cluster-metadata.js';
import type { MetadataState } from '../../cluster/metadata/metadata-state.js';
import type { LocalShard, RouterDeps, ShardRoute } from '../../cluster/router/types.js';
import type { Clock } from '../../common/clock.js';
import type { GroupId, NodeId } from '../../common/ids.js';
import { epoch, nodeId, shardId } from '../../common/ids.js';
import { BUCKETS } from '../../common/shard/slot.js';
import type { RaftStore } from '../../raftstore/raft-store.js';
import type { Replica } from '../../raftstore/replica/replica.js';
import type { Forwards } from './forwards.js';
import { factsOf } from './shard-facts.js';

export interface RoutingParts {
  readonly node: NodeId;
  readonly clock: Clock;
  readonly host: RaftStore;
  readonly meta: MetadataState;
  readonly forwards: Forwards;
  readonly randomBytes: (count: number) => Buffer;
}

interface Table {
  readonly places: readonly (ShardRoute | null)[];
  readonly firstBuckets: readonly number[];
}

/** For each bucket, the highest range epoch wins. Ties go to the first shard. */
function tableOf(shards: readonly ShardReport[]): Table {
  const places: (ShardRoute | null)[] = new Array(BUCKETS).fill(null);
  for (const { id, range, rangeEpoch, members } of shards) {
    const voters = members.filter((member) => member.role === 'voter');
    const place: ShardRoute = {
      group: shardId(id),
      rangeEpoch: epoch(rangeEpoch),
      nodes: voters.map((member) => nodeId(member.node)),
    };
    for (let bucket = range.first; bucket <= range.last; bucket++) {
      if (rangeEpoch > (places[bucket]?.rangeEpoch ?? 0)) places[bucket] = place;
    }
  }
  const firstBuckets: number[] = [];
  for (const [bucket, place] of places.entries()) {
    if (place?.group !== places[bucket - 1]?.group) firstBuckets.push(bucket);
  }
  return { places, firstBuckets };
}

/** Adapts a replica to the router's interface. */
const localShard = (replica: Replica, { duties }: RaftStore): LocalShard => ({
  get isLeader() {
    return replica.isLeader && !replica.quarantined && !replica.stopped;
  },
  get readable() {
    // Nothing is applied while the disk is stalled.
    return (
      !duties.diskHangs && !replica.quarantined && !replica.stopped && replica.machine !== null
    );
  },
  write: (pending) => replica.write(pending),
  read: (pending) => replica.read(pending),
});

export function createRouting(parts: RoutingParts): RouterDeps {
  const { clock, host, meta, forwards } = parts;
  let table: Table = { places: [], firstBuckets: [] };
  const listeners: (() => void)[] = [];
  const tell = (): void => {
    for (const listener of listeners) listener();
  };
  // Locally applied splits and merges take effect before the metadata reflects them.
  let news: readonly ShardReport[] = [];
  const rebuild = ({ shards, merged }: ClusterMetadata): void => {
    const known = (id: number): number => shards.find((one) => one.id === id)?.rangeEpoch ?? 0;
    const isOver = (id: number): boolean => merged.some(({ shard }) => shard === id);
    news = news.filter(({ id, rangeEpoch }) => rangeEpoch > known(id) && !isOver(id));
    table = tableOf([...shards, ...news]);
    tell();
  };
  meta.watch(rebuild);
  host.splits.onSplit(({ parent, child }) => {
    news = [...news, factsOf(parent), factsOf(child)];
    rebuild(meta.metadata);
  });
  host.mergeApplier.onMerge(({ target }) => {
    news = [...news, factsOf(target)];
    rebuild(meta.metadata);
  });
  host.leaders.onChange(tell);
  const locals = new WeakMap<Replica, LocalShard>();
  const local = (group: GroupId): LocalShard | null => {
    const replica = host.replicas.get(group);
    if (replica === undefined) return null;
    let shard = locals.get(replica);
    if (shard === undefined) {
      shard = localShard(replica, host);
      locals.set(replica, shard);
    }
    return shard;
  };
  return {
    node: parts.node,
    monotonic: () => clock.monotonic(),
    clusterNow: () => host.clusterClock.now(),
    after: (ms, run) => void clock.after(ms, run),
    defer: (run) => clock.defer(run),
    // Request IDs contain a timestamp, so requests wait until the cluster time is known.
    route: (bucket) => (host.clusterClock.trusted ? (table.places[bucket] ?? null) : null),
    firstBuckets: () => table.firstBuckets,
    leader: (group) => host.leaders.get(group),
    alive: (node) => host.heartbeats.isAlive(node),
    isIsolated: () => !host.heartbeats.majorityAlive,
    local,
    forward: forwards.forward,
    onChange: (listener) => void listeners.push(listener),
    newSession: () => parts.randomBytes(16).toString('latin1'),
  };
}
