/** Nodes in the catalogue: they join, tell their facts, and leave for good. Pure. */

import { BUCKETS } from '../../common/shard/slot.js';
import { isBeingReplaced } from '../jobs/job.js';
import {
  type ClusterMetadata,
  type NodeFacts,
  type NodeRecord,
  nodeOf,
} from './cluster-metadata.js';
import { byId, changed, type MetaResult, type Refusal, refuse, unchanged } from './result.js';

/** Above it there is no node id. */
const LAST_NODE = 65_535;

/** A build that does not speak the cluster's version cannot take part. */
function tooOld(
  metadata: ClusterMetadata,
  node: Omit<NodeFacts, 'id'>,
  name: string,
): Refusal | null {
  if (node.versions.max >= metadata.clusterVersion) return null;
  const speaks = `${name} speaks versions up to ${node.versions.max}`;
  return { code: 'CONFLICT', message: `${speaks}, the cluster is at ${metadata.clusterVersion}` };
}

const lowest = (versions: readonly number[]): number =>
  versions.length === 0 ? 0 : Math.min(...versions);

/** What every node speaks: the cluster is at this version, or soon will be. */
export const versionAhead = ({ nodes, clusterVersion }: ClusterMetadata): number =>
  Math.max(clusterVersion, lowest(nodes.map(({ versions }) => versions.max)));

/**
 * The version to raise the cluster to; null: it stays as it is. Every data directory is marked with
 * it by then: a node that is stopped, or has not heard of it yet, could otherwise be started by a
 * build that does not know what it is sent.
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
    return refuse(metadata, 'WRONG_IDENTITY', `node ${facts.id} is known with another disk`);
  }
  const refusal = tooOld(metadata, facts, `node ${facts.id}`);
  if (refusal !== null) return refuse(metadata, refusal.code, refusal.message);
  const node: NodeRecord = { ...facts, duty: known.duty };
  if (sameFacts(known, facts)) return unchanged(metadata);
  return changed({ ...metadata, nodes: byId(metadata.nodes, node) });
}

/** Whether the catalogue shows a node as it tells itself. */
export function sameFacts(known: NodeRecord | undefined, facts: NodeFacts): boolean {
  if (known === undefined) return false;
  const { duty: _, ...shown } = known;
  return JSON.stringify(shown) === JSON.stringify(facts);
}

/** The next id; behind the last one, the lowest that no node has ever had. Null: there is none. */
export function freeNode({ nodes, removedNodes, nextNode }: ClusterMetadata): number | null {
  if (nextNode <= LAST_NODE) return nextNode;
  const used = new Set([...nodes.map(({ id }) => id), ...removedNodes]);
  for (let id = 1; id <= LAST_NODE; id++) if (!used.has(id)) return id;
  return null;
}

/**
 * A new node becomes a member: `id` null takes the next free one. The same disk asking again gets
 * the id it has, so a joining node may repeat its request and may die at any point of it.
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
  if (given === null) return refuse(metadata, 'CONFLICT', 'this cluster has no node id left');
  if (metadata.removedNodes.includes(given)) {
    const message = `node ${given} was removed from this cluster; its number is never used again`;
    return refuse(metadata, 'CONFLICT', message);
  }
  const before = nodeOf(metadata, given);
  const isAwaited = isBeingReplaced(metadata.jobs, given);
  if (before !== undefined && before.duty !== 'lost' && !isAwaited) {
    const message = `node ${given} is known with another disk; is that one lost: rkv node replace ${given}`;
    return refuse(metadata, 'WRONG_IDENTITY', message);
  }
  const isGone = !homes.includes(given) && isForgotten(metadata, given);
  if (before !== undefined && !(before.duty === 'lost' && isGone)) {
    return refuse(metadata, 'NOT_READY', `replicas of node ${given}'s lost disk are still members`);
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
  // It is about to start.
  const silentNodes = metadata.silentNodes.filter((one) => one !== given);
  return changed({ ...metadata, nodes, nextNode, silentNodes }, { node: given });
}

const replaced = (id: number): string => `this disk of node ${id} was taken for lost, and replaced`;

/**
 * No shard has a replica on the node, or may get one by a change that was not reported yet. Where
 * buckets have no owner, a shard that a split has made is yet to tell where it lives.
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
 * For each shard the newest ReplicaId that a node may have had before its present disk. Whoever
 * asks for one of these has missed that it was removed, and must not find it again without its
 * memory.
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

/** Only a node that holds nothing any more may go: drain it first. */
export function removeNode(metadata: ClusterMetadata, id: number): MetaResult {
  if (metadata.removedNodes.includes(id)) return unchanged(metadata);
  if (nodeOf(metadata, id) === undefined) {
    return refuse(metadata, 'NOT_FOUND', `there is no node ${id}`);
  }
  if (metadata.nodes.length === 1) {
    return refuse(metadata, 'CONFLICT', `node ${id} is the last one of this cluster`);
  }
  const held = metadata.shards.filter(
    (shard) =>
      shard.members.some((member) => member.node === id) ||
      shard.wanted?.some((place) => place.node === id),
  );
  if (held.length > 0) {
    const shards = held.map((shard) => shard.id).join(', ');
    return refuse(metadata, 'CONFLICT', `node ${id} holds replicas of shards ${shards}`);
  }
  return changed({
    ...metadata,
    nodes: metadata.nodes.filter((node) => node.id !== id),
    removedNodes: [...metadata.removedNodes, id].sort((a, b) => a - b),
  });
}
