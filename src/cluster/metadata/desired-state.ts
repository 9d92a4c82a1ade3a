/** Presents the cluster metadata as the desired state that the RaftStore reconciles toward. */

import { type GroupId, groupId, META_GROUP, nodeId, replicaId, shardId } from '../../common/ids.js';
import { createCommitMergeRequest } from '../../common/shard/merge.js';
import type { DesiredMerge, DesiredState } from '../../raftstore/desired-state.js';
import type { Placement } from '../../raftstore/membership-planner.js';
import type { RaftStore } from '../../raftstore/raft-store.js';
import { findMerge } from '../jobs/merges.js';
import { type ClusterMetadata, findShard, type MergeRecord } from './cluster-metadata.js';
import { metaGroupPlacement } from './meta-group-placement.js';

export const desiredState = (raftStore: RaftStore, metadata: ClusterMetadata): DesiredState => ({
  leader(group) {
    const preference = findShard(metadata, group)?.preferredLeader ?? null;
    return preference === null ? null : nodeId(preference.node);
  },
  members(group) {
    const desired =
      group === META_GROUP
        ? desiredMetaGroupPlacement(raftStore, metadata)
        : findShard(metadata, group)?.desired;
    return desired?.map(({ node, role }): Placement => ({ node: nodeId(node), role })) ?? null;
  },
  split(group) {
    const split = findShard(metadata, group)?.pendingSplit ?? null;
    return split === null ? null : { ...split, child: shardId(split.child) };
  },
  merge(group) {
    const merge = findMerge(metadata, group);
    return merge === undefined ? null : desiredMergeStep(metadata, merge, group);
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

function desiredMetaGroupPlacement(raftStore: RaftStore, { nodes }: ClusterMetadata) {
  const members = raftStore.replicas.get(META_GROUP)?.descriptor.members ?? [];
  const voters = new Set<number>();
  for (const { node, role } of members) if (role === 'voter') voters.add(node);
  return metaGroupPlacement(nodes, {
    isVoter: (node) => voters.has(node),
    isAlive: (node) => raftStore.heartbeats.isAlive(nodeId(node)),
    isDead: (node) => raftStore.heartbeats.isDead(nodeId(node)),
  });
}

/** The next step of a merge attempt for one of its two shards. */
function desiredMergeStep(
  metadata: ClusterMetadata,
  merge: MergeRecord,
  group: GroupId,
): DesiredMerge {
  const { attempt, tries: abortedAttempts, target, source, phase, frozen } = merge;
  const isTarget = group === target;
  const common = { attempt, partner: shardId(isTarget ? source : target) };
  if (phase === 'abort') return { ...common, phase: 'release' };
  if (phase === 'commit') {
    return isTarget && frozen !== null
      ? { ...common, phase: 'commit', request: createCommitMergeRequest(frozen) }
      : { ...common, phase: 'wait' };
  }
  if (isTarget) return { ...common, phase: 'hold', abortedAttempts };
  const { mergeState } = findShard(metadata, target) ?? { mergeState: null };
  const isTargetHeld = mergeState?.kind === 'held' && mergeState.attempt === attempt;
  return { ...common, phase: isTargetHeld ? 'freeze' : 'wait' };
}
