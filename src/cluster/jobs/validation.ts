/** Validation shared by several job kinds. Each check returns a rejection, or null if it passes. */
import {
  type ClusterMetadata,
  findNode,
  mayVote,
  type Placement,
} from '../metadata/cluster-metadata.js';
import type { Rejection } from '../metadata/result.js';
import { currentReplicationFactor } from '../metadata/shard-placement.js';

export const conflict = (message: string): Rejection => ({ code: 'CONFLICT', message });
export const notFound = (subject: string): Rejection => ({
  code: 'NOT_FOUND',
  message: `there is no ${subject}`,
});

/** Checks that the node can accept a replica in the given role. */
export function checkTarget(
  metadata: ClusterMetadata,
  { node: id, role }: Placement,
): Rejection | null {
  const node = findNode(metadata, id);
  if (node === undefined) return notFound(`node ${id}`);
  if (node.lifecycle === 'lost') return conflict(`node ${id} has lost its disk`);
  if (node.lifecycle === 'draining') return conflict(`node ${id} is being drained`);
  if (role === 'learner' || mayVote(node)) return null;
  return conflict(`node ${id} cannot host a voting replica because it is labeled votes=no`);
}

export const checkTargets = (
  metadata: ClusterMetadata,
  placements: readonly Placement[],
): Rejection | null =>
  placements
    .map((placement) => checkTarget(metadata, placement))
    .find((rejection) => rejection !== null) ?? null;

export const votersOn = (nodes: readonly number[]): readonly Placement[] =>
  nodes.map((node) => ({ node, role: 'voter' }));

/** Checks that a shard can have its voters on exactly these nodes. */
export const checkVoterNodes = (
  metadata: ClusterMetadata,
  nodes: readonly number[],
): Rejection | null =>
  checkVoterList(nodes) ??
  checkReplicationFactor(metadata, nodes) ??
  checkTargets(metadata, votersOn(nodes));

/** Checks that do not depend on the cluster's state. */
function checkVoterList(nodes: readonly number[]): Rejection | null {
  const duplicate = nodes.find((node, i) => nodes.indexOf(node) < i);
  if (duplicate !== undefined)
    return { code: 'USAGE', message: `node ${duplicate} is listed twice` };
  if (nodes.length % 2 === 1) return null;
  const message = `a shard needs an odd number of voting replicas, not ${nodes.length}`;
  return { code: 'USAGE', message };
}

/** Rejects too few nodes, because up-replication would add the missing replicas immediately. */
function checkReplicationFactor(
  metadata: ClusterMetadata,
  { length }: readonly number[],
): Rejection | null {
  const factor = currentReplicationFactor(metadata);
  if (length >= factor) return null;
  return conflict(
    `shards in this cluster have ${factor} replicas; list ${factor} nodes, not ${length}`,
  );
}
