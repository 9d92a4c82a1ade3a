/** The `cjson` library (Lua CJSON 2.1). Unlike `JSON`, it passes arbitrary bytes through strings. */
import type { ByteWriter } from '../../../common/byte-codec.js';
import { formatDouble } from '../../../common/double.js';
import {
  BACKSLASH,
  CLOSE_ARRAY,
  CLOSE_OBJECT,
  COLON,
  COMMA,
  OPEN_ARRAY,
  OPEN_OBJECT,
  QUOTE,
} from '../../json/scan.js';
import type { HostFunction, Library, LuaStack } from '../stack.js';
import { VALUE_STEPS } from './binary.js';

export const defaultJsonSettings = () => ({
  encodesSparseAsObject: false,
  sparseRatio: 2,
  sparseSafeLength: 10,
  maxEncodeDepth: 1000,
  maxDecodeDepth: 1000,
  precision: 14,
  keepsBuffer: true,
  encodesInvalidNumbers: false as boolean | 'null',
  decodesInvalidNumbers: true,
});

export type JsonSettings = ReturnType<typeof defaultJsonSettings>;

const ESCAPE_STEPS = 4;
const ESCAPED_RUN_STEPS = 50;
const TOKEN_STEPS = 8;
/** The cost of converting a number with a fraction or an exponent, or of trying to. */
const FLOAT_STEPS = 100;

/** The escape sequence of each byte, or an empty string if it needs none. */
const ESCAPES = Array.from({ length: 256 }, (_, byte) => {
  const character = String.fromCharCode(byte);
  if (character === '/') return '\\/';
  if (character === '\x7f') return '\\u007f';
  const escaped = JSON.stringify(character).slice(1, -1);
  return escaped === character ? '' : escaped;
});
const NEEDS_ESCAPE = Uint8Array.from(ESCAPES, ({ length }) => length);

function writeString(lua: LuaStack, index: number, out: ByteWriter): void {
  const { bytes, start, end } = lua.span(index);
  out.byte(QUOTE);
  for (let from = start; from < end;) {
    // Makes room for the rest of the string, and then gives back what follows the next escape.
    let to = out.advance(end - from);
    const { buffer } = out;
    while (from < end && NEEDS_ESCAPE[bytes[from] as number] === 0)
      buffer[to++] = bytes[from++] as number;
    out.offset = to;
    if (from === end) break;
    const escaped = ESCAPES[bytes[from++] as number] as string;
    lua.chargeValue(ESCAPE_STEPS, escaped.length - 1);
    out.latin1(escaped);
  }
  out.byte(QUOTE);
}

/** Formats a finite number other than zero like C's `%.{precision}g`. */
function formatGeneral(value: number, precision: number): string {
  const rounded = value.toExponential(precision - 1);
  const [mantissa = 0, exponent = 0] = rounded.split('e').map(Number);
  if (exponent >= -4 && exponent < precision) return String(Number(rounded));
  return `${mantissa}e${exponent < 0 ? '-' : '+'}${String(Math.abs(exponent)).padStart(2, '0')}`;
}

class Encoder {
  readonly #lua: LuaStack;
  readonly #settings: JsonSettings;
  readonly #out: ByteWriter;

  constructor(lua: LuaStack, settings: JsonSettings, out: ByteWriter) {
    this.#lua = lua;
    this.#settings = settings;
    this.#out = out;
  }

