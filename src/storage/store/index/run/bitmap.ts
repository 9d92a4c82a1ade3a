/** Sets of one run's documents. */

import type { Bitmap, BlockBounds } from './types.js';

export const newBitmap = (size: number): Bitmap => new Uint32Array((size + 31) >>> 5);

export function fullBitmap(size: number): Bitmap {
  const bitmap = newBitmap(size).fill(0xffff_ffff);
  if (size % 32 !== 0) bitmap[bitmap.length - 1] = 2 ** (size % 32) - 1;
  return bitmap;
}

export const hasBit = (bitmap: Bitmap, doc: number): boolean =>
  (bitmap[doc >>> 5]! & (1 << doc)) !== 0;

export function setBit(bitmap: Bitmap, doc: number): void {
  bitmap[doc >>> 5]! |= 1 << doc;
}

export function clearBit(bitmap: Bitmap, doc: number): void {
  bitmap[doc >>> 5]! &= ~(1 << doc);
}

/** @see Hacker's Delight, section 5-1 */
export function countWord(word: number): number {
  const pairs = (word - ((word >>> 1) & 0x5555_5555)) | 0;
  const nibbles = (pairs & 0x3333_3333) + ((pairs >>> 2) & 0x3333_3333);
  return Math.imul((nibbles + (nibbles >>> 4)) & 0x0f0f_0f0f, 0x0101_0101) >>> 24;
}

export function countBits(bitmap: Bitmap): number {
  let count = 0;
  for (let i = 0; i < bitmap.length; i++) count += countWord(bitmap[i]! | 0);
  return count;
}

export const isEmpty = (docs: Bitmap): boolean => !hasAnyInWords(docs, 0, docs.length);

/** May also return true for a document just outside the block. */
export const mayHaveAny = (docs: Bitmap, { start, end }: BlockBounds): boolean =>
  hasAnyInWords(docs, start >>> 5, (end + 31) >>> 5);

function hasAnyInWords(docs: Bitmap, from: number, to: number): boolean {
  for (let i = from; i < to; i++) if (docs[i] !== 0) return true;
  return false;
}

/** Lists the members in ascending order. */
export const bitsOf = (docs: Bitmap): Uint32Array =>
  listInto(new Uint32Array(countBits(docs)), docs, { start: 0, end: 32 * docs.length });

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

/** Changes and returns `docs`, like `unite` and `subtract`. */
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

export const difference = (docs: Bitmap, other: Bitmap): Bitmap => subtract(docs.slice(), other);
