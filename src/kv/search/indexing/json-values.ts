/**
 * Finds the values of several paths in one pass over canonical JSON text. Unlike `json/select.ts`, it
 * can be suspended, but it supports neither filters nor recursive descent.
 */

import { type ByteKey, getLatin1 } from '../../../common/bytes.js';
import type { Steps } from '../../../common/steps.js';
import type { Segment, Selector } from '../../json/path.js';
import {
  BACKSLASH,
  COLON,
  COMMA,
  isClosing,
  isOpening,
  OPEN_OBJECT,
  QUOTE,
  stringEnd,
  valueEnd,
} from '../../json/scan.js';
import { ITEM_UNITS, UNITS_PER_STEP, type Work } from '../work.js';

/** The text of a value is `start <= offset < end`. */
export interface Span {
  readonly start: number;
  readonly end: number;
}

export interface ScannedPath {
  readonly segments: readonly Segment[];
}

export const isScannable = (segments: readonly Segment[]): boolean =>
  segments.every(({ selector, isRecursive }) => !isRecursive && selector.kind !== 'filter');

/** The value of a string, as UTF-8. Canonical text escapes only ASCII characters. */
export function unquote(text: Buffer, { start, end }: Span): ByteKey {
  const content = getLatin1(text, start + 1, end - 1);
  return content.includes('\\') ? JSON.parse(`"${content}"`) : content;
}

/** The length of `\u001f`. */
const MAX_ESCAPE_BYTES = 6;
const LETTER_U = 0x75;

/** `unquote` for a string of any length. */
export function* unquoteInSteps(text: Buffer, { start, end }: Span): Steps<ByteKey> {
  let value = '';
  let from = start;
  while (end - from > UNITS_PER_STEP + MAX_ESCAPE_BYTES) {
    let to = from + 1;
    while (to < from + UNITS_PER_STEP - MAX_ESCAPE_BYTES)
      to += text[to] !== BACKSLASH ? 1 : text[to + 1] === LETTER_U ? MAX_ESCAPE_BYTES : 2;
    // `unquote` skips one byte at each end.
    value += unquote(text, { start: from, end: to + 1 });
    from = to - 1;
    yield;
  }
  return value + unquote(text, { start: from, end });
}

export class JsonScanner<Path extends ScannedPath> {
  readonly #text: Buffer;
  readonly #work: Work;
  readonly #onMatch: (path: Path, span: Span) => void;

  /** @param onMatch - Receives the matches of each path in the order of the document. */
  constructor(text: Buffer, work: Work, onMatch: (path: Path, span: Span) => void) {
    this.#text = text;
    this.#work = work;
    this.#onMatch = onMatch;
  }

