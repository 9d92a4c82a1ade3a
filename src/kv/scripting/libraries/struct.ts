/** The `struct` library (R. Ierusalimschy), with the type sizes of a 64-bit little-endian machine. */
import type { ByteWriter } from '../../../common/byte-codec.js';
import { BYTES_PER_STEP } from '../../handler/budget.js';
import type { Library, LuaStack } from '../stack.js';
import { decodeNumber, type NumberFormat, writeNumber } from './binary.js';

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
const FIELD_STEPS = 100;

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
    lua.charge(FIELD_STEPS);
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

function packField(lua: LuaStack, out: ByteWriter, field: Field, index: number): void {
  if (field.code !== 's' && field.code !== 'c') {
    writeNumber(out, lua.number(index), numberFormat(field), field.littleEndian);
    return;
  }
  const { bytes, start, length } = lua.span(index);
  if (length < field.size) lua.failArgument(index + 1, 'string too short');
  out.raw(bytes, start, start + (field.size || length));
  if (field.code === 's') out.byte(0);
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
  pack: (lua) =>
    lua.pushWritten((out) => {
      let index = 2;
      for (const field of parseFormat(lua)) {
        for (let left = padding(out.offset, field); left > 0; left--) out.byte(0);
        if (field.code === 'x') out.byte(0);
        else packField(lua, out, field, index++);
      }
    }),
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
