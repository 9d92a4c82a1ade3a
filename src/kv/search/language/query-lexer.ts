/**
 * Splits a query into tokens by Redis's rules, on which clients depend:
 *
 * - The longest match wins. `1e5` is a number, `1e5x` is a word, and `-5` is not a negation.
 * - Punctuation without a meaning separates tokens and is dropped, so `run.jump` is two words.
 * - A quote that is never closed is such punctuation if it is single, and an error if it is double.
 *
 * Tags differ from Redis, which reads `{a/b}` as `a b`, and `{C++}` as `C`. Here a tag is all that
 * precedes the next `|` or `}`, unless it is one quoted string, parameter or wildcard pattern.
 *
 * A parsing expression grammar takes the first match instead of the longest, and could state these
 * rules only by backtracking. This lexer takes linear time.
 */

import type { ByteKey } from '../../../common/bytes.js';
import { CommandError } from '../../handler/errors.js';

export type Dialect = 1 | 2;

/** What a word, a tag or an option's value can be made of. */
type ValueKind = 'word' | 'number' | 'parameter' | 'quoted';
type Punctuation =
  '(' | ')' | '{' | '}' | '[' | ']' | '|' | ':' | ';' | '-' | '~' | '*' | '%' | '"';

export interface Token {
  readonly kind:
    | ValueKind
    | Punctuation
    | 'tag'
    | 'field'
    | 'wildcard'
    | 'comparison'
    | '=>'
    | 'end';
  /** With its escapes, but without quotes, stars, `@` or `$`. Empty for punctuation. */
  readonly text: ByteKey;
  /** The position in the query, in bytes. */
  readonly offset: number;
  /** Set if a value is written as `value*`, `*value` or `*value*`. */
  readonly affix: 'prefix' | 'suffix' | 'infix' | null;
}

/** Bounds the time of lexing. Dropped punctuation counts too. */
const MAX_TOKENS = 16_384;

/** A backslash escapes ASCII punctuation and white space. */
const ESCAPABLE = String.raw`[\t-\r -/:-@[-\x60{-~]`;
const WORD_BYTE = String.raw`[\w\x80-\xff]`;
/** Outside quotes, it also escapes any character beyond ASCII. */
const BARE_ESCAPABLE = String.raw`(?:${ESCAPABLE}|[\x80-\xff])`;
const WORD_SOURCE = String.raw`(?:${WORD_BYTE}|\\${BARE_ESCAPABLE})+`;
const INFINITY = `[+-]?inf(?!${WORD_BYTE})`;

const ESCAPE = new RegExp(String.raw`\\(${ESCAPABLE})`, 'g');
const WORD = new RegExp(WORD_SOURCE, 'y');
/** Redis requires the dots to be escaped, but `@langchain/redis` sends `@metadata.price:`. */
const DOTTED_FIELD = new RegExp(String.raw`${WORD_SOURCE}(?:\.${WORD_SOURCE})+(?=:)`, 'y');
const WORDS = new RegExp(WORD_SOURCE, 'g');
const NUMBER: Record<Dialect, RegExp> = {
  1: new RegExp(String.raw`-?\d+(?:\.\d+)?(?:[eE]-?\d+)?|${INFINITY}`, 'y'),
  2: new RegExp(String.raw`[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?|${INFINITY}`, 'iy'),
};
const QUOTED: Record<Dialect, RegExp> = {
  1: /"(?:[^"\\]|\\.)*"/sy,
  2: /"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'/sy,
};
const SPACE = String.raw`[\t-\r ]`;
/** A tag that is more than literal text. The groups are a star, `w`, a quoted string, a name and a star. */
const SPECIAL_TAG = new RegExp(
  String.raw`(\*?)(?:(w?)(${QUOTED[2].source})|\$(${WORD_SOURCE}))(\*?)(?=${SPACE}*[|}])`,
  'sy',
);
/** Ends before trailing spaces. A star can only be at either end. */
const LITERAL_TAG = new RegExp(
  String.raw`(\*?)((?:${SPACE}*(?:\\.|[^\t-\r |}*\\]))+(?:${SPACE}+(?=\*))?)(\*?)`,
  'sy',
);
/** An escape, or a parameter that is one of a tag's words. */
const TAG_SUBSTITUTION = new RegExp(
  String.raw`\\(${BARE_ESCAPABLE})|(?<=^|${SPACE})\$(${WORD_BYTE}+)(?=$|${SPACE})`,
  'g',
);
const SPACES = /[\t-\r ]+/y;
const COMPARISON = /[=!]=|[<>]=?/y;
const PUNCTUATION = '(){}[]|:;-~*%"';

export const unescapeText = (text: ByteKey): ByteKey =>
  text.includes('\\') ? text.replace(ESCAPE, '$1') : text;

/** Returns the tag that the text of a `tag` token stands for. */
export const resolveTag = (text: ByteKey, parameter: (name: ByteKey) => ByteKey): ByteKey =>
  text.replace(
    TAG_SUBSTITUTION,
    (_, escaped?: ByteKey, name?: ByteKey) => escaped ?? parameter(name!),
  );

const affixOf = (isSuffix: boolean, isPrefix: boolean): Token['affix'] => {
  if (isPrefix) return isSuffix ? 'infix' : 'prefix';
  return isSuffix ? 'suffix' : null;
};

/** Yields the words of a phrase, as `RegExp` matches. */
export const wordsOf = (phrase: ByteKey): Iterable<RegExpExecArray> => phrase.matchAll(WORDS);

