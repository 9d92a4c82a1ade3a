/**
 * The format of terms, which is stored and must never change. A term is the ordinal of its field (one
 * byte), its kind (one byte), and the whole normalized word, stem or tag.
 *
 * Only words have positions. These count the words of a field without its stop words, and skip one
 * between the values of an array. A stem occurs as often as its words together. A word that equals its
 * stem has no term for the stem. Numbers, points and vectors are only in columns (`columns.ts`).
 */

import type { ByteKey } from '../../../common/bytes.js';
import type { Field } from '../types.js';

export const TERM_KINDS = { word: 0, stem: 1, tag: 2, present: 3 } as const;

/** The bytes of a term that precede its word, stem or tag. */
export const TERM_HEADER_BYTES = 2;

/** The terms with `from <= term < to`, compared as byte strings. */
type TermRange = readonly [from: ByteKey, to: ByteKey];

export const wordTerm = ({ ordinal }: Field, word: ByteKey): ByteKey =>
  String.fromCharCode(ordinal, TERM_KINDS.word) + word;

export const stemTerm = ({ ordinal }: Field, stem: ByteKey): ByteKey =>
  String.fromCharCode(ordinal, TERM_KINDS.stem) + stem;

export const tagTerm = ({ ordinal }: Field, tag: ByteKey): ByteKey =>
  String.fromCharCode(ordinal, TERM_KINDS.tag) + tag;

/** A document has this term if the field has INDEXMISSING, and is not missing. A JSON null is not. */
export const presentTerm = ({ ordinal }: Field): ByteKey =>
  String.fromCharCode(ordinal, TERM_KINDS.present);

/** The terms that start with `prefix`. Its first byte is an ordinal, and so less than 0xff. */
export function prefixRange(prefix: ByteKey): TermRange {
  let last = prefix.length - 1;
  while (prefix.charCodeAt(last) === 0xff) last--;
  return [prefix, prefix.slice(0, last) + String.fromCharCode(prefix.charCodeAt(last) + 1)];
}
