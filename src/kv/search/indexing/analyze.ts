/**
 * Turns a document into its terms (`terms.ts`) and the data of its row (`row.ts`). Every replica runs
 * this for every write, and the results are stored, so it must be fast and deterministic.
 */

import { MAX_ROW_BYTES } from '../../../api/search.js';
import { ByteWriter } from '../../../common/byte-codec.js';
import type { ByteKey } from '../../../common/bytes.js';
import type { Steps } from '../../../common/steps.js';
import type { Analysis, AnalysisFailure } from '../../../storage/store/index/types.js';
import { foldCase, foldCaseInSteps } from '../language/case-fold.js';
import {
  forEachWord,
  MIN_STEMMED_BYTES,
  STEM_UNITS,
  stemOf,
  stopWordsOf,
} from '../language/words.js';
import type { DocumentContent, Field, Schema, TagField, TextField } from '../types.js';
import { ITEM_UNITS, sortInSteps, Work } from '../work.js';
import {
  type FieldValue,
  hashValue,
  jsonValues,
  ROW_TOO_LARGE,
  Unindexable,
} from './field-values.js';
import { FIRST_WORD_CODE, SORT_KEY_IS_FIRST_TAG, VALUE_SEPARATOR_CODE } from './row.js';
import { isLongWord, numberTerm, stemTerm, tagTerm, wordTerm } from './terms.js';

/** SORTBY works on every field, but compares only this much of a string unless it is SORTABLE. */
const MAX_IMPLICIT_SORT_KEY_BYTES = 256;
/** What a term counts against `MAX_ROW_BYTES` beyond its length. It bounds the postings of one document. */
const TERM_OVERHEAD_BYTES = 8;
/** A string up to this length is lowercased without yielding. */
const SHORT_STRING_BYTES = 4096;

/** Buffers for the next analysis. One that starts while another is suspended allocates its own. */
let spareWriters: readonly [ByteWriter, ByteWriter] | null = null;

/**
 * Returns a failure, and does not throw, if a value does not fit its field or the row is too large.
 *
 * @param content - A hash needs only the schema's fields.
 */
export function* analyze(
  schema: Schema,
  content: DocumentContent,
): Steps<Analysis | AnalysisFailure> {
  const writers = spareWriters ?? [new ByteWriter(), new ByteWriter()];
  spareWriters = null;
  try {
    const work = new Work();
    const row = new RowBuilder(schema, work, writers[0], writers[1]);
    if (content.kind === 'json') {
      const values = yield* jsonValues(schema, content.text, work);
      for (const field of schema.fields) {
        const found = values[field.ordinal];
        if (found !== undefined) yield* row.addField(field, found);
      }
    } else {
      for (const field of schema.fields) {
        const bytes = content.fields.get(field.identifier);
        if (bytes === undefined) continue;
        yield* row.addField(field, [hashValue(field, bytes)]);
        if (work.add(ITEM_UNITS + bytes.length)) yield;
      }
    }
    return row.finish();
  } catch (error) {
    if (error instanceof Unindexable) return { failure: error.reason };
    throw error;
  } finally {
    for (const writer of writers) writer.reset();
    spareWriters = writers;
  }
}

/** Receives the fields in the order of their ordinals, which keeps the terms sorted. */
class RowBuilder {
  readonly #schema: Schema;
  readonly #work: Work;
  readonly #data: ByteWriter;
  /** The current field's section, whose length must be known before it is added to `#data`. */
  readonly #section: ByteWriter;
  readonly #terms: ByteKey[] = [];
  #termBytes = 0;
  #wordCount = 0;

  constructor(schema: Schema, work: Work, data: ByteWriter, section: ByteWriter) {
    this.#schema = schema;
    this.#work = work;
    this.#data = data;
    this.#section = section;
  }

  *addField(field: Field, values: readonly FieldValue[]): Steps {
    this.#section.reset();
    if (values.length > 0) {
      if (field.type === 'TAG') yield* this.#addTags(field, values as ByteKey[]);
      else if (field.type === 'TEXT') yield* this.#addText(field, values as ByteKey[]);
      else if (field.type === 'VECTOR') yield* this.#addVectors(values as Uint8Array[]);
      else yield* this.#addNumbers(field, values as number[]);
    }
    this.#checkSize(0);
    this.#data.byte(field.ordinal);
    this.#data.bytesFrom(this.#section);
  }

