/**
 * Normalizes, case-folds and classifies UTF-8 with fixed tables. `String.normalize`, `toLowerCase` and
 * `\p{…}` follow the Unicode version of the installed Node.js. With them, replicas could disagree, and
 * after an upgrade a query could miss the terms that are already on disk.
 *
 * @see https://www.unicode.org/reports/tr15/
 */

import { type ByteKey, getLatin1 } from '../../../common/bytes.js';
import { runToEnd, type Steps } from '../../../common/steps.js';
import * as TABLES from './unicode-tables.js';
import { CODE_POINTS, codePointAt, putCodePoint, sizeOf } from './utf8.js';

/**
 * - `composed` is NFC, so `e` with a combining accent equals `é`.
 * - `folded` also ignores case, so `STRASSE` equals `Straße`.
 * - `words` also replaces ligatures, full-width letters and the like, and drops invisible characters
 *   such as a soft hyphen. It is close to Unicode's NFKC_Casefold.
 */
export type NormalForm = 'composed' | 'folded' | 'words';

export const IN_WORD = 0;
export const SPACE = 1;
export const PUNCTUATION = 2;
export const SYMBOL = 3;

/** The low bits of a character's flags are one of the classes above. */
const CLASS_MASK = 3;
const DECOMPOSES = 1 << 2;
/** Case folding or a compatible form changes the character. */
const IS_MAPPED = 1 << 3;
const IS_IGNORABLE = 1 << 4;
const IS_MARK = 1 << 5;
/** The character can compose with an earlier one. */
const IS_SECOND = 1 << 6;

/** Hangul syllables are composed by arithmetic, from a leading, a vowel and a trailing jamo. */
const SYLLABLES = { first: 0xac00, count: 11_172 };
const LEADING = { first: 0x1100, count: 19 };
const VOWELS = { first: 0x1161, count: 21 };
const TRAILING = { first: 0x11a8, count: 27 };

const isIn = (code: number, { first, count }: typeof SYLLABLES): boolean =>
  code >= first && code < first + count;

const rowsOf = (table: string): number[][] =>
  table
    .trim()
    .split(/\s/)
    .map((row) => row.split(':').map((digits) => Number.parseInt(digits, 16)));

class Tables {
  readonly flags = new Uint8Array(CODE_POINTS);
  readonly decompositions = this.#mappings(TABLES.DECOMPOSITIONS, DECOMPOSES);
  readonly foldings = this.#mappings(TABLES.FOLDINGS, IS_MAPPED);
  readonly compatibleForms = this.#mappings(TABLES.COMPATIBLE_FORMS, IS_MAPPED);
  readonly #ranks = this.#mappings(TABLES.COMBINING_RANKS, IS_MARK);
  /** By the second character, and then by the first. */
  readonly #compositions = new Map<number, Map<number, number>>();

  constructor() {
    const { flags } = this;
    for (const [table, flag] of [
      [TABLES.SPACES, SPACE],
      [TABLES.PUNCTUATION, PUNCTUATION],
      [TABLES.SYMBOLS, SYMBOL],
      [TABLES.IGNORABLES, IS_IGNORABLE],
    ] as const) {
      for (const [first, last] of rowsOf(table))
        for (let code = first!; code <= last!; code++) flags[code]! |= flag;
    }
    for (const [composed, first, second] of rowsOf(TABLES.COMPOSITIONS)) {
      const byFirst = this.#compositions.get(second!) ?? new Map<number, number>();
      this.#compositions.set(second!, byFirst.set(first!, composed!));
      flags[second!]! |= IS_SECOND;
    }
    for (const { first, count } of [VOWELS, TRAILING]) flags.fill(IS_SECOND, first, first + count);
    for (let code = 0x41; code <= 0x5a; code++) {
      this.foldings.set(code, [code + 0x20]);
      flags[code]! |= IS_MAPPED;
    }
  }

  /** 0 for a starter. Marks are ordered by their ranks. */
  rankOf(code: number): number {
    return this.flags[code]! & IS_MARK ? this.#ranks.get(code)![0]! : 0;
  }

  compositionOf(first: number, second: number): number | undefined {
    const perVowel = TRAILING.count + 1;
    if (isIn(first, LEADING) && isIn(second, VOWELS)) {
      const pair = (first - LEADING.first) * VOWELS.count + second - VOWELS.first;
      return SYLLABLES.first + pair * perVowel;
    }
    if (isIn(first, SYLLABLES) && isIn(second, TRAILING))
      return (first - SYLLABLES.first) % perVowel ? undefined : first + 1 + second - TRAILING.first;
    return this.#compositions.get(second)?.get(first);
  }

  #mappings(table: string, flag: number): Map<number, readonly number[]> {
    const mappings = new Map<number, readonly number[]>();
    for (const [code, ...mapped] of rowsOf(table)) {
      mappings.set(code!, mapped);
      this.flags[code!]! |= flag;
    }
    return mappings;
  }
}

/** Parsing takes some milliseconds, which a process that meets only ASCII need not spend. */
let parsedTables: Tables | undefined;
const tables = (): Tables => (parsedTables ??= new Tables());

/** Returns `IN_WORD`, `SPACE`, `PUNCTUATION` or `SYMBOL` for a character beyond ASCII. */
export const classOf = (code: number): number => tables().flags[code]! & CLASS_MASK;

/** Up to this length, normalizing a text takes well under a millisecond. */
export const CHUNK_BYTES = 4096;
/** No language has this many bytes of marks in a row. A longer sequence is normalized in parts. */
const MAX_SEQUENCE_BYTES = 256;

