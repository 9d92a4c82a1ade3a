/** The formats of the blocks of columns and tables. They are stored, and must never change. */

import { ByteReader, ByteWriter } from '../../../../common/byte-codec.js';
import type { ByteKey } from '../../../../common/bytes.js';
import type { BlobBlock, BlockBounds, NumberBlock, StringBlock } from './types.js';

/** Sorted names, each with the same count of numbers. Those of entry `i` are `fields[…][i]`. */
export interface TableBlock extends BlockBounds {
  readonly names: readonly ByteKey[];
  readonly fields: readonly Float64Array[];
}

const DOUBLE_BYTES = 8;
/** The heap that a string takes besides its characters. */
const STRING_BYTES = 40;

const out = new ByteWriter();

/**
 * Frame-of-reference coding: integers are stored as their distances from the smallest, in 0 to 4 bytes
 * each. If any number does not allow that, all are stored as doubles.
 */
function packNumbers(numbers: readonly number[]): void {
  const { length } = numbers;
  let min = numbers[0] ?? 0;
  let max = min;
  let areIntegers = true;
  for (let i = 0; i < length; i++) {
    const number = numbers[i]!;
    if (number < min) min = number;
    if (number > max) max = number;
    // Only a double can hold -0.
    if (Math.floor(number) !== number || (number === 0 && 1 / number < 0)) areIntegers = false;
  }
  const isPacked = areIntegers && [min, max].every(Number.isSafeInteger) && max - min < 2 ** 32;
  const width = isPacked ? (39 - Math.clz32(max - min)) >>> 3 : DOUBLE_BYTES;
  out.varint(length);
  out.byte(width);
  if (isPacked) out.double(min);
  let at = out.advance(width * length);
  const { buffer } = out;
  if (isPacked) {
    for (let i = 0; i < length; i++)
      for (let byte = 0, rest = (numbers[i]! - min) | 0; byte < width; byte++, rest >>= 8)
        buffer[at++] = rest;
  } else {
    const view = new DataView(buffer.buffer, buffer.byteOffset + at);
    for (let i = 0; i < length; i++) view.setFloat64(DOUBLE_BYTES * i, numbers[i]!);
  }
}

function unpackNumbers(reader: ByteReader): Float64Array {
  const numbers = new Float64Array(reader.varint());
  const width = reader.byte();
  const min = width === DOUBLE_BYTES ? 0 : reader.double();
  const { length } = numbers;
  const { buffer } = reader;
  const view = new DataView(buffer.buffer, buffer.byteOffset + reader.advance(width * length));
  if (width === 0) numbers.fill(min);
  else if (width === 1) for (let i = 0; i < length; i++) numbers[i] = min + view.getUint8(i);
  else if (width === 2)
    for (let i = 0; i < length; i++) numbers[i] = min + view.getUint16(2 * i, true);
  else if (width === 3) {
    for (let i = 0; i < length; i++)
      numbers[i] = min + view.getUint16(3 * i, true) + (view.getUint8(3 * i + 2) << 16);
  } else if (width === 4)
    for (let i = 0; i < length; i++) numbers[i] = min + view.getUint32(4 * i, true);
  else for (let i = 0; i < length; i++) numbers[i] = view.getFloat64(DOUBLE_BYTES * i);
  return numbers;
}

function toOffsets(counts: Float64Array): Uint32Array {
  const offsets = new Uint32Array(counts.length + 1);
  for (let i = 0; i < counts.length; i++) offsets[i + 1] = offsets[i]! + counts[i]!;
  return offsets;
}

/** Unless some document has several values, gives each exactly one, with `absent` for none. */
function unpackValues(reader: ByteReader, absent: number) {
  const counts = unpackNumbers(reader);
  const values = unpackNumbers(reader);
  for (let i = 0; i < counts.length; i++)
    if (counts[i]! > 1) return { offsets: toOffsets(counts), values };
  if (values.length === counts.length) return { offsets: null, values };
  for (let i = 0, next = 0; i < counts.length; i++)
    counts[i] = counts[i] === 0 ? absent : values[next++]!;
  return { offsets: null, values: counts };
}

/** @param counts - How many of the values each document has. */
export function encodeNumbers(counts: readonly number[], values: readonly number[]): Buffer {
  out.reset();
  packNumbers(counts);
  packNumbers(values);
  return out.finish();
}

