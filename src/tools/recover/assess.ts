/** Compares the survivors' copies of the data, and chooses the ones to recover from. */

import { RkvError } from '../../common/errors.js';
import { INITIAL_LOG_INDEX, INITIAL_LOG_TERM } from '../../shard/bootstrap.js';
import { type BucketRange, contains } from '../../shard/descriptor.js';
import { type GroupId, META_GROUP } from '../../shard/ids.js';
import { BUCKETS } from '../../shard/slot.js';
import { type Copy, findLogs, type Replay } from './replay.js';
import { isRolledBack } from './survivor.js';

export interface Choice {
  readonly range: BucketRange;
  /** Identical copies, on different nodes. Empty if none survives. */
  readonly copies: readonly Copy[];
  /** Whether the copies are certain to have every entry that was committed for the range. */
  readonly isComplete: boolean;
  /** Whether the old group could also elect a leader. */
  readonly canServe: boolean;
}

/** Newest first. A bucket's range epoch rises whenever the bucket passes to another group. */
function compareCopies(a: Copy, b: Copy): number {
  const [x, y] = [a.descriptor, b.descriptor];
  const byLog = y.applied.term - x.applied.term || y.applied.index - x.applied.index;
  return (
    b.committedEpoch - a.committedEpoch ||
    (a.group === b.group ? byLog : y.rangeEpoch - x.rangeEpoch || b.group - a.group)
  );
}

/**
 * Chooses the best replayed copy of each bucket, and decides whether it can lack committed entries.
 *
 * @throws {RkvError} `CONFLICT` if there is no metadata, or a bucket has only damaged copies.
 */
export function assess(replays: readonly Replay[]): { meta: Choice; shards: Choice[] } {
  const survivors = replays.map(({ survivor }) => survivor);
  const all = replays.flatMap(({ copies }) => [...copies.values()]);
  // A quorum proves nothing once a member has forgotten what it acknowledged.
  const trustsQuorums = !survivors.some(
    (survivor) => survivor.dataDir.identity.fenced || isRolledBack(survivor, survivors),
  );
  // Among equally new copies, the stable sort keeps this order.
  const countDissenters = (copy: Copy): number =>
    copy.wasQuarantined ? 1 + all.filter((other) => !isIdentical(copy, other)).length : 0;
  all.sort((a, b) => countDissenters(a) - countDissenters(b));
  const findBest = (isCandidate: (copy: Copy) => boolean) =>
    all.filter(isCandidate).sort(compareCopies)[0];

  /** Leader Completeness: the most up-to-date log of a quorum has every committed entry. */
  const isComplete = ({ group, descriptor, hasQuorum }: Copy): boolean => {
    const { applied, mergeState } = descriptor;
    const last = findLogs(survivors, group)[0]?.last ?? applied;
    if (!hasQuorum || (last.term - applied.term || last.index - applied.index) > 0) return false;
    if (mergeState.kind !== 'frozen') return true;
    // Unless the merge target is still waiting, it may have taken writes for these buckets.
    const target = findBest((copy) => copy.group === mergeState.partner);
    const held = target?.descriptor.mergeState;
    return (
      held?.kind === 'held' && held.attempt === mergeState.attempt && isComplete(target as Copy)
    );
  };

  const choose = (range: BucketRange, best: Copy | undefined): Choice => {
    if (best === undefined) return { range, copies: [], isComplete: false, canServe: false };
    const copies = replays.flatMap(
      ({ copies }) => [...copies.values()].find((copy) => isIdentical(copy, best)) ?? [],
    );
    const complete = trustsQuorums && copies.some(isComplete);
    return { range, copies, isComplete: complete, canServe: complete && copies.some(canLead) };
  };

  const meta = findBest(({ group }) => group === META_GROUP);
  if (meta === undefined)
    throw new RkvError(
      'CONFLICT',
      'Cannot recover: none of these directories has intact cluster metadata',
      { hint: hintFor(replays, META_GROUP) },
    );
  const owners = Array.from({ length: BUCKETS }, (_, bucket) => {
    const best = findBest(
      ({ group, descriptor }) => group !== META_GROUP && contains(descriptor.range, bucket),
    );
    if (best === undefined) checkNotDamaged(replays, bucket);
    return best;
  });
  const shards: Choice[] = [];
  for (let first = 0, last = 0; last < BUCKETS; last++) {
    if (last + 1 < BUCKETS && owners[last + 1] === owners[first]) continue;
    shards.push(choose({ first, last }, owners[first]));
    first = last + 1;
  }
  return { meta: choose(meta.descriptor.range, meta), shards };
}

const hintFor = (replays: readonly Replay[], group: GroupId): string =>
  replays.some((replay) => replay.isUntrusted(group))
    ? 'A quarantined replica has correct checksums. To use it, although it may have diverged from its peers, add --force.'
    : 'Include more directories, or restore a backup.';

function checkNotDamaged(replays: readonly Replay[], bucket: number): void {
  for (const { shard, range } of replays.flatMap(({ damaged }) => damaged)) {
    if (shard === META_GROUP || !contains(range, bucket)) continue;
    throw new RkvError(
      'CONFLICT',
      `Cannot recover: all surviving replicas of shard ${shard} are damaged or quarantined`,
      { hint: hintFor(replays, shard) },
    );
  }
}

/** Tentative children of different splits can share a position, but not a digest. */
const isIdentical = (a: Copy, b: Copy): boolean =>
  a.group === b.group &&
  a.descriptor.applied.index === b.descriptor.applied.index &&
  a.descriptor.applied.term === b.descriptor.applied.term &&
  a.machine.state.digest() === b.machine.state.digest();

/** Whether the copy is a voter whose own log ends at the copy's last applied entry. */
function canLead({ survivor, group, descriptor: { members, applied } }: Copy): boolean {
  const last = findLogs([survivor], group)[0]?.last ?? {
    index: INITIAL_LOG_INDEX,
    term: INITIAL_LOG_TERM,
  };
  return (
    last.index === applied.index &&
    last.term === applied.term &&
    members.some(({ node, role }) => node === survivor.node && role === 'voter')
  );
}
