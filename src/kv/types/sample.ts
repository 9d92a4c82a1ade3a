/** Random sampling of a collection's members. */
import { getLatin1 } from '../../common/bytes.js';
import { BYTES_PER_STEP } from '../handler/budget.js';
import type { Element, Key, Txn } from '../handler/txn.js';

/** Includes decoding the member for the reply. */
const SAMPLE_STEPS = 80;
/** The memory of a sampled member, apart from its bytes. */
const SAMPLE_BYTES = 128;
/** To read more than this share of a range's members, one scan is cheaper than a lookup for each. */
const MIN_SCANNED_SHARE = 1 / 16;
/** The cost of passing a member in that scan. */
const SKIP_STEPS = 4;
/**
 * A scan is cheaper once this share of the members has been drawn and found expired, and few draws succeed.
 * HRANDFIELD on 20,000 fields takes 10 ms instead of 62 if all have expired, but 0.6 instead of 0.3 at 99%.
 */
const MAX_EXPIRED_SHARE = 1 / 64;
const MAX_EXPIRED_PER_LIVE = 16;

type Filter = (element: Element) => boolean;

/** Keeps the first `size` places of an inside-out Fisher-Yates shuffle of the live members. */
function drawFromLive(
  txn: Txn,
  members: Iterable<Element>,
  size: number,
  isLive: Filter,
): Element[] {
  const drawn: Element[] = [];
  let count = 0;
  for (const member of members) {
    if (!isLive(member)) continue;
    const place = txn.random.below(++count);
    if (count <= size) drawn.push(drawn[place] ?? member);
    if (place < size) drawn[place] = member;
  }
  return drawn;
}

/** Reads the elements at distinct ranks, visiting each page once. Returns them by rank. */
function readRanks(txn: Txn, key: Key, ranks: readonly number[]): Map<number, Element> {
  const sorted = Float64Array.from(ranks).sort();
  const [start, end] = [sorted[0] as number, (sorted.at(-1) as number) + 1];
  const found = new Map<number, Element>();
  let bytes = 0;
  const keep = (rank: number, element: Element): void => {
    bytes += element.name.length + element.value.length;
    txn.checkSize(bytes);
    found.set(rank, element);
  };
  if (ranks.length < 2 || ranks.length <= MIN_SCANNED_SHARE * (end - start)) {
    for (const rank of sorted)
      for (const element of key.select(rank, rank + 1)) keep(rank, element);
    return found;
  }
  txn.charge((end - start) * SKIP_STEPS);
  let rank = start;
  key.forEach(start, end, ({ name, value }) => {
    if (rank === sorted[found.size])
      keep(rank, { name: getLatin1(name.bytes, name.start, name.end), value: value.toBytes() });
    rank++;
  });
  return found;
}

/** Draws up to `size` distinct members in random order: a partial Fisher-Yates shuffle of the ranks. */
function drawDistinct(
  txn: Txn,
  key: Key,
  memberCount: number,
  size: number,
  isLive?: Filter,
): Element[] {
  /** The ranks that the shuffle has moved, by their current index. */
  const moved = new Map<number, number>();
  const drawn: Element[] = [];
  // Only an expired member is drawn again. A page that a coordinator has yet to fetch appears empty,
  // and drawing again for it would make the coordinator fetch the whole collection.
  for (let i = 0, draws = size; i < Math.min(draws, memberCount);) {
    const expired = draws - size;
    if (
      expired > MAX_EXPIRED_SHARE * memberCount &&
      expired > MAX_EXPIRED_PER_LIVE * (drawn.length + 1)
    )
      return drawFromLive(txn, key.select(0, memberCount), size, isLive as Filter);
    const ranks: number[] = [];
    for (; i < Math.min(draws, memberCount); i++) {
      const other = i + txn.random.below(memberCount - i);
      ranks.push(moved.get(other) ?? other);
      moved.set(other, moved.get(i) ?? i);
    }
    const elements = readRanks(txn, key, ranks);
    for (const rank of ranks) {
      const element = elements.get(rank);
      if (element === undefined) continue;
      if (isLive?.(element) ?? true) drawn.push(element);
      else draws++;
    }
  }
  return drawn;
}

/**
 * Samples uniformly among the elements named by `memberName`, in O(count × log n).
 *
 * @param count - As in SRANDMEMBER, a negative count allows repeats.
 */
export function randomMembers(
  txn: Txn,
  key: Key,
  memberCount: number,
  count: number,
  isLive?: Filter,
): Element[] {
  if (memberCount === 0 || count === 0) return [];
  const size = count < 0 ? -count : Math.min(count, memberCount);
  txn.checkSize(size * SAMPLE_BYTES);
  txn.charge(size * SAMPLE_STEPS);
  const wanted = Math.min(size, memberCount);
  const distinct = drawDistinct(txn, key, memberCount, wanted, isLive);
  if (count > 0 || distinct.length === 0) return distinct;

  // Each draw repeats an earlier one as often as it would when drawing from the whole collection.
  const population = distinct.length < wanted ? distinct.length : memberCount;
  let used = 0;
  const sample = Array.from({ length: size }, () => {
    const index = txn.random.below(population);
    return distinct[index < used ? index : used++] as Element;
  });
  const nameBytes = sample.reduce((sum, { name }) => sum + name.length, 0);
  txn.checkSize(nameBytes, nameBytes + size * SAMPLE_BYTES);
  txn.charge(nameBytes / BYTES_PER_STEP);
  return sample;
}
