/**
 * Pure functions of the shard records. They compare current and desired placements, pick nodes for
 * new replicas, and apply the shards' reports.
 */

import { minBy } from '../../common/ranking.js';
import { effectiveReplicationFactor } from '../../shard/bootstrap.js';
import type { BucketRange, Descriptor, MergeState } from '../../shard/descriptor.js';
import { BUCKETS } from '../../shard/slot.js';
import {
  type ClusterMetadata,
  conflict,
  findNode,
  findShard,
  isBeingReplaced,
  isCordoned,
  type LeaderPreference,
  type MetaResult,
  mayVote,
  type NodeRecord,
  notFound,
  type Placement,
  type ShardRecord,
  type ShardReport,
  upsertById,
  withShard,
} from './cluster-metadata.js';
import { domainOverlap } from './failure-domains.js';

export const currentPlacement = (shard: ShardRecord): readonly Placement[] =>
  shard.members.map(({ node, role }) => ({ node, role }));

const includesPlacement = (placements: readonly Placement[], desired: Placement): boolean =>
  placements.some(
    (placement) => placement.node === desired.node && placement.role === desired.role,
  );

/** Whether every desired replica exists in its role. Old replicas may still await removal. */
export const isPlacementCommitted = (shard: ShardRecord, desired: readonly Placement[]): boolean =>
  desired.every((placement) => includesPlacement(shard.members, placement));

/** Whether the members match the desired placement exactly. */
export const isPlaced = (shard: ShardRecord, desired: readonly Placement[]): boolean =>
  shard.members.length === desired.length && isPlacementCommitted(shard, desired);

/** The shard as it will be once it reaches its desired placement. */
export const withDesiredMembers = (shard: ShardRecord): ShardRecord =>
  shard.desired === null
    ? shard
    : { ...shard, members: shard.desired.map((placement) => ({ ...placement, replica: 0 })) };

/** Whether the desired placement includes an unreachable node that is not a voter yet. */
export const hasUnreachableTarget = (
  { unreachableNodes }: ClusterMetadata,
  shard: ShardRecord,
): boolean =>
  (shard.desired ?? []).some(
    (placement) => unreachableNodes.includes(placement.node) && !hasVoterOn(shard, placement.node),
  );

/** Nodes that gain a replica or change role under the desired placement. */
export const targetNodes = ({ members, desired }: ShardRecord): readonly number[] =>
  (desired ?? [])
    .filter((placement) => !includesPlacement(members, placement))
    .map(({ node }) => node);

/** Whether the node is among these members or desired placements. */
export const includesNode = (placements: readonly Placement[] | null, node: number): boolean =>
  placements?.some((placement) => placement.node === node) === true;

export const hasVoterOn = ({ members }: ShardReport, node: number): boolean =>
  includesPlacement(members, { node, role: 'voter' });

/** False while a split child has not reported its range and members yet. */
export const ownsAllBuckets = ({ shards }: ClusterMetadata): boolean =>
  shards.reduce((sum, { range }) => sum + range.last - range.first + 1, 0) === BUCKETS;

/** Substitutes `to` for `from`, in the same role. No change if `from` has no replica. */
export function replaceNode(
  placements: readonly Placement[],
  from: number,
  to: number,
): readonly Placement[] {
  const replaced = placements.find((placement) => placement.node === from);
  if (replaced === undefined) return placements;
  const remaining = placements.filter(
    (placement) => placement.node !== from && placement.node !== to,
  );
  return [...remaining, { node: to, role: replaced.role }];
}

export const shardsOn = (metadata: ClusterMetadata, node: number): readonly ShardRecord[] =>
  metadata.shards.filter(({ members }) => includesNode(members, node));

export const shardsOnOrMovingTo = ({ shards }: ClusterMetadata, node: number) =>
  shards.filter(
    ({ members, desired }) => includesNode(members, node) || includesNode(desired, node),
  );

