/**
 * Determines from the surviving data directories which groups still have quorum, which must restart
 * from their best replica, and which buckets are lost. Pure.
 */

import type { ClusterMetadata } from '../../cluster/metadata/cluster-metadata.js';
import { RkvError } from '../../common/errors.js';
import { type GroupId, META_GROUP, shardId } from '../../common/ids.js';
import type { BucketRange, Member } from '../../common/shard/descriptor.js';
import { BUCKETS } from '../../common/shard/slot.js';
import type { SurvivingReplica, Survivor } from './survivor.js';

/**
 * A group and its best replica. `whole`: a quorum survives and the group is left alone. `kept`: it
 * restarts from this replica.
 */
export interface SurvivingGroup {
  readonly kind: 'whole' | 'kept';
  readonly copy: SurvivingReplica;
  /** The part of the replica's range that the group still owns. */
  readonly range: BucketRange;
  /** Splits that trim a stale replica to `range`, highest bucket first. */
  readonly splits: readonly ForcedSplit[];
}

/** Moves the buckets from `at` upward to `child`. */
export interface ForcedSplit {
  readonly at: number;
  readonly child: GroupId;
  /** False if a newer shard owns these buckets, in which case the child is tombstoned. */
  readonly keepChild: boolean;
}

export type ShardOutcome =
  | SurvivingGroup
  /** A lost split child, recreated from a pre-split replica of its parent. */
  | {
      readonly kind: 'lost-child';
      readonly shard: GroupId;
      readonly copy: SurvivingReplica;
      readonly range: BucketRange;
    }
  /** Buckets with no surviving replica, recreated empty. */
  | { readonly kind: 'gone'; readonly shard: GroupId; readonly range: BucketRange };

export interface Assessment {
  readonly metadata: ClusterMetadata;
  /** Members of the cluster whose directories are not among the survivors. */
  readonly lost: readonly number[];
  readonly meta: SurvivingGroup;
  readonly shards: readonly ShardOutcome[];
  /**
   * Merge sources whose merge is not yet applied on every node. The target still needs them there
   * and removes them itself.
   */
  readonly merged: readonly GroupId[];
  /** Greater than every shard ID allocated so far, including by this recovery. */
  readonly nextShard: number;
}

/** IDs to skip, in case they were allocated without any survivor knowing. */
export const ID_SAFETY_GAP = 1_000;

/** @throws {RkvError} `CONFLICT` if recovery from these directories is impossible. */
export function assess(survivors: readonly Survivor[]): Assessment {
  const nodes = new Set<number>(survivors.map(({ identity }) => identity.nodeId));
  const best = new Map<GroupId, SurvivingReplica>();
  for (const copy of survivors.flatMap(({ replicas }) => replicas)) {
    const { shard } = copy.descriptor;
    const current = best.get(shard);
    if (current === undefined || isBetter(copy, current)) best.set(shard, copy);
  }
  const surviving = [...best.values()].map((copy): SurvivingGroup => {
    const { shard, range, members, state } = copy.descriptor;
    if (hasQuorum(members, nodes)) return { kind: 'whole', copy, range, splits: [] };
    if (state === 'live') return { kind: 'kept', copy, range, splits: [] };
    throw new RkvError(
      'CONFLICT',
      `Cannot recover: all surviving replicas of ${groupName(shard)} are damaged`,
    );
  });
  const meta = surviving.find(({ copy }) => copy.descriptor.shard === META_GROUP);
  const metadataNode = survivors.find(({ identity }) => identity.nodeId === meta?.copy.node);
  const metadata = metadataNode?.metadata;
  if (meta === undefined || !metadata) {
    throw new RkvError(
      'CONFLICT',
      'None of these directories holds the cluster metadata. Include the directory of a ' +
        'metadata group member.',
    );
  }
  const ids = new ShardIdAllocator(
    Math.max(metadata.nextShard + ID_SAFETY_GAP, ...[...best.keys()].map((id) => id + 1)),
  );
  const others = surviving.filter((candidate) => candidate !== meta);
  return {
    metadata,
    lost: metadata.nodes.map(({ id }) => id).filter((id) => !nodes.has(id)),
    meta,
    ...assignBuckets(others, ids),
    nextShard: ids.next,
  };
}

class ShardIdAllocator {
  next: number;

  constructor(first: number) {
    this.next = first;
  }

  allocate(): GroupId {
    return shardId(this.next++);
  }
}

