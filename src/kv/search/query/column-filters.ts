/**
 * The conditions that scan a column: ranges of numbers, circles and vector ranges. Each removes the
 * documents that do not match from `docs`, and reads no block in which none is left.
 */

import {
  bitsOf,
  clearBit,
  listInto,
  mayHaveAny,
  setBit,
} from '../../../storage/store/index/run/bitmap.js';
import type { Run } from '../../../storage/store/index/run/run.js';
import type { Bitmap, NumberBlock } from '../../../storage/store/index/run/types.js';
import { distance, toPoint } from '../../encodings/geohash.js';
import { remainderColumn, valueColumn } from '../indexing/columns.js';
import type { Query } from '../types.js';
import { ITEM_UNITS, type Work } from '../work.js';
import { numbersOf } from './column-values.js';
import { type Task, wait } from './task.js';
import { vectorDistances } from './vector-distance.js';

type QueryOf<Kind extends Query['kind']> = Query & { readonly kind: Kind };

/** A little less than the length of a degree of latitude. */
const METERS_PER_DEGREE = 111_000;

/**
 * Keeps the documents with a number from `min` to `max`, both included.
 *
 * @param decide - Receives those documents of each block, and clears the ones that it rejects.
 */
export function* filterBetween(
  run: Run,
  docs: Bitmap,
  column: number,
  min: number,
  max: number,
  decide?: (block: NumberBlock, found: Uint32Array) => Task,
): Task {
  const candidates = docs.slice();
  docs.fill(0);
  let list = new Uint32Array(0);
  for (const summary of run.blocks(column)) {
    if (summary.min > max || summary.max < min || !mayHaveAny(candidates, summary)) continue;
    const block = yield* wait(run.numbers(column, summary.start));
    if (list.length < block.end - block.start) list = new Uint32Array(block.end - block.start);
    const inBlock = listInto(list, candidates, block);
    addBetween(block, inBlock, min, max, docs);
    if (decide !== undefined) yield* decide(block, listInto(list, docs, block));
    yield;
  }
}

function addBetween(
  { start, offsets, values }: NumberBlock,
  candidates: Uint32Array,
  min: number,
  max: number,
  out: Bitmap,
): void {
  for (let i = 0; i < candidates.length; i++) {
    const doc = candidates[i]!;
    if (offsets === null) {
      const value = values[doc - start]!;
      // Without a branch, which the processor would often guess wrong.
      out[doc >>> 5]! |= (+(value >= min) & +(value <= max)) << doc;
    } else {
      for (let at = offsets[doc - start]!; at < offsets[doc - start + 1]!; at++)
        if (values[at]! >= min && values[at]! <= max) setBit(out, doc);
    }
  }
}

/**
 * A number is a double and a remainder. The doubles alone decide, unless one equals a bound. For example,
 * 2^53 + 1 has the double 2^53 and the remainder 1, and is outside of `[0 9007199254740992]`.
 */
export function filterNumeric(run: Run, docs: Bitmap, query: QueryOf<'numeric'>, work: Work): Task {
  const { field, min, max, minRemainder, maxRemainder, excludesMin, excludesMax } = query;
  const isInRange = (value: number, remainder: number): boolean => {
    const aboveMin = value === min ? remainder - minRemainder : value - min;
    const belowMax = value === max ? maxRemainder - remainder : max - value;
    return (
      (excludesMin ? aboveMin > 0 : aboveMin >= 0) && (excludesMax ? belowMax > 0 : belowMax >= 0)
    );
  };
  const remainders = remainderColumn(field);
  const hasRemainders = run.blocks(remainders).length > 0;
  function* decideAtBounds(block: NumberBlock, found: Uint32Array): Task {
    for (const doc of block.offsets === null ? atBounds(block, found, min, max) : found) {
      const rests = numbersOf(yield* wait(run.numbers(remainders, doc)), doc);
      const values = numbersOf(block, doc);
      if (!values.some((value, i) => isInRange(value, rests[i] ?? 0))) clearBit(docs, doc);
      if (work.add(4 * ITEM_UNITS + 4 * values.length)) yield;
    }
  }
  const includesBounds = !hasRemainders && isInRange(min, 0) && isInRange(max, 0);
  const decide = includesBounds ? undefined : decideAtBounds;
  return filterBetween(run, docs, valueColumn(field), min, max, decide);
}

function atBounds({ start, values }: NumberBlock, docs: Uint32Array, min: number, max: number) {
  const found: number[] = [];
  for (let i = 0; i < docs.length; i++) {
    const value = values[docs[i]! - start];
    if (value === min || value === max) found.push(docs[i]!);
  }
  return found;
}

export function filterGeo(run: Run, docs: Bitmap, query: QueryOf<'geo'>, work: Work): Task {
  const { field, latitude, radiusMeters } = query;
  const degrees = radiusMeters / METERS_PER_DEGREE;
  const isInside = (geohash: number): boolean => {
    const point = toPoint(geohash);
    return Math.abs(point.latitude - latitude) <= degrees && distance(query, point) <= radiusMeters;
  };
  return filterBetween(run, docs, valueColumn(field), 0, Infinity, function* (block, found) {
    for (const doc of found) {
      const points = numbersOf(block, doc);
      if (!points.some(isInside)) clearBit(docs, doc);
      if (work.add(2 * ITEM_UNITS * points.length)) yield;
    }
  });
}

export function* filterVectorRange(
  run: Run,
  docs: Bitmap,
  query: QueryOf<'vector-range'>,
  work: Work,
): Task {
  const list = bitsOf(docs);
  const distances = yield* vectorDistances(run, list, query, work);
  const radius = Math.fround(query.radius);
  for (let i = 0; i < list.length; i++) if (!(distances[i]! <= radius)) clearBit(docs, list[i]!);
}
