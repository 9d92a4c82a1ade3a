/** Plans read replicas: each shard gets one learner in every zone that has non-voting nodes. */
import { mayVote, type ShardRecord } from '../metadata/cluster-metadata.js';
import { isReadReplica } from '../metadata/shard-placement.js';
import { type ClusterView, shardStats } from './cluster-view.js';
import type { PlannerIndex } from './planner-index.js';

export interface NewReadReplica {
  readonly shard: number;
  readonly to: number;
}

export function nextReadReplica(view: ClusterView, index: PlannerIndex): NewReadReplica | null {
  const { metadata } = view;
  const nodes = metadata.nodes.filter((node) => !mayVote(node)).map(({ id }) => id);
  if (nodes.length === 0) return null;
  const readReplicaNodes = (shard: ShardRecord): readonly number[] =>
    shard.members.filter((member) => isReadReplica(metadata, member)).map(({ node }) => node);
  const hostingNodes = metadata.shards.flatMap(readReplicaNodes);
  const replicaCount = (node: number): number => hostingNodes.filter((id) => id === node).length;
  for (const shard of metadata.shards) {
    if (index.isBusy(shard)) continue;
    const zones = new Set(readReplicaNodes(shard).map((node) => index.zone(node)));
    const candidates = nodes.filter(
      (node) =>
        !zones.has(index.zone(node)) &&
        !shard.members.some((member) => member.node === node) &&
        index.hasCapacity(node, shardStats(view, shard.id).bytes),
    );
    const [to] = candidates.sort((a, b) => replicaCount(a) - replicaCount(b) || a - b);
    if (to !== undefined) return { shard: shard.id, to };
  }
  return null;
}