/** Shards with a voter or a read replica on the node. */
export const establishedShardsOn = (
  metadata: ClusterMetadata,
  node: number,
): readonly ShardRecord[] =>
  metadata.shards.filter(({ members }) =>
    members.some((member) => member.node === node && !isTransientLearner(metadata, member)),
  );

/** A read replica is a permanent learner on a non-voting node. */
export function isReadReplica(metadata: ClusterMetadata, { node, role }: Placement): boolean {
  const record = findNode(metadata, node);
  return role === 'learner' && record !== undefined && !mayVote(record);
}

/** A learner on a voting node is awaiting promotion, or is left over from a finished job. */
export const isTransientLearner = (metadata: ClusterMetadata, placement: Placement): boolean =>
  placement.role === 'learner' && !isReadReplica(metadata, placement);

/**
 * Non-voting and draining nodes that are not a voter of any shard. Such a node remains a voter as
 * long as no other node can take over.
 */
export function nonQuorumNodes({ nodes, shards }: ClusterMetadata): readonly number[] {
  return nodes
    .filter((node) => !mayVote(node) || node.lifecycle === 'draining')
    .map(({ id }) => id)
    .filter((id) => !shards.some((shard) => hasVoterOn(shard, id)));
}

/**
 * Nodes that can host voters. A new node counts once it has registered its address, and a replaced
 * node once its replace job has finished.
 */
export const voterEligibleNodes = (metadata: ClusterMetadata): readonly NodeRecord[] =>
  metadata.nodes
    .filter((node) => node.lifecycle === 'serving' && node.addresses.peer !== null && mayVote(node))
    .filter(({ id }) => !isBeingReplaced(metadata, id));

/** The number of voters that every shard should have, given the available nodes. */
export const currentReplicationFactor = (metadata: ClusterMetadata): number =>
  effectiveReplicationFactor(voterEligibleNodes(metadata).length, metadata.replicationFactor);

/**
 * Picks the node to take over the replica on `from`, or null if there is none.
 *
 * Candidates are serving, reachable, not cordoned and not yet members: voting nodes for a voter,
 * non-voting nodes for a read replica. They are ranked by not being nearly full, an unused zone and
 * host, fewest replicas, and lowest ID.
 */
export function pickTargetNode(
  metadata: ClusterMetadata,
  shard: ShardRecord,
  from: number,
): NodeRecord | null {
  const leaving = shard.members.find((member) => member.node === from);
  const needsReadReplica = leaving !== undefined && isReadReplica(metadata, leaving);
  const remaining = shard.members.filter((member) => member.node !== from);
  const labelsOf = ({ node }: Placement) => findNode(metadata, node)?.labels ?? {};
  const sameKind = remaining.filter(
    (member) => isReadReplica(metadata, member) === needsReadReplica,
  );
  const candidates = metadata.nodes
    .filter((node) => node.lifecycle === 'serving' && mayVote(node) !== needsReadReplica)
    .filter(({ id }) => !metadata.unreachableNodes.includes(id) && !isCordoned(metadata, id))
    .filter(({ id }) => id !== from && !includesNode(remaining, id));
  const best = minBy(candidates, ({ id, nearlyFull, labels }) => [
    nearlyFull ? 1 : 0,
    domainOverlap(labels, sameKind.map(labelsOf)),
    metadata.shards.filter(({ members, desired }) => includesNode(desired ?? members, id)).length,
    id,
  ]);
  return best ?? null;
}

/** Maps a merge state to a number that only increases along the shard's log. */
const mergeStateOrder = ({ kind, attempt }: MergeState): number =>
  2 * attempt - (kind === 'none' ? 0 : 1);

type Epochs = Pick<ShardReport, 'rangeEpoch' | 'membersEpoch'>;

/** Whether the known range and members are at least as new as the report's. */
export const hasEpochsAtLeast = (known: Epochs, report: Epochs): boolean =>
  known.rangeEpoch >= report.rangeEpoch && known.membersEpoch >= report.membersEpoch;

