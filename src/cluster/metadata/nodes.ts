/** Metadata commands that add, register and remove nodes. */
import { PEER_AUTH_CLUSTER_VERSION } from '../../api/cluster-versions.js';
import {
  type ClusterMetadata,
  conflict,
  findNode,
  isBeingReplaced,
  isCordoned,
  type MetaResult,
  type NodeInfo,
  type NodeRecord,
  notFound,
  type Rejection,
  reject,
  upsertById,
} from './cluster-metadata.js';
import { awaitsPeerCredentials } from './peer-credentials.js';
import { ownsAllBuckets, shardsOnOrMovingTo } from './shards.js';

const MAX_NODE_ID = 65_535;

/** Rejects a node whose build does not support the cluster version. */
export function checkVersion(
  { clusterVersion }: Pick<ClusterMetadata, 'clusterVersion'>,
  maxVersion: number,
  name: string,
) {
  if (maxVersion >= clusterVersion) return null;
  return conflict(
    `${name} supports cluster versions up to ${maxVersion}, but the cluster is at ${clusterVersion}; upgrade rkv on that node`,
  );
}

const lowest = (versions: readonly number[]): number =>
  versions.length === 0 ? 0 : Math.min(...versions);

/** The highest version that all nodes support. The cluster is at this version or soon will be. */
export const commonVersion = ({ nodes, clusterVersion }: ClusterMetadata): number =>
  Math.max(clusterVersion, lowest(nodes.map(({ versions }) => versions.max)));

/**
 * The version to raise the cluster to, or null. Every data directory must record the version first.
 * Otherwise a stopped or lagging node could be restarted with a build that cannot read the new
 * entries.
 */
export function nextVersion(metadata: ClusterMetadata): number | null {
  const recorded = lowest(metadata.nodes.map(({ versions }) => versions.min));
  const allowed = awaitsPeerCredentials(metadata) ? PEER_AUTH_CLUSTER_VERSION - 1 : Infinity;
  const ready = Math.min(recorded, allowed);
  return ready > metadata.clusterVersion ? ready : null;
}

export function registerNode(metadata: ClusterMetadata, info: NodeInfo): MetaResult {
  const known = findNode(metadata, info.id);
  if (known === undefined)
    return reject('NOT_FOUND', `node ${info.id} is not a member of this cluster`);
  if (known.lifecycle === 'lost') return replacedDisk(info.id);
  if (known.diskId !== null && known.diskId !== info.diskId)
    return differentDisk(info.id, 'start it with its original data directory');
  const rejection = checkVersion(metadata, info.versions.max, `node ${info.id}`);
  if (rejection !== null) return rejection;
  if (isRegistered(known, info)) return metadata;
  const node: NodeRecord = { ...info, lifecycle: known.lifecycle };
  return { ...metadata, nodes: upsertById(metadata.nodes, node) };
}

/** Whether the record matches what the node reports. */
export function isRegistered(known: NodeRecord | undefined, info: NodeInfo): boolean {
  if (known === undefined) return false;
  const { lifecycle: _, ...recorded } = known;
  return JSON.stringify(recorded) === JSON.stringify(info);
}

/** The next sequential ID or, past the maximum, the lowest never used. Null if none is left. */
export function nextFreeNodeId({ nodes, removedNodes, nextNode }: ClusterMetadata): number | null {
  if (nextNode <= MAX_NODE_ID) return nextNode;
  const used = new Set([...nodes.map(({ id }) => id), ...removedNodes]);
  for (let id = 1; id <= MAX_NODE_ID; id++) if (!used.has(id)) return id;
  return null;
}

export const findByDisk = ({ nodes }: ClusterMetadata, diskId: string) =>
  nodes.find((node) => node.diskId === diskId);

/** The member that was started with this `--ordinal`. */
export const findByOrdinal = ({ nodes }: ClusterMetadata, ordinal: string | undefined) =>
  nodes.find(({ labels }) => ordinal !== undefined && labels.ordinal === ordinal);

/**
 * Adds a node; a null `id` allocates one. A repeated request from the same disk returns the same
 * ID, so a joining node can retry or crash at any point.
 */
