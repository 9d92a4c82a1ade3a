/**
 * Parses and formats JSON in small steps. `JSON.parse` and `JSON.stringify` cannot be interrupted,
 * and take seconds for the worst body that fits the size limit.
 */

import { isUtf8 } from 'node:buffer';
import { MAX_TXN_ITEMS } from '../../api/limits.js';
import { RkvError } from '../../common/errors.js';
import type { Steps } from '../../common/steps.js';

/** The text that one step handles. */
const STEP_BYTES = 16 * 1024;
// The largest batch or transaction fits these limits. They bound the cost of schema validation.
const MAX_LIST_ITEMS = MAX_TXN_ITEMS;
const MAX_VALUES = 10 * MAX_LIST_ITEMS;
const MAX_DEPTH = 32;
const MAX_FIELDS = 32;
/** Applies to field names and numbers. V8 does not hash very long names, so they all collide. */
const MAX_TOKEN_LENGTH = 64;

const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const LETTER_U = 0x75;
const LITERAL = /^(?:true|false|null|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?)/;

const invalid = (reason: string): RkvError =>
  new RkvError('USAGE', `the request body is not valid JSON: ${reason}`);

const tooMany = (limit: number, what: string): RkvError =>
  new RkvError('LIMIT', `the request body has more than ${limit} ${what}`);

/** Parses a whole `document`, or lets the caller walk through arrays. Throws `USAGE` for invalid JSON. */
export class JsonParser {
  readonly #bytes: Buffer;
  #at: number;
  #stepEnd = STEP_BYTES;
  #values = 0;
  #listItems = 0;

  constructor(bytes: Buffer) {
    if (!isUtf8(bytes)) throw invalid('it is not UTF-8');
    this.#bytes = bytes;
    this.#at = bytes.toString('utf8', 0, 3) === '\ufeff' ? 3 : 0;
  }

  *document(): Steps<unknown> {
    const value = yield* this.#value(1);
    this.expectEnd();
    return value;
  }

  expectEnd(): void {
    if (this.#peek() !== undefined) throw this.#unexpected();
  }

  /** Whether the caller must yield now, in which case the next step begins. */
  isStepOver(): boolean {
    if (this.#at < this.#stepEnd) return false;
    this.#stepEnd = this.#at + STEP_BYTES;
    return true;
  }

  /** Moves to the next item of an array of which `count` have been read, or past its end. */
  hasNextItem(count: number): boolean {
    if (this.accept(']')) return false;
    if (count > 0) this.#expect(',');
    return true;
  }

  /** Reads a string, null, or the exact text of a number or boolean. */
  *scalarText(): Steps<string | null> {
    if (this.accept('"')) return yield* this.#string();
    if (this.accept('[') || this.accept('{'))
      throw new RkvError('USAGE', `expected a string, number or boolean at byte ${this.#at - 1}`);
    const token = this.#literal();
    return token === 'null' ? null : token;
  }

  *#value(depth: number): Steps<unknown> {
    if (++this.#values > MAX_VALUES) throw tooMany(MAX_VALUES, 'values');
    if (this.isStepOver()) yield;
    if (this.accept('"')) return yield* this.#string();
    const isList = this.accept('[');
    if (!isList && !this.accept('{')) return JSON.parse(this.#literal());
    if (depth > MAX_DEPTH) throw invalid(`it is nested more than ${MAX_DEPTH} levels deep`);
    return yield* isList ? this.#list(depth) : this.#object(depth);
  }

  *#list(depth: number): Steps<unknown[]> {
    const items: unknown[] = [];
    while (this.hasNextItem(items.length)) {
      if (++this.#listItems > MAX_LIST_ITEMS) throw tooMany(MAX_LIST_ITEMS, 'list items');
      items.push(yield* this.#value(depth + 1));
    }
    return items;
  }

  *#object(depth: number): Steps<object> {
    const fields: Record<string, unknown> = {};
    for (let count = 0; !this.accept('}'); count++) {
      if (count === MAX_FIELDS) throw tooMany(MAX_FIELDS, 'fields in one object');
      if (count > 0) this.#expect(',');
      this.#expect('"');
      const name = yield* this.#string();
      this.#expect(':');
      if (name.length > MAX_TOKEN_LENGTH || name === '__proto__')
        throw new RkvError('USAGE', `unexpected field '${name.slice(0, MAX_TOKEN_LENGTH)}'`);
      fields[name] = yield* this.#value(depth + 1);
    }
    return fields;
  }

  /** Reads a string whose opening quote has been consumed. */
  *#string(): Steps<string> {
    let text = this.#stringPiece();
    while (this.#bytes[this.#at] !== QUOTE) {
      yield;
      text += this.#stringPiece();
    }
    this.#at++;
    return text;
  }

  /** Stops at the closing quote or after one step, but never within an escape or a character. */
  #stringPiece(): string {
    const bytes = this.#bytes;
    const start = this.#at;
    let end = start;
    while (end < bytes.length && end < start + STEP_BYTES && bytes[end] !== QUOTE)
      end += bytes[end] !== BACKSLASH ? 1 : bytes[end + 1] === LETTER_U ? 6 : 2;
    if (end >= bytes.length) throw invalid('a string has no closing quote');
    while ((bytes[end]! & 0xc0) === 0x80) end++;
    this.#at = end;
    try {
      return JSON.parse(`"${bytes.toString('utf8', start, end)}"`);
    } catch {
      throw invalid(`the string at byte ${start} has a bad escape or a control character`);
    }
  }

  #literal(): string {
    const ahead = this.#bytes.toString('latin1', this.#at, this.#at + MAX_TOKEN_LENGTH);
    const token = LITERAL.exec(ahead)?.[0];
    if (token === undefined) throw this.#unexpected();
    this.#at += token.length;
    return token;
  }