/** Whether the metadata already contains this report or a newer one. */
export const reflectsReport = (known: ShardReport | undefined, report: ShardReport): boolean =>
  known !== undefined &&
  hasEpochsAtLeast(known, report) &&
  mergeStateOrder(known.mergeState) >= mergeStateOrder(report.mergeState);

/** A split child starts on its parent's leader, but an operator's choice binds only the parent. */
export const inheritedPreference = (parent: ShardRecord | undefined): LeaderPreference | null =>
  parent?.preferredLeader ? { ...parent.preferredLeader, by: 'balancer' } : null;

/** Where ranges overlap, the higher range epoch wins. */
export function reportShard(metadata: ClusterMetadata, report: ShardReport): ClusterMetadata {
  const known = findShard(metadata, report.id);
  if (reflectsReport(known, report)) return metadata;
  const others = metadata.shards.filter((other) => other.id !== report.id);
  // A stale leader that missed a split or merge may report buckets that other shards now own.
  const range = others.reduce<BucketRange | null>(
    (remainder, other) =>
      other.rangeEpoch >= report.rangeEpoch ? subtractRange(remainder, other.range) : remainder,
    report.range,
  );
  if (range === null) return metadata;
  const parent = others.find(({ pendingSplit }) => pendingSplit?.child === report.id);
  const preference = known === undefined ? inheritedPreference(parent) : known.preferredLeader;
  const shard: ShardRecord = {
    ...report,
    range,
    preferredLeader: preference !== null && hasVoterOn(report, preference.node) ? preference : null,
    desired: known?.desired ?? null,
    pendingSplit: known?.pendingSplit ?? null,
  };
  const remaining = others.flatMap((other): ShardRecord[] => {
    if (other.rangeEpoch >= report.rangeEpoch) return [other];
    const remainder = subtractRange(other.range, range);
    if (remainder === null) return [];
    return [remainder === other.range ? other : { ...other, range: remainder }];
  });
  const nextShard = Math.max(metadata.nextShard, report.id + 1);
  return { ...metadata, shards: upsertById(remaining, shard), nextShard };
}

/**
 * Returns the part of `range` before `taken`, or else the part after it, or null if nothing is
 * left. If both parts exist, the owner of the second one will report it.
 */
function subtractRange(range: BucketRange | null, taken: BucketRange): BucketRange | null {
  if (range === null || range.last < taken.first || taken.last < range.first) return range;
  if (range.first < taken.first) return { first: range.first, last: taken.first - 1 };
  if (range.last > taken.last) return { first: taken.last + 1, last: range.last };
  return null;
}

export function setPreferredLeader(
  metadata: ClusterMetadata,
  id: number,
  preference: LeaderPreference | null,
): MetaResult {
  const shard = findShard(metadata, id);
  if (shard === undefined) return notFound(`shard ${id}`);
  if (preference !== null && !hasVoterOn(shard, preference.node))
    return conflict(
      `node ${preference.node} has no voting replica of shard ${id}; move one there first`,
    );
  if (preference?.by === 'operator' && isCordoned(metadata, preference.node))
    return conflict(`node ${preference.node} is cordoned; uncordon it first`);
  const { preferredLeader } = shard;
  if (preferredLeader?.node === preference?.node && preferredLeader?.by === preference?.by)
    return metadata;
  return withShard(metadata, { ...shard, preferredLeader: preference });
}

/** Converts a local replica's descriptor to the form stored in the cluster metadata. */
export const toShardReport = (descriptor: Descriptor): ShardReport => ({
  id: descriptor.shard,
  range: descriptor.range,
  rangeEpoch: descriptor.rangeEpoch,
  membersEpoch: descriptor.membersEpoch,
  nextReplica: descriptor.nextReplica,
  members: descriptor.members.map(({ replica, node, role }) => ({
    replica,
    node,
    // Report an outgoing voter of a joint configuration as a learner. Otherwise a desired placement
    // derived from this report would add it back as an extra voter.
    role: role ?? 'learner',
  })),
  mergeState: descriptor.mergeState,
});
