/**
 * Selects the first `n` matches of an order without sorting them, and without reading their keys. A match
 * costs a document number and a double, so that a shard can find the page after a million others.
 *
 * An order gives each match a number, and the `n`-th smallest number is found as in quickselect. Only the
 * matches with exactly that number need a closer look. The order may give them finer numbers, such as the
 * rest of a long string, and the same then repeats. The key decides among those that really tie.
 */

import type { ByteKey } from '../../../common/bytes.js';
import type { Steps } from '../../../common/steps.js';
import type { Run } from '../../../storage/store/index/run/run.js';
import { type Batch, pick } from './batch.js';
import { type Task, wait } from './task.js';

/** Matches with their numbers, none of which is NaN. Smaller ones come first. */
export interface Numbered {
  readonly batch: Batch;
  readonly values: Float64Array;
}

/** Numbers matches that all have the number `value`. Returns null if only their keys differ. */
export type Refine = (ties: readonly Batch[], value: number) => Task<Ranking | null>;

export interface Ranking {
  /** The batches of each run must be in the order of their documents. */
  readonly items: readonly Numbered[];
  readonly refine: Refine | null;
}

const SAMPLE_SIZE = 128;
/** How far a pivot is from the estimate of the wanted value, in sampled values. */
const PIVOT_MARGIN = 2;

export const countOf = ({ items }: Ranking): number =>
  items.reduce((count, { values }) => count + values.length, 0);

/** Returns the first `n` matches and the others, each in the order in which they were given. */
export function* split(ranking: Ranking, n: number): Task<[first: Ranking, rest: Ranking]> {
  const { items, refine } = ranking;
  if (n <= 0) return [{ items: [], refine }, ranking];
  if (n >= countOf(ranking)) return [ranking, { items: [], refine }];
  const flags = yield* flagFirst(ranking, n);
  const sides: [Numbered[], Numbered[]] = [[], []];
  for (const [i, item] of items.entries()) {
    for (const [side, positions] of partition(flags[i]!).entries())
      if (positions.length > 0) sides[side]!.push(selectFrom(item, positions));
    yield;
  }
  return [
    { items: sides[0], refine },
    { items: sides[1], refine },
  ];
}

const selectFrom = (item: Numbered, positions: ArrayLike<number>): Numbered =>
  positions.length === item.batch.count
    ? item
    : { batch: item.batch.select(positions), values: pick(item.values, positions) };

/** Returns the positions of the flags that are set, and of the others. */
function partition(flags: Uint8Array): [number[], number[]] {
  const sides: [number[], number[]] = [[], []];
  for (let i = 0; i < flags.length; i++) sides[1 - flags[i]!]!.push(i);
  return sides;
}

/** Returns a flag for each match, which is 1 for the first `n`. There must be more than `n`. */
function* flagFirst({ items, refine }: Ranking, n: number): Task<Uint8Array[]> {
  const last = yield* valueAt(
    items.map(({ values }) => values),
    n - 1,
  );
  const flags: Uint8Array[] = [];
  const ties: { batch: Batch; positions: number[]; flags: Uint8Array }[] = [];
  let wanted = n;
  let tied = 0;
  for (const { batch, values } of items) {
    const own = new Uint8Array(values.length);
    const positions: number[] = [];
    wanted -= flagUpTo(values, last, own, positions);
    tied += positions.length;
    flags.push(own);
    if (positions.length > 0) ties.push({ batch, positions, flags: own });
    yield;
  }
  if (wanted === tied) return flags;
  const batches: Batch[] = [];
  for (const { batch, positions } of ties) {
    batches.push(batch.select(positions));
    yield;
  }
  const finer = refine && (yield* refine(batches, last));
  const tieFlags = yield* finer ? flagFirst(finer, wanted) : flagFirstKeys(batches, wanted);
  for (const [i, tie] of ties.entries()) {
    for (let at = 0; at < tie.positions.length; at++)
      tie.flags[tie.positions[at]!] = tieFlags[i]![at]!;
    yield;
  }
  return flags;
}

/** Lists the positions of the values that equal `last` in `ties`, and returns the number of smaller ones. */
function flagUpTo(values: Float64Array, last: number, flags: Uint8Array, ties: number[]): number {
  let count = 0;
  for (let i = 0; i < values.length; i++) {
    if (values[i]! > last) continue;
    flags[i] = 1;
    if (values[i] === last) ties.push(i);
    else count++;
  }
  return count;
}

