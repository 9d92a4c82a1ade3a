/** The `cjson` library (Lua CJSON 2.1). Unlike `JSON`, it passes arbitrary bytes through strings. */
import { formatDouble } from '../../../common/double.js';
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

const ESCAPE_STEPS = 20;
/** Escaping can make a string six times longer, which is charged after each slice. */
const SLICE_BYTES = 64 * 1024;

function quote(lua: LuaStack, text: string): string {
  let quoted = '"';
  for (let start = 0; start < text.length; start += SLICE_BYTES) {
    const json = JSON.stringify(text.slice(start, start + SLICE_BYTES));
    lua.charge(json.length);
    quoted += json.slice(1, -1).replace(/[/\x7f]/g, (character) => {
      lua.charge(ESCAPE_STEPS);
      return character === '/' ? '\\/' : '\\u007f';
    });
  }
  return `${quoted}"`;
}

/** Formats a finite number like C's `%.{precision}g`. */
function formatGeneral(value: number, precision: number): string {
  if (Object.is(value, -0)) return '-0';
  if (Number.isInteger(value) && Math.abs(value) < 10 ** precision) return String(value);
  const rounded = value.toExponential(precision - 1);
  const [mantissa = 0, exponent = 0] = rounded.split('e').map(Number);
  if (exponent >= -4 && exponent < precision) return String(Number(rounded));
  return `${mantissa}e${exponent < 0 ? '-' : '+'}${String(Math.abs(exponent)).padStart(2, '0')}`;
}

/** Encodes the first argument. */
function encodeDocument(lua: LuaStack, settings: JsonSettings): string {
  function encodeValue(index: number, depth: number): string {
    lua.chargeValue(VALUE_STEPS);
    const type = lua.type(index);
    if (type === 'string') return quote(lua, lua.text(index));
    if (type === 'number') return encodeNumber(lua.number(index));
    if (type === 'boolean') return String(lua.boolean(index));
    if (type === 'nil' || type === 'userdata') return 'null';
    if (type !== 'table') lua.fail(`Cannot serialise ${type}: type not supported`);
    if (depth > settings.maxEncodeDepth) lua.fail(`Cannot serialise, excessive nesting (${depth})`);
    const length = arrayLength(index);
    return length > 0 ? encodeArray(index, length, depth + 1) : encodeObject(index, depth + 1);
  }

  function encodeNumber(value: number): string {
    const { precision, encodesInvalidNumbers } = settings;
    lua.charge(VALUE_STEPS);
    if (Number.isFinite(value)) return formatGeneral(value, precision);
    if (!encodesInvalidNumbers) lua.fail('Cannot serialise number: must not be NaN or Inf');
    return encodesInvalidNumbers === 'null' ? 'null' : formatDouble(value);
  }

  /** Returns 0 for a table that is encoded as an object. */
  function arrayLength(table: number): number {
    const { sparseRatio, sparseSafeLength, encodesSparseAsObject } = settings;
    const { size, maxIndex } = lua.tableShape(table);
    if (maxIndex === null) return 0;
    if (sparseRatio === 0 || maxIndex <= Math.max(size * sparseRatio, sparseSafeLength))
      return maxIndex;
    return encodesSparseAsObject ? 0 : lua.fail('Cannot serialise table: excessively sparse array');
  }

  function encodeArray(table: number, length: number, depth: number): string {
    let json = '';
    for (let i = 1; i <= length; i++) {
      lua.getItem(table, i);
      json += (json && ',') + encodeValue(lua.top, depth);
      lua.pop();
    }
    return `[${json}]`;
  }

  function encodeObject(table: number, depth: number): string {
    let json = '';
    lua.forEachPair(table, (key, value) => {
      if (!lua.isStringOrNumber(key))
        lua.fail(`Cannot serialise ${lua.type(key)}: table key must be a number or string`);
      const name = encodeValue(key, depth);
      json += `${json && ','}${lua.type(key) === 'number' ? `"${name}"` : name}:${encodeValue(value, depth)}`;
    });
    return `{${json}}`;
  }

  return encodeValue(1, 1);
}

/** The token names appear in error messages. */
const SYMBOLS: Record<string, string> = {
  '{': 'T_OBJ_BEGIN',
  '}': 'T_OBJ_END',
  '[': 'T_ARR_BEGIN',
  ']': 'T_ARR_END',
  ':': 'T_COLON',
  ',': 'T_COMMA',
  '': 'T_END',
  '\0': 'T_END',
};
const WHITESPACE = /[ \t\r\n]*/y;
const LITERAL = /true|false|null/y;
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
    if (this.#scalar !== null) this.#lua.push(this.#scalar);
    else if (this.#token === 'T_NULL') this.#lua.pushNullPointer();
    else if (this.#token === 'T_OBJ_BEGIN') this.#pushTable('object', 'T_OBJ_END', depth);
    else if (this.#token === 'T_ARR_BEGIN') this.#pushTable('array', 'T_ARR_END', depth);
    else this.#fail('value');
    this.#advance();
  }

  #pushTable(kind: 'object' | 'array', endToken: string, depth: number): void {
    const lua = this.#lua;
    if (depth > this.#settings.maxDecodeDepth)
      lua.fail(`Found too many nested data structures (${depth}) at character ${this.#offset}`);
    lua.pushTable();
    this.#advance();
    for (let i = 1; this.#token !== endToken; i++) {
      if (i > 1) this.#expect('T_COMMA', `comma or ${kind} end`);
      lua.push(kind === 'array' ? i : this.#scalar);
      if (kind === 'object') {
        this.#expect('T_STRING', 'object key string');
        this.#expect('T_COLON', 'colon');
      }
      this.#pushValue(depth + 1);
      lua.setPair(-3);
    }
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
    this.#lua.charge(VALUE_STEPS);
    this.#match(WHITESPACE);
    this.#tokenOffset = this.#offset;
    this.#scalar = null;
    const character = this.#json.charAt(this.#offset);
    const symbol = SYMBOLS[character];
    if (symbol !== undefined || character === '"') {
      this.#offset++;
      this.#token = symbol ?? this.#scanString();
    } else this.#token = this.#scanLiteral(character);
  }

  #scanLiteral(first: string): string {
    const literal = this.#match(LITERAL);
    if (literal === 'null') return 'T_NULL';
    if (literal !== '') {
      this.#scalar = literal === 'true';
      return 'T_BOOLEAN';
    }
    const number = this.#match(
      this.#settings.decodesInvalidNumbers ? LENIENT_NUMBER : STRICT_NUMBER,
    );
    if (number === '') return /[-\d]/.test(first) ? 'invalid number' : 'invalid token';
    const magnitude = /inf/i.test(number) ? Infinity : Number(number.replace(/^[+-]/, ''));
    this.#scalar = first === '-' ? -magnitude : magnitude;
    return 'T_NUMBER';
  }

  #scanString(): string {
    let text = this.#match(UNESCAPED);
    while (this.#json[this.#offset] !== '"') {
      const isUnicode = this.#json[this.#offset + 1] === 'u';
      const escaped = this.#match(isUnicode ? UNICODE_ESCAPES : SIMPLE_ESCAPES);
      this.#lua.charge(VALUE_STEPS + escaped.length);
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
    pattern.lastIndex = start;
    if (pattern.test(this.#json)) this.#offset = pattern.lastIndex;
    return this.#json.slice(start, this.#offset);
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
      return lua.push(encodeDocument(lua, settings()));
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
