/** Metadata commands that add, register and remove nodes. */

import { BUCKETS } from '../../common/shard/slot.js';
import { isBeingReplaced } from '../jobs/job.js';
import {
  type ClusterMetadata,
  type NodeFacts,
  type NodeRecord,
  nodeOf,
} from './cluster-metadata.js';
import { byId, changed, type MetaResult, type Refusal, refuse, unchanged } from './result.js';

const LAST_NODE = 65_535;

/** Rejects a node whose build does not support the cluster version. */
function tooOld(
  metadata: ClusterMetadata,
  node: Omit<NodeFacts, 'id'>,
  name: string,
): Refusal | null {
  if (node.versions.max >= metadata.clusterVersion) return null;
  const speaks = `${name} supports cluster versions up to ${node.versions.max}`;
  return {
    code: 'CONFLICT',
    message: `${speaks}, but the cluster is at ${metadata.clusterVersion}; upgrade rkv on that node`,
  };
}

const lowest = (versions: readonly number[]): number =>
  versions.length === 0 ? 0 : Math.min(...versions);

/** The highest version that all nodes support. The cluster is at this version or soon will be. */
export const versionAhead = ({ nodes, clusterVersion }: ClusterMetadata): number =>
  Math.max(clusterVersion, lowest(nodes.map(({ versions }) => versions.max)));

/**
 * The version to raise the cluster to, or null. Every data directory must record the version first.
 * Otherwise a stopped or lagging node could be restarted with a build that cannot read the new
 * entries.
 */
export function nextVersion({ nodes, clusterVersion }: ClusterMetadata): number | null {
  const ready = lowest(nodes.map(({ versions }) => versions.min));
  return ready > clusterVersion ? ready : null;
}

export function registerNode(metadata: ClusterMetadata, facts: NodeFacts): MetaResult {
  const known = nodeOf(metadata, facts.id);
  if (known === undefined) {
    return refuse(metadata, 'NOT_FOUND', `node ${facts.id} is not a member of this cluster`);
  }
  if (known.duty === 'lost') return refuse(metadata, 'WRONG_IDENTITY', replaced(facts.id));
  if (known.diskId !== null && known.diskId !== facts.diskId) {
    return refuse(
      metadata,
      'WRONG_IDENTITY',
      `node ${facts.id} is registered with a different disk; start it with its original data ` +
        'directory',
    );
  }
  const refusal = tooOld(metadata, facts, `node ${facts.id}`);
  if (refusal !== null) return refuse(metadata, refusal.code, refusal.message);
  const node: NodeRecord = { ...facts, duty: known.duty };
  if (sameFacts(known, facts)) return unchanged(metadata);
  return changed({ ...metadata, nodes: byId(metadata.nodes, node) });
}

/** Whether the record matches what the node reports. */
export function sameFacts(known: NodeRecord | undefined, facts: NodeFacts): boolean {
  if (known === undefined) return false;
  const { duty: _, ...shown } = known;
  return JSON.stringify(shown) === JSON.stringify(facts);
}

/** The next sequential ID or, past the maximum, the lowest never used. Null if none is left. */
export function freeNode({ nodes, removedNodes, nextNode }: ClusterMetadata): number | null {
  if (nextNode <= LAST_NODE) return nextNode;
  const used = new Set([...nodes.map(({ id }) => id), ...removedNodes]);
  for (let id = 1; id <= LAST_NODE; id++) if (!used.has(id)) return id;
  return null;
}

/**
 * Adds a node; a null `id` allocates one. A repeated request from the same disk returns the same
 * ID, so a joining node can retry or crash at any point.
 */
