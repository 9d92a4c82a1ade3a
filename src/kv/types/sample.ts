/** Random sampling of a collection's members. */
import { MAX_REPLY_BYTES, MAX_REPLY_ELEMENTS } from '../../common/limits.js';
import type { Prng } from '../../common/prng.js';
import { BYTES_PER_STEP } from '../txn/budget.js';
import { REPLY_TOO_LARGE } from '../txn/errors.js';
import type { Element, Key, Txn } from '../txn/txn.js';
import { MEMBERS_FROM, MEMBERS_TO, memberPosition } from './element-names.js';

/** Extra candidates, which even out the gaps between hash codes. */
const EXTRA_CANDIDATES = 32;
/** Includes decoding the member for the reply. */
const SAMPLE_STEPS = 180;

/** Returns up to `count` distinct items in random order (partial Fisher-Yates shuffle). */
function sampleWithoutReplacement<T>(items: readonly T[], count: number, prng: Prng): T[] {
  const pool = [...items];
  const size = Math.min(count, pool.length);
  for (let i = 0; i < size; i++) {
    const other = i + prng.below(pool.length - i);
    const swapped = pool[i] as T;
    pool[i] = pool[other] as T;
    pool[other] = swapped;
  }
  return pool.slice(0, size);
}

type Filter = (element: Element) => boolean;

/** Reads up to `limit` members from a random position in hash order, wrapping around at the end. */
function readCandidates(txn: Txn, key: Key, limit: number, isLive?: Filter): Element[] {
  const start = memberPosition(txn.random.below(2 ** 32));
  const candidates: Element[] = [];
  for (const range of [
    { from: start, to: MEMBERS_TO },
    { from: MEMBERS_FROM, to: start },
  ]) {
    for (const element of key.iterate(isLive === undefined ? { ...range, limit } : range)) {
      if (isLive === undefined || isLive(element)) candidates.push(element);
      if (candidates.length === limit) return candidates;
    }
  }
  return candidates;
}

/**
 * Samples records named by `memberName` in O(count). The sample is uniform for a small collection.
 * In a large one it comes from one stretch of the hash order, which takes a single seek.
 *
 * @param count - As in SRANDMEMBER, a negative count allows repeats.
 * @throws {CommandError} `REPLY_TOO_LARGE`.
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
  if (size > MAX_REPLY_ELEMENTS) throw REPLY_TOO_LARGE;
  txn.charge(size * SAMPLE_STEPS);
  const limit = Math.min(size + EXTRA_CANDIDATES, memberCount);
  const candidates = readCandidates(txn, key, limit, isLive);
  const distinct = sampleWithoutReplacement(candidates, size, txn.random);
  if (count > 0 || distinct.length === 0) return distinct;

  // Each draw repeats an earlier one as often as it would when drawing from the whole collection.
  const population = candidates.length < limit ? candidates.length : memberCount;
  let used = 0;
  const sample = Array.from({ length: size }, () => {
    const index = txn.random.below(population);
    return distinct[index < used ? index : used++] as Element;
  });
  const nameBytes = sample.reduce((sum, { name }) => sum + name.length, 0);
  if (nameBytes > MAX_REPLY_BYTES) throw REPLY_TOO_LARGE;
  txn.charge(nameBytes / BYTES_PER_STEP);
  return sample;
}
