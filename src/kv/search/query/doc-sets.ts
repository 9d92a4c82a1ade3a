/** Operations on sets of one run's documents. Those that combine two sets change the first. */

import type { Bitmap, BlockBounds } from '../../../storage/store/index/run/types.js';

export const isEmpty = (docs: Bitmap): boolean => !hasAnyInWords(docs, 0, docs.length);

/** May also return true for a document just outside the block. */
export const mayHaveAny = (docs: Bitmap, { start, end }: BlockBounds): boolean =>
  hasAnyInWords(docs, start >>> 5, (end + 31) >>> 5);

function hasAnyInWords(docs: Bitmap, from: number, to: number): boolean {
  for (let i = from; i < to; i++) if (docs[i] !== 0) return true;
  return false;
}

export function intersect(docs: Bitmap, other: Bitmap): Bitmap {
  for (let i = 0; i < docs.length; i++) docs[i]! &= other[i]!;
  return docs;
}

export function unite(docs: Bitmap, other: Bitmap): Bitmap {
  for (let i = 0; i < docs.length; i++) docs[i]! |= other[i]!;
  return docs;
}

export function subtract(docs: Bitmap, other: Bitmap): Bitmap {
  for (let i = 0; i < docs.length; i++) docs[i]! &= ~other[i]!;
  return docs;
}

/** Writes the documents of a block to `out`, in order, and returns the part of `out` that they fill. */
export function listInto(out: Uint32Array, docs: Bitmap, { start, end }: BlockBounds): Uint32Array {
  let count = 0;
  for (let base = start & ~31; base < end; base += 32) {
    let word = docs[base >>> 5]! | 0;
    if (base < start) word &= -1 << (start - base);
    if (end - base < 32) word &= ~(-1 << (end - base));
    for (; word !== 0; word &= word - 1) out[count++] = base + 31 - Math.clz32(word & -word);
  }
  return out.subarray(0, count);
}

function countWord(word: number): number {
  const pairs = (word - ((word >>> 1) & 0x55555555)) | 0;
  const nibbles = (pairs & 0x33333333) + ((pairs >>> 2) & 0x33333333);
  return Math.imul((nibbles + (nibbles >>> 4)) & 0x0f0f0f0f, 0x01010101) >>> 24;
}

/** A set's documents in order, with the position of each in constant time. */
export class DocList {
  readonly set: Bitmap;
  readonly docs: Uint32Array;
  /** The number of documents before each word of the set. */
  readonly #before: Uint32Array;

  constructor(set: Bitmap) {
    const before = new Uint32Array(set.length);
    let count = 0;
    for (let i = 0; i < set.length; i++) {
      before[i] = count;
      count += countWord(set[i]!);
    }
    this.set = set;
    this.docs = listInto(new Uint32Array(count), set, { start: 0, end: 32 * set.length });
    this.#before = before;
  }

  /** The document must be in the set. */
  positionOf(doc: number): number {
    return this.#before[doc >>> 5]! + countWord(this.set[doc >>> 5]! & ~(-1 << doc));
  }
}