export function decodeNumbers(payload: Uint8Array, { start, end }: BlockBounds): NumberBlock {
  const { offsets, values } = unpackValues(new ByteReader(payload), Number.NaN);
  return { start, end, offsets, values };
}

export function encodeStrings(
  counts: readonly number[],
  ordinals: readonly number[],
  dictionary: readonly ByteKey[],
): Buffer {
  out.reset();
  packNumbers(counts);
  packNumbers(ordinals);
  packNumbers(dictionary.map(({ length }) => length));
  for (const string of dictionary) out.latin1(string);
  return out.finish();
}

export function decodeStrings(payload: Uint8Array, { start, end }: BlockBounds): StringBlock {
  const reader = new ByteReader(payload);
  const { offsets, values } = unpackValues(reader, -1);
  const lengths = unpackNumbers(reader);
  const dictionary: ByteKey[] = [];
  for (let i = 0; i < lengths.length; i++) dictionary.push(reader.latin1(lengths[i]! | 0));
  return { start, end, dictionary, offsets, ordinals: new Int32Array(values) };
}

export function encodeBlobs(blobs: readonly Uint8Array[]): Buffer {
  out.reset();
  packNumbers(blobs.map(({ length }) => length));
  for (const blob of blobs) {
    const at = out.advance(blob.length);
    out.buffer.set(blob, at);
  }
  return out.finish();
}

export function decodeBlobs(payload: Uint8Array, { start, end }: BlockBounds): BlobBlock {
  const reader = new ByteReader(payload);
  const offsets = toOffsets(unpackNumbers(reader));
  return { start, end, offsets, bytes: new Uint8Array(payload.subarray(reader.offset)) };
}

/** Front coding: each name omits the prefix that it shares with the one before it. */
export function encodeTable(
  names: readonly ByteKey[],
  fields: readonly (readonly number[])[],
): Buffer {
  out.reset();
  let previous = '';
  for (const name of names) {
    const limit = Math.min(previous.length, name.length);
    let shared = 0;
    while (shared < limit && previous.charCodeAt(shared) === name.charCodeAt(shared)) shared++;
    out.varint(shared);
    out.text(name.slice(shared));
    previous = name;
  }
  for (const field of fields) packNumbers(field);
  return out.finish();
}

export function decodeTable(payload: Uint8Array, { start, end }: BlockBounds): TableBlock {
  const reader = new ByteReader(payload);
  // The names are restored side by side, and then cut from one string. That takes one native call.
  const ends: number[] = [];
  out.reset();
  for (let i = start, previous = 0; i < end; i++) {
    const shared = reader.varint();
    const length = reader.varint();
    const from = reader.advance(length);
    const at = out.advance(shared + length);
    const { buffer } = out;
    for (let j = 0; j < shared; j++) buffer[at + j] = buffer[previous + j]!;
    for (let j = 0; j < length; j++) buffer[at + shared + j] = payload[from + j]!;
    ends.push(out.offset);
    previous = at;
  }
  const joined = out.buffer.toString('latin1', 0, out.offset);
  const names = ends.map((nameEnd, i) => joined.slice(i === 0 ? 0 : ends[i - 1], nameEnd));
  const fields: Float64Array[] = [];
  while (reader.remaining > 0) fields.push(unpackNumbers(reader));
  return { start, end, names, fields };
}

export type DecodedBlock = NumberBlock | StringBlock | BlobBlock | TableBlock | Uint8Array;

/** Estimates the memory of a decoded block, in bytes. */
export function blockMemory(block: DecodedBlock): number {
  if (block instanceof Uint8Array) return block.length;
  if ('names' in block)
    return stringMemory(block.names) + block.names.length * block.fields.length * DOUBLE_BYTES;
  const offsetBytes = block.offsets?.byteLength ?? 0;
  if ('values' in block) return offsetBytes + block.values.byteLength;
  if ('bytes' in block) return offsetBytes + block.bytes.length;
  return offsetBytes + block.ordinals.byteLength + stringMemory(block.dictionary);
}

const stringMemory = (strings: readonly ByteKey[]): number =>
  strings.reduce((bytes, { length }) => bytes + STRING_BYTES + length, 0);
