/**
 * Reads what `analyze.ts` has written about a document. This format is stored, and must never change.
 *
 * `Analysis.data` has one section for each field that the document has, in the order of the schema.
 * A section is the field's ordinal (one byte), the length of the rest (a varint), and the following,
 * where a string is a varint length and bytes:
 *
 *     NUMERIC  each number, as a big-endian double
 *     GEO      each point's geohash, as a big-endian double
 *     VECTOR   each vector, as little-endian floats
 *     TAG      the sort key, and then each distinct tag as a string
 *     TEXT     the sort key, the number of long words, those words as strings, and then a varint code
 *              for each word of the text
 *
 * The section of a field without values, such as a JSON null, has length 0. A sort key is the varint 0
 * if it equals the first tag, and otherwise its length plus 1 and its bytes.
 *
 * The codes refer to the terms, so that a row holds each word only once. Code 0 separates the values of
 * an array, codes from 1 stand for the long words, and the following ones for the field's terms. For
 * example, `red fox red` has no long words and the terms `fox` and `red`, so its codes are 2, 1, 2.
 */

import { MAX_TERM_BYTES } from '../../../api/search.js';
import { partitionPoint } from '../../../common/binary-search.js';
import { ByteReader } from '../../../common/byte-codec.js';
import type { ByteKey } from '../../../common/bytes.js';
import type { Steps } from '../../../common/steps.js';
import type { Analysis } from '../../../storage/store/index/types.js';
import type { Field, TextField } from '../types.js';
import { ITEM_UNITS, type Work } from '../work.js';
import { isLongWord, prefixRange, stemTerm, WORD_OFFSET, wordTerm } from './terms.js';

export const VALUE_SEPARATOR_CODE = 0;
export const FIRST_WORD_CODE = 1;
export const SORT_KEY_IS_FIRST_TAG = 0;

const NOT_DECODED = new Uint32Array(0);

/** A cursor over one document's sections. */
export class Row extends ByteReader {
  readonly analysis: Analysis;
  /** The end of the section that `seek` has found. */
  sectionEnd = 0;
  #texts: Map<TextField, RowText> | undefined;

  constructor(analysis: Analysis) {
    super(analysis.data);
    this.analysis = analysis;
  }

  /** True until the current section has been read. */
  get hasMore(): boolean {
    return this.offset < this.sectionEnd;
  }

  /** Moves to the field's section. If the document lacks the field, returns false and reads as empty. */
  seek({ ordinal }: Field): boolean {
    for (this.offset = 0; this.remaining > 0; this.offset = this.sectionEnd) {
      const found = this.byte();
      const length = this.varint();
      this.sectionEnd = this.offset + length;
      if (found === ordinal) return true;
    }
    this.sectionEnd = 0;
    return false;
  }

  /** Moves past the sort key of a TAG or TEXT field. */
  seekStrings(field: Field): void {
    this.seek(field);
    if (this.hasMore) this.advance(Math.max(0, this.varint() - 1));
  }

  /** The field's first value, or null if it has none or is a vector. */
  sortKey(field: Field): number | ByteKey | null {
    this.seek(field);
    if (!this.hasMore || field.type === 'VECTOR') return null;
    if (field.type === 'NUMERIC' || field.type === 'GEO') return this.double();
    const header = this.varint();
    return header === SORT_KEY_IS_FIRST_TAG ? this.text() : this.latin1(header - 1);
  }

  words(field: TextField): RowText {
    this.#texts ??= new Map();
    let text = this.#texts.get(field);
    if (text === undefined) {
      text = new RowText(this, field);
      this.#texts.set(field, text);
    }
    return text;
  }
}

/** The words of one TEXT field in one document. */
export class RowText {
  /** The code of each word of the text. Empty until `decode` has run. */
  codes: Uint32Array = NOT_DECODED;
  /** How often each code occurs. Empty until `decode` has run. */
  counts: Uint32Array = NOT_DECODED;
  readonly #row: Row;
  readonly #field: TextField;
  readonly #terms: readonly ByteKey[];
  readonly #longWords: readonly ByteKey[];
  /** Added to an index in `#terms`, it gives the code. */
  readonly #codeOffset: number;
  readonly #start: number;
  readonly #end: number;

  constructor(row: Row, field: TextField) {
    this.#row = row;
    this.#field = field;
    this.#terms = row.analysis.terms;
    row.seekStrings(field);
    this.#longWords = row.hasMore ? row.list((reader) => reader.text()) : [];
    this.#start = row.offset;
    this.#end = row.sectionEnd;
    this.#codeOffset = FIRST_WORD_CODE + this.#longWords.length - this.#seek(wordTerm(field, ''));
  }

  /** Returns null if the text lacks the word. */
  codeOf(word: ByteKey): number | null {
    if (isLongWord(word)) {
      const index = partitionPoint(this.#longWords.length, (i) => this.#longWords[i]! < word);
      return this.#longWords[index] === word ? FIRST_WORD_CODE + index : null;
    }
    const term = wordTerm(this.#field, word);
    const index = this.#seek(term);
    return this.#terms[index] === term ? this.#codeOffset + index : null;
  }

  hasStem(stem: ByteKey): boolean {
    const term = stemTerm(this.#field, stem);
    return this.#terms[this.#seek(term)] === term;
  }

  /** Yields the distinct words that start with `prefix`, and perhaps other long words. */
  *candidates(prefix: ByteKey): Generator<readonly [word: ByteKey, code: number]> {
    for (const [index, word] of this.#longWords.entries()) yield [word, FIRST_WORD_CODE + index];
    const [from, to] = prefixRange(wordTerm(this.#field, prefix));
    for (let index = this.#seek(from), end = this.#seek(to); index < end; index++) {
      const term = this.#terms[index]!;
      if (term.length < MAX_TERM_BYTES) yield [term.slice(WORD_OFFSET), this.#codeOffset + index];
    }
  }

  /** Fills `codes` and `counts`, unless it has done so before. */
  *decode(work: Work): Steps {
    if (this.counts !== NOT_DECODED) return;
    const row = this.#row;
    this.counts = new Uint32Array(this.#codeOffset + this.#seek(stemTerm(this.#field, '')));
    // A code takes at least one byte.
    const codes = new Uint32Array(Math.max(0, this.#end - this.#start));
    let length = 0;
    for (row.offset = this.#start; row.offset < this.#end; ) {
      const code = row.varint();
      codes[length++] = code;
      this.counts[code]!++;
      if (work.add(ITEM_UNITS / 8)) yield;
    }
    this.codes = codes.subarray(0, length);
  }

  /** The index of the first term that is not less than `term`. */
  #seek(term: ByteKey): number {
    return partitionPoint(this.#terms.length, (index) => this.#terms[index]! < term);
  }
}
