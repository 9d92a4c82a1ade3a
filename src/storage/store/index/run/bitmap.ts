/** Sets of document numbers. */

import type { Bitmap } from './types.js';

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
export function countBits(bitmap: Bitmap): number {
  let count = 0;
  for (let i = 0; i < bitmap.length; i++) {
    let word = bitmap[i]! | 0;
    word -= (word >>> 1) & 0x5555_5555;
    word = (word & 0x3333_3333) + ((word >>> 2) & 0x3333_3333);
    count += Math.imul((word + (word >>> 4)) & 0x0f0f_0f0f, 0x0101_0101) >>> 24;
  }
  return count;
}

/** Lists the members in ascending order. */
export function bitsOf(bitmap: Bitmap): Uint32Array {
  const docs = new Uint32Array(countBits(bitmap));
  for (let i = 0, count = 0; count < docs.length; i++) {
    for (let word = bitmap[i]! | 0; word !== 0; word &= word - 1)
      docs[count++] = 32 * i + 31 - Math.clz32(word & -word);
  }
  return docs;
}

/** Returns the members of `bitmap` that are not in `removed`. */
export function difference(bitmap: Bitmap, removed: Bitmap): Bitmap {
  const rest = new Uint32Array(bitmap.length);
  for (let i = 0; i < rest.length; i++) rest[i] = bitmap[i]! & ~removed[i]!;
  return rest;
}