export const queryTooLarge = (limit: number, unit: string): CommandError =>
  new CommandError(`ERR the query exceeds the limit of ${limit} ${unit}`, 'LIMIT');

/**
 * @returns The tokens, of which the last has the kind `end`.
 * @throws {CommandError} If there are too many.
 */
export const tokenize = (query: ByteKey, dialect: Dialect): Token[] =>
  new Lexer(query, dialect).run();

class Lexer {
  readonly #query: ByteKey;
  readonly #dialect: Dialect;
  readonly #tokens: Token[] = [];
  /** True between the braces of a list of tags. */
  #isInTags = false;

  constructor(query: ByteKey, dialect: Dialect) {
    this.#query = query;
    this.#dialect = dialect;
  }

  run(): Token[] {
    let offset = this.#endOf(SPACES, 0);
    for (let count = 0; offset < this.#query.length; count++) {
      if (count === MAX_TOKENS) throw queryTooLarge(MAX_TOKENS, 'tokens');
      const end = this.#isInTags ? this.#tag(offset) : this.#value(offset);
      offset = this.#endOf(SPACES, end ?? this.#operator(offset));
    }
    // Redis reports an unexpected end at the last token.
    this.#add('end', '', this.#tokens.at(-1)?.offset ?? 0);
    return this.#tokens;
  }

  /** Reads a value with its stars, and returns its end. Returns null if none starts at `offset`. */
  #value(offset: number): number | null {
    const query = this.#query;
    const isSuffix = query[offset] === '*';
    const start = isSuffix ? offset + 1 : offset;
    const first = query[start];
    let kind: ValueKind;
    let end: number;
    let text: ByteKey;
    if (first === '"' || first === "'") {
      kind = 'quoted';
      end = this.#endOf(QUOTED[this.#dialect], start);
      if (end === start) return null;
      // In `it's Ann's`, the apostrophes would make a phrase of `s Ann`. Redis 7.4 rejects that too.
      if (first === "'" && start > 0 && this.#endOf(WORD, start - 1) === start) {
        this.#add('"', '', start);
        return end;
      }
      text = query.slice(start + 1, end - 1);
    } else if (first === '$') {
      kind = 'parameter';
      end = this.#endOf(WORD, start + 1);
      if (end === start + 1) return null;
      text = query.slice(start + 1, end);
    } else {
      const wordEnd = this.#endOf(WORD, start);
      const numberEnd = this.#endOf(NUMBER[this.#dialect], start);
      kind = numberEnd >= wordEnd ? 'number' : 'word';
      end = Math.max(wordEnd, numberEnd);
      if (end === start) return null;
      text = query.slice(start, end);
    }

    if (text === 'w' && kind === 'word' && !isSuffix && this.#dialect === 2) {
      const quoteEnd = this.#endOf(QUOTED[2], end);
      if (quoteEnd > end) {
        this.#add('wildcard', query.slice(end + 1, quoteEnd - 1), offset);
        return quoteEnd;
      }
    }
    const isPrefix = query[end] === '*';
    this.#add(kind, text, offset, affixOf(isSuffix, isPrefix));
    return isPrefix ? end + 1 : end;
  }

  /** Like `#value`, for one tag. */
  #tag(offset: number): number | null {
    const special = this.#match(SPECIAL_TAG, offset);
    if (special !== null) {
      const [whole, before, w, quoted, parameter, after] = special;
      const kind = w ? 'wildcard' : quoted ? 'quoted' : 'parameter';
      this.#add(kind, parameter ?? quoted!.slice(1, -1), offset, affixOf(!!before, !!after));
      return offset + whole.length;
    }
    const literal = this.#match(LITERAL_TAG, offset);
    if (literal === null) return null;
    const [whole, before, text, after] = literal;
    this.#add('tag', text!, offset, affixOf(!!before, !!after));
    return offset + whole.length;
  }

  /** Reads a field's name or an operator, or else drops one byte. Returns the end. */
  #operator(offset: number): number {
    const query = this.#query;
    const first = query[offset]!;
    if (first === '{') this.#isInTags = this.#tokens.at(-1)?.kind !== '=>';
    if (first === '}') this.#isInTags = false;
    if (PUNCTUATION.includes(first)) this.#add(first as Punctuation, '', offset);
    else if (first === '@') {
      const end = Math.max(this.#endOf(WORD, offset + 1), this.#endOf(DOTTED_FIELD, offset + 1));
      if (end > offset + 1) this.#add('field', query.slice(offset + 1, end), offset);
      return end;
    } else if (query.startsWith('=>', offset)) {
      this.#add('=>', '', offset);
      return offset + 2;
    } else if (this.#dialect === 2 && this.#tokens.at(-1)?.kind === 'field') {
      const end = this.#endOf(COMPARISON, offset);
      if (end > offset) this.#add('comparison', query.slice(offset, end), offset);
      return Math.max(end, offset + 1);
    }
    return offset + 1;
  }

  #match(pattern: RegExp, offset: number): RegExpExecArray | null {
    pattern.lastIndex = offset;
    return pattern.exec(this.#query);
  }

  /** Returns the end of the match at `offset`, or `offset` if there is none. */
  #endOf(pattern: RegExp, offset: number): number {
    pattern.lastIndex = offset;
    return pattern.test(this.#query) ? pattern.lastIndex : offset;
  }

  #add(kind: Token['kind'], text: ByteKey, offset: number, affix: Token['affix'] = null): void {
    this.#tokens.push({ kind, text, offset, affix });
  }
}
