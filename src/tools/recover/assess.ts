/**
 * Determines from the surviving data directories which groups still have quorum, which must restart
 * from their best replica, and which buckets are lost. Pure.
 */

import type { ClusterMetadata } from '../../cluster/metadata/cluster-metadata.js';
import { RkvError } from '../../common/errors.js';
import { type GroupId, META_GROUP, shardId } from '../../common/ids.js';
import type { BucketRange, Member } from '../../common/shard/descriptor.js';
import { BUCKETS } from '../../common/shard/slot.js';
import type { Copy, Survivor } from './survivor.js';

/**
 * A group and its best replica. `whole`: a quorum survives and the group is left alone. `kept`: it
 * restarts from this replica.
 */
export interface Held {
  readonly kind: 'whole' | 'kept';
  readonly copy: Copy;
  /** The part of the replica's range that the group still owns. */
  readonly range: BucketRange;
  /** Splits that trim a stale replica to `range`, highest bucket first. */
  readonly cuts: readonly Cut[];
}

/** Moves the buckets from `at` upward to `child`. */
export interface Cut {
  readonly at: number;
  readonly child: GroupId;
  /** False if a newer shard owns these buckets, in which case the child is tombstoned. */
  readonly lives: boolean;
}

export type Fate =
  | Held
  /** A lost split child, recreated from a pre-split replica of its parent. */
  | {
      readonly kind: 'part';
      readonly shard: GroupId;
      readonly copy: Copy;
      readonly range: BucketRange;
    }
  /** Buckets with no surviving replica, recreated empty. */
  | { readonly kind: 'gone'; readonly shard: GroupId; readonly range: BucketRange };

export interface Assessment {
  readonly metadata: ClusterMetadata;
  /** Members of the cluster whose directories are not among the survivors. */
  readonly lost: readonly number[];
  readonly meta: Held;
  readonly shards: readonly Fate[];
  /**
   * Merge sources whose merge is not yet applied on every node. The target still needs them there
   * and removes them itself.
   */
  readonly merged: readonly GroupId[];
  /** Greater than every shard ID allocated so far, including by this recovery. */
  readonly nextShard: number;
}

/** IDs to skip, in case they were allocated without any survivor knowing. */
export const RESERVE = 1_000;

/** @throws {RkvError} `CONFLICT` if recovery from these directories is impossible. */
export function assess(survivors: readonly Survivor[]): Assessment {
  const nodes = new Set<number>(survivors.map(({ identity }) => identity.nodeId));
  const best = new Map<GroupId, Copy>();
  for (const copy of survivors.flatMap(({ copies }) => copies)) {
    const { shard } = copy.descriptor;
    const known = best.get(shard);
    if (known === undefined || isBetter(copy, known)) best.set(shard, copy);
  }
  const held = [...best.values()].map((copy): Held => {
    const { shard, range, members, state } = copy.descriptor;
    if (decides(members, nodes)) return { kind: 'whole', copy, range, cuts: [] };
    if (state === 'live') return { kind: 'kept', copy, range, cuts: [] };
    throw new RkvError(
      'CONFLICT',
      `Cannot recover: all surviving replicas of ${nameOf(shard)} are damaged`,
    );
  });
  const meta = held.find(({ copy }) => copy.descriptor.shard === META_GROUP);
  const home = survivors.find(({ identity }) => identity.nodeId === meta?.copy.node);
  const metadata = home?.metadata;
  if (meta === undefined || !metadata) {
    throw new RkvError(
      'CONFLICT',
      'None of these directories holds the cluster metadata. Include the directory of a ' +
        'metadata group member.',
    );
  }
  const ids = new Ids(
    Math.max(metadata.nextShard + RESERVE, ...[...best.keys()].map((id) => id + 1)),
  );
  const others = held.filter((one) => one !== meta);
  return {
    metadata,
    lost: metadata.nodes.map(({ id }) => id).filter((id) => !nodes.has(id)),
    meta,
    ...owners(others, ids),
    nextShard: ids.next,
  };
}

class Ids {
  next: number;

