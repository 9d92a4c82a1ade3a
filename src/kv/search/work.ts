/** Decides when analysis and matching yield. They count work instead of reading a clock, which is cheaper. */

import { ITEMS_PER_STEP, type Steps } from '../../common/steps.js';

/** A unit is about the cost of looking at one byte, so a step takes a few tenths of a millisecond. */
export const UNITS_PER_STEP = 64 * 1024;
/** The cost of creating a short string or object, or of a lookup in a map. */
export const ITEM_UNITS = 64;

export class Work {
  #units = 0;

  /** Counts work, and returns true if the caller should yield now. */
  add(units: number): boolean {
    this.#units += units;
    if (this.#units < UNITS_PER_STEP) return false;
    this.#units = 0;
    return true;
  }
}

/** Runs the first step at once. Returns the remaining steps, or undefined if there are none. */
export const startSteps = (steps: Steps): Steps | undefined =>
  steps.next().done ? undefined : steps;

/** A merge sort. May reorder `items`. */
export function* sortInSteps<T>(items: T[], order: (a: T, b: T) => number): Steps<T[]> {
  if (items.length <= ITEMS_PER_STEP) return items.sort(order);
  const half = items.length >>> 1;
  const left = yield* sortInSteps(items.slice(0, half), order);
  yield;
  const right = yield* sortInSteps(items.slice(half), order);
  for (let i = 0, l = 0, r = 0; i < items.length; i++) {
    const isLeft = r === right.length || (l < left.length && order(left[l]!, right[r]!) <= 0);
    items[i] = isLeft ? left[l++]! : right[r++]!;
    if (i % ITEMS_PER_STEP === 0) yield;
  }
  return items;
}