export function joinNode(
  metadata: ClusterMetadata,
  id: number | null,
  facts: Omit<NodeFacts, 'id'> & { readonly diskId: string },
  homes: readonly number[],
): MetaResult {
  const sameDisk = metadata.nodes.find((node) => node.diskId === facts.diskId);
  if (sameDisk?.duty === 'lost') {
    return refuse(metadata, 'WRONG_IDENTITY', replaced(sameDisk.id));
  }
  if (sameDisk !== undefined && (id === null || id === sameDisk.id)) {
    return unchanged(metadata, { node: sameDisk.id });
  }
  if (sameDisk !== undefined) {
    return refuse(metadata, 'WRONG_IDENTITY', `this disk belongs to node ${sameDisk.id}`);
  }
  const given = id ?? freeNode(metadata);
  if (given === null) return refuse(metadata, 'CONFLICT', 'this cluster has used up all node IDs');
  if (metadata.removedNodes.includes(given)) {
    const message =
      `node ${given} was removed from this cluster and its ID cannot be reused; join with a ` +
      'new ID';
    return refuse(metadata, 'CONFLICT', message);
  }
  const before = nodeOf(metadata, given);
  const isAwaited = isBeingReplaced(metadata.jobs, given);
  if (before !== undefined && before.duty !== 'lost' && !isAwaited) {
    const message =
      `node ${given} is registered with a different disk; if that disk is lost, run: rkv node ` +
      `replace ${given}`;
    return refuse(metadata, 'WRONG_IDENTITY', message);
  }
  const isGone = !homes.includes(given) && isForgotten(metadata, given);
  if (before !== undefined && !(before.duty === 'lost' && isGone)) {
    return refuse(
      metadata,
      'NOT_READY',
      `the replicas on the lost disk of node ${given} are still being removed; retry shortly`,
    );
  }
  const refusal = tooOld(metadata, facts, 'the new node');
  if (refusal !== null) return refuse(metadata, refusal.code, refusal.message);
  const { diskId, addresses, labels, release, versions } = facts;
  const node: NodeRecord = {
    id: given,
    diskId,
    addresses,
    labels,
    release,
    versions,
    duty: 'serving',
  };
  const nextNode = Math.max(metadata.nextNode, given + 1);
  const nodes = byId(metadata.nodes, node);
  // The node is about to start, so treat it as reachable.
  const silentNodes = metadata.silentNodes.filter((one) => one !== given);
  return changed({ ...metadata, nodes, nextNode, silentNodes }, { node: given });
}

const replaced = (id: number): string =>
  `this disk of node ${id} was declared lost and replaced; rejoin with an empty data directory`;

/**
 * Whether no shard has a replica on the node or could get one from a pending change. Unowned
 * buckets mean that a split child has not reported its members yet.
 */
function isForgotten({ shards }: ClusterMetadata, id: number): boolean {
  const owned = shards.reduce((sum, { range }) => sum + range.last - range.first + 1, 0);
  const isHome = (place: { readonly node: number }): boolean => place.node === id;
  return (
    owned === BUCKETS &&
    !shards.some(({ members, wanted }) => members.some(isHome) || wanted?.some(isHome))
  );
}

/**
 * For each shard, the highest replica ID that the node could have had on an earlier disk. A message
 * from a stale peer must not recreate such a replica, because its log and vote are lost.
 */
export const formerReplicas = (
  { shards }: ClusterMetadata,
  id: number,
): readonly (readonly [shard: number, replica: number])[] =>
  shards.map(({ id: shard, members, nextReplica }) => {
    const now = members.find(({ node }) => node === id);
    return [shard, (now?.replica ?? nextReplica) - 1];
  });

export function reportSilent(metadata: ClusterMetadata, nodes: readonly number[]): MetaResult {
  const silentNodes = nodes.filter((id) => nodeOf(metadata, id) !== undefined);
  if (silentNodes.join() === metadata.silentNodes.join()) return unchanged(metadata);
  return changed({ ...metadata, silentNodes });
}

/** The node must be drained first. */
export function removeNode(metadata: ClusterMetadata, id: number): MetaResult {
  if (metadata.removedNodes.includes(id)) return unchanged(metadata);
  if (nodeOf(metadata, id) === undefined) {
    return refuse(metadata, 'NOT_FOUND', `there is no node ${id}`);
  }
  if (metadata.nodes.length === 1) {
    return refuse(
      metadata,
      'CONFLICT',
      `cannot remove node ${id}: it is the last node of this cluster`,
    );
  }
  const held = metadata.shards.filter(
    (shard) =>
      shard.members.some((member) => member.node === id) ||
      shard.wanted?.some((place) => place.node === id),
  );
  if (held.length > 0) {
    const shards = held.map((shard) => shard.id).join(', ');
    return refuse(
      metadata,
      'CONFLICT',
      `node ${id} holds replicas of shards ${shards}; drain it first`,
    );
  }
  return changed({
    ...metadata,
    nodes: metadata.nodes.filter((node) => node.id !== id),
    removedNodes: [...metadata.removedNodes, id].sort((a, b) => a - b),
  });
}
