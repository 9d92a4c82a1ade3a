/** Finds the documents in which some words follow each other. */

import type { ByteKey } from '../../../common/bytes.js';
import {
  bitsOf,
  clearBit,
  intersect,
  isEmpty,
  newBitmap,
} from '../../../storage/store/index/run/bitmap.js';
import type { PositionReader } from '../../../storage/store/index/run/byte-cursor.js';
import type { Run } from '../../../storage/store/index/run/run.js';
import type { Bitmap, TermEntry } from '../../../storage/store/index/run/types.js';
import { ITEM_UNITS, type Work } from '../work.js';
import type { Budget } from './collector.js';
import { type Task, wait } from './task.js';

/** A decoded posting has a document and a frequency. */
const POSTING_BYTES = 8;

/**
 * Removes the documents that lack the phrase from `docs`. The values of an array have a gap between their
 * positions, so a phrase cannot span two.
 *
 * @param terms - The terms of the phrase's words in one field.
 */
export function* filterPhrase(
  run: Run,
  docs: Bitmap,
  terms: readonly ByteKey[],
  work: Work,
  budget: Budget,
): Task {
  const entries: TermEntry[] = [];
  for (const term of new Set(terms)) {
    const entry = yield* wait(run.term(term));
    const withTerm = newBitmap(run.size);
    if (entry !== null) yield* wait(run.addPostings(entry, withTerm));
    if (isEmpty(intersect(docs, withTerm)) || entry === null) return;
    entries.push(entry);
    yield;
  }
  const bytes = entries.reduce((sum, { count }) => sum + POSTING_BYTES * count, 0);
  budget.charge(bytes);
  const readers = new Map<ByteKey, PositionReader>();
  for (const entry of entries) {
    readers.set(entry.term, run.positions(entry, yield* wait(run.postings(entry))));
    yield;
  }

  const positions = new Map<ByteKey, Uint32Array>();
  for (const doc of bitsOf(docs)) {
    for (const [term, reader] of readers) {
      const found = reader.read(doc);
      positions.set(term, found instanceof Promise ? yield* wait(found) : found);
      if (work.add(2 * ITEM_UNITS + positions.get(term)!.length)) yield;
    }
    let starts: ArrayLike<number> = positions.get(terms[0]!)!;
    for (let i = 1; i < terms.length && starts.length > 0; i++) {
      const next = positions.get(terms[i]!)!;
      if (work.add(ITEM_UNITS + 2 * (starts.length + next.length))) yield;
      starts = followedBy(starts, next, i);
    }
    if (starts.length === 0) clearBit(docs, doc);
  }
  budget.charge(-bytes);
}

/** Returns the starts that have one of the positions at this distance. Both lists ascend. */
function followedBy(starts: ArrayLike<number>, positions: Uint32Array, distance: number): number[] {
  const kept: number[] = [];
  for (let i = 0, j = 0; i < starts.length && j < positions.length;) {
    const wanted = starts[i]! + distance;
    if (positions[j]! < wanted) j++;
    else if (positions[j] === wanted) kept.push(starts[i++]!);
    else i++;
  }
  return kept;
}
