/**
 * Patterns of Redis (`*`, `?`, `[a-z]`, `[^a]`, `\x`) on bytes, as its stringmatchlen has them. A
 * pattern is read once, however many names it meets, so a long one costs little; matching never
 * goes back behind the last star. A long piece behind a star can still be tried at every character
 * of a long name, so the steps of a pattern are bounded, over all names that it meets.
 */
import { EMPTY_BYTES, toByteKey } from '../../common/bytes.js';
import { RkvError } from '../../common/errors.js';
import { MAX_KEY_BYTES } from '../../common/limits.js';

/** What one character may be: exactly this code, any, or those marked in a table of 256. */
type Element = number | Uint8Array;
const STAR = -1;
const ANY = -2;
/** More than any name has characters: such a pattern matches nothing. */
const MAX_ELEMENTS = 2 * MAX_KEY_BYTES;
/** Room for a class, or an escape, at every character of a name. */
const MAX_PATTERN_BYTES = 4 * MAX_KEY_BYTES;
/**
 * About 20 ms: a page has up to 1 MiB of names, and an ordinary pattern takes about a step for each
 * character.
 */
const MAX_STEPS = 4 * 1024 * 1024;

interface Steps {
  left: number;
}

/** The class that begins behind the bracket at `at`, and where it ends. */
function classAt(pattern: string, at: number): { readonly set: Uint8Array; readonly end: number } {
  let p = at + 1;
  const not = pattern[p] === '^';
  if (not) p++;
  const set = new Uint8Array(256).fill(not ? 1 : 0);
  const mark = (from: number, to: number): void => void set.fill(not ? 0 : 1, from, to + 1);
  for (; p < pattern.length && pattern[p] !== ']'; p++) {
    if (pattern[p] === '\\' && p + 1 < pattern.length) p++;
    else if (pattern[p + 1] === '-' && p + 2 < pattern.length) {
      const ends = [pattern.charCodeAt(p), pattern.charCodeAt(p + 2)];
      mark(Math.min(...ends), Math.max(...ends));
      p += 2;
      continue;
    }
    mark(pattern.charCodeAt(p), pattern.charCodeAt(p));
  }
  // an open bracket ends with the pattern
  return { set, end: Math.min(p + 1, pattern.length) };
}

function elementsOf(pattern: string): readonly Element[] {
  const elements: Element[] = [];
  /** A pattern may have one class thousands of times. */
  const classes = new Map<string, Uint8Array>();
  for (let at = 0; at < pattern.length && elements.length <= MAX_ELEMENTS; ) {
    const c = pattern[at] as string;
    if (c === '*') {
      if (elements.at(-1) !== STAR) elements.push(STAR);
      at++;
    } else if (c === '[') {
      const { set, end } = classAt(pattern, at);
      const text = pattern.slice(at, end);
      const known = classes.get(text) ?? set;
      classes.set(text, known);
      elements.push(known);
      at = end;
    } else {
      if (c === '\\' && at + 1 < pattern.length) at++;
      elements.push(c === '?' ? ANY : pattern.charCodeAt(at));
      at++;
    }
  }
  return elements;
}

function matches(elements: readonly Element[], text: string, steps: Steps): boolean {
  let p = 0;
  let t = 0;
  let star = -1;
  let starText = 0;
  while (t < text.length) {
    if (steps.left-- === 0) {
      throw new RkvError('LIMIT', 'the pattern takes too long: fewer characters behind its stars');
    }
    const element = elements[p];
    if (element === STAR) {
      star = p++;
      starText = t;
      continue;
    }
    const c = text.charCodeAt(t);
    const fits = typeof element === 'object' ? element[c] === 1 : element === c || element === ANY;
    if (fits) {
      p++;
      t++;
    } else if (star >= 0) {
      p = star + 1;
      t = ++starText;
    } else return false;
  }
  if (elements[p] === STAR) p++;
  return p === elements.length;
}

/** Told by the first name: whoever reads the words of a command does not expect an error yet. */
function tooLong(): boolean {
  throw new RkvError('LIMIT', `the pattern has over ${MAX_PATTERN_BYTES} bytes`);
}

/**
 * A pattern made ready for many names (one character a byte), those of one page: it throws when it
 * has taken too many steps over them.
 */
export function glob(pattern: Uint8Array, ignoreCase = false): (text: string) => boolean {
  if (pattern.length > MAX_PATTERN_BYTES) return tooLong;
  const latin1 = toByteKey(pattern);
  const elements = elementsOf(ignoreCase ? latin1.toLowerCase() : latin1);
  if (elements.length > MAX_ELEMENTS) return () => false;
  const steps = { left: MAX_STEPS };
  return (text) => matches(elements, ignoreCase ? text.toLowerCase() : text, steps);
}

/** What every name that fits the pattern begins with; no more of it than a key can have. */
export function literalStart(pattern: Uint8Array): Uint8Array {
  if (pattern.length > MAX_PATTERN_BYTES) return EMPTY_BYTES;
  const elements = elementsOf(toByteKey(pattern)).slice(0, MAX_KEY_BYTES);
  const end = elements.findIndex((element) => typeof element === 'object' || element < 0);
  return Uint8Array.from((end < 0 ? elements : elements.slice(0, end)) as number[]);
}
