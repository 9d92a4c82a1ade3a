/** Compares current and desired replica placements, and picks nodes for new replicas. */
import { effectiveReplicationFactor } from '../../common/shard/bootstrap.js';
import { isBeingReplaced } from '../jobs/job.js';
import {
  type ClusterMetadata,
  mayVote,
  type NodeRecord,
  nodeOf,
  type Placement,
  type ShardRecord,
} from './cluster-metadata.js';

export const placementOf = (shard: ShardRecord): readonly Placement[] =>
  shard.members.map(({ node, role }) => ({ node, role }));

const has = (places: readonly Placement[], wanted: Placement): boolean =>
  places.some((place) => place.node === wanted.node && place.role === wanted.role);

/** Whether every desired replica exists in its role. Old replicas may still await removal. */
export const isDecided = (shard: ShardRecord, wanted: readonly Placement[]): boolean =>
  wanted.every((place) => has(shard.members, place));

/** Whether the members match the desired placement exactly. */
export const isPlaced = (shard: ShardRecord, wanted: readonly Placement[]): boolean =>
  shard.members.length === wanted.length && isDecided(shard, wanted);

/** The shard as it will be once it reaches its desired placement. */
export const whenPlaced = (shard: ShardRecord): ShardRecord =>
  shard.wanted === null
    ? shard
    : { ...shard, members: shard.wanted.map((place) => ({ ...place, replica: 0 })) };

/** Whether the desired placement includes an unreachable node that is not a voter yet. */
export const waitsForSilent = ({ silentNodes }: ClusterMetadata, shard: ShardRecord): boolean =>
  (shard.wanted ?? []).some(
    (place) => silentNodes.includes(place.node) && !votesOn(shard, place.node),
  );

/** Nodes that gain a replica or change role under the desired placement. */
export const newNodesOf = ({ members, wanted }: ShardRecord): readonly number[] =>
  (wanted ?? []).filter((place) => !has(members, place)).map(({ node }) => node);

const votesOn = ({ members }: ShardRecord, node: number): boolean =>
  members.some((member) => member.node === node && member.role === 'voter');

/** Substitutes `to` for `from`, in the same role. No change if `from` has no replica. */
export function replaceNode(
  places: readonly Placement[],
  from: number,
  to: number,
): readonly Placement[] {
  const left = places.find((place) => place.node === from);
  if (left === undefined) return places;
  const stay = places.filter((place) => place.node !== from && place.node !== to);
  return [...stay, { node: to, role: left.role }];
}

export const shardsOn = (metadata: ClusterMetadata, node: number): readonly ShardRecord[] =>
  metadata.shards.filter((shard) => shard.members.some((member) => member.node === node));

/** Shards with a voter or a read replica on the node. */
export const heldOn = (metadata: ClusterMetadata, node: number): readonly ShardRecord[] =>
  shardsOn(metadata, node).filter(({ members }) =>
    members.some((member) => member.node === node && !isUnderWay(metadata, member)),
  );

/** A read replica is a permanent learner on a non-voting node. */
export function isReader(metadata: ClusterMetadata, { node, role }: Placement): boolean {
  const home = nodeOf(metadata, node);
  return role === 'learner' && home !== undefined && !mayVote(home);
}

/** A learner on a voting node is awaiting promotion, or is left over from a finished job. */
export const isUnderWay = (metadata: ClusterMetadata, place: Placement): boolean =>
  place.role === 'learner' && !isReader(metadata, place);

/**
 * Non-voting and draining nodes that are not a voter of any shard. Such a node remains a voter as
 * long as no other node can take over.
 */
export function outsidersOf({ nodes, shards }: ClusterMetadata): readonly number[] {
  const voting = new Set<number>();
  for (const { members } of shards) {
    for (const { node, role } of members) if (role === 'voter') voting.add(node);
  }
  return nodes
    .filter((node) => !voting.has(node.id) && (!mayVote(node) || node.duty === 'draining'))
    .map(({ id }) => id);
}

const replicasOn = (metadata: ClusterMetadata, node: number): number =>
  metadata.shards.filter((shard) =>
    (shard.wanted ?? shard.members).some((place) => place.node === node),
  ).length;

/**
 * Nodes that can host voters. A new node counts once it has registered its address, and a replaced
 * node once its replace job has finished.
 */
export const votingHomes = ({ nodes, jobs }: ClusterMetadata): readonly NodeRecord[] =>
  nodes
    .filter((node) => node.duty === 'serving' && node.addresses.peer !== null && mayVote(node))
    .filter(({ id }) => !isBeingReplaced(jobs, id));

/** The number of voters that every shard should have, given the available nodes. */
export const factorInForce = (metadata: ClusterMetadata): number =>
  effectiveReplicationFactor(votingHomes(metadata).length, metadata.factor);

/**
 * Picks the node to take over the replica on `from`, or null if there is none.
 *
 * Candidates are serving, reachable and not yet members: voting nodes for a voter, non-voting nodes
 * for a read replica. They are ranked by not being nearly full, being in an unused zone, fewest
 * replicas, and lowest ID.
 */
export function successorOf(
  metadata: ClusterMetadata,
  shard: ShardRecord,
  from: number,
): NodeRecord | null {
  const leaving = shard.members.find((member) => member.node === from);
  const reads = leaving !== undefined && isReader(metadata, leaving);
  const stay = shard.members.filter((member) => member.node !== from);
  const zoneOf = (id: number) => metadata.nodes.find((node) => node.id === id)?.labels.zone;
  const zones = new Set(stay.map((member) => zoneOf(member.node)));

  const ranked = metadata.nodes
    .filter((node) => node.duty === 'serving' && node.id !== from && mayVote(node) !== reads)
    .filter((node) => !metadata.silentNodes.includes(node.id))
    .filter((node) => !stay.some((member) => member.node === node.id))
    .map((node) => ({
      node,
      isFull: node.nearlyFull === true ? 1 : 0,
      sharesZone: node.labels.zone !== undefined && zones.has(node.labels.zone) ? 1 : 0,
      replicas: replicasOn(metadata, node.id),
    }))
    .sort(
      (a, b) =>
        a.isFull - b.isFull ||
        a.sharesZone - b.sharesZone ||
        a.replicas - b.replicas ||
        a.node.id - b.node.id,
    );
  return ranked[0]?.node ?? null;
}