  /** Skips whitespace, and returns the next byte. */
  #peek(): number | undefined {
    for (; ; this.#at++) {
      const byte = this.#bytes[this.#at];
      if (byte !== 0x20 && byte !== 0x0a && byte !== 0x0d && byte !== 0x09) return byte;
    }
  }

  /** Consumes the next character if it is `char`. */
  accept(char: string): boolean {
    if (this.#peek() !== char.charCodeAt(0)) return false;
    this.#at++;
    return true;
  }

  #expect(char: string): void {
    if (!this.accept(char)) throw this.#unexpected();
  }

  #unexpected(): RkvError {
    const what = this.#at < this.#bytes.length ? 'character' : 'end';
    return invalid(`unexpected ${what} at byte ${this.#at}`);
  }
}

/**
 * Returns the steps that parse a request body, for `RequestScheduler.runSteps`.
 *
 * @throws {RkvError} `USAGE` or `LIMIT`, from a step.
 */
export function* parseJson(body: Buffer): Steps<unknown> {
  return yield* new JsonParser(body).document();
}

const isShort = (value: unknown): boolean =>
  typeof value === 'string'
    ? value.length <= STEP_BYTES
    : typeof value !== 'object' || value === null;

function* fragments(value: unknown): Generator<string> {
  if (typeof value === 'string' && !isShort(value)) {
    yield '"';
    // A surrogate pair that is cut in two becomes two escapes, which mean the same.
    for (let i = 0; i < value.length; i += STEP_BYTES)
      yield JSON.stringify(value.slice(i, i + STEP_BYTES)).slice(1, -1);
    yield '"';
  } else if (isShort(value)) yield JSON.stringify(value);
  else if (Symbol.iterator in (value as object)) {
    let separator = '';
    yield '[';
    for (const item of value as Iterable<unknown>) {
      yield separator;
      yield* fragments(item);
      separator = ',';
    }
    yield ']';
  } else if (Object.values(value as object).every(isShort)) yield JSON.stringify(value);
  else {
    for (const [i, [name, field]] of Object.entries(value as object).entries()) {
      yield `${i === 0 ? '{' : ','}${JSON.stringify(name)}:`;
      yield* fragments(field);
    }
    yield '}';
  }
}

/** Yields the JSON text of a value without `undefined` in it. Any iterable is formatted as a list. */
export function* formatJson(value: unknown): Generator<string, void, undefined> {
  let text = '';
  for (const fragment of fragments(value)) {
    text += fragment;
    if (text.length < STEP_BYTES) continue;
    yield text;
    text = '';
  }
  if (text !== '') yield text;
}
