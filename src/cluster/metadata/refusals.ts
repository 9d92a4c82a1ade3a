/** Validation shared by several job kinds. Each check returns a rejection, or null if it passes. */
import { type ClusterMetadata, mayVote, nodeOf, type Placement } from './cluster-metadata.js';
import { factorInForce } from './places.js';
import type { Refusal } from './result.js';

export const conflict = (message: string): Refusal => ({ code: 'CONFLICT', message });
export const absent = (what: string): Refusal => ({
  code: 'NOT_FOUND',
  message: `there is no ${what}`,
});

/** Checks that the node can accept a replica in the given role. */
export function cannotHold(
  metadata: ClusterMetadata,
  { node: id, role }: Placement,
): Refusal | null {
  const node = nodeOf(metadata, id);
  if (node === undefined) return absent(`node ${id}`);
  if (node.duty === 'lost') return conflict(`node ${id} has lost its disk`);
  if (node.duty === 'draining') return conflict(`node ${id} is being drained`);
  if (role === 'learner' || mayVote(node)) return null;
  return conflict(`node ${id} cannot host a voting replica because it is labeled votes=no`);
}

export const firstRefusal = (
  metadata: ClusterMetadata,
  places: readonly Placement[],
): Refusal | null =>
  places.map((one) => cannotHold(metadata, one)).find((refusal) => refusal !== null) ?? null;

export const votersOn = (nodes: readonly number[]): readonly Placement[] =>
  nodes.map((node) => ({ node, role: 'voter' }));

/** Checks that a shard can have its voters on exactly these nodes. */
export const cannotLiveOn = (metadata: ClusterMetadata, nodes: readonly number[]): Refusal | null =>
  cannotVote(nodes) ?? tooFew(metadata, nodes) ?? firstRefusal(metadata, votersOn(nodes));

/** Checks that do not depend on the cluster's state. */
function cannotVote(nodes: readonly number[]): Refusal | null {
  const twice = nodes.find((node, i) => nodes.indexOf(node) < i);
  if (twice !== undefined) return { code: 'USAGE', message: `node ${twice} is listed twice` };
  if (nodes.length % 2 === 1) return null;
  const message = `a shard needs an odd number of voting replicas, not ${nodes.length}`;
  return { code: 'USAGE', message };
}

/** Rejects too few nodes, because up-replication would add the missing replicas immediately. */
function tooFew(metadata: ClusterMetadata, { length }: readonly number[]): Refusal | null {
  const factor = factorInForce(metadata);
  if (length >= factor) return null;
  return conflict(
    `shards in this cluster have ${factor} replicas; list ${factor} nodes, not ${length}`,
  );
}