const NON_ASCII = /[\x80-\xff]/;
/**
 * ASCII never composes with an earlier character, so only the last one before other characters needs the
 * tables. A run includes short stretches of ASCII, such as the spaces of a Russian text.
 */
const NON_ASCII_RUN = /[^\x80-\xff]?[\x80-\xff]+(?:[^\x80-\xff]{1,8}[\x80-\xff]+)*/g;

/** Returns the normal form of a text. Invalid UTF-8 stays as it is. */
export const normalize = (text: ByteKey, form: NormalForm): ByteKey =>
  text.length <= CHUNK_BYTES ? normalizeChunk(text, form) : runToEnd(normalizeInSteps(text, form));

/** `normalize` for a text of any length. */
export function* normalizeInSteps(text: ByteKey, form: NormalForm): Steps<ByteKey> {
  let normalized = '';
  for (const chunk of normalizedChunks(text, form)) {
    if (normalized !== '') yield;
    normalized += chunk;
  }
  return normalized;
}

/** Yields the normal form of a text in parts of whole characters, each for about `CHUNK_BYTES` of it. */
export function* normalizedChunks(text: ByteKey, form: NormalForm): Generator<ByteKey> {
  for (let start = 0, end = 0; start < text.length; start = end) {
    end = boundaryAfter(text, start + CHUNK_BYTES);
    yield normalizeChunk(text.slice(start, end), form);
  }
}

/** The first offset from `from` at which the two sides do not affect each other's normal form. */
function boundaryAfter(text: ByteKey, from: number): number {
  let offset = from;
  while (offset < Math.min(from + 3, text.length) && (text.charCodeAt(offset) & 0xc0) === 0x80)
    offset++;
  while (offset < Math.min(from + MAX_SEQUENCE_BYTES, text.length)) {
    const code = codePointAt(text, offset);
    if (code < 0x80) break;
    const { flags, decompositions, compatibleForms } = tables();
    const first = decompositions.get(code)?.[0] ?? code;
    const replacement = compatibleForms.get(first)?.[0] ?? first;
    if (!((flags[first]! | flags[replacement]!) & (IS_MARK | IS_SECOND | IS_IGNORABLE))) break;
    offset += sizeOf(code);
  }
  return Math.min(offset, text.length);
}

function normalizeChunk(text: ByteKey, form: NormalForm): ByteKey {
  const normalizeAscii = (ascii: ByteKey) => (form === 'composed' ? ascii : ascii.toLowerCase());
  if (!NON_ASCII.test(text)) return normalizeAscii(text);
  let normalized = '';
  let end = 0;
  for (const { 0: run, index } of text.matchAll(NON_ASCII_RUN)) {
    normalized += normalizeAscii(text.slice(end, index)) + normalizeRun(run, form);
    end = index + run.length;
  }
  return normalized + normalizeAscii(text.slice(end));
}

function normalizeRun(text: ByteKey, form: NormalForm): ByteKey {
  const { flags, decompositions } = tables();
  let codes: number[] = [];
  let allFlags = 0;
  for (let offset = 0; offset < text.length;) {
    const code = codePointAt(text, offset);
    offset += sizeOf(code);
    allFlags |= flags[code]!;
    if (flags[code]! & DECOMPOSES) codes.push(...decompositions.get(code)!);
    else codes.push(code);
  }
  if ((allFlags & ~CLASS_MASK) === 0) return text;
  sortMarks(codes);
  if (form !== 'composed') codes = sortMarks(fold(codes, form));
  compose(codes);
  const bytes = Buffer.allocUnsafe(4 * codes.length);
  let length = 0;
  for (const code of codes) length = putCodePoint(bytes, length, code);
  return getLatin1(bytes, 0, length);
}

const LETTER_I = 0x69;
const DOT_ABOVE = 0x307;

function fold(codes: readonly number[], form: 'folded' | 'words'): number[] {
  const { flags, foldings, compatibleForms } = tables();
  const isWords = form === 'words';
  const folded: number[] = [];
  for (const code of codes) {
    if (isWords && flags[code]! & IS_IGNORABLE) continue;
    // Unicode folds the Turkish `İ` to `i` and a second dot, which `istanbul` would not find.
    if (code === DOT_ABOVE && folded.at(-1) === LETTER_I) continue;
    const mapped =
      flags[code]! & IS_MAPPED && ((isWords && compatibleForms.get(code)) || foldings.get(code));
    if (mapped) folded.push(...mapped);
    else folded.push(code);
  }
  return folded;
}

/** Puts each sequence of marks into canonical order, in place. */
function sortMarks(codes: number[]): number[] {
  const known = tables();
  for (let start = 0, end = 0; start < codes.length; start = ++end) {
    while (end < codes.length && known.flags[codes[end]!]! & IS_MARK) end++;
    if (end - start < 2) continue;
    const marks = codes.slice(start, end).sort((a, b) => known.rankOf(a) - known.rankOf(b));
    for (const [i, mark] of marks.entries()) codes[start + i] = mark;
  }
  return codes;
}

/** Canonical composition, in place. A mark joins the last starter unless one of its rank is between. */
function compose(codes: number[]): void {
  const known = tables();
  let length = 0;
  let starter = -1;
  let lastRank = 0;
  for (const code of codes) {
    const rank = known.rankOf(code);
    const isUnblocked = starter >= 0 && (starter === length - 1 || lastRank < rank);
    const composed =
      isUnblocked && known.flags[code]! & IS_SECOND && known.compositionOf(codes[starter]!, code);
    if (composed) codes[starter] = composed;
    else {
      if (rank === 0) starter = length;
      lastRank = rank;
      codes[length++] = code;
    }
  }
  codes.length = length;
}
