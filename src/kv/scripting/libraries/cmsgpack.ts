/**
 * The `cmsgpack` library. MessagePack packages for JavaScript do not fit here, because they treat
 * strings as UTF-8 and Lua's are arbitrary bytes.
 *
 * @see https://github.com/msgpack/msgpack/blob/master/spec.md
 */
import type { ByteWriter } from '../../../common/byte-codec.js';
import type { ByteSpan } from '../../../storage/tree/element-view.js';
import type { Library, LuaStack } from '../stack.js';
import { decodeNumber, type NumberFormat, VALUE_STEPS, writeNumber } from './binary.js';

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

/** Consecutive tags, starting at `firstTag`, double the size of the integer that follows. */
function packInteger(out: ByteWriter, value: number, firstTag: number, firstSize: number): void {
  const magnitude = value < 0 ? -2 * value - 1 : value;
  let step = 0;
  while (firstSize << step < 8 && magnitude >= 256 ** (firstSize << step)) step++;
  out.byte(firstTag + step);
  writeNumber(out, value, { kind: 'signed', size: firstSize << step });
}

function packNumber(out: ByteWriter, value: number): void {
  if (!Number.isInteger(value) || value < -(2 ** 63) || value >= 2 ** 63) {
    const step = Math.fround(value) === value ? 0 : 1;
    out.byte(TAG.float32 + step);
    writeNumber(out, value, { kind: 'float', size: 4 << step });
  } else if (value >= -32 && value < 128) out.byte(value & 0xff);
  else packInteger(out, value, value < 0 ? TAG.int8 : TAG.uint8, 1);
}

function packString(out: ByteWriter, { bytes, start, end, length }: ByteSpan): void {
  if (length < 32) out.byte(TAG.fixString + length);
  else packInteger(out, length, TAG.string8, 1);
  out.raw(bytes, start, end);
}

function packSize(out: ByteWriter, size: number, fixTag: number, wideTag: number): void {
  if (size < 16) out.byte(fixTag + size);
  else packInteger(out, size, wideTag, 2);
}

function packTable(lua: LuaStack, out: ByteWriter, table: number, depth: number): void {
  const shape = lua.arrayShape(table);
  if (shape !== null && shape.size === shape.maxIndex) {
    packSize(out, shape.size, TAG.fixArray, TAG.array16);
    const item = lua.top + 1;
    for (let i = 1; i <= shape.size; i++) {
      lua.getItem(table, i);
      pack(lua, out, item, depth);
      lua.pop();
    }
    return;
  }
  let size = 0;
  lua.forEachPair(table, () => size++);
  packSize(out, size, TAG.fixMap, TAG.map16);
  lua.forEachPair(table, (key, value) => {
    pack(lua, out, key, depth);
    pack(lua, out, value, depth);
  });
}

function pack(lua: LuaStack, out: ByteWriter, index: number, depth: number): void {
  lua.chargeValue(VALUE_STEPS);
  const type = lua.type(index);
  if (type === 'string') packString(out, lua.span(index));
  else if (type === 'number') packNumber(out, lua.number(index));
  else if (type === 'boolean') out.byte(lua.boolean(index) ? TAG.true : TAG.false);
  else if (type === 'table' && depth < MAX_PACK_DEPTH) packTable(lua, out, index, depth + 1);
  else out.byte(TAG.nil);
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
    return lua.pushWritten((out) => {
      for (let i = 1; i <= lua.top; i++) pack(lua, out, i, 0);
    });
  },
  unpack: (lua) => unpack(lua, 0, 0),
  unpack_one: (lua) => unpack(lua, 1, lua.integer(2, 0)),
  unpack_limit: (lua) => unpack(lua, lua.integer(2), lua.integer(3, 0)),
};
