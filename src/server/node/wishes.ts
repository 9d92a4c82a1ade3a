/** Presents the cluster metadata as the desired state that the RaftStore reconciles toward. */

import { findMerge } from '../../cluster/jobs/merges.js';
import {
  type ClusterMetadata,
  findShard,
  type MergeRecord,
} from '../../cluster/metadata/cluster-metadata.js';
import { metaGroupPlacement } from '../../cluster/metadata/meta-group-placement.js';
import { type GroupId, groupId, META_GROUP, nodeId, replicaId, shardId } from '../../common/ids.js';
import { createCommitMergeRequest } from '../../common/shard/merge.js';
import type { DesiredMerge, DesiredState } from '../../raftstore/desired-state.js';
import type { Placement } from '../../raftstore/membership-planner.js';
import type { RaftStore } from '../../raftstore/raft-store.js';

export const wishesOf = (host: RaftStore, metadata: ClusterMetadata): DesiredState => ({
  leader(group) {
    const wish = findShard(metadata, group)?.preferredLeader ?? null;
    return wish === null ? null : nodeId(wish.node);
  },
  members(group) {
    const wanted =
      group === META_GROUP ? ofMeta(host, metadata) : findShard(metadata, group)?.desired;
    return wanted?.map(({ node, role }): Placement => ({ node: nodeId(node), role })) ?? null;
  },
  split(group) {
    const cut = findShard(metadata, group)?.pendingSplit ?? null;
    return cut === null ? null : { ...cut, child: shardId(cut.child) };
  },
  merge(group) {
    const merge = findMerge(metadata, group);
    return merge === undefined ? null : mergeWishOf(metadata, merge, group);
  },
  merged(group) {
    const merged = metadata.merged.find(({ shard }) => shard === group);
    if (merged === undefined) return null;
    const { into, attempt, replicas } = merged;
    return { into: groupId(into), attempt, replicas: replicas.map(replicaId) };
  },
  nodes(group) {
    if (group === META_GROUP) return metadata.nodes.map(({ id }) => nodeId(id));
    return findShard(metadata, group)?.members.map(({ node }) => nodeId(node)) ?? [];
  },
});

function ofMeta(host: RaftStore, { nodes }: ClusterMetadata) {
  const members = host.replicas.get(META_GROUP)?.descriptor.members ?? [];
  const voters = new Set<number>();
  for (const { node, role } of members) if (role === 'voter') voters.add(node);
  return metaGroupPlacement(nodes, {
    votes: (node) => voters.has(node),
    alive: (node) => host.heartbeats.isAlive(nodeId(node)),
    lost: (node) => host.heartbeats.isDead(nodeId(node)),
  });
}

/** The next step of a merge attempt for one of its two shards. */
function mergeWishOf(metadata: ClusterMetadata, merge: MergeRecord, group: GroupId): DesiredMerge {
  const { attempt, tries: abortedAttempts, target, source, phase, frozen } = merge;
  const isTarget = group === target;
  const wish = { attempt, partner: shardId(isTarget ? source : target) };
  if (phase === 'abort') return { ...wish, phase: 'release' };
  if (phase === 'commit') {
    return isTarget && frozen !== null
      ? { ...wish, phase: 'take-over', request: createCommitMergeRequest(frozen) }
      : { ...wish, phase: 'wait' };
  }
  if (isTarget) return { ...wish, phase: 'hold', abortedAttempts };
  const { mergeState } = findShard(metadata, target) ?? { mergeState: null };
  const held = mergeState?.kind === 'held' && mergeState.attempt === attempt;
  return { ...wish, phase: held ? 'freeze' : 'wait' };
}
