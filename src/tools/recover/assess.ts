/**
 * What is left of a cluster, by its surviving directories: which groups can still decide, which
 * go on from their best copy, and which buckets nobody has any more. Pure.
 */

import type { ClusterMetadata } from '../../cluster/metadata/cluster-metadata.js';
import { RkvError } from '../../common/errors.js';
import { type GroupId, META_GROUP, shardId } from '../../common/ids.js';
import type { BucketRange, Member } from '../../common/shard/descriptor.js';
import { BUCKETS } from '../../common/shard/slot.js';
import type { Copy, Survivor } from './survivor.js';

/** The best copy of a group; `whole`: a majority survives, so it needs no help and gets none. */
export interface Held {
  readonly kind: 'whole' | 'kept';
  readonly copy: Copy;
  /** What it owns of the buckets that the copy has. */
  readonly range: BucketRange;
  /** Where an old copy has to be cut to own no more than that; from the last one on. */
  readonly cuts: readonly Cut[];
}

/** Buckets from `at` on leave for `child`. */
export interface Cut {
  readonly at: number;
  readonly child: GroupId;
  /** Nobody else has them; else a newer shard does, and this one is never born. */
  readonly lives: boolean;
}

export type Fate =
  | Held
  /** Once split off from the shard of this copy, which is all that is left of it. */
  | {
      readonly kind: 'part';
      readonly shard: GroupId;
      readonly copy: Copy;
      readonly range: BucketRange;
    }
  /** Nobody has these buckets, they begin anew, empty. */
  | { readonly kind: 'gone'; readonly shard: GroupId; readonly range: BucketRange };

export interface Assessment {
  readonly metadata: ClusterMetadata;
  /** Members of the cluster whose directories are not among the survivors. */
  readonly lost: readonly number[];
  readonly meta: Held;
  readonly shards: readonly Fate[];
  /**
   * Part of another shard by now, though not on every node: there the other one still needs it, and
   * ends it by itself.
   */
  readonly merged: readonly GroupId[];
  /** Above every id that was ever given out, and those of new shards here. */
  readonly nextShard: number;
}

/** Room for ids that were given out and that no survivor has heard of. */
export const RESERVE = 1_000;

/** Throws CONFLICT with the reason when nothing can be made of them. */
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
    throw new RkvError('CONFLICT', `the only copies of ${nameOf(shard)} are damaged`);
  });
  const meta = held.find(({ copy }) => copy.descriptor.shard === META_GROUP);
  const home = survivors.find(({ identity }) => identity.nodeId === meta?.copy.node);
  const metadata = home?.metadata;
  if (meta === undefined || !metadata) {
    throw new RkvError('CONFLICT', 'none of these directories has the catalogue of the cluster');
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

/** Ids that nobody can have given out. */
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
  group === META_GROUP ? 'the catalogue' : `shard ${group}`;

/**
 * One whose rows can be believed, else the one with the newest log, as Raft compares them; of equal
 * ones the one whose rows are newer.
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

/** Whether the survivors are a majority of both halves. */
function decides(members: readonly Member[], nodes: ReadonlySet<number>): boolean {
  const won = (voters: readonly Member[]): boolean =>
    2 * voters.filter(({ node }) => nodes.has(node)).length > voters.length;
  const outgoing = members.filter((member) => member.outgoing === 'voter');
  const voters = members.filter(({ role }) => role === 'voter');
  return won(voters) && (outgoing.length === 0 || won(outgoing));
}

/** The larger range epoch owns a bucket; what nobody owns is gone. */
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
    // A copy from before its shard was merged into another.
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
 * A copy from before its shard was split, once or more often: it goes on as what is `left` of it.
 * Those of its children that live elsewhere are newer; those that do not live on from here.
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

/** Runs of neighbouring buckets that are so. */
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