export const groupName = (group: GroupId): string =>
  group === META_GROUP ? 'the cluster metadata' : `shard ${group}`;

/**
 * Prefers an undamaged replica, then the more up-to-date log (as in Raft elections), then the
 * higher applied index.
 */
function isBetter(candidate: SurvivingReplica, other: SurvivingReplica): boolean {
  const rank = ({ descriptor, last }: SurvivingReplica): readonly number[] => [
    descriptor.state === 'live' ? 1 : 0,
    last.term,
    last.index,
    descriptor.applied.index,
  ];
  const [a, b] = [rank(candidate), rank(other)];
  const at = a.findIndex((value, i) => value !== b[i]);
  return at >= 0 && (a[at] as number) > (b[at] as number);
}

/** Whether the survivors form a quorum (of both configurations, during joint consensus). */
function hasQuorum(members: readonly Member[], nodes: ReadonlySet<number>): boolean {
  const hasMajority = (voters: readonly Member[]): boolean =>
    2 * voters.filter(({ node }) => nodes.has(node)).length > voters.length;
  const outgoing = members.filter((member) => member.outgoing === 'voter');
  const voters = members.filter(({ role }) => role === 'voter');
  return hasMajority(voters) && (outgoing.length === 0 || hasMajority(outgoing));
}

/** Assigns each bucket to the shard with the highest range epoch. Unclaimed buckets are lost. */
function assignBuckets(
  shards: readonly SurvivingGroup[],
  ids: ShardIdAllocator,
): Pick<Assessment, 'shards' | 'merged'> {
  const isTaken: boolean[] = new Array(BUCKETS).fill(false);
  const newestFirst = [...shards].sort(
    (a, b) => b.copy.descriptor.rangeEpoch - a.copy.descriptor.rangeEpoch,
  );
  const outcomes: ShardOutcome[] = [];
  const merged: GroupId[] = [];
  for (const surviving of newestFirst) {
    const { range } = surviving;
    const unclaimed = contiguousRanges(range, (bucket) => !isTaken[bucket]);
    // A stale replica of a shard that has since been merged into another.
    if (unclaimed[0]?.first !== range.first) {
      if (surviving.kind === 'whole') merged.push(surviving.copy.descriptor.shard);
      continue;
    }
    isTaken.fill(true, range.first, range.last + 1);
    outcomes.push(
      ...(surviving.kind === 'whole'
        ? [{ ...surviving, range: unclaimed[0] }]
        : splitStaleReplica(surviving, unclaimed, ids)),
    );
  }
  for (const range of contiguousRanges(
    { first: 0, last: BUCKETS - 1 },
    (bucket) => !isTaken[bucket],
  )) {
    outcomes.push({ kind: 'gone', shard: ids.allocate(), range });
  }
  return { shards: outcomes.sort((a, b) => a.range.first - b.range.first), merged };
}

/**
 * Trims a replica that missed one or more splits to the `unclaimed` ranges. Children that survive
 * elsewhere are newer and win; the others are recreated from this replica.
 */
function splitStaleReplica(
  surviving: SurvivingGroup,
  unclaimed: readonly BucketRange[],
  ids: ShardIdAllocator,
): readonly ShardOutcome[] {
  const { copy, range } = surviving;
  const [own = range, ...others] = unclaimed;
  const children = others.map(
    (part) => ({ kind: 'lost-child', shard: ids.allocate(), copy, range: part }) as const,
  );
  const splits = unclaimed.flatMap((part, i): readonly ForcedSplit[] => {
    const recreated = children[i - 1];
    const childSplits = recreated
      ? [{ at: part.first, child: recreated.shard, keepChild: true }]
      : [];
    const isLast = part.last === range.last;
    return isLast
      ? childSplits
      : [...childSplits, { at: part.last + 1, child: ids.allocate(), keepChild: false }];
  });
  return [{ ...surviving, range: own, splits: splits.reverse() }, ...children];
}

/** Returns the maximal contiguous ranges of buckets that satisfy the predicate. */
function contiguousRanges(
  { first, last }: BucketRange,
  predicate: (bucket: number) => boolean,
): BucketRange[] {
  const ranges: BucketRange[] = [];
  for (let bucket = first; bucket <= last; bucket++) {
    if (!predicate(bucket)) continue;
    const before = ranges.at(-1);
    if (before?.last === bucket - 1)
      ranges[ranges.length - 1] = { first: before.first, last: bucket };
    else ranges.push({ first: bucket, last: bucket });
  }
  return ranges;
}