  /**
   * Scans the value at `start`, and returns its end.
   *
   * @param paths - The paths whose first `depth` segments lead to this value.
   */
  *scan(paths: readonly Path[], start = 0, depth = 0): Steps<number> {
    const text = this.#text;
    const isObject = text[start] === OPEN_OBJECT;
    let end: number;
    if (!this.#mustEnter(paths, start, depth)) end = yield* this.#skip(start);
    else {
      const needsLength = !isObject && paths.some((path) => countsFromEnd(path.segments[depth]));
      const length = needsLength ? yield* this.#countElements(start) : Infinity;
      end = start;
      for (let index = 0; index === 0 || text[end] === COMMA; index++) {
        const entry = end + 1;
        // Near the end of the text, the scans that cannot be suspended are short enough.
        const isShort = text.length - entry <= UNITS_PER_STEP;
        let value = entry;
        if (isObject) value = 1 + (isShort ? stringEnd(text, entry) : yield* this.#skip(entry));
        let selected: Path[] | undefined;
        let units = 0;
        for (const path of paths) {
          const selector = path.segments[depth]?.selector;
          if (selector === undefined) continue;
          units += selectorUnits(selector);
          if (
            isObject
              ? this.#selectsName(selector, entry, value)
              : selectsIndex(selector, index, length)
          ) {
            selected ??= [];
            selected.push(path);
          }
        }
        if (selected && this.#mustEnter(selected, value, depth + 1)) {
          end = yield* this.scan(selected, value, depth + 1);
        } else {
          end = isShort ? valueEnd(text, value) : yield* this.#skip(value);
          if (selected) this.#report(selected, value, end, depth + 1);
        }
        if (this.#work.add(units + ITEM_UNITS + end - entry)) yield;
      }
      end++;
    }
    this.#report(paths, start, end, depth);
    return end;
  }

  /** True if the value has children, and a path continues to them. */
  #mustEnter(paths: readonly Path[], start: number, depth: number): boolean {
    if (!isOpening(this.#text[start]) || isClosing(this.#text[start + 1])) return false;
    return paths.some((path) => path.segments.length > depth);
  }

  #report(paths: readonly Path[], start: number, end: number, depth: number): void {
    for (const path of paths)
      if (path.segments.length === depth) this.#onMatch(path, { start, end });
  }

  #selectsName(selector: Selector, entry: number, value: number): boolean {
    if (selector.kind !== 'names') return selector.kind === 'wildcard';
    for (const name of selector.names) {
      if (name.length !== value - 1 - entry) continue;
      let i = 1;
      while (i < name.length && this.#text[entry + i] === name.charCodeAt(i)) i++;
      if (i === name.length) return true;
    }
    return false;
  }

  *#countElements(start: number): Steps<number> {
    let count = 0;
    for (let end = start; count === 0 || this.#text[end] === COMMA; count++) {
      end = yield* this.#skip(end + 1);
      if (this.#work.add(ITEM_UNITS)) yield;
    }
    return count;
  }

  /** Returns the end of a value or of a member's name. */
  *#skip(start: number): Steps<number> {
    const cursor = { offset: start, depth: 0, isInString: false };
    for (;;) {
      const from = cursor.offset;
      const isDone = advance(this.#text, cursor);
      if (this.#work.add(cursor.offset - from)) yield;
      if (isDone) return cursor.offset;
    }
  }
}

/** Moves the cursor by at most one step. Returns true at the end of the value or name. */
function advance(text: Buffer, cursor: { offset: number; depth: number; isInString: boolean }) {
  let { offset, depth, isInString } = cursor;
  const limit = Math.min(text.length, offset + UNITS_PER_STEP);
  for (; offset < limit; offset++) {
    const byte = text[offset];
    if (byte === QUOTE) isInString = !isInString;
    else if (isInString) offset += Number(byte === BACKSLASH);
    else if (isOpening(byte)) depth++;
    else if (depth > 0) depth -= Number(isClosing(byte));
    else if (byte === COMMA || byte === COLON || isClosing(byte)) break;
  }
  cursor.offset = offset;
  cursor.depth = depth;
  cursor.isInString = isInString;
  return offset < limit || offset >= text.length;
}

function selectorUnits(selector: Selector): number {
  if (selector.kind === 'names') return 4 * selector.names.length;
  return selector.kind === 'indexes' ? 4 * selector.indexes.length : 4;
}

function countsFromEnd(segment: Segment | undefined): boolean {
  const selector = segment?.selector;
  if (selector?.kind === 'indexes') return selector.indexes.some((index) => index < 0);
  return selector?.kind === 'slice' && (selector.start < 0 || selector.end < 0);
}

/** As in RedisJSON, a negative index stops at the first element. */
const resolve = (index: number, length: number): number =>
  index < 0 ? Math.max(0, index + length) : index;

function selectsIndex(selector: Selector, index: number, length: number): boolean {
  if (selector.kind === 'indexes')
    return selector.indexes.some((each) => resolve(each, length) === index);
  if (selector.kind !== 'slice') return selector.kind === 'wildcard';
  const first = resolve(selector.start, length);
  return (
    index >= first && index < resolve(selector.end, length) && (index - first) % selector.step === 0
  );
}
