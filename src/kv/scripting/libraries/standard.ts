/**
 * Replacements for standard functions that are unsafe, that Redis changes, or that depend on the size
 * of C's `long`, which has only 32 bits in WebAssembly.
 */
import type { HostFunction, Library, LuaStack } from '../stack.js';
import { toInt64, toUint64, VALUE_STEPS } from './binary.js';

/** Returns the original implementation of a function of the library. */
type Originals = (name: string) => HostFunction;

/** LUAI_MAXCSTACK. */
const MAX_RESULTS = 8000;
const INT32_MAX = 2 ** 31 - 1;
const RADIX: Record<string, number> = { d: 10, i: 10, u: 10, o: 8, x: 16, X: 16 };
const RADIX_PREFIX: Record<string, string> = { o: '0', x: '0x', X: '0x' };
const DECIMAL = /^-?\d+(?:\.\d+)?$/;
const MAX_DECIMAL_LENGTH = 20;
const DIRECTIVE = /%([-+ #0]{0,5})(\d{0,2})(?:\.(\d{0,2}))?(.)/gs;

const isNan = (lua: LuaStack, index: number): boolean =>
  lua.type(index) !== 'nil' && Number.isNaN(lua.number(index));

export function baseOverrides(original: Originals): Library {
  const [unpack, pcall, tonumber] = [original('unpack'), original('pcall'), original('tonumber')];
  return {
    // The original overflows when it computes the number of results, and then writes beyond the stack.
    // Its own check relies on signed overflow, so the C compiler has removed it.
    unpack(lua) {
      if (lua.type(1) !== 'table') return unpack(lua);
      const [first, last] = [lua.integer(2, 1), lua.integer(3, lua.length(1))];
      if (first > last) return 0;
      // `lua.integer` converts NaN to 0, but the original converts it to the lowest integer.
      const startsTooLow = first < -INT32_MAX || (isNan(lua, 2) && !isNan(lua, 3));
      if (last - first >= MAX_RESULTS || startsTooLow || last > INT32_MAX)
        lua.fail('too many results to unpack');
      return unpack(lua);
    },
    // Redis raises errors as tables, but its pcall returns their text.
    pcall(lua) {
      const results = pcall(lua);
      if (!lua.boolean(1) && lua.type(2) === 'table' && lua.getField(2, 'err') === 'string')
        lua.replace(2);
      lua.top = results;
      return results;
    },
    tonumber(lua) {
      const base = lua.integer(2, 10);
      // The C library parses in emulated 128-bit floating point, which takes ten times as long.
      if (base === 10 && lua.type(1) === 'string' && lua.length(1) <= MAX_DECIMAL_LENGTH) {
        const text = lua.text(1);
        if (DECIMAL.test(text)) return lua.push(Number(text));
      }
      tonumber(lua);
      if (base === 10 || lua.type(-1) === 'nil') return 1;
      const value = Number.parseInt(lua.text(1), base);
      return lua.push(Math.min(value < 0 ? 2 ** 64 + value : value, 2 ** 64));
    },
    loadstring(lua) {
      const source = lua.text(1);
      if (lua.compile(source, lua.type(2) === 'nil' ? source : lua.text(2))) return 1;
      lua.push(null);
      lua.pushCopy(-2);
      return 2;
    },
  };
}

/** Formats a 64-bit integer like C's printf. */
function formatLong(
  value: number,
  [, flags = '', width, precision, conversion = '']: RegExpMatchArray,
): string {
  const isSigned = conversion === 'd' || conversion === 'i';
  const integer = isSigned ? toInt64(value) : toUint64(value);
  const digits = (integer < 0n ? -integer : integer).toString(RADIX[conversion]);
  let prefix = flags.includes('#') ? (RADIX_PREFIX[conversion] ?? '') : '';
  if (isSigned)
    prefix = integer < 0n ? '-' : (['+', ' '].find((sign) => flags.includes(sign)) ?? '');
  const isLeftAligned = flags.includes('-');
  const zeroPadded = flags.includes('0') && !isLeftAligned ? Number(width) - prefix.length : 0;
  const text = prefix + digits.padStart(Number(precision ?? zeroPadded), '0');
  const padded = isLeftAligned ? text.padEnd(Number(width)) : text.padStart(Number(width));
  return conversion === 'X' ? padded.toUpperCase() : padded;
}

/** Replaces each integer directive whose argument needs 64 bits by `%s` and the formatted text. */
function preformatLongs(lua: LuaStack): void {
  const template = lua.text(1);
  let rewritten = '';
  let copied = 0;
  let index = 1;
  for (const directive of template.matchAll(DIRECTIVE)) {
    lua.charge(VALUE_STEPS);
    if (directive[0] !== '%%') index++;
    // On x86-64, a number beyond the range of an `int` becomes the character 0. WebAssembly makes it 255.
    if (directive[4] === 'c' && lua.number(index) >= 2 ** 31) {
      lua.push(0);
      lua.replace(index);
    }
    if (RADIX[directive[4] as string] === undefined) continue;
    const value = lua.number(index);
    if (value >= 0 && value <= INT32_MAX) continue;
    lua.push(formatLong(value, directive));
    lua.replace(index);
    rewritten += `${template.slice(copied, directive.index)}%s`;
    copied = directive.index + directive[0].length;
  }
  lua.push(rewritten + template.slice(copied));
  lua.replace(1);
}

export function stringOverrides(original: Originals): Library {
  const format = original('format');
  return {
    format(lua) {
      preformatLongs(lua);
      return format(lua);
    },
  };
}

/**
 * Returns the fractions that Redis draws after `math.randomseed(seed)`.
 *
 * @see POSIX.1-2017, `srand48` and `lrand48`
 */
function seededFractions(seed: number): () => number {
  let state = (toInt64(seed) << 16n) | 0x330en;
  return () => {
    state = BigInt.asUintN(48, state * 0x5deece66dn + 0xbn);
    return (Number(state >> 17n) % INT32_MAX) / INT32_MAX;
  };
}

/** @param script - Returns the running script, whose generator repeats when the request is rerun. */
export const mathOverrides = (script: () => { random: () => number }): Library => ({
  random(lua) {
    const count = lua.top;
    const fraction = script().random();
    if (count === 0) return lua.push(fraction);
    if (count > 2) lua.fail('wrong number of arguments');
    const [low, high] = [count === 1 ? 1 : lua.integer(1), lua.integer(count)];
    if (low > high) lua.failArgument(count, 'interval is empty');
    return lua.push(low + Math.floor(fraction * (high - low + 1)));
  },
  randomseed(lua) {
    script().random = seededFractions(lua.integer(1));
    return 0;
  },
});
