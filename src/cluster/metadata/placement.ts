/**
 * Where the meta group lives: every node has a replica of it, so that the routing table is local
 * everywhere. 1, 3 or 5 of them vote, spread over zones; who votes already is preferred, so that a
 * node that comes or flaps moves nobody.
 */
import { effectiveReplicationFactor } from '../../common/shard/bootstrap.js';
import { mayVote, type NodeRecord, type Placement } from './cluster-metadata.js';

const MAX_VOTERS = 5;
/** One of them may fail. */
const FEWEST_SAFE = 3;

export interface Standing {
  /** Votes in the meta group now. */
  readonly votes: (node: number) => boolean;
  /** Is heard of. */
  readonly alive: (node: number) => boolean;
  /** Was not heard of for so long that it is replaced. */
  readonly lost: (node: number) => boolean;
}

/**
 * A node that has lost its disk has no place until it comes with another one. It counts as before:
 * two voters that wait for a third are safer than one.
 */
export function metaPlacement(known: readonly NodeRecord[], standing: Standing): Placement[] {
  const nodes = known.filter(({ duty }) => duty !== 'lost');
  const staying = known.filter(({ duty }) => duty !== 'draining');
  const willing = effectiveReplicationFactor(staying.filter(mayVote).length, MAX_VOTERS);
  // A vote too many is better than a catalogue that is lost with one node.
  const unasked = staying.filter((node) => mayVote(node) || standing.votes(node.id)).length;
  const count = Math.max(willing, effectiveReplicationFactor(unasked, FEWEST_SAFE));
  const voters = new Set(chooseVoters(nodes, standing, count).map(({ id }) => id));
  return nodes.map(({ id }) => ({ node: id, role: voters.has(id) ? 'voter' : 'learner' }));
}

function chooseVoters(
  nodes: readonly NodeRecord[],
  standing: Standing,
  count: number,
): readonly NodeRecord[] {
  const { votes, alive, lost } = standing;
  const serving = nodes.filter((node) => node.duty === 'serving' && mayVote(node));
  const able = serving.filter(({ id }) => (votes(id) ? !lost(id) : alive(id)));
  const present = nodes.filter(({ id }) => votes(id));
  // Too few to choose from: as it is, it is safer.
  if (able.length < count) return present;
  // Fewer than before, and some of them down, may be no majority: those that are up go first.
  const fewer = able.filter(({ id }) => votes(id)).length > count;
  const inZone = new Map<string, number>();
  const chosen: NodeRecord[] = [];
  while (chosen.length < count) {
    const rank = (node: NodeRecord): readonly number[] => [
      fewer && !alive(node.id) ? 1 : 0,
      inZone.get(zoneOf(node)) ?? 0,
      votes(node.id) ? 0 : 1,
      node.id,
    ];
    const best = able
      .filter((node) => !chosen.includes(node))
      .reduce((a, b) => (isLess(rank(b), rank(a)) ? b : a));
    chosen.push(best);
    inZone.set(zoneOf(best), (inZone.get(zoneOf(best)) ?? 0) + 1);
  }
  return chosen;
}

const zoneOf = ({ labels }: NodeRecord): string => labels.zone ?? '';

function isLess(a: readonly number[], b: readonly number[]): boolean {
  const at = a.findIndex((value, i) => value !== b[i]);
  return at >= 0 && (a[at] as number) < (b[at] as number);
}
