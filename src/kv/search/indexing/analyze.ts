/**
 * Turns a document into its terms (`terms.ts`) and column values (`columns.ts`). Every replica runs this
 * for every write, and the results are stored, so it must be fast and deterministic.
 */

import type { ByteKey } from '../../../common/bytes.js';
import type { Steps } from '../../../common/steps.js';
import type {
  Analysis,
  AnalysisFailure,
  AnalysisResult,
  ColumnValues,
} from '../../../storage/store/index/run/types.js';
import type { ExactNumber } from '../language/numbers.js';
import { splitTags, tagFormOf } from '../language/tags.js';
import { CHUNK_BYTES, normalizedChunks } from '../language/unicode.js';
import {
  MAX_STEMMED_BYTES,
  MIN_STEMMED_BYTES,
  STEM_UNITS,
  type StopWords,
  stemOf,
  stopWordsOf,
  type WordSink,
  WordSplitter,
  type WordStarts,
} from '../language/words.js';
import type {
  DocumentContent,
  Field,
  NumericField,
  Schema,
  TagField,
  TextField,
} from '../types.js';
import { ITEM_UNITS, Work } from '../work.js';
import { cutSortKey, remainderColumn, valueColumn } from './columns.js';
import { type FieldValue, fieldValues, Unindexable } from './field-values.js';
import { passesFilter } from './filter.js';
import { TermTable } from './term-table.js';
import { TERM_KINDS } from './terms.js';

/** The cost of normalizing, splitting and hashing one byte of text. */
const BYTE_UNITS = 8;
/** With its separator. A text of shorter words makes its table grow. */
const TYPICAL_WORD_BYTES = 5;

/** An analysis for a query's `words` stops once its table takes this much memory. */
const MAX_PARTIAL_BYTES = 4 * 1024 * 1024;
/** Its result then, which says nothing about the document. */
export const LEFT_TO_INDEXER: AnalysisFailure = { failure: 'too many words for a query' };

/** The table for the next analysis. One that starts while another is suspended allocates its own. */
let spareTable: TermTable | null = null;

/**
 * Returns a failure, and does not throw, if a value does not fit its field or exceeds a limit.
 * Returns null if the schema's FILTER excludes the key.
 *
 * @param content - A hash needs only the fields of the schema and of its filter.
 * @param wanted - Limits the terms, the columns and the length to these fields. The other fields are
 *   still checked, so the same documents fail.
 * @param words - Other words may get no terms. They still count for the positions and the length.
 *   If too many do get one, the result is `LEFT_TO_INDEXER`.
 */
export function* analyze(
  schema: Schema,
  key: ByteKey,
  content: DocumentContent,
  wanted: ReadonlySet<Field> | null = null,
  words: WordStarts | null = null,
): Steps<AnalysisResult> {
  const table = spareTable ?? new TermTable();
  spareTable = null;
  try {
    const work = new Work();
    if (schema.filter && !(yield* passesFilter(schema.filter, key, content, work))) return null;
    const values = yield* fieldValues(schema, content, work);
    const builder = new AnalysisBuilder(schema, table, work, words);
    for (const field of schema.fields) {
      const found = values[field.ordinal];
      if (found !== undefined && (wanted?.has(field) ?? true))
        yield* builder.addField(field, found);
    }
    return yield* builder.finish();
  } catch (error) {
    if (error === LEFT_TO_INDEXER) return LEFT_TO_INDEXER;
    if (error instanceof Unindexable) return { failure: error.reason };
    throw error;
  } finally {
    if (table.recycle()) spareTable = table;
  }
}

class AnalysisBuilder implements WordSink {
  readonly #table: TermTable;
  readonly #work: Work;
  readonly #stopWords: StopWords;
  readonly #splitter = new WordSplitter(this);
  readonly #columns: ColumnValues[] = [];
  /** Of the field whose text is being split. */
  #ordinal = 0;
  readonly #wantedWords: WordStarts | null;
  #currentWord: 'empty' | 'kept' | 'maybe-stop-word' | 'skipped' = 'empty';

  constructor(schema: Schema, table: TermTable, work: Work, wantedWords: WordStarts | null) {
    this.#wantedWords = wantedWords;
    this.#table = table;
    this.#work = work;
    this.#stopWords = stopWordsOf(schema);
  }

  *addField(field: Field, values: readonly FieldValue[]): Steps {
    if (field.indexesMissing) yield* this.#addTerm(field, TERM_KINDS.present, '', 1);
    if (values.length === 0) return;
    const column = valueColumn(field);
    switch (field.type) {
      case 'NUMERIC':
        return this.#addNumbers(field, values as ExactNumber[]);
      case 'GEO':
        this.#columns.push({ column, kind: 'numbers', values: values as number[] });
        return;
      case 'VECTOR':
        this.#columns.push({ column, kind: 'blob', bytes: Buffer.concat(values as Uint8Array[]) });
        return;
      case 'TAG':
        this.#columns.push({ column, kind: 'strings', values: values as ByteKey[] });
        if (!field.isUnindexed) yield* this.#addTags(field, values as ByteKey[]);
        return;
      case 'TEXT': {
        const sortKey = cutSortKey(field, values[0] as ByteKey);
        this.#columns.push({ column, kind: 'strings', values: [sortKey] });
        if (!field.isUnindexed) yield* this.#addText(field, values as ByteKey[]);
      }
    }
  }

