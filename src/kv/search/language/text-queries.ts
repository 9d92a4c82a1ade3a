/** Turns the text in a query into conditions on words, by the rules that split a document's text. */

import type { ByteKey } from '../../../common/bytes.js';
import type { Pattern, Query, Schema, TextField } from '../types.js';
import { queryTooLarge, unescapeText } from './query-lexer.js';
import { normalize } from './unicode.js';
import { type StopWords, splitWords, stemOf, stopWordsOf } from './words.js';

/** A comparison with a fuzzy word cannot be suspended. */
const MAX_FUZZY_BYTES = 256;

export const NOTHING: Query = { kind: 'or', children: [] };
/** Stands for a clause of only stop words. Its parent acts as if it were not there. */
export const IGNORED: Query = { kind: 'and', children: [] };

export function combine(kind: 'and' | 'or', queries: readonly Query[]): Query {
  const children = queries.filter((query) => query !== IGNORED);
  return children.length <= 1 ? (children[0] ?? IGNORED) : { kind, children };
}

/** A pattern without its text. */
type Shape =
  | { readonly kind: 'exact' | 'prefix' | 'suffix' | 'infix' }
  | { readonly kind: 'fuzzy'; readonly distance: number };

/** Each method takes text that still has its escapes. */
export class TextQueries {
  readonly #stopWords: StopWords;
  readonly #fields: readonly TextField[];
  readonly #isVerbatim: boolean;
  readonly #countTerm: () => void;

  /** @param countTerm - Called for each word. It throws once the query has too many. */
  constructor(
    schema: Schema,
    fields: readonly TextField[],
    isVerbatim: boolean,
    countTerm: () => void,
  ) {
    this.#stopWords = stopWordsOf(schema);
    this.#fields = fields.filter((field) => !field.isUnindexed);
    this.#isVerbatim = isVerbatim;
    this.#countTerm = countTerm;
  }

  phrase(text: ByteKey): Query {
    const words = splitWords(text).map((word) => word.text);
    if (words.length === 0) this.#countTerm();
    return this.#adjacent(words, true);
  }

  pattern(pattern: Pattern): Query {
    this.#countTerm();
    return this.#word({ ...pattern, text: normalize(pattern.text, 'words') });
  }

  /**
   * What the lexer takes for one value can be several words in a document.
   *
   * - A bare `baker’s` needs `baker` and `s` anywhere, as it does with an ASCII apostrophe.
   * - In a parameter or a number, only spaces separate conditions. So `red e-mail` needs `red` and the
   *   phrase `e mail`, and `1.5` does not find `5.1`. The whole value also finds a word that the document
   *   has escaped, such as `e\-mail`.
   *
   * @param isLiteral - True for a parameter, a number or a quoted string.
   */
  words(text: ByteKey, shape: Shape, isLiteral: boolean): Query {
    const words = splitWords(text);
    const whole = normalize(unescapeText(text), 'words');
    if (words.length === 1 && words[0]!.text === whole) {
      this.#countTerm();
      return this.#word({ ...shape, text: whole });
    }
    if (words.length === 0) {
      this.#countTerm();
      return isLiteral || shape.kind !== 'exact' ? this.#word({ ...shape, text: whole }) : IGNORED;
    }

    const conditions: Query[] = [];
    let adjacent: ByteKey[] = [];
    for (const [i, word] of words.entries()) {
      const own = shapeOfPart(shape, i === 0, i === words.length - 1);
      if (own.kind !== 'exact' || word.gap === 'space' || (word.gap !== 'none' && !isLiteral)) {
        conditions.push(this.#adjacent(adjacent, this.#isVerbatim));
        adjacent = [];
      }
      if (own.kind === 'exact') adjacent.push(word.text);
      else conditions.push(this.pattern({ ...own, text: word.text }));
    }
    conditions.push(this.#adjacent(adjacent, this.#isVerbatim));
    const split = combine('and', conditions);
    if (!isLiteral || split === IGNORED) return split;
    return combine('or', [split, this.#word({ ...shape, text: whole }, true)]);
  }

  /**
   * Stems have no positions, so a phrase cannot match other forms of its words. But unless `isVerbatim`,
   * its last word may be its stem, so that `t-shirts` finds `T-shirt`.
   */
  #adjacent(given: readonly ByteKey[], isVerbatim: boolean): Query {
    for (const _ of given) this.#countTerm();
    const words = given.filter((word) => !this.#stopWords.has(word));
    const last = words.at(-1);
    if (last === undefined) return IGNORED;
    if (words.length === 1) return this.#word({ kind: 'exact', text: last }, isVerbatim);
    const phrase: Query = { kind: 'phrase', fields: this.#fields, words };
    const stem = isVerbatim ? last : stemOf(last);
    if (stem === last) return phrase;
    const fields = this.#fields.filter(({ isStemmed }) => isStemmed);
    return combine('or', [phrase, { kind: 'phrase', fields, words: words.with(-1, stem) }]);
  }

  #word(pattern: Pattern, isVerbatim = this.#isVerbatim): Query {
    if (pattern.kind === 'exact' && this.#stopWords.has(pattern.text)) return IGNORED;
    if (pattern.kind === 'fuzzy' && pattern.text.length > MAX_FUZZY_BYTES)
      throw queryTooLarge(MAX_FUZZY_BYTES, 'bytes in a fuzzy word');
    return { kind: 'word', fields: this.#fields, pattern, isVerbatim };
  }
}

/** A star belongs to the word next to it. So `*a’b’c*` has the suffix `a`, the word `b` and the prefix `c`. */
function shapeOfPart(shape: Shape, isFirst: boolean, isLast: boolean): Shape {
  if (shape.kind === 'fuzzy' || (isFirst && isLast)) return shape;
  if (isFirst && (shape.kind === 'suffix' || shape.kind === 'infix')) return { kind: 'suffix' };
  if (isLast && (shape.kind === 'prefix' || shape.kind === 'infix')) return { kind: 'prefix' };
  return { kind: 'exact' };
}
