/** Validates JSON (RFC 8259) and converts it to canonical text in one pass. */

// biome-ignore lint/correctness/noNodejsModules: isUtf8 is a pure function.
import { isUtf8 } from 'node:buffer';
import { asBuffer, putLatin1 } from '../../common/bytes.js';
import { CommandError } from '../handler/errors.js';
import { allocate, formatNumber, objectText } from './format.js';
import { JsonNode, MAX_JSON_DEPTH, type Meter } from './node.js';
import {
  BACKSLASH,
  CLOSE_ARRAY,
  CLOSE_OBJECT,
  COLON,
  COMMA,
  OPEN_ARRAY,
  OPEN_OBJECT,
  QUOTE,
} from './scan.js';

const END_OF_INPUT = -1;
const TAB = 0x09;
const LINE_FEED = 0x0a;
const CARRIAGE_RETURN = 0x0d;
const SPACE = 0x20;
const PLUS = 0x2b;
const MINUS = 0x2d;
const DOT = 0x2e;
const SLASH = 0x2f;
const ZERO = 0x30;
const CAPITAL_E = 0x45;
const LETTER_E = 0x65;
const LETTER_U = 0x75;
const KEYWORDS = new Map(['true', 'false', 'null'].map((word) => [word.charCodeAt(0), word]));
const CANONICAL_ESCAPES = new Set(Buffer.from('"\\bfnrt'));

const MIN_INTEGER = -(2n ** 63n);
const MAX_INTEGER = 2n ** 64n - 1n;
/** The length of both limits in decimal. Every shorter integer is within them. */
const MAX_INTEGER_LENGTH = 20;

/** An object with more members than this is checked for duplicates with a map, in a second pass. */
const MAX_HASHED_NAMES = 64;

/** The cost of respelling a float or a `\u` escape. */
const RESPELL_STEPS = 60;
const VALUE_STEPS = 4;
const PARSED_BYTES_PER_STEP = 2;

const isDigit = (byte: number): boolean => byte >= ZERO && byte <= ZERO + 9;

/**
 * Returns the canonical text of a JSON value, which can be longer than the input (`1e15`).
 *
 * An integer that does not fit in 64 bits becomes a float. A repeated name keeps its first position
 * and its last value.
 *
 * @throws {CommandError} If the input is malformed or nested deeper than `MAX_JSON_DEPTH`. Syntax
 *   errors are worded as in RedisJSON, with a line and a column.
 */
export function parseJson(input: Uint8Array, meter: Meter): Buffer {
  meter.charge(input.length / PARSED_BYTES_PER_STEP);
  requireUtf8(input, 'JSON value');
  return new JsonParser(asBuffer(input), meter).parse();
}

/** @throws {CommandError} Naming `subject`, unless the bytes are valid UTF-8. */
export function requireUtf8(bytes: Uint8Array, subject: string): void {
  if (!isUtf8(bytes)) throw new CommandError(`ERR the ${subject} is not valid UTF-8`);
}

class JsonParser {
  readonly #input: Buffer;
  readonly #meter: Meter;
  /** Always has room for the rest of the input. Only a float can become longer. */
  #output: Buffer;
  #read = 0;
  #written = 0;

  constructor(input: Buffer, meter: Meter) {
    this.#input = input;
    this.#meter = meter;
    this.#output = allocate(input.length, meter);
  }

  parse(): Buffer {
    this.#value(0);
    if (this.#skipWhitespace() !== END_OF_INPUT) this.#fail('trailing characters');
    return this.#output.subarray(0, this.#written);
  }

  #value(depth: number): void {
    this.#meter.charge(VALUE_STEPS);
    const byte = this.#skipWhitespace();
    if (byte === QUOTE) this.#string();
    else if (byte === MINUS || isDigit(byte)) this.#number();
    else if (byte === OPEN_OBJECT) this.#object(depth + 1);
    else if (byte === OPEN_ARRAY) this.#array(depth + 1);
    else this.#keyword(KEYWORDS.get(byte) ?? this.#unexpected('expected value', 'a value'));
  }