  *finish(): Steps<Analysis> {
    const { termBytes, termEnds, frequencies, positions, positionEnds } =
      yield* this.#table.finish();
    const length = this.#table.wordCount;
    const columns = this.#columns;
    return { termBytes, termEnds, frequencies, positions, positionEnds, columns, length };
  }

  append(text: ByteKey, start: number, end: number): void {
    if (this.#currentWord === 'empty') {
      // A word that may be a stop word is kept until its end, since a stop word has no position.
      if (this.#stopWords.mayInclude(text, start, end)) this.#currentWord = 'maybe-stop-word';
      else if (this.#wantedWords?.mayInclude(text, start, end) ?? true) this.#currentWord = 'kept';
      else this.#currentWord = 'skipped';
    }
    if (this.#currentWord !== 'skipped') this.#table.append(text, start, end);
  }

  endWord(): void {
    const table = this.#table;
    const kind = this.#currentWord;
    this.#currentWord = 'empty';
    if (kind === 'skipped') {
      table.skipWord();
      return;
    }
    const word = kind === 'kept' ? null : table.textOf(table.size, this.#stopWords.maxBytes);
    if (word === null || !this.#stopWords.has(word)) table.addWord();
    table.begin(this.#ordinal, TERM_KINDS.word);
  }

  #checkSize(): void {
    if (this.#wantedWords !== null && this.#table.usedBytes > MAX_PARTIAL_BYTES)
      throw LEFT_TO_INDEXER;
  }

  #addNumbers(field: NumericField, numbers: readonly ExactNumber[]): void {
    const values = numbers.map(({ value }) => value);
    this.#columns.push({ column: valueColumn(field), kind: 'numbers', values });
    if (numbers.every(({ remainder }) => remainder === 0)) return;
    const remainders = numbers.map(({ remainder }) => remainder);
    this.#columns.push({ column: remainderColumn(field), kind: 'numbers', values: remainders });
  }

  *#addTags(field: TagField, values: readonly ByteKey[]): Steps {
    const table = this.#table;
    for (const value of values) {
      for (const tag of splitTags(field, value)) {
        if (this.#work.add(2 * ITEM_UNITS)) yield;
        if (tag === '' && !field.indexesEmpty) continue;
        yield* table.reserve(1, 0);
        table.begin(field.ordinal, TERM_KINDS.tag);
        for (const chunk of normalizedChunks(tag, tagFormOf(field))) {
          yield* table.reserve(1, chunk.length);
          table.append(chunk, 0, chunk.length);
          if (this.#work.add(BYTE_UNITS * chunk.length)) yield;
        }
        table.add(1);
        this.#checkSize();
      }
    }
  }

  *#addText(field: TextField, values: readonly ByteKey[]): Steps {
    const table = this.#table;
    const firstWord = table.size;
    this.#ordinal = field.ordinal;
    for (let i = 0; i < values.length; i++) {
      const { length } = values[i]!;
      if (length > CHUNK_BYTES && this.#wantedWords === null)
        table.expect(Math.ceil(length / TYPICAL_WORD_BYTES), length);
      yield* table.reserve(2, 0);
      table.startValue(i === 0);
      table.begin(field.ordinal, TERM_KINDS.word);
      if (values[i] === '' && field.indexesEmpty) this.endWord();
      for (const chunk of normalizedChunks(values[i]!, 'words')) {
        // The densest text is `a£a£`, with two words in three bytes.
        yield* table.reserve(Math.ceil((2 * chunk.length) / 3) + 2, chunk.length);
        this.#splitter.push(chunk);
        this.#checkSize();
        if (this.#work.add(BYTE_UNITS * Math.min(length, CHUNK_BYTES))) yield;
      }
      this.#splitter.end();
      if (this.#work.add(2 * ITEM_UNITS)) yield;
    }
    if (field.isStemmed) yield* this.#addStems(field, firstWord);
  }

  /** Adds the stems of the terms from `firstWord` on. */
  *#addStems(field: TextField, firstWord: number): Steps {
    const table = this.#table;
    for (let term = firstWord, end = table.size; term < end; term++) {
      const word = table.textOf(term, MAX_STEMMED_BYTES);
      const stem = word === null || word.length < MIN_STEMMED_BYTES ? word : stemOf(word);
      if (stem !== word)
        yield* this.#addTerm(field, TERM_KINDS.stem, stem!, table.frequencyOf(term));
      if (this.#work.add(STEM_UNITS)) yield;
    }
  }

  *#addTerm({ ordinal }: Field, kind: number, text: ByteKey, frequency: number): Steps {
    yield* this.#table.reserve(1, text.length);
    this.#table.begin(ordinal, kind);
    this.#table.append(text, 0, text.length);
    this.#table.add(frequency);
  }
}