  constructor(first: number) {
    this.next = first;
  }

  take(): GroupId {
    return shardId(this.next++);
  }
}

export const nameOf = (group: GroupId): string =>
  group === META_GROUP ? 'the cluster metadata' : `shard ${group}`;

/**
 * Prefers an undamaged replica, then the more up-to-date log (as in Raft elections), then the
 * higher applied index.
 */
function isBetter(one: Copy, other: Copy): boolean {
  const rank = ({ descriptor, last }: Copy): readonly number[] => [
    descriptor.state === 'live' ? 1 : 0,
    last.term,
    last.index,
    descriptor.applied.index,
  ];
  const [a, b] = [rank(one), rank(other)];
  const at = a.findIndex((value, i) => value !== b[i]);
  return at >= 0 && (a[at] as number) > (b[at] as number);
}

/** Whether the survivors form a quorum (of both configurations, during joint consensus). */
function decides(members: readonly Member[], nodes: ReadonlySet<number>): boolean {
  const won = (voters: readonly Member[]): boolean =>
    2 * voters.filter(({ node }) => nodes.has(node)).length > voters.length;
  const outgoing = members.filter((member) => member.outgoing === 'voter');
  const voters = members.filter(({ role }) => role === 'voter');
  return won(voters) && (outgoing.length === 0 || won(outgoing));
}

/** Assigns each bucket to the shard with the highest range epoch. Unclaimed buckets are lost. */
function owners(shards: readonly Held[], ids: Ids): Pick<Assessment, 'shards' | 'merged'> {
  const isTaken: boolean[] = new Array(BUCKETS).fill(false);
  const newestFirst = [...shards].sort(
    (a, b) => b.copy.descriptor.rangeEpoch - a.copy.descriptor.rangeEpoch,
  );
  const fates: Fate[] = [];
  const merged: GroupId[] = [];
  for (const held of newestFirst) {
    const { range } = held;
    const left = runsOf(range, (at) => !isTaken[at]);
    // A stale replica of a shard that has since been merged into another.
    if (left[0]?.first !== range.first) {
      if (held.kind === 'whole') merged.push(held.copy.descriptor.shard);
      continue;
    }
    isTaken.fill(true, range.first, range.last + 1);
    fates.push(
      ...(held.kind === 'whole' ? [{ ...held, range: left[0] }] : partsOf(held, left, ids)),
    );
  }
  for (const range of runsOf({ first: 0, last: BUCKETS - 1 }, (at) => !isTaken[at])) {
    fates.push({ kind: 'gone', shard: ids.take(), range });
  }
  return { shards: fates.sort((a, b) => a.range.first - b.range.first), merged };
}

/**
 * Trims a replica that missed one or more splits to the `unclaimed` ranges. Children that survive
 * elsewhere are newer and win; the others are recreated from this replica.
 */
function partsOf(held: Held, left: readonly BucketRange[], ids: Ids): readonly Fate[] {
  const { copy, range } = held;
  const [own = range, ...others] = left;
  const parts = others.map(
    (part) => ({ kind: 'part', shard: ids.take(), copy, range: part }) as const,
  );
  const cuts = left.flatMap((part, i): readonly Cut[] => {
    const lives = parts[i - 1];
    const born = lives ? [{ at: part.first, child: lives.shard, lives: true }] : [];
    const isLast = part.last === range.last;
    return isLast ? born : [...born, { at: part.last + 1, child: ids.take(), lives: false }];
  });
  return [{ ...held, range: own, cuts: cuts.reverse() }, ...parts];
}

/** Returns the maximal contiguous ranges of buckets that satisfy the predicate. */
function runsOf({ first, last }: BucketRange, isSo: (at: number) => boolean): BucketRange[] {
  const found: BucketRange[] = [];
  for (let at = first; at <= last; at++) {
    if (!isSo(at)) continue;
    const before = found.at(-1);
    if (before?.last === at - 1) found[found.length - 1] = { first: before.first, last: at };
    else found.push({ first: at, last: at });
  }
  return found;
}
