/** Where replicas live and shall live: comparisons and choices. Pure. */
import { effectiveReplicationFactor } from '../../common/shard/bootstrap.js';
import { isBeingReplaced } from '../jobs/job.js';
import {
  type ClusterMetadata,
  mayVote,
  type NodeRecord,
  nodeOf,
  type Placement,
  SECOND_RULES,
  type ShardRecord,
} from './cluster-metadata.js';

export const placementOf = (shard: ShardRecord): readonly Placement[] =>
  shard.members.map(({ node, role }) => ({ node, role }));

const has = (places: readonly Placement[], wanted: Placement): boolean =>
  places.some((place) => place.node === wanted.node && place.role === wanted.role);

/** Every wanted replica is there, in its role: the change is decided, others may still leave. */
export const isDecided = (shard: ShardRecord, wanted: readonly Placement[]): boolean =>
  wanted.every((place) => has(shard.members, place));

/** The replicas are where they shall be, and nowhere else. */
export const isPlaced = (shard: ShardRecord, wanted: readonly Placement[]): boolean =>
  shard.members.length === wanted.length && isDecided(shard, wanted);

/** As it will be when its replicas are where they shall be. */
export const whenPlaced = (shard: ShardRecord): ShardRecord =>
  shard.wanted === null
    ? shard
    : { ...shard, members: shard.wanted.map((place) => ({ ...place, replica: 0 })) };

/** A replica that would be new waits for a node that is silent. */
export const waitsForSilent = ({ silentNodes }: ClusterMetadata, shard: ShardRecord): boolean =>
  (shard.wanted ?? []).some(
    (place) => silentNodes.includes(place.node) && !votesOn(shard, place.node),
  );

/** Where a replica is to come, or to get another role. */
export const newNodesOf = ({ members, wanted }: ShardRecord): readonly number[] =>
  (wanted ?? []).filter((place) => !has(members, place)).map(({ node }) => node);

const votesOn = ({ members }: ShardRecord, node: number): boolean =>
  members.some((member) => member.node === node && member.role === 'voter');

/** `to` in the place of `from`, in its role; as they are when `from` has none. */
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

/** Those with a replica there that is not just on its way. */
export const heldOn = (metadata: ClusterMetadata, node: number): readonly ShardRecord[] =>
  shardsOn(metadata, node).filter(({ members }) =>
    members.some((member) => member.node === node && !isUnderWay(metadata, member)),
  );

/** It stands there to be read from, for good. */
export function isReader(metadata: ClusterMetadata, { node, role }: Placement): boolean {
  const home = nodeOf(metadata, node);
  return role === 'learner' && home !== undefined && !mayVote(home);
}

/** Where nodes vote, a learner is on its way to become a voter, or left of a job that is over. */
export const isUnderWay = (metadata: ClusterMetadata, place: Placement): boolean =>
  place.role === 'learner' && !isReader(metadata, place);

/**
 * Nodes that no majority waits for: readers and those that are drained, without a vote in any
 * shard. Who would rather not vote still does where no other node can.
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
 * Nodes for replicas that vote. Who has joined counts when it has come, and who has lost its disk
 * when it is back.
 */
export const votingHomes = ({ nodes, jobs }: ClusterMetadata): readonly NodeRecord[] =>
  nodes
    .filter((node) => node.duty === 'serving' && node.addresses.peer !== null && mayVote(node))
    .filter(({ id }) => !isBeingReplaced(jobs, id));

/** So many voters each shard gets, whatever it was made with. */
export const factorInForce = (metadata: ClusterMetadata): number =>
  effectiveReplicationFactor(votingHomes(metadata).length, metadata.factor);

/**
 * The node to take over a replica from `from`: one that serves, is heard of and has none of this
 * shard, with room on its disk and in a zone of its own if there is one, with the fewest replicas,
 * with the lowest number. For a voter it is one that may vote, for a reader another that may not.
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
  const seesRoom = metadata.clusterVersion >= SECOND_RULES;
  const ranked = metadata.nodes
    .filter((node) => node.duty === 'serving' && node.id !== from && mayVote(node) !== reads)
    .filter((node) => !metadata.silentNodes.includes(node.id))
    .filter((node) => !stay.some((member) => member.node === node.id))
    .map((node) => ({
      node,
      isFull: seesRoom && node.nearlyFull === true ? 1 : 0,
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
