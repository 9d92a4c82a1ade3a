/**
 * Applies shard reports to the cluster metadata. Where ranges overlap, the higher range epoch wins.
 */
import type { BucketRange, MergeState } from '../../common/shard/descriptor.js';
import {
  type ClusterMetadata,
  type LeaderWish,
  type ShardFacts,
  type ShardRecord,
  shardOf,
  withShard,
} from './cluster-metadata.js';
import { byId, changed, type MetaResult, refuse, unchanged } from './result.js';

/** Maps a merge state to a number that only increases along the shard's log. */
const pactStep = ({ kind, attempt }: MergeState): number => 2 * attempt - (kind === 'none' ? 0 : 1);

type Epochs = Pick<ShardFacts, 'rangeEpoch' | 'membersEpoch'>;

/** Whether the known range and members are at least as new as the report's. */
export const isAsNew = (known: Epochs, report: Epochs): boolean =>
  known.rangeEpoch >= report.rangeEpoch && known.membersEpoch >= report.membersEpoch;

/** Whether the metadata already contains this report or a newer one. */
export const isShown = (known: ShardFacts | undefined, report: ShardFacts): boolean =>
  known !== undefined && isAsNew(known, report) && pactStep(known.pact) >= pactStep(report.pact);

export function reportShard(metadata: ClusterMetadata, report: ShardFacts): MetaResult {
  const known = shardOf(metadata, report.id);
  if (isShown(known, report)) return unchanged(metadata);
  const others = metadata.shards.filter((other) => other.id !== report.id);
  // A stale leader that missed a split or merge may report buckets that other shards now own.
  const range = others.reduce<BucketRange | null>(
    (rest, other) => (other.rangeEpoch >= report.rangeEpoch ? without(rest, other.range) : rest),
    report.range,
  );
  if (range === null) return unchanged(metadata);
  const wish = known?.leaderWish ?? null;
  const shard: ShardRecord = {
    ...report,
    range,
    leaderWish: wish !== null && hasVoter(report, wish.node) ? wish : null,
    wanted: known?.wanted ?? null,
    cut: known?.cut ?? null,
  };
  const left = others.flatMap((other): ShardRecord[] => {
    if (other.rangeEpoch >= report.rangeEpoch) return [other];
    const rest = without(other.range, range);
    if (rest === null) return [];
    return [rest === other.range ? other : { ...other, range: rest }];
  });
  const nextShard = Math.max(metadata.nextShard, report.id + 1);
  return changed({ ...metadata, shards: byId(left, shard), nextShard });
}

/**
 * Returns the part of `range` before `taken`, or else the part after it, or null if nothing is
 * left. If both parts exist, the owner of the second one will report it.
 */
function without(range: BucketRange | null, taken: BucketRange): BucketRange | null {
  if (range === null || range.last < taken.first || taken.last < range.first) return range;
  if (range.first < taken.first) return { first: range.first, last: taken.first - 1 };
  if (range.last > taken.last) return { first: taken.last + 1, last: range.last };
  return null;
}

export function wishLeader(
  metadata: ClusterMetadata,
  id: number,
  wish: LeaderWish | null,
): MetaResult {
  const shard = shardOf(metadata, id);
  if (shard === undefined) return refuse(metadata, 'NOT_FOUND', `there is no shard ${id}`);
  if (wish !== null && !hasVoter(shard, wish.node)) {
    return refuse(
      metadata,
      'CONFLICT',
      `node ${wish.node} has no voting replica of shard ${id}; move one there first`,
    );
  }
  const { leaderWish } = shard;
  if (leaderWish?.node === wish?.node && leaderWish?.by === wish?.by) return unchanged(metadata);
  return changed(withShard(metadata, { ...shard, leaderWish: wish }));
}

const hasVoter = ({ members }: ShardFacts, node: number): boolean =>
  members.some((member) => member.node === node && member.role === 'voter');