  /** Writes the value at a positive stack index. */
  writeValue(index: number, depth: number): void {
    const lua: LuaStack = this.#lua;
    lua.chargeValue(VALUE_STEPS);
    const type = lua.type(index);
    if (type === 'string') writeString(lua, index, this.#out);
    else if (type === 'number') this.#out.latin1(this.#format(lua.number(index)));
    else if (type === 'boolean') this.#out.latin1(lua.boolean(index) ? 'true' : 'false');
    else if (type === 'nil' || type === 'userdata') this.#out.latin1('null');
    else if (type !== 'table') lua.fail(`Cannot serialise ${type}: type not supported`);
    else if (depth > this.#settings.maxEncodeDepth)
      lua.fail(`Cannot serialise, excessive nesting (${depth})`);
    else {
      const length = this.#arrayLength(index);
      if (length > 0) this.#writeArray(index, length, depth + 1);
      else this.#writeObject(index, depth + 1);
    }
  }

  #format(value: number): string {
    const { precision, encodesInvalidNumbers } = this.#settings;
    if (Number.isInteger(value) && Math.abs(value) < 10 ** precision)
      return Object.is(value, -0) ? '-0' : String(value);
    this.#lua.charge(FLOAT_STEPS);
    if (Number.isFinite(value)) return formatGeneral(value, precision);
    if (!encodesInvalidNumbers) this.#lua.fail('Cannot serialise number: must not be NaN or Inf');
    return encodesInvalidNumbers === 'null' ? 'null' : formatDouble(value);
  }

  /** Returns 0 for a table that is encoded as an object. */
  #arrayLength(table: number): number {
    const { sparseRatio, sparseSafeLength, encodesSparseAsObject } = this.#settings;
    const shape = this.#lua.arrayShape(table);
    if (shape === null) return 0;
    const { size, maxIndex } = shape;
    if (sparseRatio === 0 || maxIndex <= Math.max(size * sparseRatio, sparseSafeLength))
      return maxIndex;
    if (encodesSparseAsObject) return 0;
    return this.#lua.fail('Cannot serialise table: excessively sparse array');
  }

  #writeArray(table: number, length: number, depth: number): void {
    const lua = this.#lua;
    const item = lua.top + 1;
    for (let i = 1; i <= length; i++) {
      this.#out.byte(i === 1 ? OPEN_ARRAY : COMMA);
      lua.getItem(table, i);
      this.writeValue(item, depth);
      lua.pop();
    }
    this.#out.byte(CLOSE_ARRAY);
  }

  #writeObject(table: number, depth: number): void {
    const lua = this.#lua;
    const out = this.#out;
    out.byte(OPEN_OBJECT);
    const start = out.offset;
    lua.forEachPair(table, (key, value) => {
      if (out.offset > start) out.byte(COMMA);
      const type = lua.type(key);
      if (type === 'string') writeString(lua, key, out);
      else if (type === 'number') out.latin1(`"${this.#format(lua.number(key))}"`);
      else lua.fail(`Cannot serialise ${type}: table key must be a number or string`);
      out.byte(COLON);
      this.writeValue(value, depth);
    });
    out.byte(CLOSE_OBJECT);
  }
}