export function joinNode(
  metadata: ClusterMetadata,
  id: number | null,
  info: Omit<NodeInfo, 'id'> & { readonly diskId: string },
  metaGroupNodes: readonly number[],
): MetaResult {
  const sameDisk = findByDisk(metadata, info.diskId);
  if (sameDisk?.lifecycle === 'lost') return replacedDisk(sameDisk.id);
  if (sameDisk !== undefined) {
    if (id === null || id === sameDisk.id) return metadata;
    return reject('WRONG_IDENTITY', `this disk belongs to node ${sameDisk.id}`);
  }
  const owner = findByOrdinal(metadata, info.labels.ordinal);
  if (owner !== undefined && owner.id !== id)
    return reject('NOT_READY', `node ${owner.id} already has this ordinal`);
  const assignedId = id ?? nextFreeNodeId(metadata);
  if (assignedId === null) return conflict('this cluster has used up all node IDs');
  if (metadata.removedNodes.includes(assignedId))
    return conflict(
      `node ${assignedId} was removed from this cluster and its ID cannot be reused; join with a new ID`,
    );
  const existing = findNode(metadata, assignedId);
  if (existing !== undefined) {
    const isLost = existing.lifecycle === 'lost';
    if (!isLost && !isBeingReplaced(metadata, assignedId))
      return differentDisk(assignedId, `if that disk is lost, run: rkv node replace ${assignedId}`);
    if (!isLost || metaGroupNodes.includes(assignedId) || !hasNoReplicas(metadata, assignedId)) {
      const message = `the replicas on the lost disk of node ${assignedId} are still being removed; retry shortly`;
      return reject('NOT_READY', message);
    }
  }
  const rejection = checkVersion(metadata, info.versions.max, 'the new node');
  if (rejection !== null) return rejection;
  const { diskId, addresses, labels, release, versions } = info;
  const node = { id: assignedId, diskId, addresses, labels, release, versions };
  const nextNode = Math.max(metadata.nextNode, assignedId + 1);
  const nodes = upsertById(metadata.nodes, { ...node, lifecycle: 'serving' });
  // The node is about to start, so treat it as reachable.
  const unreachableNodes = metadata.unreachableNodes.filter((other) => other !== assignedId);
  return { ...metadata, nodes, nextNode, unreachableNodes };
}

const replacedDisk = (id: number): Rejection =>
  reject(
    'WRONG_IDENTITY',
    `this disk of node ${id} was declared lost and replaced; rejoin with an empty data directory`,
  );

const differentDisk = (id: number, remedy: string): Rejection =>
  reject('WRONG_IDENTITY', `node ${id} is registered with a different disk; ${remedy}`);

/** Whether no shard has a replica on the node or could get one from a pending change. */
const hasNoReplicas = (metadata: ClusterMetadata, id: number): boolean =>
  ownsAllBuckets(metadata) && shardsOnOrMovingTo(metadata, id).length === 0;

/**
 * For each shard, the highest replica ID that the node could have had on an earlier disk. A message
 * from a stale peer must not recreate such a replica, because its log and vote are lost.
 */
export const formerReplicas = (
  { shards }: ClusterMetadata,
  id: number,
): readonly (readonly [shard: number, replica: number])[] =>
  shards.map(({ id: shard, members, nextReplica }) => {
    const current = members.find(({ node }) => node === id);
    return [shard, (current?.replica ?? nextReplica) - 1];
  });

export function reportUnreachable(metadata: ClusterMetadata, nodes: readonly number[]): MetaResult {
  const unreachableNodes = nodes.filter((id) => findNode(metadata, id) !== undefined);
  if (unreachableNodes.join() === metadata.unreachableNodes.join()) return metadata;
  return { ...metadata, unreachableNodes };
}

/**
 * @param ifCordoned - The cordons that the caller's quorum check assumed. Two concurrent requests
 *   could otherwise each count on the other's node.
 */
export function cordonNode(
  metadata: ClusterMetadata,
  id: number,
  ifCordoned: readonly number[],
): MetaResult {
  if (findNode(metadata, id) === undefined) return notFound(`node ${id}`);
  if (isCordoned(metadata, id)) return metadata;
  const { cordonedNodes = [] } = metadata;
  const other = cordonedNodes.find((node) => !ifCordoned.includes(node));
  if (other !== undefined) return reject('CONDITION_FALSE', `node ${other} has just been cordoned`);
  return { ...metadata, cordonedNodes: [...cordonedNodes, id] };
}

export function uncordonNode(metadata: ClusterMetadata, id: number): ClusterMetadata {
  const { cordonedNodes } = metadata;
  if (!cordonedNodes?.includes(id)) return metadata;
  return { ...metadata, cordonedNodes: cordonedNodes.filter((node) => node !== id) };
}

/** The node must be drained first. */
export function removeNode(metadata: ClusterMetadata, id: number): MetaResult {
  if (metadata.removedNodes.includes(id)) return metadata;
  if (findNode(metadata, id) === undefined) return notFound(`node ${id}`);
  if (metadata.nodes.length === 1)
    return conflict(`cannot remove node ${id}: it is the last node of this cluster`);
  const hosted = shardsOnOrMovingTo(metadata, id).map((shard) => shard.id);
  if (hosted.length > 0)
    return conflict(`node ${id} holds replicas of shards ${hosted.join(', ')}; drain it first`);
  return {
    ...uncordonNode(metadata, id),
    nodes: metadata.nodes.filter((node) => node.id !== id),
    removedNodes: [...metadata.removedNodes, id].sort((a, b) => a - b),
  };
}
