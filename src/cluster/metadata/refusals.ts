/** Why jobs are refused: what several kinds of them have in common. Pure. */
import {
  type ClusterMetadata,
  mayVote,
  nodeOf,
  type Placement,
  SECOND_RULES,
} from './cluster-metadata.js';
import { factorInForce } from './places.js';
import type { Refusal } from './result.js';

export const conflict = (message: string): Refusal => ({ code: 'CONFLICT', message });
export const absent = (what: string): Refusal => ({
  code: 'NOT_FOUND',
  message: `there is no ${what}`,
});

/** Why a node cannot take a replica. */
export function cannotHold(
  metadata: ClusterMetadata,
  { node: id, role }: Placement,
): Refusal | null {
  const node = nodeOf(metadata, id);
  if (node === undefined) return absent(`node ${id}`);
  if (node.duty === 'lost') return conflict(`node ${id} has lost its disk`);
  if (node.duty === 'draining') return conflict(`node ${id} is being drained`);
  if (role === 'learner' || mayVote(node)) return null;
  return conflict(`node ${id} takes no replicas that vote: its label says votes=no`);
}

export const firstRefusal = (
  metadata: ClusterMetadata,
  places: readonly Placement[],
): Refusal | null =>
  places.map((one) => cannotHold(metadata, one)).find((refusal) => refusal !== null) ?? null;

export const votersOn = (nodes: readonly number[]): readonly Placement[] =>
  nodes.map((node) => ({ node, role: 'voter' }));

/** Why a shard cannot have its replicas, all of which vote, on just these nodes. */
export const cannotLiveOn = (metadata: ClusterMetadata, nodes: readonly number[]): Refusal | null =>
  cannotVote(nodes) ?? tooFew(metadata, nodes) ?? firstRefusal(metadata, votersOn(nodes));

/** Whatever the cluster is like. */
function cannotVote(nodes: readonly number[]): Refusal | null {
  const twice = nodes.find((node, i) => nodes.indexOf(node) < i);
  if (twice !== undefined) return { code: 'USAGE', message: `node ${twice} stands there twice` };
  if (nodes.length % 2 === 1) return null;
  const message = `replicas vote, so their number is odd: a shard cannot have ${nodes.length}`;
  return { code: 'USAGE', message };
}

/** The cluster would add the others at once. */
function tooFew(metadata: ClusterMetadata, { length }: readonly number[]): Refusal | null {
  if (metadata.clusterVersion < SECOND_RULES) return null;
  const factor = factorInForce(metadata);
  if (length >= factor) return null;
  return conflict(`shards have ${factor} replicas here: name ${factor} nodes, not ${length}`);
}
