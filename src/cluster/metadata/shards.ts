/** Applies shard reports to the metadata. Where ranges overlap, the higher range epoch wins. */
import type { BucketRange, Descriptor, MergeState } from '../../shard/descriptor.js';
import {
  type ClusterMetadata,
  conflict,
  findShard,
  type LeaderPreference,
  type MetaResult,
  notFound,
  type ShardRecord,
  type ShardReport,
  upsertById,
  withShard,
} from './cluster-metadata.js';
import { hasVoterOn } from './shard-placement.js';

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
