/** Splits text into words, and stems them. The results are stored, so they must never change. */

import { stem } from 'porter2';
import { type ByteKey, fromByteKey, toByteKey } from '../../../common/bytes.js';
import type { Steps } from '../../../common/steps.js';
import type { Schema } from '../types.js';
import { ITEM_UNITS, type Work } from '../work.js';

// biome-ignore format: Redis's list.
const DEFAULT_STOP_WORDS: ReadonlySet<ByteKey> = new Set([
  'a', 'an', 'and', 'are', 'as', 'at', 'be', 'but', 'by', 'for', 'if', 'in', 'into', 'is', 'it',
  'no', 'not', 'of', 'on', 'or', 'such', 'that', 'the', 'their', 'then', 'there', 'these', 'they',
  'this', 'to', 'was', 'will', 'with',
]);

const customStopWords = new WeakMap<Schema, ReadonlySet<ByteKey>>();

export function stopWordsOf(schema: Schema): ReadonlySet<ByteKey> {
  if (schema.stopWords === null) return DEFAULT_STOP_WORDS;
  let words = customStopWords.get(schema);
  if (words === undefined) {
    words = new Set(schema.stopWords);
    customStopWords.set(schema, words);
  }
  return words;
}

const BACKSLASH = 0x5c;
/**
 * All of ASCII separates words, except letters, digits, `_` and `\`. Redis differs in that it deletes
 * line breaks, which joins the last word of a line with the first word of the next.
 */
const IS_SEPARATOR = new Uint8Array(256).map((_, byte) =>
  Number(byte < 0x80 && !/[\w\\]/.test(String.fromCharCode(byte))),
);

/**
 * Calls `visit` for each word of a text. A backslash makes the next character part of the word, so
 * `e\-mail, fax` has the words `e-mail` and `fax`.
 */
export function* forEachWord(text: ByteKey, work: Work, visit: (word: ByteKey) => void): Steps {
  /** The part of the current word that precedes `start`. Empty unless the word has an escape. */
  let head = '';
  let start = 0;
  let counted = 0;
  for (let offset = 0; offset <= text.length; offset++) {
    const byte = offset < text.length ? text.charCodeAt(offset) : 0;
    if (byte === BACKSLASH) {
      head += text.slice(start, offset);
      start = offset + 1;
      if (start < text.length) offset++;
    } else if (IS_SEPARATOR[byte] === 1) {
      if (offset > start || head !== '') visit(head + text.slice(start, offset));
      head = '';
      start = offset + 1;
    } else if (offset - counted < 1024) continue;
    if (work.add(ITEM_UNITS + offset - counted)) yield;
    counted = offset;
  }
}

/** As in Redis, a document's shorter words are indexed only as they are. */
export const MIN_STEMMED_BYTES = 4;
const MAX_STEMMED_BYTES = 64;
const MAX_CACHED_STEMS = 16 * 1024;
/** The cost of a stem that is not cached. */
export const STEM_UNITS = 4 * ITEM_UNITS;

const stems = new Map<ByteKey, ByteKey>();

/** Returns the English (Porter2) stem of a lowercase word. Both begin with the same byte. */
export function stemOf(word: ByteKey): ByteKey {
  if (word.length > MAX_STEMMED_BYTES || word.startsWith("'")) return word;
  let result = stems.get(word);
  if (result === undefined) {
    if (stems.size === MAX_CACHED_STEMS) stems.clear();
    // A slice of a string would keep the whole document in memory.
    const copy = toByteKey(fromByteKey(word));
    result = stem(copy);
    stems.set(copy, result);
  }
  return result;
}
