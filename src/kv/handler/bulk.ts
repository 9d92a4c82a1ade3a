/** Sorting and collecting within the execution budget. */

import { type Reply, replyBytes } from '../../api/reply.js';
import { nameSteps, sortSteps } from './budget.js';
import { REPLY_TOO_LARGE } from './errors.js';
import type { Named, Txn } from './txn.js';

/** The bits of an integer that a double holds exactly. */
const SAFE_BITS = 53;
/** Fewer items are sorted by comparing them. */
const MIN_NUMERIC_SORT = 64;
/** So are items in this many ascending runs, which V8 only has to merge. */
const MAX_MERGED_RUNS = 4;

/** A native comparison costs about a sixth of a call of a comparator. */
const numericSortSteps = (count: number): number => sortSteps(count) / 6;

const compareNames = (a: Named, b: Named): number =>
  a.name === b.name ? 0 : a.name < b.name ? -1 : 1;

/**
 * Returns items in the order of a tree's elements. Equal names keep their order. Edits in this order
 * descend the tree once per leaf instead of once per element, here and on every replica.
 *
 * @param runCount - An upper bound on the number of ascending runs, which the sort only has to merge.
 */
export function inNameOrder<T extends Named>(
  txn: Pick<Txn, 'charge'>,
  items: readonly T[],
  runCount = items.length,
): readonly T[] {
  if (items.every(({ name }, i) => i === 0 || (items[i - 1] as T).name <= name)) return items;
  txn.charge(items.reduce((sum, { name }) => sum + nameSteps(name), 0));
  if (items.length >= MIN_NUMERIC_SORT && runCount > MAX_MERGED_RUNS)
    return sortNumerically(txn, items);
  txn.charge((items.length / runCount) * sortSteps(runCount));
  return items.toSorted(compareNames);
}

/**
 * Returns items by ascending score, which must not be NaN. It sorts the scores alone, which a typed array
 * does natively, and then finds each item's place among them. Equal items keep their order.
 */
export function inScoreOrder<T extends { readonly score: number }>(
  txn: Pick<Txn, 'charge'>,
  items: readonly T[],
  breakTie: (a: T, b: T) => number,
): T[] {
  txn.charge(numericSortSteps(items.length));
  const scores = new Float64Array(items.length);
  for (let i = 0; i < items.length; i++) scores[i] = (items[i] as T).score;
  scores.sort();
  const sorted = items.slice();
  /** The number of items with each score, at the index of the first. */
  const counts = new Uint32Array(items.length);
  for (const item of items) {
    let first = 0;
    for (let end = scores.length; first < end;) {
      const middle = (first + end) >>> 1;
      if ((scores[middle] as number) < item.score) first = middle + 1;
      else end = middle;
    }
    sorted[first + (counts[first] as number)++] = item;
  }
  for (let first = 0; first < sorted.length; first += counts[first] as number)
    sortTies(txn, sorted, first, first + (counts[first] as number), breakTie);
  return sorted;
}

/** Sorts the items with `start <= index < end` in place. */
function sortTies<T>(
  txn: Pick<Txn, 'charge'>,
  items: T[],
  start: number,
  end: number,
  compare: (a: T, b: T) => number,
): void {
  if (end - start < 2) return;
  txn.charge(sortSteps(end - start));
  for (const [i, item] of items.slice(start, end).sort(compare).entries()) items[start + i] = item;
}

function commonPrefixLength(items: readonly Named[]): number {
  let prefix = (items[0] as Named).name;
  for (const { name } of items) {
    if (name.slice(0, prefix.length) === prefix) continue;
    let length = 0;
    while (name[length] === prefix[length]) length++;
    prefix = prefix.slice(0, length);
  }
  return prefix.length;
}

/**
 * Packs the first distinguishing bytes of each name and its index into a number, like PostgreSQL's
 * abbreviated keys. A typed array sorts those natively, and only ties need their names compared.
 */
function sortNumerically<T extends Named>(txn: Pick<Txn, 'charge'>, items: readonly T[]): T[] {
  txn.charge(numericSortSteps(items.length));
  const indexBits = Math.ceil(Math.log2(items.length));
  const scale = 2 ** indexBits;
  const from = commonPrefixLength(items);
  const to = from + Math.floor((SAFE_BITS - indexBits) / 8);
  const keys = new Float64Array(items.length);
  for (let i = 0; i < items.length; i++) {
    const { name } = items[i] as T;
    let key = 0;
    for (let at = from; at < to; at++)
      key = 256 * key + (at < name.length ? name.charCodeAt(at) : 0);
    keys[i] = key * scale + i;
  }
  keys.sort();
  const sorted: T[] = [];
  while (sorted.length < items.length) {
    const start = sorted.length;
    const base = Math.floor((keys[start] as number) / scale) * scale;
    for (let i = start; i < keys.length && (keys[i] as number) < base + scale; i++)
      sorted.push(items[(keys[i] as number) - base] as T);
    sortTies(txn, sorted, start, sorted.length, compareNames);
  }
  return sorted;
}

/** Like `map`, but ends the run as soon as the replies are too large together. */
export function mapToReplies<T, R extends Reply>(
  txn: Pick<Txn, 'checkSize'>,
  items: readonly T[],
  toReply: (item: T, index: number) => R,
): R[] {
  let bytes = 0;
  return items.map((item, i) => {
    const reply = toReply(item, i);
    bytes += replyBytes(reply);
    if (bytes === Infinity) throw REPLY_TOO_LARGE;
    txn.checkSize(bytes);
    return reply;
  });
}
