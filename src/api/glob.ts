/**
 * Redis glob patterns (`*`, `?`, `[a-z]`, `[^a]`, `\x`) over bytes, compatible with stringmatchlen.
 * A pattern is compiled once and backtracks only to its last star. That is still quadratic in the
 * worst case, so each compiled pattern has a step budget shared by all its inputs.
 */
import { EMPTY_BYTES, toByteKey } from '../common/bytes.js';
import { RkvError } from '../common/errors.js';
import { MAX_KEY_BYTES } from './limits.js';

/** A literal byte, `STAR`, `ANY`, or a character class as a bitmap of 256 bits. */
type Element = number | Int32Array;
const STAR = -1;
const ANY = -2;
/** A pattern with more elements is too long to match any key. */
const MAX_ELEMENTS = 2 * MAX_KEY_BYTES;
/** Allows a class or an escape for every byte of a key. */
const MAX_PATTERN_BYTES = 4 * MAX_KEY_BYTES;
/** About 20 ms of matching. A scan page has up to 1 MiB of keys, at typically one step per byte. */
const MAX_STEPS = 4 * 1024 * 1024;
const ELEMENT_BYTES = 8;
const CLASS_BYTES = 512;
const [ASTERISK, QUESTION_MARK, OPEN_BRACKET, BACKSLASH] = Buffer.from('*?[\\');

export interface StepBudget {
  remaining: number;
  /** Returns more steps, or throws. Without it, running out is an error. */
  readonly refill?: () => number;
}

/** Parses the character class whose `[` is at `offset`. */
function parseClass(
  pattern: string,
  offset: number,
): { readonly set: Int32Array; readonly end: number } {
  let p = offset + 1;
  const negated = pattern[p] === '^';
  if (negated) p++;
  // V8 allocates typed arrays of up to 64 bytes on its heap, which is several times faster.
  const set = new Int32Array(8).fill(negated ? -1 : 0);
  const addRange = (from: number, to: number): void => {
    for (let word = from >> 5; word <= to >> 5; word++) {
      const low = -1 << Math.max(from - 32 * word, 0);
      const bits = low & (-1 >>> Math.max(32 * word + 31 - to, 0));
      set[word] = negated ? set[word]! & ~bits : set[word]! | bits;
    }
  };
  for (; p < pattern.length && pattern[p] !== ']'; p++) {
    if (pattern[p] === '\\' && p + 1 < pattern.length) p++;
    else if (pattern[p + 1] === '-' && p + 2 < pattern.length) {
      const ends = [pattern.charCodeAt(p), pattern.charCodeAt(p + 2)];
      addRange(Math.min(...ends), Math.max(...ends));
      p += 2;
      continue;
    }
    addRange(pattern.charCodeAt(p), pattern.charCodeAt(p));
  }
  // An unclosed class extends to the end of the pattern.
  return { set, end: Math.min(p + 1, pattern.length) };
}

function compile(pattern: string): readonly Element[] {
  const elements: Element[] = [];
  /** Intern classes, since a pattern may repeat one thousands of times. */
  const classes = new Map<string, Int32Array>();
  for (let offset = 0; offset < pattern.length && elements.length <= MAX_ELEMENTS;) {
    const c = pattern[offset] as string;
    if (c === '*') {
      if (elements.at(-1) !== STAR) elements.push(STAR);
      offset++;
    } else if (c === '[') {
      const { set, end } = parseClass(pattern, offset);
      const text = pattern.slice(offset, end);
      const interned = classes.get(text) ?? set;
      classes.set(text, interned);
      elements.push(interned);
      offset = end;
    } else {
      if (c === '\\' && offset + 1 < pattern.length) offset++;
      elements.push(c === '?' ? ANY : pattern.charCodeAt(offset));
      offset++;
    }
  }
  return elements;
}

function throwTooSlow(): never {
  throw new RkvError(
    'LIMIT',
    'the pattern takes too long to match; use fewer characters after each *',
  );
}

function matches(elements: readonly Element[], text: string, steps: StepBudget): boolean {
  let p = 0;
  let t = 0;
  let star = -1;
  let starText = 0;
  while (t < text.length) {
    if (steps.remaining-- <= 0) steps.remaining = (steps.refill ?? throwTooSlow)();
    const element = elements[p];
    if (element === STAR) {
      if (p === elements.length - 1) return true;
      star = p++;
      starText = t;
      continue;
    }
    const c = text.charCodeAt(t);
    const isMatch =
      typeof element === 'object'
        ? ((element[c >> 5]! >>> c) & 1) === 1
        : element === c || element === ANY;
    if (isMatch) {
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

/** Throws on the first match attempt, because argument parsers do not expect exceptions. */
function throwPatternTooLong(): boolean {
  throw new RkvError(
    'LIMIT',
    `the pattern is longer than ${MAX_PATTERN_BYTES} bytes; use a shorter one`,
  );
}

/**
 * Compiles a pattern for matching one page of latin1 names. The matcher throws `LIMIT` when its
 * step budget runs out.
 */
export function glob(
  pattern: Uint8Array,
  ignoreCase = false,
  steps = newStepBudget(),
): (text: string) => boolean {
  if (pattern.length > MAX_PATTERN_BYTES) return throwPatternTooLong;
  const latin1 = toByteKey(pattern);
  const elements = compile(ignoreCase ? latin1.toLowerCase() : latin1);
  if (elements.length > MAX_ELEMENTS) return () => false;
  return (text) => matches(elements, ignoreCase ? text.toLowerCase() : text, steps);
}

export const newStepBudget = (): StepBudget => ({ remaining: MAX_STEPS });

/** Like `glob`, but the caller supplies the step budget and limits the pattern's length. */
export function reusableGlob(pattern: Uint8Array): (text: string, steps: StepBudget) => boolean {
  const elements = compile(toByteKey(pattern));
  return (text, steps) => matches(elements, text, steps);
}

/** Estimates the memory of a compiled pattern. */
export function compiledGlobBytes(pattern: Uint8Array | string): number {
  const text = typeof pattern === 'string' ? pattern : toByteKey(pattern);
  let bytes = ELEMENT_BYTES * text.length;
  for (let i = text.indexOf('['); i >= 0; i = text.indexOf('[', i + 1)) bytes += CLASS_BYTES;
  return bytes;
}

/** Returns the prefix shared by all matches, truncated to the maximum key length. */
export function literalPrefix(pattern: Uint8Array): Uint8Array {
  if (pattern.length > MAX_PATTERN_BYTES) return EMPTY_BYTES;
  // Authorization calls this for every pattern of a request, so it must not compile them.
  const prefix = Buffer.allocUnsafe(Math.min(pattern.length, MAX_KEY_BYTES));
  let length = 0;
  for (let i = 0; i < pattern.length && length < prefix.length; i++) {
    const byte = pattern[i];
    if (byte === ASTERISK || byte === QUESTION_MARK || byte === OPEN_BRACKET) break;
    if (byte === BACKSLASH && i + 1 < pattern.length) i++;
    prefix[length++] = pattern[i] as number;
  }
  return prefix.subarray(0, length);
}