/**
 * Returns the value that has this rank, counting from 0. Each pass takes a pivot from a sample, a little
 * beyond the wanted value as seen from the nearer end, and keeps the side that has the value.
 */
function* valueAt(all: readonly Float64Array[], wantedRank: number): Steps<number> {
  for (let lists = all, rank = wantedRank; ;) {
    const count = lists.reduce((sum, { length }) => sum + length, 0);
    const stride = Math.ceil(count / SAMPLE_SIZE);
    const sample = new Float64Array(Math.ceil(count / stride));
    let [sampled, next] = [0, 0];
    for (const list of lists) {
      for (; next < list.length; next += stride) sample[sampled++] = list[next]!;
      next -= list.length;
    }
    sample.sort();
    if (stride === 1) return sample[rank]!;
    const pivot = sample[Math.floor(rank / stride) + PIVOT_MARGIN * (2 * rank < count ? 1 : -1)]!;
    let [less, greater] = [0, 0];
    for (const list of lists) {
      less += countBeyond(list, pivot, -1);
      greater += countBeyond(list, pivot, 1);
      yield;
    }
    if (rank >= less && rank < count - greater) return pivot;
    const side = rank < less ? -1 : 1;
    if (side === 1) rank -= count - greater;
    const kept: Float64Array[] = [];
    for (const list of lists) {
      kept.push(valuesBeyond(list, pivot, side));
      yield;
    }
    lists = kept;
  }
}

/** @param side - -1 for the values below the pivot, and 1 for those above. */
function countBeyond(values: Float64Array, pivot: number, side: number): number {
  let count = 0;
  for (let i = 0; i < values.length; i++) count += +(side * values[i]! > side * pivot);
  return count;
}

function valuesBeyond(values: Float64Array, pivot: number, side: number): Float64Array {
  const kept = new Float64Array(countBeyond(values, pivot, side));
  for (let i = 0, count = 0; count < kept.length; i++)
    if (side * values[i]! > side * pivot) kept[count++] = values[i]!;
  return kept;
}

/** One run's matches, which are in the order of their keys. */
class KeyList {
  readonly batches: Batch[] = [];
  length = 0;
  /** How many are known to be among the first. */
  taken = 0;
  /** The last key of the next step, or undefined if it has not been read. */
  head: ByteKey | undefined;

  *keyAt(position: number): Task<ByteKey> {
    let [index, at] = [0, position];
    while (at >= this.batches[index]!.count) at -= this.batches[index++]!.count;
    const { run, docs } = this.batches[index]!;
    return (yield* wait(run.document(docs[at]!))).key;
  }
}

/**
 * Flags the `n` matches with the smallest keys. It merges the runs, but in steps of many matches. With
 * three runs and 600 matches to go, it compares the 100th key of each. At most 300 keys are as small as
 * the smallest of those, so that run's next 100 matches are certain to be among the 600.
 */
function* flagFirstKeys(batches: readonly Batch[], n: number): Task<Uint8Array[]> {
  const byRun = new Map<Run, KeyList>();
  for (const batch of batches) {
    const list = byRun.get(batch.run) ?? new KeyList();
    byRun.set(batch.run, list);
    list.batches.push(batch);
    list.length += batch.count;
  }
  let lists = [...byRun.values()];
  for (let wanted = n, step = Infinity; wanted > 0;) {
    if (lists.length === 1) {
      lists[0]!.taken += wanted;
      break;
    }
    if (step > 1 && step * lists.length > wanted) {
      step = Math.max(1, Math.floor(wanted / (2 * lists.length)));
      for (const list of lists) list.head = undefined;
    }
    let least = lists[0]!;
    for (const list of lists) {
      list.head ??= yield* list.keyAt(Math.min(list.taken + step, list.length) - 1);
      if (list.head < least.head!) least = list;
    }
    const count = Math.min(step, least.length - least.taken);
    least.taken += count;
    least.head = undefined;
    wanted -= count;
    if (least.taken === least.length) lists = lists.filter((list) => list !== least);
    yield;
  }
  return batches.map(({ run, count }) => {
    const list = byRun.get(run)!;
    const taken = Math.min(count, list.taken);
    list.taken -= taken;
    return new Uint8Array(count).fill(1, 0, taken);
  });
}
