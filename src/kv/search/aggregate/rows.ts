/** Runs APPLY and FILTER on a row, and puts rows in order. */

import TinyQueue from 'tinyqueue';
import type { Steps } from '../../../common/steps.js';
import { CommandError } from '../../handler/errors.js';
import { ITEM_UNITS } from '../work.js';
import { MAX_EVALUATION_UNITS } from './expression/expression.js';
import type { Meter } from './meter.js';
import type { RowStep, SortKey } from './plan.js';
import { compareValues, isList, isTrue, type Row, type Value } from './values.js';

const ROW_TOO_COSTLY = new CommandError(
  `ERR the expressions exceed the limit of ${MAX_EVALUATION_UNITS} bytes processed for one row`,
  'LIMIT',
);

/** Returns false if a filter drops the row. */
export function runRowSteps(steps: readonly RowStep[], row: Row, meter: Meter): boolean {
  let units = 0;
  for (const { computation, slot } of steps) {
    const value = computation.evaluate(row);
    meter.work(computation.units);
    units += computation.units;
    if (units > MAX_EVALUATION_UNITS) throw ROW_TOO_COSTLY;
    if (slot !== null) row[slot] = value;
    else if (!isTrue(value)) return false;
  }
  return true;
}

/** Returns a negative number if `a` comes first. */
export type Order<T> = (a: T, b: T) => number;

/** A list sorts by its first element, as the values of a JSON array do in FT.SEARCH and in Redis. */
const sortValue = (value: Value | undefined): Value | undefined =>
  isList(value) ? value[0] : value;

export const orderBy =
  (keys: readonly SortKey[]): Order<Readonly<Row>> =>
  (a, b) => {
    for (const { slot, direction } of keys) {
      const order = compareValues(sortValue(a[slot]), sortValue(b[slot]), direction);
      if (order !== 0) return order;
    }
    return 0;
  };

/** What an operation on a large heap costs. */
export const HEAP_UNITS = 4 * ITEM_UNITS;

/** A heap whose top is the item that comes last. */
export const newHeap = <T>(order: Order<T>): TinyQueue<T> =>
  new TinyQueue<T>([], (a, b) => order(b, a));

/** Empties a heap from `newHeap`, and returns its items in order. */
export function* drain<T>(heap: TinyQueue<T>, meter: Meter): Steps<T[]> {
  const items: T[] = [];
  while (heap.length > 0) {
    items.push(heap.pop()!);
    if (meter.isDue(HEAP_UNITS)) yield;
  }
  return items.reverse();
}

/** Returns the first `count` items of an order. */
export function* firstInOrder<T>(
  items: Iterable<T>,
  order: Order<T>,
  meter: Meter,
  count = Infinity,
): Steps<T[]> {
  const heap = newHeap(order);
  for (const item of items) {
    if (heap.length < count || (count > 0 && order(item, heap.peek()!) < 0)) heap.push(item);
    if (heap.length > count) heap.pop();
    if (meter.isDue(HEAP_UNITS)) yield;
  }
  return yield* drain(heap, meter);
}
