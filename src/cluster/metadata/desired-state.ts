/** Presents the cluster metadata as the desired state that the RaftStore reconciles toward. */

import { must } from '../../common/assert.js';
import { minBy } from '../../common/ranking.js';
import type { DesiredMerge, DesiredState } from '../../raftstore/desired-state.js';
import type { RaftStore } from '../../raftstore/raft-store.js';
import { effectiveReplicationFactor, MAX_META_VOTERS } from '../../shard/bootstrap.js';
import { type GroupId, groupId, META_GROUP, nodeId, replicaId, shardId } from '../../shard/ids.js';
import { createCommitMergeRequest } from '../../shard/merge.js';
import { findMerge } from '../jobs/merges.js';
import {
  type ClusterMetadata,
  findShard,
  type MergeRecord,
  mayVote,
  type NodeRecord,
  type Placement,
} from './cluster-metadata.js';
import { sharesHost } from './failure-domains.js';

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
    return desired?.map(({ node, role }) => ({ node: nodeId(node), role })) ?? null;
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

function desiredMetaGroupPlacement(
  raftStore: RaftStore,
  { nodes, cordonedNodes }: ClusterMetadata,
) {
  const members = raftStore.replicas.get(META_GROUP)?.descriptor.members ?? [];
  const health: NodeHealth = {
    isVoter: (id) => members.some(({ node, role }) => node === id && role === 'voter'),
    isAlive: (node) => raftStore.heartbeats.isAlive(nodeId(node)),
    isDead: (node) => raftStore.heartbeats.isDead(nodeId(node)),
  };
  return metaGroupPlacement(nodes, health, cordonedNodes);
}

/** Whether a quorum of the metadata group may depend on the node, as far as the local replica knows. */
export function isMetaVoter(raftStore: RaftStore, id: number): boolean {
  const members = raftStore.replicas.get(META_GROUP)?.descriptor.members;
  // Without a local replica the members are unknown, so assume that it votes.
  if (members === undefined || members.length === 0) return true;
  return members.some(
    ({ node, role, outgoing }) => node === id && (role === 'voter' || outgoing === 'voter'),
  );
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

const MIN_FAULT_TOLERANT_VOTERS = 3;

export interface NodeHealth {
  /** Whether the node is currently a voter of the metadata group. */
  readonly isVoter: (node: number) => boolean;
  /** Whether the node sends heartbeats. */
  readonly isAlive: (node: number) => boolean;
  /** Whether the node has been down long enough to be replaced as a voter. */
  readonly isDead: (node: number) => boolean;
}

/**
 * Placement of the metadata group. Every node has a replica, so routing lookups are local. One,
 * three or five replicas vote, spread across zones and hosts. Current voters are preferred, so that a
 * joining or flapping node causes no churn.
 *
 * A node with a lost disk gets no replica until it rejoins, but still counts toward the number of
 * voters: two voters waiting for a third are safer than one.
 */
export function metaGroupPlacement(
  allNodes: readonly NodeRecord[],
  health: NodeHealth,
  cordoned: readonly number[] = [],
): Placement[] {
  const nodes = allNodes.filter(({ lifecycle }) => lifecycle !== 'lost');
  const staying = allNodes.filter(({ lifecycle }) => lifecycle !== 'draining');
  const preferredCount = effectiveReplicationFactor(
    staying.filter(mayVote).length,
    MAX_META_VOTERS,
  );
  // Keep a voter on a `votes=no` node if the metadata would otherwise depend on a single node.
  const possibleVoters = staying.filter((node) => mayVote(node) || health.isVoter(node.id)).length;
  const count = Math.max(
    preferredCount,
    effectiveReplicationFactor(possibleVoters, MIN_FAULT_TOLERANT_VOTERS),
  );
  const voters = new Set(chooseVoters(nodes, health, cordoned, count).map(({ id }) => id));
  return nodes.map(({ id }) => ({ node: id, role: voters.has(id) ? 'voter' : 'learner' }));
}

function chooseVoters(
  nodes: readonly NodeRecord[],
  health: NodeHealth,
  cordoned: readonly number[],
  count: number,
): readonly NodeRecord[] {
  const { isVoter, isAlive, isDead } = health;
  const serving = nodes.filter((node) => node.lifecycle === 'serving' && mayVote(node));
  const eligible = serving.filter(({ id }) =>
    isVoter(id) ? !isDead(id) || cordoned.includes(id) : isAlive(id),
  );
  const currentVoters = nodes.filter(({ id }) => isVoter(id));
  // With too few candidates, keeping the current voters is safer.
  if (eligible.length < count) return currentVoters;
  // When shrinking, prefer live nodes. Otherwise the smaller group might have no quorum.
  const isShrinking = eligible.filter(({ id }) => isVoter(id)).length > count;
  // A cordoned node keeps its vote unless the group shrinks, and is the last to gain one.
  const cordonRank = (id: number): number => {
    if (!cordoned.includes(id)) return 0;
    return isVoter(id) && !isShrinking ? -1 : 1;
  };
  const chosen: NodeRecord[] = [];
  while (chosen.length < count) {
    const remaining = eligible.filter((node) => !chosen.includes(node));
    const best = minBy(remaining, ({ id, labels }) => [
      isShrinking && !isAlive(id) ? 1 : 0,
      cordonRank(id),
      chosen.filter((voter) => (voter.labels.zone ?? '') === (labels.zone ?? '')).length,
      chosen.filter((voter) => sharesHost(voter.labels, labels)).length,
      isVoter(id) ? 0 : 1,
      id,
    ]);
    chosen.push(must(best, 'an eligible node'));
  }
  return chosen;
}