  finish(): Analysis {
    return { terms: this.#terms, data: this.#data.finish(), length: this.#wordCount };
  }

  *#addVectors(vectors: readonly Uint8Array[]): Steps {
    for (const vector of vectors) {
      this.#checkSize(vector.length);
      const offset = this.#section.advance(vector.length);
      this.#section.buffer.set(vector, offset);
      if (this.#work.add(ITEM_UNITS)) yield;
    }
  }

  *#addNumbers(field: Field, numbers: readonly number[]): Steps {
    const terms: ByteKey[] = [];
    for (const number of numbers) {
      this.#section.double(number);
      if (!field.isUnindexed) terms.push(numberTerm(field, number));
      if (this.#work.add(ITEM_UNITS)) yield;
    }
    if (terms.length === 1) this.#addTerm(terms[0]!);
    else yield* this.#addTerms(terms);
  }

  *#addTags(field: TagField, values: readonly ByteKey[]): Steps {
    const tags = new Set<ByteKey>();
    let tagBytes = 0;
    for (const value of field.isUnindexed ? [] : values) {
      for (let start = 0, end = 0; start <= value.length; start = end + 1) {
        end = field.separator === null ? -1 : value.indexOf(field.separator, start);
        if (end === -1) end = value.length;
        let tag = field.separator === null ? value : trimmed(value, start, end);
        if (!field.isCaseSensitive)
          tag = tag.length <= SHORT_STRING_BYTES ? foldCase(tag) : yield* foldCaseInSteps(tag);
        if ((tag !== '' || field.indexesEmpty) && !tags.has(tag)) {
          tags.add(tag);
          tagBytes += tag.length + TERM_OVERHEAD_BYTES;
          this.#checkSize(tagBytes);
        }
        if (this.#work.add(2 * ITEM_UNITS + 4 * (end - start))) yield;
      }
    }

    let sortKey = cutSortKey(field, values[0]!);
    if (sortsInLowercase(field) && !field.isCaseSensitive)
      sortKey = yield* foldCaseInSteps(sortKey);
    if (sortKey === tags.values().next().value) this.#section.varint(SORT_KEY_IS_FIRST_TAG);
    else this.#writeSortKey(sortKey);
    const terms: ByteKey[] = [];
    for (const tag of tags) {
      this.#section.text(tag);
      terms.push(tagTerm(field, tag));
      if (this.#work.add(ITEM_UNITS)) yield;
    }
    if (terms.length === 1) this.#addTerm(terms[0]!);
    else yield* this.#addTerms(terms);
  }

  *#addText(field: TextField, values: readonly ByteKey[]): Steps {
    const work = this.#work;
    const section = this.#section;
    const sortKey = cutSortKey(field, values[0]!);
    this.#writeSortKey(sortsInLowercase(field) ? yield* foldCaseInSteps(sortKey) : sortKey);
    const { vocabulary, sequence } = yield* this.#splitWords(
      field,
      field.isUnindexed ? [] : values,
    );

    const words: ByteKey[] = [];
    const longWords: ByteKey[] = [];
    for (const word of vocabulary.keys()) {
      words.push(word);
      if (isLongWord(word)) longWords.push(word);
      if (work.add(ITEM_UNITS / 4)) yield;
    }
    section.varint(longWords.length);
    for (const [index, word] of (yield* sortInSteps(longWords)).entries()) {
      section.text(word);
      vocabulary.get(word)!.code = FIRST_WORD_CODE + index;
      if (work.add(ITEM_UNITS + word.length)) yield;
    }

    const codeOffset = FIRST_WORD_CODE + longWords.length - this.#terms.length;
    const stems: ByteKey[] = [];
    for (const word of yield* sortInSteps(words)) {
      if (!isLongWord(word)) vocabulary.get(word)!.code = codeOffset + this.#terms.length;
      this.#addTerm(wordTerm(field, word));
      if (field.isStemmed && word.length >= MIN_STEMMED_BYTES) {
        const stem = stemOf(word);
        if (stem !== word) stems.push(stemTerm(field, stem));
      }
      if (work.add(ITEM_UNITS + STEM_UNITS)) yield;
    }
    yield* this.#addTerms(stems);
    for (const { code } of sequence) {
      section.varint(code);
      if (work.add(ITEM_UNITS / 8)) yield;
    }
  }

  /** Returns the distinct words, and their occurrences in order. The caller assigns the codes. */
  *#splitWords(field: TextField, values: readonly ByteKey[]) {
    const stopWords = stopWordsOf(this.#schema);
    const vocabulary = new Map<ByteKey, { code: number }>();
    const sequence: { code: number }[] = [];
    let vocabularyBytes = 0;
    const addWord = (word: ByteKey): void => {
      let entry = vocabulary.get(word);
      if (entry === undefined) {
        if (stopWords.has(word)) return;
        entry = { code: 0 };
        vocabulary.set(word, entry);
        vocabularyBytes += word.length + TERM_OVERHEAD_BYTES;
      }
      sequence.push(entry);
      this.#wordCount++;
      this.#checkSize(vocabularyBytes + sequence.length);
    };
    for (const value of values) {
      if (sequence.length > 0) sequence.push({ code: VALUE_SEPARATOR_CODE });
      if (value === '' && field.indexesEmpty) addWord('');
      yield* forEachWord(yield* foldCaseInSteps(value), this.#work, addWord);
    }
    return { vocabulary, sequence };
  }

  #writeSortKey(sortKey: ByteKey): void {
    this.#section.varint(sortKey.length + 1);
    this.#section.latin1(sortKey);
  }

  *#addTerms(terms: ByteKey[]): Steps {
    for (const term of yield* sortInSteps(terms)) {
      this.#addTerm(term);
      if (this.#work.add(2 * ITEM_UNITS)) yield;
    }
  }

  /** The term must not be less than the previous one. */
  #addTerm(term: ByteKey): void {
    if (term === this.#terms.at(-1)) return;
    this.#terms.push(term);
    this.#termBytes += term.length + TERM_OVERHEAD_BYTES;
    this.#checkSize(0);
  }

  /** @param comingBytes - What the current field is certain to add. */
  #checkSize(comingBytes: number): void {
    const bytes = this.#termBytes + this.#data.offset + this.#section.offset;
    if (bytes + comingBytes > MAX_ROW_BYTES) throw ROW_TOO_LARGE;
  }
}

const sortsInLowercase = (field: Field): boolean => field.isSortable && !field.isUnnormalized;

const cutSortKey = (field: Field, value: ByteKey): ByteKey =>
  field.isSortable ? value : value.slice(0, MAX_IMPLICIT_SORT_KEY_BYTES);

const isSpace = (byte: number): boolean => byte === 0x20 || (byte >= 0x09 && byte <= 0x0d);

/** `String.trim` would also remove the byte 0xa0, which ends characters such as `à`. */
function trimmed(text: ByteKey, from: number, to: number): ByteKey {
  let start = from;
  let end = to;
  while (start < end && isSpace(text.charCodeAt(start))) start++;
  while (start < end && isSpace(text.charCodeAt(end - 1))) end--;
  return text.slice(start, end);
}
