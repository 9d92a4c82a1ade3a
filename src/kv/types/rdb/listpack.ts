/**
 * Redis's compact encodings: listpacks (listpack specification, S. Sanfilippo), the ziplists that they
 * replaced in Redis 7.0, the zipmaps of Redis 2.4, and intsets. The decoders yield integers as decimal
 * text, and throw `BAD_FORMAT`.
 */

import { ByteWriter } from '../../../common/byte-codec.js';
import { formatInteger } from '../../../common/decimal.js';
import { BAD_FORMAT } from '../../handler/errors.js';
import { RdbReader, wellFormed } from './rdb-strings.js';

const HEADER_BYTES = 6;
const END = 0xff;
/** Header value used when the element count is too large or unknown. */
const UNKNOWN_COUNT = 0xffff;

const STRING_32 = 0xf0;
const INT_16 = 0xf1;
const INT_64 = 0xf4;
/** Widths of the encodings from `INT_16` to `INT_64`. */
const INTEGER_BYTES = [2, 3, 4, 8];

const ZIPLIST_LONG_PREVIOUS = 0xfe;
/** Widths by encoding. The encodings between the last two hold the numbers 0 to 12. */
const ZIPLIST_INTEGER_BYTES: Readonly<Record<number, number>> = {
  192: 2,
  208: 4,
  224: 8,
  240: 3,
  254: 1,
};

/** As a length, announces four more bytes. As a count, means that it is unknown. */
const ZIPMAP_LARGE = 0xfe;

/** An element becomes a buffer, although two bytes can hold it. */
const ELEMENT_STEPS = 25;

/** Encodes the length that trails each element to allow backward traversal. */
function encodeBacklen(bytes: number): number[] {
  if (bytes <= 127) return [bytes];
  const groups: number[] = [];
  // As in Redis, the thresholds are one lower than the bit widths allow.
  const width = bytes < 16_383 ? 2 : bytes < 2_097_151 ? 3 : bytes < 268_435_455 ? 4 : 5;
  for (let i = width - 1; i >= 0; i--) {
    groups.push((Math.floor(bytes / 128 ** i) & 127) | (i === width - 1 ? 0 : 128));
  }
  return groups;
}

function listpackValue(pack: RdbReader): Buffer {
  const first = pack.byte();
  if (first < 0x80) return formatInteger(first);
  if (first < 0xc0) return pack.take(first & 0x3f);
  if (first < 0xe0) {
    const number = ((first & 0x1f) << 8) | pack.byte();
    return formatInteger(number < 4096 ? number : number - 8192);
  }
  if (first < STRING_32) return pack.take(((first & 0x0f) << 8) | pack.byte());
  if (first === STRING_32) return pack.take(pack.take(4).readUInt32LE());
  return pack.integerText(wellFormed(INTEGER_BYTES[first - INT_16]));
}

function listpackElement(pack: RdbReader): Buffer {
  const start = pack.position;
  const value = listpackValue(pack);
  for (const byte of encodeBacklen(pack.position - start))
    if (pack.byte() !== byte) throw BAD_FORMAT;
  return value;
}

function ziplistElement(pack: RdbReader): Buffer {
  // The length of the previous element is needed only for backward traversal.
  if (pack.byte() === ZIPLIST_LONG_PREVIOUS) pack.take(4);
  if (pack.peek() < 0xc0) return pack.take(pack.number());
  const encoding = pack.byte();
  if (encoding > 0xf0 && encoding < 0xfe) return formatInteger(encoding - 0xf1);
  return pack.integerText(wellFormed(ZIPLIST_INTEGER_BYTES[encoding]));
}

function* readPack(
  reader: RdbReader,
  headerBytes: number,
  readElement: (pack: RdbReader) => Buffer,
): Generator<Buffer, undefined> {
  const bytes = reader.string();
  const pack = new RdbReader(bytes);
  const header = pack.take(headerBytes);
  if (header.readUInt32LE() !== bytes.length) throw BAD_FORMAT;
  let count = 0;
  for (; pack.peek() !== END; count++) {
    reader.txn?.charge(ELEMENT_STEPS);
    yield readElement(pack);
  }
  pack.byte();
  if (!pack.ended || ![count, UNKNOWN_COUNT].includes(header.readUInt16LE(headerBytes - 2)))
    throw BAD_FORMAT;
}

export const readListpack = (reader: RdbReader): Generator<Buffer, undefined> =>
  readPack(reader, HEADER_BYTES, listpackElement);

/** The header also has the 4-byte offset of the last element. */
export const readZiplist = (reader: RdbReader): Generator<Buffer, undefined> =>
  readPack(reader, HEADER_BYTES + 4, ziplistElement);

function zipmapLength(map: RdbReader): number {
  const first = map.byte();
  if (first === END) throw BAD_FORMAT;
  return first === ZIPMAP_LARGE ? map.take(4).readUInt32LE() : first;
}

/** Yields alternating fields and values. A value that has shrunk is followed by unused bytes. */
export function* readZipmap(reader: RdbReader): Generator<Buffer, undefined> {
  const bytes = reader.string();
  const map = new RdbReader(bytes);
  const declaredCount = map.byte();
  let count = 0;
  for (; map.peek() !== END; count++) {
    reader.txn?.charge(2 * ELEMENT_STEPS);
    yield map.take(zipmapLength(map));
    const length = zipmapLength(map);
    const unusedBytes = map.byte();
    yield map.take(length);
    map.take(unusedBytes);
  }
  map.byte();
  if (!map.ended || ![count, ZIPMAP_LARGE].includes(declaredCount)) throw BAD_FORMAT;
}

/** An intset is a width, a count and the integers, all little-endian. */
export function* readIntset(reader: RdbReader): Iterable<Buffer> {
  const set = new RdbReader(reader.string());
  const width = set.take(4).readUInt32LE();
  if (![2, 4, 8].includes(width)) throw BAD_FORMAT;
  for (let left = set.take(4).readUInt32LE(); left > 0; left--) yield set.integerText(width);
  if (!set.ended) throw BAD_FORMAT;
}

export type ListpackItem = Uint8Array | number | bigint;

const out = new ByteWriter();

function writeElement(item: ListpackItem): void {
  if (typeof item === 'object') {
    if (item.length < 64) out.byte(0x80 | item.length);
    else {
      out.byte(STRING_32);
      const at = out.advance(4);
      out.buffer.writeUInt32LE(item.length, at);
    }
    out.raw(item);
  } else if (item >= 0 && item < 0x80) out.byte(Number(item));
  else {
    out.byte(INT_64);
    const at = out.advance(8);
    out.buffer.writeBigInt64LE(BigInt(item), at);
  }
}

/** Encodes strings and signed 64-bit integers, not always in their shortest form. */
export function encodeListpack(items: readonly ListpackItem[]): Buffer {
  out.reset();
  out.advance(HEADER_BYTES);
  for (const item of items) {
    const start = out.offset;
    writeElement(item);
    for (const byte of encodeBacklen(out.offset - start)) out.byte(byte);
  }
  out.byte(END);
  const pack = out.finish();
  pack.writeUInt32LE(pack.length, 0);
  pack.writeUInt16LE(Math.min(items.length, UNKNOWN_COUNT), 4);
  return pack;
}
