/**
 * Creates this node's share of a new cluster: each group gets a start position (compaction point) in the WAL,
 * then a descriptor in the store. Every step can be repeated after a crash, because nothing is
 * voted on or acknowledged before the identity says `bootstrapped`.
 */

import { createHash } from 'node:crypto';
import { INITIAL_CLUSTER_VERSION } from '../../api/cluster-versions.js';
import { NO_ADDRESSES } from '../../api/status.js';
import { must } from '../../common/assert.js';
import {
  FIRST_EPOCH,
  type GroupPlan,
  INITIAL_LOG_INDEX,
  INITIAL_LOG_TERM,
} from '../../shard/bootstrap.js';
import { type Descriptor, emptyDescriptor, NOT_MERGING } from '../../shard/descriptor.js';
import {
  logIndex,
  META_GROUP,
  type NodeId,
  type ReplicaId,
  replicaId,
  storagePrefix,
  term,
} from '../../shard/ids.js';
import type { NodeState } from '../../storage/store/node-state.js';
import type { Log, LogRecord } from '../../storage/wal/log.js';
import { type ClusterMetadata, METADATA_VERSION } from '../metadata/cluster-metadata.js';
import type { MetadataState } from '../metadata/metadata-state.js';

export const DESCRIPTOR_FORMAT = 1;
const START = { index: logIndex(INITIAL_LOG_INDEX), term: term(INITIAL_LOG_TERM) };

/**
 * The metadata of a new cluster. Every bootstrap node computes the same value.
 *
 * @param isAutoSharded - The operator chose no shard count, so the balancer may merge the shards.
 */
export function initialMetadata(
  clusterName: string,
  peers: ReadonlyMap<NodeId, string>,
  plans: readonly GroupPlan[],
  replicationFactor: number,
  isAutoSharded = false,
): ClusterMetadata {
  const nodes = [...peers.keys()].sort((a, b) => a - b);
  const shards = plans.filter((plan) => plan.group !== META_GROUP);
  return {
    formatVersion: METADATA_VERSION,
    clusterName,
    clusterVersion: INITIAL_CLUSTER_VERSION,
    nodes: nodes.map((id) => ({
      id,
      diskId: null,
      addresses: { ...NO_ADDRESSES, peer: peers.get(id) ?? null },
      labels: {},
      release: null,
      versions: { min: INITIAL_CLUSTER_VERSION, max: INITIAL_CLUSTER_VERSION },
      lifecycle: 'serving',
    })),
    shards: shards.map((plan) => ({
      id: plan.group,
      range: plan.range,
      rangeEpoch: FIRST_EPOCH,
      membersEpoch: FIRST_EPOCH,
      members: plan.members.map(({ replica, node, role }) => ({
        replica,
        node,
        role: must(role, 'initial role'),
      })),
      nextReplica: plan.members.length + 1,
      mergeState: NOT_MERGING,
      preferredLeader: null,
      desired: null,
      pendingSplit: null,
    })),
    nextShard: shards.length + 1,
    nextNode: Math.max(...nodes) + 1,
    removedNodes: [],
    unreachableNodes: [],
    replicationFactor,
    jobs: [],
    nextJob: 1,
    balancing: true,
    autoSplitBoundaries: isAutoSharded ? shards.slice(1).map(({ range }) => range.first) : [],
    merges: [],
    nextAttempt: 1,
    merged: [],
  };
}

/** Describes an empty replica, for which it allocates a storage prefix. */
export function initialDescriptor(
  plan: GroupPlan,
  replica: ReplicaId,
  state: NodeState,
): Descriptor {
  return {
    ...emptyDescriptor(plan.group, replica),
    formatVersion: DESCRIPTOR_FORMAT,
    nextReplica: replicaId(plan.members.length + 1),
    range: plan.range,
    spans: [{ range: plan.range, storagePrefix: storagePrefix(state.allocatePrefix()) }],
    rangeEpoch: FIRST_EPOCH,
    membersEpoch: FIRST_EPOCH,
    members: plan.members,
    applied: { ...START },
    state: 'live',
  };
}

/** Durably creates this node's replicas. */
export async function createInitialGroups(
  node: NodeId,
  plans: readonly GroupPlan[],
  meta: MetadataState,
  log: Log,
  state: NodeState,
): Promise<void> {
  const local = plans.flatMap((plan) => {
    const self = plan.members.find((member) => member.node === node);
    return self === undefined ? [] : { plan, group: plan.group, replica: self.replica };
  });
  const records = local
    .filter(({ group }) => !log.restored.groups.has(group))
    .flatMap(({ group, replica }): LogRecord[] => [
      { kind: 'floor', group, replica, ...START },
      {
        kind: 'hard-state',
        group,
        replica,
        state: { term: START.term, vote: null, commit: START.index },
      },
    ]);
  if (records.length > 0) await new Promise<void>((resolve) => log.write(records, true, resolve));
  for (const { plan, group, replica } of local) {
    if (state.descriptors.has(group)) continue;
    const shardState = state.create(initialDescriptor(plan, replica, state));
    if (group === META_GROUP) meta.writeInitial(shardState);
  }
  await state.flush();
}

/**
 * Derives the cluster ID for `--bootstrap` without `--cluster-id`, so that all bootstrap nodes
 * agree on it without communicating. It is a version 8 UUID (RFC 9562) hashed from the name and
 * node list.
 */
export function bootstrapClusterId(
  clusterName: string,
  bootstrap: ReadonlyMap<NodeId, string>,
): string {
  const list = [...bootstrap].sort(([a], [b]) => a - b);
  const digest = createHash('sha256')
    .update(JSON.stringify([clusterName, list]))
    .digest();
  digest[6] = ((digest[6] ?? 0) & 0x0f) | 0x80;
  digest[8] = ((digest[8] ?? 0) & 0x3f) | 0x80;
  const hex = digest.toString('hex', 0, 16);
  return hex.replace(/^(.{8})(.{4})(.{4})(.{4})(.{12})$/, '$1-$2-$3-$4-$5');
}
