/** Matches words, patterns and phrases against TEXT fields, and scores them with BM25. */

import type { ByteKey } from '../../../common/bytes.js';
import type { Steps } from '../../../common/steps.js';
import type { Row, RowText } from '../indexing/row.js';
import { prefixRange, stemTerm, termRange, unionOf, wordTerm } from '../indexing/terms.js';
import { MIN_STEMMED_BYTES, STEM_UNITS, stemOf } from '../language/words.js';
import type { Clause, IndexSource, TextField } from '../types.js';
import { ITEM_UNITS, type Work } from '../work.js';
import { type Condition, NO_MATCH } from './condition.js';
import type { PatternMatcher } from './patterns.js';

/** The parameters of Redis's BM25STD. */
const K1 = 1.2;
const B = 0.75;
/** The cost of a binary search in a row's terms. */
const LOOKUP_UNITS = 4 * ITEM_UNITS;
const NO_CODES: readonly number[] = [];

/** What BM25 treats as one term: a word, all words with one stem, or all words that match a pattern. */
interface ScoredTerm {
  readonly fields: readonly TextField[];
  /** The documents that have the term. Null if postings cannot tell, as for a suffix. */
  readonly clause: Clause | null;
  /** The inverse document frequency. It stays 1 without a clause. */
  idf: number;
  /** Returns the codes of the term's words in a text. Without scores, any one code will do. */
  find(text: RowText): readonly number[] | Steps<readonly number[]>;
}

/** Creates the text conditions of one query, which share the statistics of a shard. */
export class TextConditions {
  readonly #work: Work;
  readonly #isScored: boolean;
  readonly #terms: ScoredTerm[] = [];
  #averageLength = 1;

  /** @param isScored - If false, every match has the score 0. */
  constructor(work: Work, isScored: boolean) {
    this.#work = work;
    this.#isScored = isScored;
  }

  get needsStatistics(): boolean {
    return this.#isScored && this.#terms.length > 0;
  }

  /** Call after creating the conditions, and before testing a document. */
  async loadStatistics(source: IndexSource): Promise<void> {
    const { documents, length } = await source.totals();
    if (length > 0) this.#averageLength = length / documents;
    for (const term of this.#terms) {
      if (term.clause === null) continue;
      const count = await source.count(term.clause);
      term.idf = Math.log(1 + (Math.max(0, documents - count) + 0.5) / (count + 0.5));
    }
  }

  /**
   * As in Redis, `running` stands for three terms: the word itself, the words whose stem is `run`, and
   * the word `run`, which has no separate term for its stem. Their scores add up, so a document with
   * the very word ranks above one with `runs`.
   */
  word(fields: readonly TextField[], word: ByteKey, isVerbatim: boolean): Condition {
    const terms = [this.#wordTerm(fields, word)];
    const stemmed = isVerbatim || word === '' ? [] : fields.filter((field) => field.isStemmed);
    if (stemmed.length > 0) {
      const stem = stemOf(word);
      terms.push(this.#stemTerm(stemmed, stem));
      if (stem !== word) terms.push(this.#wordTerm(stemmed, stem));
    }
    const clause = unionOf(terms.flatMap((term) => term.clause ?? []));
    return { clauses: [clause], test: (row) => this.#score(terms, row) };
  }

  pattern(fields: readonly TextField[], matcher: PatternMatcher): Condition {
    const { prefix } = matcher;
    const clause =
      prefix === '' ? null : unionOf(fields.map((field) => prefixRange(wordTerm(field, prefix))));
    const terms = [this.#addTerm(fields, clause, (text) => this.#findWords(text, matcher))];
    return { clauses: clause ? [clause] : [], test: (row) => this.#score(terms, row) };
  }

  /** The words must be adjacent in one value of one field, and are not stemmed. */
  phrase(fields: readonly TextField[], words: readonly ByteKey[]): Condition {
    const terms = words.map((word) => this.#wordTerm(fields, word));
    return {
      clauses: terms.map((term) => term.clause ?? []),
      test: (row) => this.#testPhrase(fields, words, terms, row),
    };
  }

  #addTerm(fields: readonly TextField[], clause: Clause | null, find: ScoredTerm['find']) {
    const term: ScoredTerm = { fields, clause, idf: 1, find };
    this.#terms.push(term);
    return term;
  }

  #wordTerm(fields: readonly TextField[], word: ByteKey): ScoredTerm {
    const clause = unionOf(fields.map((field) => termRange(wordTerm(field, word))));
    return this.#addTerm(fields, clause, (text) => {
      const code = text.codeOf(word);
      return code === null ? NO_CODES : [code];
    });
  }

  #stemTerm(fields: readonly TextField[], stem: ByteKey): ScoredTerm {
    const clause = unionOf(fields.map((field) => termRange(stemTerm(field, stem))));
    const matcher: PatternMatcher = {
      prefix: stem.slice(0, 1),
      units: () => STEM_UNITS,
      test: (word) => word.length >= MIN_STEMMED_BYTES && word !== stem && stemOf(word) === stem,
    };
    return this.#addTerm(fields, clause, (text) =>
      text.hasStem(stem) ? this.#findWords(text, matcher) : NO_CODES,
    );
  }

  *#findWords(text: RowText, matcher: PatternMatcher): Steps<number[]> {
    const codes: number[] = [];
    for (const [word, code] of text.candidates(matcher.prefix)) {
      const result = matcher.test(word);
      if (typeof result === 'boolean' ? result : yield* result) {
        codes.push(code);
        if (!this.#isScored) break;
      }
      if (this.#work.add(matcher.units(word))) yield;
    }
    return codes;
  }

  /** Adds up the scores of the terms that the document has. */
  *#score(terms: readonly ScoredTerm[], row: Row): Steps<number> {
    const saturation = K1 * (1 - B + (B * row.analysis.length) / this.#averageLength);
    let isMatch = false;
    let score = 0;
    for (const term of terms) {
      let frequency = 0;
      for (const field of term.fields) {
        if (this.#work.add(LOOKUP_UNITS)) yield;
        const text = row.words(field);
        const found = term.find(text);
        const codes = 'length' in found ? found : yield* found;
        if (codes.length === 0) continue;
        if (!this.#isScored) return 0;
        isMatch = true;
        yield* text.decode(this.#work);
        for (const code of codes) frequency += field.weight * text.counts[code]!;
      }
      // This is `f / (f + saturation)`, in a form that also works for weights of 0 and infinity.
      score += (term.idf * (K1 + 1)) / (1 + saturation / frequency);
    }
    return isMatch ? score : NO_MATCH;
  }

  *#testPhrase(
    fields: readonly TextField[],
    words: readonly ByteKey[],
    terms: readonly ScoredTerm[],
    row: Row,
  ): Steps<number> {
    for (const field of fields) {
      const text = row.words(field);
      const phrase = words.map((word) => text.codeOf(word));
      if (this.#work.add(LOOKUP_UNITS * words.length)) yield;
      if (phrase.includes(null)) continue;
      yield* text.decode(this.#work);
      const { codes } = text;
      for (let start = 0; start + phrase.length <= codes.length; start++) {
        let length = 0;
        while (length < phrase.length && codes[start + length] === phrase[length]) length++;
        if (length === phrase.length) return yield* this.#score(terms, row);
        if (this.#work.add(4 + 2 * length)) yield;
      }
    }
    return NO_MATCH;
  }
}
