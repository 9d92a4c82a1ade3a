/**
 * Placement of the metadata group. Every node has a replica, so routing lookups are local. One,
 * three or five replicas vote, spread across zones. Current voters are preferred, so that a joining
 * or flapping node causes no churn.
 */
import { effectiveReplicationFactor } from '../../common/shard/bootstrap.js';
import { mayVote, type NodeRecord, type Placement } from './cluster-metadata.js';

const MAX_VOTERS = 5;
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
 * A node with a lost disk gets no replica until it rejoins, but still counts toward the number of
 * voters: two voters waiting for a third are safer than one.
 */
export function metaGroupPlacement(
  allNodes: readonly NodeRecord[],
  health: NodeHealth,
): Placement[] {
  const nodes = allNodes.filter(({ lifecycle }) => lifecycle !== 'lost');
  const staying = allNodes.filter(({ lifecycle }) => lifecycle !== 'draining');
  const preferredCount = effectiveReplicationFactor(staying.filter(mayVote).length, MAX_VOTERS);
  // Keep a voter on a `votes=no` node if the metadata would otherwise depend on a single node.
  const possibleVoters = staying.filter((node) => mayVote(node) || health.isVoter(node.id)).length;
  const count = Math.max(
    preferredCount,
    effectiveReplicationFactor(possibleVoters, MIN_FAULT_TOLERANT_VOTERS),
  );
  const voters = new Set(chooseVoters(nodes, health, count).map(({ id }) => id));
  return nodes.map(({ id }) => ({ node: id, role: voters.has(id) ? 'voter' : 'learner' }));
}

function chooseVoters(
  nodes: readonly NodeRecord[],
  health: NodeHealth,
  count: number,
): readonly NodeRecord[] {
  const { isVoter, isAlive, isDead } = health;
  const serving = nodes.filter((node) => node.lifecycle === 'serving' && mayVote(node));
  const eligible = serving.filter(({ id }) => (isVoter(id) ? !isDead(id) : isAlive(id)));
  const currentVoters = nodes.filter(({ id }) => isVoter(id));
  // With too few candidates, keeping the current voters is safer.
  if (eligible.length < count) return currentVoters;
  // When shrinking, prefer live nodes. Otherwise the smaller group might have no quorum.
  const isShrinking = eligible.filter(({ id }) => isVoter(id)).length > count;
  const votersPerZone = new Map<string, number>();
  const chosen: NodeRecord[] = [];
  while (chosen.length < count) {
    const rank = (node: NodeRecord): readonly number[] => [
      isShrinking && !isAlive(node.id) ? 1 : 0,
      votersPerZone.get(zoneLabel(node)) ?? 0,
      isVoter(node.id) ? 0 : 1,
      node.id,
    ];
    const best = eligible
      .filter((node) => !chosen.includes(node))
      .reduce((a, b) => (isLess(rank(b), rank(a)) ? b : a));
    chosen.push(best);
    votersPerZone.set(zoneLabel(best), (votersPerZone.get(zoneLabel(best)) ?? 0) + 1);
  }
  return chosen;
}

const zoneLabel = ({ labels }: NodeRecord): string => labels.zone ?? '';

function isLess(a: readonly number[], b: readonly number[]): boolean {
  const at = a.findIndex((value, i) => value !== b[i]);
  return at >= 0 && (a[at] as number) < (b[at] as number);
}
