/** Splits text into words, and stems them. The results are stored, so they must never change. */

import { stem } from 'porter2';
import type { ByteKey } from '../../../common/bytes.js';
import type { Schema } from '../types.js';
import { ITEM_UNITS } from '../work.js';
import { classOf, IN_WORD, normalize, PUNCTUATION, SPACE, SYMBOL } from './unicode.js';
import { codePointAt, isAsciiSpace, sizeOf } from './utf8.js';

/** With more prefixes than this, `WordStarts` compares only two bytes. */
const MAX_WHOLE_PREFIXES = 16;

/** A quick test that rules out most words that have none of some prefixes. */
export class WordStarts {
  /** Equal for two objects only if they accept the same words. */
  readonly id: string;
  /** One bit for each pair of bytes with which a word may start. */
  readonly #pairs = new Uint8Array(8192);
  readonly #prefixes: readonly ByteKey[] | null;

  constructor(prefixes: Iterable<ByteKey>) {
    const all = [...new Set(prefixes)];
    const starts = new Set(all.map((prefix) => prefix.slice(0, 2)));
    this.#prefixes = all.length <= MAX_WHOLE_PREFIXES ? all : null;
    this.id = JSON.stringify(this.#prefixes ?? [...starts]);
    for (const start of starts) {
      const [first, second] = [start.charCodeAt(0), start.charCodeAt(1)];
      if (start.length === 0) this.#pairs.fill(0xff);
      else if (start.length === 1) this.#pairs.fill(0xff, 32 * first, 32 * (first + 1));
      else this.#pairs[32 * first + (second >>> 3)]! |= 1 << (second & 7);
    }
  }

  /** Tests the bytes with `start <= offset < end`, after which the word may go on. */
  mayInclude(text: ByteKey, start: number, end: number): boolean {
    if (end - start < 2) return true;
    const second = text.charCodeAt(start + 1);
    const pairs = this.#pairs[32 * text.charCodeAt(start) + (second >>> 3)]!;
    if ((pairs & (1 << (second & 7))) === 0) return false;
    if (this.#prefixes === null) return true;
    for (const prefix of this.#prefixes) {
      let i = Math.min(prefix.length, end - start);
      while (i > 0 && prefix.charCodeAt(i - 1) === text.charCodeAt(start + i - 1)) i--;
      if (i === 0) return true;
    }
    return false;
  }
}

export class StopWords {
  /** The length of the longest. */
  readonly maxBytes: number;
  readonly #starts: WordStarts;
  readonly #words: ReadonlySet<ByteKey>;

  constructor(words: readonly ByteKey[]) {
    this.#words = new Set(words.map((word) => normalize(word, 'words')));
    this.#starts = new WordStarts([...this.#words].filter((word) => word.length > 1));
    this.maxBytes = Math.max(0, ...Array.from(this.#words, (word) => word.length));
  }

  /** See `WordStarts.mayInclude`. */
  mayInclude(text: ByteKey, start: number, end: number): boolean {
    return end - start <= this.maxBytes && this.#starts.mayInclude(text, start, end);
  }

  /** @param word - In the normal form `words`. */
  has(word: ByteKey): boolean {
    return this.#words.has(word);
  }
}

// biome-ignore format: Redis's list.
const DEFAULT_STOP_WORDS = new StopWords([
  'a', 'an', 'and', 'are', 'as', 'at', 'be', 'but', 'by', 'for', 'if', 'in', 'into', 'is', 'it',
  'no', 'not', 'of', 'on', 'or', 'such', 'that', 'the', 'their', 'then', 'there', 'these', 'they',
  'this', 'to', 'was', 'will', 'with',
]);

const customStopWords = new WeakMap<Schema, StopWords>();

export function stopWordsOf(schema: Schema): StopWords {
  if (schema.stopWords === null) return DEFAULT_STOP_WORDS;
  let words = customStopWords.get(schema);
  if (words === undefined) {
    words = new StopWords(schema.stopWords);
    customStopWords.set(schema, words);
  }
  return words;
}

const BLANK = 0x20;
const BACKSLASH = 0x5c;
/**
 * All of ASCII separates words, except letters, digits, `_` and `\`. Redis differs in that it deletes
 * line breaks, which joins the last word of a line with the first word of the next.
 */
const ASCII_CLASSES = new Uint8Array(0x80).map((_, byte) => {
  if (/\w/.test(String.fromCharCode(byte))) return IN_WORD;
  return isAsciiSpace(byte) ? SPACE : PUNCTUATION;
});

const IS_ASCII_IN_WORD = new Uint8Array(256).map((_, byte) =>
  Number(ASCII_CLASSES[byte] === IN_WORD),
);

/** A flag is a pair of these. */
const isRegionalIndicator = (code: number): boolean => code >= 0x1f1e6 && code <= 0x1f1ff;

/** The widest separator before a word. Only a symbol can touch its neighbor. */
type Gap = 'none' | 'punctuation' | 'space';

export interface WordSink {
  /** Adds the bytes with `start <= offset < end` to the current word. */
  append(text: ByteKey, start: number, end: number): void;
  endWord(gap: Gap): void;
}

/**
 * Splits a text that arrives in parts. Spaces and punctuation of any script end a word. An emoji or
 * another symbol beyond ASCII is a word of its own, so `5€` has two. A backslash makes the next
 * character part of the word, so `e\-mail, fax` has the words `e-mail` and `fax`.
 */
export class WordSplitter {
  readonly #sink: WordSink;
  #state: 'between' | 'in-word' | 'in-flag' = 'between';
  #isEscaped = false;
  #gap: Gap = 'space';

  constructor(sink: WordSink) {
    this.#sink = sink;
  }

  /** @param text - Whole characters in the normal form `words`. */
  push(text: ByteKey): void {
    for (let offset = 0; offset < text.length;) {
      const start = offset;
      if (this.#state === 'between' && !this.#isEscaped) {
        // A shortcut for the most common case: an ASCII word and a space.
        let end = start;
        while (end < text.length && IS_ASCII_IN_WORD[text.charCodeAt(end)] === 1) end++;
        if (end > start && end < text.length && text.charCodeAt(end) === BLANK) {
          this.#sink.append(text, start, end);
          this.#sink.endWord(this.#gap);
          this.#gap = 'space';
          offset = end + 1;
          continue;
        }
      }
      const code = codePointAt(text, offset);
      offset += sizeOf(code);
      const kind = code < 0x80 ? ASCII_CLASSES[code] : classOf(code);
      if (kind === IN_WORD || this.#isEscaped) {
        while (offset < text.length && IS_ASCII_IN_WORD[text.charCodeAt(offset)]) offset++;
        if (this.#state === 'in-flag') this.#endWord();
        this.#sink.append(text, start, offset);
        this.#state = 'in-word';
        this.#isEscaped = false;
      } else if (code === BACKSLASH) this.#isEscaped = true;
      else if (kind === SYMBOL) {
        const endsFlag = this.#state === 'in-flag' && isRegionalIndicator(code);
        if (!endsFlag) this.#endWord();
        this.#sink.append(text, start, offset);
        this.#state = 'in-flag';
        if (endsFlag || !isRegionalIndicator(code)) this.#endWord();
      } else {
        this.#endWord();
        if (this.#gap !== 'space') this.#gap = kind === SPACE ? 'space' : 'punctuation';
      }
    }
  }

  /** Ends the text. Another one may follow. */
  end(): void {
    this.#endWord();
    this.#isEscaped = false;
  }

  #endWord(): void {
    if (this.#state === 'between') return;
    this.#sink.endWord(this.#gap);
    this.#state = 'between';
    this.#gap = 'none';
  }
}

interface Word {
  readonly text: ByteKey;
  readonly gap: Gap;
}

/** Normalizes and splits a short text, such as a part of a query. The result includes stop words. */
export function splitWords(text: ByteKey): Word[] {
  const words: Word[] = [];
  let current = '';
  const splitter = new WordSplitter({
    append(part, start, end) {
      current += part.slice(start, end);
    },
    endWord(gap) {
      words.push({ text: current, gap });
      current = '';
    },
  });
  splitter.push(normalize(text, 'words'));
  splitter.end();
  return words;
}

/** As in Redis, a document's shorter words are indexed only as they are. */
export const MIN_STEMMED_BYTES = 4;
export const MAX_STEMMED_BYTES = 64;
/** The cost of finding a stem. */
export const STEM_UNITS = 4 * ITEM_UNITS;

/** Returns the English (Porter2) stem of a normalized word. Both begin with the same byte. */
export const stemOf = (word: ByteKey): ByteKey =>
  word.length > MAX_STEMMED_BYTES || word.startsWith("'") ? word : stem(word);

/**
 * Returns what all words with this stem start with. Porter2 replaces at most two bytes at the end, as in
 * `die` for `dying`, or `possible` on the way from `possibility`.
 */
export const startOfStemmed = (stem: ByteKey): ByteKey =>
  stem.slice(0, Math.max(1, stem.length - 2));
