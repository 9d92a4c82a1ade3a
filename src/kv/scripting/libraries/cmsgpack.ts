/**
 * The `cmsgpack` library. MessagePack packages for JavaScript do not fit here, because they treat
 * strings as UTF-8 and Lua's are arbitrary bytes.
 *
 * @see https://github.com/msgpack/msgpack/blob/master/spec.md
 */
import type { Library, LuaStack } from '../stack.js';
import { decodeNumber, encodeNumber, type NumberFormat, VALUE_STEPS } from './binary.js';

const TAG = {
  fixMap: 0x80,
  fixArray: 0x90,
  fixString: 0xa0,
  nil: 0xc0,
  false: 0xc2,
  true: 0xc3,
  float32: 0xca,
  uint8: 0xcc,
  int8: 0xd0,
  int64: 0xd3,
  string8: 0xd9,
  array16: 0xdc,
  map16: 0xde,
  negativeFixInt: 0xe0,
} as const;
/** Deeper tables are packed as nil, which also ends cycles. */
const MAX_PACK_DEPTH = 16;
const MAX_UNPACK_DEPTH = 1000;

const byte = (value: number): string => String.fromCharCode(value & 0xff);

/** Consecutive tags, starting at `firstTag`, double the size of the integer that follows. */
function packInteger(value: number, firstTag: number, firstSize: number): string {
  const magnitude = value < 0 ? -2 * value - 1 : value;
  let step = 0;
  while (firstSize << step < 8 && magnitude >= 256 ** (firstSize << step)) step++;
  return byte(firstTag + step) + encodeNumber(value, { kind: 'signed', size: firstSize << step });
}

function packNumber(value: number): string {
  if (Number.isInteger(value) && value >= -(2 ** 63) && value < 2 ** 63) {
    return value >= -32 && value < 128
      ? byte(value)
      : packInteger(value, value < 0 ? TAG.int8 : TAG.uint8, 1);
  }
  const step = Math.fround(value) === value ? 0 : 1;
  return byte(TAG.float32 + step) + encodeNumber(value, { kind: 'float', size: 4 << step });
}

function packTable(lua: LuaStack, table: number, depth: number): string {
  const { size, maxIndex } = lua.tableShape(table);
  const isArray = size === maxIndex;
  const [fixTag, wideTag] = isArray ? [TAG.fixArray, TAG.array16] : [TAG.fixMap, TAG.map16];
  let packed = size < 16 ? byte(fixTag + size) : packInteger(size, wideTag, 2);
  if (isArray) {
    for (let i = 1; i <= size; i++) {
      lua.getItem(table, i);
      packed += pack(lua, lua.top, depth);
      lua.pop();
    }
  } else {
    lua.forEachPair(table, (key, value) => {
      packed += pack(lua, key, depth) + pack(lua, value, depth);
    });
  }
  return packed;
}

function pack(lua: LuaStack, index: number, depth: number): string {
  lua.chargeValue(VALUE_STEPS);
  const type = lua.type(index);
  if (type === 'number') return packNumber(lua.number(index));
  if (type === 'boolean') return byte(lua.boolean(index) ? TAG.true : TAG.false);
  if (type === 'table' && depth < MAX_PACK_DEPTH) return packTable(lua, index, depth + 1);
  if (type !== 'string') return byte(TAG.nil);
  const text = lua.text(index);
  return (
    (text.length < 32
      ? byte(TAG.fixString + text.length)
      : packInteger(text.length, TAG.string8, 1)) + text
  );
}

/** With a limit or an offset, the first result is the next offset, or -1 at the end. */
function unpack(lua: LuaStack, limit: number, start: number): number {
  const data = lua.view(1);
  let offset = start;

  function pushValue(depth: number): void {
    lua.charge(VALUE_STEPS);
    if (depth > MAX_UNPACK_DEPTH) lua.fail('stack overflow');
    const tag = data()[advance(1)] as number;
    if (tag >= TAG.fixMap && tag < TAG.fixString) pushTable(tag < TAG.fixArray, tag & 0x0f, depth);
    else if (tag >= TAG.array16 && tag < TAG.negativeFixInt)
      pushTable(tag >= TAG.map16, readNumber('unsigned', 2 << (tag & 1)), depth);
    else if (tag >= TAG.fixString && tag < TAG.nil) pushString(tag - TAG.fixString);
    else if (tag >= TAG.string8 && tag < TAG.array16)
      pushString(readNumber('unsigned', 1 << (tag - TAG.string8)));
    else lua.push(readScalar(tag));
  }

  function readScalar(tag: number): null | boolean | number {
    if (tag < TAG.fixMap) return tag;
    if (tag >= TAG.negativeFixInt) return tag - 256;
    if (tag === TAG.nil) return null;
    if (tag === TAG.false || tag === TAG.true) return tag === TAG.true;
    if (tag < TAG.float32 || tag > TAG.int64) return lua.fail('Bad data format in input.');
    if (tag < TAG.uint8) return readNumber('float', 4 << (tag - TAG.float32));
    return readNumber(tag < TAG.int8 ? 'unsigned' : 'signed', 1 << (tag & 3));
  }

  function pushTable(isMap: boolean, size: number, depth: number): void {
    lua.pushTable();
    for (let i = 1; i <= size; i++) {
      if (isMap) pushValue(depth + 1);
      else lua.push(i);
      pushValue(depth + 1);
      lua.setPair(-3);
    }
  }

  function readNumber(kind: NumberFormat['kind'], size: number): number {
    return decodeNumber(data(), advance(size), { kind, size });
  }

  function pushString(length: number): void {
    lua.pushSubstring(1, advance(length), length);
  }

  /** Skips `length` bytes and returns their offset. */
  function advance(length: number): number {
    offset += length;
    if (offset > data().length) lua.fail('Missing bytes in input.');
    return offset - length;
  }

  const { length } = data();
  if (limit < 0 || offset < 0)
    lua.fail(`Invalid request to unpack with offset of ${offset} and limit of ${limit}.`);
  if (offset > length) lua.fail(`Start offset ${offset} greater than input length ${length}.`);
  const unpacksAll = limit === 0 && offset === 0;
  lua.top = 1;
  while (offset < length && (unpacksAll || lua.top <= limit)) {
    lua.reserve();
    pushValue(0);
  }
  if (unpacksAll) return lua.top - 1;
  lua.push(offset === length ? -1 : offset);
  lua.replace(1);
  return lua.top;
}

export const CMSGPACK: Library = {
  pack(lua) {
    if (lua.top === 0) lua.failArgument(0, 'MessagePack pack needs input.');
    let packed = '';
    for (let i = 1; i <= lua.top; i++) packed += pack(lua, i, 0);
    return lua.push(packed);
  },
  unpack: (lua) => unpack(lua, 0, 0),
  unpack_one: (lua) => unpack(lua, 1, lua.integer(2, 0)),
  unpack_limit: (lua) => unpack(lua, lua.integer(2), lua.integer(3, 0)),
};