  #keyword(word: string): void {
    for (let i = 0; i < word.length; i++)
      if (!this.#accept(word.charCodeAt(i))) this.#unexpected('expected ident', 'a value');
  }

  #array(depth: number): void {
    this.#open(depth, 'a list');
    if (this.#accept(CLOSE_ARRAY)) return;
    do this.#value(depth);
    while (this.#acceptComma(CLOSE_ARRAY));
    if (!this.#accept(CLOSE_ARRAY)) this.#unexpected('expected `,` or `]`', 'a list');
  }

  #object(depth: number): void {
    const start = this.#written;
    this.#open(depth, 'an object');
    if (this.#accept(CLOSE_OBJECT)) return;
    const hashes: number[] = [];
    let mayHaveDuplicates = false;
    do {
      const hash = this.#name();
      mayHaveDuplicates ||= hashes.length === MAX_HASHED_NAMES || hashes.includes(hash);
      if (!mayHaveDuplicates) hashes.push(hash);
      this.#skipWhitespace();
      if (!this.#accept(COLON)) this.#unexpected('expected `:`', 'an object');
      this.#value(depth);
    } while (this.#acceptComma(CLOSE_OBJECT));
    if (!this.#accept(CLOSE_OBJECT)) this.#unexpected('expected `,` or `}`', 'an object');
    if (mayHaveDuplicates) this.#removeDuplicates(start);
  }

  /** Parses a member's name, and returns a hash of its canonical text. */
  #name(): number {
    if (this.#peek() !== QUOTE) this.#unexpected('key must be a string', 'a value');
    const start = this.#written;
    this.#string();
    let hash = 0;
    for (let i = start; i < this.#written; i++)
      hash = (Math.imul(hash, 131) + this.#output[i]!) | 0;
    return hash;
  }

  /** Rewrites the object that extends from `start` to the end of the output. */
  #removeDuplicates(start: number): void {
    const object = JsonNode.root(this.#output.subarray(start, this.#written), this.#meter);
    const members = [...object.members().values()];
    const length = members.reduce((sum, { entryStart, end }) => sum + end - entryStart + 1, 1);
    if (length === object.end) return;
    const text = objectText(
      members.map((member) => [member.name(), member.bytes]),
      this.#meter,
    );
    this.#written = start + text.copy(this.#output, start);
  }

  #open(depth: number, container: string): void {
    if (depth > MAX_JSON_DEPTH) this.#fail('recursion limit exceeded');
    this.#copyByte();
    if (this.#skipWhitespace() === END_OF_INPUT) this.#fail(`EOF while parsing ${container}`);
  }

  #acceptComma(closing: number): boolean {
    if (this.#skipWhitespace() !== COMMA) return false;
    this.#copyByte();
    if (this.#skipWhitespace() === closing) this.#fail('trailing comma');
    return true;
  }

  #string(): void {
    this.#copyByte();
    for (;;) {
      this.#copyUnescaped();
      if (this.#accept(QUOTE)) return;
      if (this.#peek() !== BACKSLASH)
        this.#unexpected(
          'control character (\\u0000-\\u001F) found while parsing a string',
          'a string',
        );
      this.#escape();
    }
  }

  #copyUnescaped(): void {
    const input = this.#input;
    const output = this.#output;
    let read = this.#read;
    let written = this.#written;
    for (; read < input.length; read++) {
      const byte = input[read]!;
      if (byte === QUOTE || byte === BACKSLASH || byte < SPACE) break;
      output[written++] = byte;
    }
    this.#read = read;
    this.#written = written;
  }

  #escape(): void {
    this.#meter.charge(VALUE_STEPS);
    this.#read++;
    if (this.#accept(SLASH)) return;
    if (CANONICAL_ESCAPES.has(this.#peek())) {
      this.#output[this.#written++] = BACKSLASH;
      this.#copyByte();
      return;
    }
    this.#meter.charge(RESPELL_STEPS);
    let character = this.#codeUnit();
    if (/[\ud800-\udbff]/.test(character)) {
      if (this.#peek() !== BACKSLASH) this.#unexpected('unexpected end of hex escape', 'a string');
      this.#read++;
      character += this.#codeUnit();
    }
    if (/\p{Surrogate}/u.test(character))
      this.#fail('lone leading surrogate in hex escape', this.#read - 1);
    this.#written += this.#output.write(JSON.stringify(character).slice(1, -1), this.#written);
  }

  /** Parses `uXXXX`. */
  #codeUnit(): string {
    if (this.#peek() !== LETTER_U) this.#unexpected('invalid escape', 'a string');
    const digits = this.#input.toString('latin1', this.#read + 1, this.#read + 5);
    this.#read += 4;
    if (!/^[\da-f]{4}$/i.test(digits)) this.#unexpected('invalid escape', 'a string');
    this.#read++;
    return String.fromCharCode(Number.parseInt(digits, 16));
  }

  #number(): void {
    const start = this.#read;
    const isNegative = this.#accept(MINUS);
    const isZero = this.#accept(ZERO);
    if (!isZero) this.#digits();
    else if (isDigit(this.#peek())) this.#fail('invalid number');
    const integerEnd = this.#read;
    if (this.#accept(DOT)) this.#digits();
    if (this.#accept(LETTER_E) || this.#accept(CAPITAL_E)) {
      if (!this.#accept(PLUS)) this.#accept(MINUS);
      this.#digits();
    }
    const isInteger = this.#read === integerEnd && !(isNegative && isZero);
    if (!isInteger || !this.#fitsIn64Bits(start)) this.#respellFloat(start);
  }

  #digits(): void {
    if (!isDigit(this.#peek())) this.#unexpected('invalid number', 'a value');
    while (isDigit(this.#peek())) this.#copyByte();
  }

  #fitsIn64Bits(start: number): boolean {
    const length = this.#read - start;
    if (length !== MAX_INTEGER_LENGTH) return length < MAX_INTEGER_LENGTH;
    this.#meter.charge(RESPELL_STEPS);
    const value = BigInt(this.#input.toString('latin1', start, this.#read));
    return value >= MIN_INTEGER && value <= MAX_INTEGER;
  }

  /** Replaces the number that was just copied, from offset `start` of the input. */
  #respellFloat(start: number): void {
    this.#meter.charge(RESPELL_STEPS);
    const value = Number(this.#input.toString('latin1', start, this.#read));
    if (!Number.isFinite(value)) this.#fail('number out of range', this.#read - 1);
    const text = formatNumber(value);
    this.#written -= this.#read - start;
    const capacity = this.#written + text.length + this.#input.length - this.#read;
    if (capacity > this.#output.length) {
      const larger = allocate(Math.ceil(1.25 * capacity), this.#meter);
      this.#output.copy(larger, 0, 0, this.#written);
      this.#output = larger;
    }
    putLatin1(this.#output, this.#written, text);
    this.#written += text.length;
  }

  #peek(): number {
    return this.#read < this.#input.length ? this.#input[this.#read]! : END_OF_INPUT;
  }

  /** Returns the byte after the whitespace, without consuming it. */
  #skipWhitespace(): number {
    for (; ; this.#read++) {
      const byte = this.#peek();
      if (byte !== SPACE && byte !== LINE_FEED && byte !== TAB && byte !== CARRIAGE_RETURN)
        return byte;
    }
  }

  #copyByte(): void {
    this.#output[this.#written++] = this.#input[this.#read++]!;
  }

  /** Copies the next byte if it is the given one. */
  #accept(byte: number): boolean {
    if (this.#peek() !== byte) return false;
    this.#copyByte();
    return true;
  }

  /** Fails with `problem`, or at the end of the input, with the name of the `unfinished` construct. */
  #unexpected(problem: string, unfinished: string): never {
    this.#fail(this.#peek() === END_OF_INPUT ? `EOF while parsing ${unfinished}` : problem);
  }

  #fail(problem: string, offset = this.#read): never {
    const end = Math.min(offset + 1, this.#input.length);
    let line = 1;
    let lineStart = 0;
    for (let i = 0; i < end; i++) {
      if (this.#input[i] !== LINE_FEED) continue;
      line++;
      lineStart = i + 1;
    }
    throw new CommandError(`ERR ${problem} at line ${line} column ${end - lineStart}`);
  }
}
