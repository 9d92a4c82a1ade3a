/** Compares a query's patterns with a document's words and tags. */

import type { ByteKey } from '../../../common/bytes.js';
import type { Steps } from '../../../common/steps.js';
import { characterEnd } from '../language/utf8.js';
import type { Pattern } from '../types.js';
import { ITEM_UNITS, UNITS_PER_STEP, type Work } from '../work.js';

export interface PatternMatcher {
  /** Every match starts with this. */
  readonly prefix: ByteKey;
  /** An upper bound on the work of a test that returns a boolean. */
  units(value: ByteKey): number;
  /** A test that could take long returns steps, which count their own work. */
  test(value: ByteKey): boolean | Steps<boolean>;
}

/** A wildcard pattern is a list of bytes and of these two. */
const ANY_CHARACTER = -1;
const ANY_TEXT = -2;

const linear = (value: ByteKey): number => ITEM_UNITS + value.length;

/** @param pattern - Normalized like the words or tags that it is compared with. */
export function compilePattern(pattern: Pattern, work: Work): PatternMatcher {
  const { text } = pattern;
  switch (pattern.kind) {
    case 'exact':
      return { prefix: text, units: linear, test: (value) => value === text };
    case 'prefix':
      return { prefix: text, units: linear, test: (value) => value.startsWith(text) };
    case 'suffix':
      return { prefix: '', units: linear, test: (value) => value.endsWith(text) };
    case 'infix': {
      const units = (value: ByteKey): number => ITEM_UNITS + value.length * text.length;
      const symbols = [ANY_TEXT, ...Array.from(text, (byte) => byte.charCodeAt(0)), ANY_TEXT];
      const test = (value: ByteKey) =>
        units(value) < UNITS_PER_STEP
          ? value.includes(text)
          : matchesWildcard(symbols, value, work);
      return { prefix: '', units, test };
    }
    case 'wildcard': {
      const symbols = parseWildcard(text);
      let prefix = '';
      for (let i = 0; i < symbols.length && symbols[i]! >= 0; i++)
        prefix += String.fromCharCode(symbols[i]!);
      return { prefix, units: linear, test: (value) => matchesWildcard(symbols, value, work) };
    }
    case 'fuzzy': {
      const { distance } = pattern;
      return {
        prefix: '',
        units: () => 3 ** distance * ITEM_UNITS,
        test: (value) =>
          Math.abs(value.length - text.length) <= 4 * distance &&
          isWithinDistance(text, 0, value, 0, distance),
      };
    }
  }
}

function parseWildcard(text: ByteKey): number[] {
  const symbols: number[] = [];
  for (let i = 0; i < text.length; i++) {
    if (text[i] === '*') symbols.push(ANY_TEXT);
    else if (text[i] === '?') symbols.push(ANY_CHARACTER);
    else symbols.push(text.charCodeAt(text[i] === '\\' && i + 1 < text.length ? ++i : i));
  }
  return symbols;
}

/** After a mismatch, only the latest `*` takes more text, so the time is at worst the product of the lengths. */
function* matchesWildcard(symbols: readonly number[], value: ByteKey, work: Work): Steps<boolean> {
  let position = 0;
  let offset = 0;
  let afterStar = -1;
  let starEnd = 0;
  while (offset < value.length || position < symbols.length) {
    const symbol = symbols[position++];
    if (symbol === ANY_TEXT) {
      if (position === symbols.length) return true;
      afterStar = position;
      starEnd = offset;
    } else if (offset === value.length) return false;
    else if (symbol === ANY_CHARACTER) offset = characterEnd(value, offset);
    else if (symbol === value.charCodeAt(offset)) offset++;
    else if (afterStar === -1) return false;
    else {
      position = afterStar;
      starEnd = characterEnd(value, starEnd);
      offset = starEnd;
    }
    if (work.add(4)) yield;
  }
  return true;
}

/**
 * True if the Levenshtein distance between the rest of `a` and the rest of `b` is at most `edits`
 * characters. It tries the three edits at each difference, which is cheap because `edits` is at most 3.
 */
function isWithinDistance(
  a: ByteKey,
  aStart: number,
  b: ByteKey,
  bStart: number,
  edits: number,
): boolean {
  for (let i = aStart, j = bStart; i < a.length || j < b.length;) {
    const nextI = i < a.length ? characterEnd(a, i) : i;
    const nextJ = j < b.length ? characterEnd(b, j) : j;
    let isSame = nextI - i === nextJ - j;
    for (let k = 0; isSame && i + k < nextI; k++)
      isSame = a.charCodeAt(i + k) === b.charCodeAt(j + k);
    if (!isSame) {
      return (
        edits > 0 &&
        (isWithinDistance(a, nextI, b, nextJ, edits - 1) ||
          isWithinDistance(a, nextI, b, j, edits - 1) ||
          isWithinDistance(a, i, b, nextJ, edits - 1))
      );
    }
    i = nextI;
    j = nextJ;
  }
  return true;
}
