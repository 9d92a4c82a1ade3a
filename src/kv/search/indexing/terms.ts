/**
 * The format of terms, which is stored and must never change. A term starts with one byte, the ordinal
 * of its field, and continues as follows:
 *
 *     TAG      the tag
 *     NUMERIC  eight bytes that sort like the number
 *     GEO      the same for the point's geohash
 *     TEXT     0 and a word, or 1 and a stem
 *
 * A term is cut off at `MAX_TERM_BYTES`. It can then nominate documents that do not match, so the row
 * also has the whole value (see `row.ts`). Vectors have no terms.
 */

import { MAX_TERM_BYTES } from '../../../api/search.js';
import { type ByteKey, toByteKey } from '../../../common/bytes.js';
import type { TermRange } from '../../../storage/store/index/types.js';
import type { Field } from '../types.js';

/** The bytes of a TEXT term that precede the word or the stem. */
export const WORD_OFFSET = 2;

/** True if the word's term may have been cut off. */
export const isLongWord = (word: ByteKey): boolean => WORD_OFFSET + word.length >= MAX_TERM_BYTES;

/** True if the tag's term may have been cut off. */
export const isLongTag = (tag: ByteKey): boolean => 1 + tag.length >= MAX_TERM_BYTES;

export const tagTerm = ({ ordinal }: Field, tag: ByteKey): ByteKey =>
  String.fromCharCode(ordinal) + tag.slice(0, MAX_TERM_BYTES - 1);

export const wordTerm = ({ ordinal }: Field, word: ByteKey): ByteKey =>
  String.fromCharCode(ordinal, 0) + word.slice(0, MAX_TERM_BYTES - WORD_OFFSET);

export const stemTerm = ({ ordinal }: Field, stem: ByteKey): ByteKey =>
  String.fromCharCode(ordinal, 1) + stem.slice(0, MAX_TERM_BYTES - WORD_OFFSET);

const numberBytes = new Uint8Array(9);
const numberView = new DataView(numberBytes.buffer);

/** Setting the sign bit of a positive double, and inverting a negative one, makes them sort as bytes. */
export function numberTerm({ ordinal }: Field, value: number): ByteKey {
  numberBytes[0] = ordinal;
  // Adding zero turns -0 into 0.
  numberView.setFloat64(1, value + 0);
  if (value < 0) for (let i = 1; i < numberBytes.length; i++) numberBytes[i]! ^= 0xff;
  else numberBytes[1]! |= 0x80;
  return toByteKey(numberBytes);
}

export const termRange = (term: ByteKey): TermRange => [term, `${term}\0`];

/** The terms of the numbers with `min <= number <= max`. */
export const numberRange = (field: Field, min: number, max: number): TermRange => [
  numberTerm(field, min),
  `${numberTerm(field, max)}\0`,
];

/** The terms that start with `prefix`. Its first byte is an ordinal, and so less than 0xff. */
export function prefixRange(prefix: ByteKey): TermRange {
  let last = prefix.length - 1;
  while (prefix.charCodeAt(last) === 0xff) last--;
  return [prefix, prefix.slice(0, last) + String.fromCharCode(prefix.charCodeAt(last) + 1)];
}

/** Sorts ranges, joins those that overlap or touch, and drops empty ones. */
export function unionOf(ranges: readonly TermRange[]): TermRange[] {
  const union: TermRange[] = [];
  for (const range of ranges.toSorted(([a], [b]) => Number(a > b) - Number(a < b))) {
    const [from, to] = range;
    const last = union.at(-1);
    if (from >= to) continue;
    if (last === undefined || from > last[1]) union.push(range);
    else if (to > last[1]) union[union.length - 1] = [last[0], to];
  }
  return union;
}