/** The tokens of one byte, by that byte. Their names appear in error messages. */
const SYMBOLS = new Array<string>(256).fill('');
SYMBOLS[OPEN_OBJECT] = 'T_OBJ_BEGIN';
SYMBOLS[CLOSE_OBJECT] = 'T_OBJ_END';
SYMBOLS[OPEN_ARRAY] = 'T_ARR_BEGIN';
SYMBOLS[CLOSE_ARRAY] = 'T_ARR_END';
SYMBOLS[COLON] = 'T_COLON';
SYMBOLS[COMMA] = 'T_COMMA';
SYMBOLS[0] = 'T_END';
const SPACE = 0x20;
const WHITESPACE = /[ \t\r\n]*/y;
const LITERAL = /true|false|null/y;
/** The most common numbers, which both of the following patterns would match alike. */
const SHORT_INTEGER = /(?:0|[1-9]\d{0,14})(?![\w.])/y;
const STRICT_NUMBER = /-?(?!0[\dx])\d+\.?\d*(?:e[+-]?\d+)?/iy;
const LENIENT_NUMBER = /[+-]?(?:0x[\da-f]+|\d+\.?\d*(?:e[+-]?\d+)?|inf(?:inity)?|nan)/iy;
const UNESCAPED = /[^"\\\0]*/y;
// The repetitions are bounded, because a match cannot be interrupted.
/** Text that `JSON.parse` decodes to the same bytes as Lua CJSON. */
const SIMPLE_ESCAPES = /(?:\\["\\/bfnrt][ !#-[\]-\xff]{0,256}){1,256}/y;
/** Surrogates must come in pairs. */
const UNICODE_ESCAPES =
  /(?:\\u[dD][89abAB][\da-fA-F]{2}\\u[dD][c-fC-F][\da-fA-F]{2}|\\u(?![dD][89a-fA-F])[\da-fA-F]{4}){1,256}/y;

class Decoder {
  readonly #lua: LuaStack;
  readonly #settings: JsonSettings;
  readonly #json: string;
  #offset = 0;
  /** A token name, or the description of a lexical error. */
  #token = '';
  #tokenOffset = 0;
  /** The token's value. Null for a string without escapes, which is pushed straight from the input. */
  #scalar: string | number | boolean | null = null;

  constructor(lua: LuaStack, settings: JsonSettings, json: string) {
    this.#lua = lua;
    this.#settings = settings;
    this.#json = json;
  }

  pushDocument(): void {
    this.#advance();
    this.#pushValue(1);
    this.#expect('T_END', 'the end');
  }

  #pushValue(depth: number): void {
    if (this.#token === 'T_STRING' || this.#scalar !== null) this.#pushScalar();
    else if (this.#token === 'T_NULL') this.#lua.pushNullPointer();
    else if (this.#token === 'T_OBJ_BEGIN') this.#pushObject(depth);
    else if (this.#token === 'T_ARR_BEGIN') this.#pushArray(depth);
    else this.#fail('value');
    this.#advance();
  }

  #pushScalar(): void {
    const start = this.#tokenOffset + 1;
    if (this.#scalar !== null) this.#lua.push(this.#scalar);
    else this.#lua.pushSubstring(1, start, this.#offset - 1 - start);
  }

  #pushArray(depth: number): void {
    this.#openTable(depth);
    for (let i = 1; this.#token !== 'T_ARR_END'; i++) {
      if (i > 1) this.#expect('T_COMMA', 'comma or array end');
      this.#pushValue(depth + 1);
      this.#lua.setItem(-2, i);
    }
  }

  #pushObject(depth: number): void {
    this.#openTable(depth);
    for (let i = 1; this.#token !== 'T_OBJ_END'; i++) {
      if (i > 1) this.#expect('T_COMMA', 'comma or object end');
      if (this.#token === 'T_STRING') this.#pushScalar();
      this.#expect('T_STRING', 'object key string');
      this.#expect('T_COLON', 'colon');
      this.#pushValue(depth + 1);
      this.#lua.setPair(-3);
    }
  }

  #openTable(depth: number): void {
    if (depth > this.#settings.maxDecodeDepth)
      this.#lua.fail(
        `Found too many nested data structures (${depth}) at character ${this.#offset}`,
      );
    this.#lua.pushTable();
    this.#advance();
  }

  #expect(token: string, description: string): void {
    if (this.#token !== token) this.#fail(description);
    this.#advance();
  }

  #fail(expected: string): never {
    return this.#lua.fail(
      `Expected ${expected} but found ${this.#token} at character ${this.#tokenOffset + 1}`,
    );
  }

  #advance(): void {
    this.#lua.charge(TOKEN_STEPS);
    if (this.#byte <= SPACE) this.#skip(WHITESPACE);
    this.#tokenOffset = this.#offset;
    this.#scalar = null;
    const byte = this.#byte;
    const symbol = SYMBOLS[byte] as string;
    if (symbol !== '' || byte === QUOTE) {
      this.#offset++;
      this.#token = symbol || this.#scanString();
    } else this.#token = this.#scanLiteral(this.#json.charAt(this.#offset));
  }

  /** The next byte, or 0 at the end. */
  get #byte(): number {
    return this.#offset < this.#json.length ? this.#json.charCodeAt(this.#offset) : 0;
  }

  #scanLiteral(first: string): string {
    this.#lua.charge(TOKEN_STEPS);
    const integer = this.#match(SHORT_INTEGER);
    if (integer !== '') {
      this.#scalar = Number(integer);
      return 'T_NUMBER';
    }
    const literal = this.#match(LITERAL);
    if (literal === 'null') return 'T_NULL';
    if (literal !== '') {
      this.#scalar = literal === 'true';
      return 'T_BOOLEAN';
    }
    this.#lua.charge(FLOAT_STEPS);
    const number = this.#match(
      this.#settings.decodesInvalidNumbers ? LENIENT_NUMBER : STRICT_NUMBER,
    );
    if (number === '') return /[-\d]/.test(first) ? 'invalid number' : 'invalid token';
    const magnitude = /inf/i.test(number) ? Infinity : Number(number.replace(/^[+-]/, ''));
    this.#scalar = first === '-' ? -magnitude : magnitude;
    return 'T_NUMBER';
  }

  #scanString(): string {
    const json = this.#json;
    const start = this.#offset;
    let end = start;
    for (; end < json.length; end++) {
      const byte = json.charCodeAt(end);
      if (byte === QUOTE) {
        this.#offset = end + 1;
        return 'T_STRING';
      }
      if (byte === BACKSLASH || byte === 0) break;
    }
    this.#offset = end;
    return this.#scanEscapedString(json.slice(start, end));
  }

  /** @param prefix - The part of the string before the first escape. */
  #scanEscapedString(prefix: string): string {
    let text = prefix;
    while (this.#json[this.#offset] !== '"') {
      const isUnicode = this.#json[this.#offset + 1] === 'u';
      const escaped = this.#match(isUnicode ? UNICODE_ESCAPES : SIMPLE_ESCAPES);
      this.#lua.charge(ESCAPED_RUN_STEPS + escaped.length);
      if (escaped === '') {
        this.#tokenOffset = this.#offset;
        if (this.#json[this.#offset] !== '\\') return 'unexpected end of string';
        return `invalid ${isUnicode ? 'unicode ' : ''}escape code`;
      }
      const decoded: string = JSON.parse(`"${escaped}"`);
      text += isUnicode ? Buffer.from(decoded).toString('latin1') : decoded;
      text += this.#match(UNESCAPED);
    }
    this.#offset++;
    this.#scalar = text;
    return 'T_STRING';
  }

  /** Consumes a match of a sticky pattern. Returns an empty string if there is none. */
  #match(pattern: RegExp): string {
    const start = this.#offset;
    this.#skip(pattern);
    return this.#json.slice(start, this.#offset);
  }

  #skip(pattern: RegExp): void {
    pattern.lastIndex = this.#offset;
    if (pattern.test(this.#json)) this.#offset = pattern.lastIndex;
  }
}

