/**
 * Listpacks, used for small collections and streams (listpack specification, S. Sanfilippo).
 */
import { formatInteger } from '../../common/decimal.js';

const HEADER_BYTES = 6;
const END = 0xff;
/** Header value used when the element count is too large or unknown. */
const UNKNOWN_COUNT = 0xffff;

const STRING_32 = 0xf0;
const INT_16 = 0xf1;
const INT_64 = 0xf4;
/** Widths of the encodings from `INT_16` to `INT_64`. */
const INTEGER_BYTES = [2, 3, 4, 8];

interface Element {
  readonly value: Buffer;
  /** Size of the encoding header and data. */
  readonly bytes: number;
}

function stringAt(pack: Buffer, offset: number, header: number, length: number): Element | null {
  const end = offset + header + length;
  return end > pack.length
    ? null
    : { value: pack.subarray(offset + header, end), bytes: header + length };
}

function integerAt(pack: Buffer, offset: number, size: number): Element | null {
  if (offset + 1 + size > pack.length) return null;
  const number = size === 8 ? pack.readBigInt64LE(offset + 1) : pack.readIntLE(offset + 1, size);
  return { value: formatInteger(number), bytes: 1 + size };
}

/** Decodes the element at an in-bounds offset. Returns null if it is malformed. */
function elementAt(pack: Buffer, offset: number): Element | null {
  const first = pack[offset] as number;
  const second = pack[offset + 1] ?? 0;
  if (first < 0x80) return { value: formatInteger(first), bytes: 1 };
  if (first < 0xc0) return stringAt(pack, offset, 1, first & 0x3f);
  if (first < 0xe0) {
    const number = ((first & 0x1f) << 8) | second;
    return { value: formatInteger(number < 4096 ? number : number - 8192), bytes: 2 };
  }
  if (first < STRING_32) return stringAt(pack, offset, 2, ((first & 0x0f) << 8) | second);
  if (first === STRING_32) {
    return offset + 5 > pack.length
      ? null
      : stringAt(pack, offset, 5, pack.readUInt32LE(offset + 1));
  }
  if (first < INT_16 || first > INT_64) return null;
  return integerAt(pack, offset, INTEGER_BYTES[first - INT_16] as number);
}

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

/** Returns strings as views and integers as decimal text, or null if the listpack is malformed. */
export function decodeListpack(pack: Buffer): Buffer[] | null {
  if (pack.length < HEADER_BYTES + 1 || pack.readUInt32LE(0) !== pack.length) return null;
  if (pack[pack.length - 1] !== END) return null;
  const declaredCount = pack.readUInt16LE(4);
  const elements: Buffer[] = [];
  let offset = HEADER_BYTES;
  while (offset < pack.length - 1) {
    const element = elementAt(pack, offset);
    if (element === null) return null;
    offset += element.bytes;
    for (const byte of encodeBacklen(element.bytes)) if (pack[offset++] !== byte) return null;
    elements.push(element.value);
  }
  const isValid =
    offset === pack.length - 1 &&
    (declaredCount === UNKNOWN_COUNT || declaredCount === elements.length);
  return isValid ? elements : null;
}

type Item = Uint8Array | number | bigint;

function encodeElement(item: Item): Uint8Array[] {
  if (typeof item === 'object') {
    if (item.length < 64) return [Buffer.of(0x80 | item.length), item];
    const header = Buffer.alloc(5, STRING_32);
    header.writeUInt32LE(item.length, 1);
    return [header, item];
  }
  if (item >= 0 && item < 0x80) return [Buffer.of(Number(item))];
  const bytes = Buffer.alloc(9, INT_64);
  bytes.writeBigInt64LE(BigInt(item), 1);
  return [bytes];
}

/** Encodes strings and signed 64-bit integers, not always in their shortest form. */
export function encodeListpack(items: readonly Item[]): Buffer {
  const elements = items.flatMap((item) => {
    const chunks = encodeElement(item);
    const bytes = chunks.reduce((sum, chunk) => sum + chunk.length, 0);
    return [...chunks, Buffer.from(encodeBacklen(bytes))];
  });
  const pack = Buffer.concat([Buffer.alloc(HEADER_BYTES), ...elements, Buffer.of(END)]);
  pack.writeUInt32LE(pack.length, 0);
  pack.writeUInt16LE(Math.min(items.length, UNKNOWN_COUNT), 4);
  return pack;
}
