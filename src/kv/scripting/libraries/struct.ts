/** The `struct` library (R. Ierusalimschy), with the type sizes of a 64-bit little-endian machine. */
import { BYTES_PER_STEP } from '../../handler/budget.js';
import type { Library, LuaStack } from '../stack.js';
import { decodeNumber, encodeNumber, type NumberFormat, VALUE_STEPS } from './binary.js';

interface Field {
  readonly code: string;
  /** 0 if it depends on the data. */
  readonly size: number;
  readonly alignment: number;
  readonly littleEndian: boolean;
}

const SIZES: Record<string, number> = {
  b: 1,
  B: 1,
  h: 2,
  H: 2,
  i: 4,
  I: 4,
  l: 8,
  L: 8,
  T: 8,
  f: 4,
  d: 8,
  x: 1,
  c: 1,
  s: 0,
  '!': 8,
};
const MAX_INTEGER_BYTES = 32;

function optionSize(lua: LuaStack, code: string, digits: string): number {
  const size = digits === '' ? SIZES[code] : Number(digits);
  if (size === undefined) lua.failArgument(1, `invalid format option '${code}'`);
  if (size >= 2 ** 31) lua.fail('integral size overflow');
  if (code === '!' && !Number.isInteger(Math.log2(size)))
    lua.fail(`alignment ${size} is not a power of 2`);
  if ('iI'.includes(code) && size > MAX_INTEGER_BYTES)
    lua.fail(`integral size ${size} is larger than limit of ${MAX_INTEGER_BYTES}`);
  return size;
}

function* parseFormat(lua: LuaStack): Iterable<Field> {
  let littleEndian = true;
  let maxAlignment = 1;
  for (const [option] of lua.text(1).matchAll(/[iIc!]\d*|[^ ]/g)) {
    lua.charge(2 * VALUE_STEPS);
    const code = option.charAt(0);
    if (code === '<' || code === '>') {
      littleEndian = code === '<';
      continue;
    }
    const size = optionSize(lua, code, option.slice(1));
    const alignment = code === 'c' ? 1 : Math.min(size || 1, maxAlignment);
    if (code === '!') maxAlignment = size;
    else yield { code, size, littleEndian, alignment };
  }
}

const padding = (offset: number, { alignment }: Field): number =>
  (alignment - (offset & (alignment - 1))) & (alignment - 1);

function numberFormat({ code, size }: Field): NumberFormat {
  if (code === 'f' || code === 'd') return { kind: 'float', size };
  return { kind: code === code.toLowerCase() ? 'signed' : 'unsigned', size };
}

function packField(lua: LuaStack, field: Field, index: number): string {
  if (field.code === 's') return `${lua.text(index)}\0`;
  if (field.code !== 'c')
    return encodeNumber(lua.number(index), numberFormat(field), field.littleEndian);
  const text = lua.text(index);
  if (text.length < field.size) lua.failArgument(index + 1, 'string too short');
  return field.size === 0 ? text : text.slice(0, field.size);
}

/** Pushes the field's value, if it has one, and returns its size. */
function unpackField(lua: LuaStack, field: Field, data: Buffer): number {
  let { size } = field;
  if (field.code === 's') {
    size = data.indexOf(0);
    lua.charge((size < 0 ? data.length : size) / BYTES_PER_STEP);
    if (size < 0) lua.fail('unfinished string in data');
    lua.push(data.toString('latin1', 0, size));
    return size + 1;
  }
  if (field.code === 'c' && size === 0) {
    if (lua.type(-1) !== 'number') lua.fail("format 'c0' needs a previous size");
    size = lua.integer(-1);
    lua.pop();
  }
  if (size < 0 || size > data.length) lua.failArgument(2, 'data string too short');
  if (field.code === 'c') lua.push(data.toString('latin1', 0, size));
  else if (field.code !== 'x')
    lua.push(decodeNumber(data, 0, numberFormat(field), field.littleEndian));
  return size;
}

export const STRUCT: Library = {
  pack(lua) {
    let packed = '';
    let index = 2;
    for (const field of parseFormat(lua)) {
      packed += '\0'.repeat(padding(packed.length, field));
      packed += field.code === 'x' ? '\0' : packField(lua, field, index++);
    }
    return lua.push(packed);
  },
  unpack(lua) {
    const data = lua.view(2);
    let offset = lua.integer(3, 1) - 1;
    if (offset < 0) lua.failArgument(3, 'offset must be 1 or greater');
    lua.top = 2;
    for (const field of parseFormat(lua)) {
      lua.reserve();
      offset += padding(offset, field);
      offset += unpackField(lua, field, data().subarray(offset));
    }
    lua.push(offset + 1);
    return lua.top - 2;
  },
  size(lua) {
    let size = 0;
    for (const field of parseFormat(lua)) {
      if (field.size === 0)
        lua.failArgument(1, `option '${field.code === 's' ? 's' : 'c0'}' has no fixed size`);
      size += padding(size, field) + field.size;
    }
    return lua.push(size);
  },
};