function switchArgument(lua: LuaStack, index: number, name: keyof JsonSettings): boolean | 'null' {
  if (lua.type(index) === 'boolean') return lua.boolean(index);
  const option = lua.text(index);
  if (option === 'null' && name === 'encodesInvalidNumbers') return option;
  if (option !== 'on' && option !== 'off')
    lua.failArgument(index, `invalid option '${option.slice(0, 64)}'`);
  return option === 'on';
}

function integerArgument(lua: LuaStack, index: number, name: keyof JsonSettings): number {
  const min = name.startsWith('sparse') ? 0 : 1;
  const max = name === 'precision' ? 14 : 2 ** 31 - 1;
  const value = lua.integer(index);
  if (value < min || value > max)
    lua.failArgument(index, `expected integer between ${min} and ${max}`);
  return value;
}

/** @param settings - Returns the settings of the running script. */
export function cjsonLibrary(settings: () => JsonSettings): Library {
  /** Each argument changes one setting, unless it is nil. The results are the current values. */
  const configure =
    (...names: (keyof JsonSettings)[]): HostFunction =>
    (lua) => {
      lua.top = names.length;
      for (const [i, name] of names.entries()) {
        const parse = typeof settings()[name] === 'number' ? integerArgument : switchArgument;
        if (lua.type(i + 1) !== 'nil')
          Object.assign(settings(), { [name]: parse(lua, i + 1, name) });
        lua.push(settings()[name]);
      }
      return names.length;
    };
  return {
    encode(lua) {
      if (lua.top !== 1) lua.failArgument(1, 'expected 1 argument');
      return lua.pushWritten((out) => new Encoder(lua, settings(), out).writeValue(1, 1));
    },
    decode(lua) {
      if (lua.top !== 1) lua.failArgument(1, 'expected 1 argument');
      new Decoder(lua, settings(), lua.text(1)).pushDocument();
      return 1;
    },
    encode_sparse_array: configure('encodesSparseAsObject', 'sparseRatio', 'sparseSafeLength'),
    encode_max_depth: configure('maxEncodeDepth'),
    decode_max_depth: configure('maxDecodeDepth'),
    encode_number_precision: configure('precision'),
    encode_keep_buffer: configure('keepsBuffer'),
    encode_invalid_numbers: configure('encodesInvalidNumbers'),
    decode_invalid_numbers: configure('decodesInvalidNumbers'),
  };
}
