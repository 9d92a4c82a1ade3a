/** Stream entry IDs. */

import { bulk } from '../../api/reply.js';
import { assert } from '../../common/assert.js';
import { type ByteKey, getLatin1, putLatin1, toByteKey } from '../../common/bytes.js';
import { getUint64 } from '../../common/integers.js';
import { CommandError } from '../handler/errors.js';

/** A 128-bit integer: milliseconds in the high half and a sequence number in the low half. */
export type StreamId = bigint;

export const ID_BYTES = 16;
export const MAX_SEQUENCE = 2n ** 64n - 1n;
export const MAX_ID: StreamId = 2n ** 128n - 1n;

const MAX_ID_TEXT_BYTES = 127;
/** Redis uses strtoull, which skips leading whitespace and a plus sign. */
const ID_PATTERN = /^[\t-\r ]*\+?(\d+)(?:-[\t-\r ]*\+?(\d+))?$/;
const INVALID_ID = new CommandError('ERR Invalid stream ID specified as stream command argument');

export const streamId = (ms: bigint, sequence: bigint): StreamId => (ms << 64n) | sequence;
export const idTime = (id: StreamId): bigint => id >> 64n;
export const idSequence = (id: StreamId): bigint => id & MAX_SEQUENCE;

/** Reads one half of an encoded ID. A number is formatted several times faster than a bigint. */
function readHalf(bytes: Buffer, offset: number): number | bigint {
  const value = getUint64(bytes, offset);
  return Number.isSafeInteger(value) ? value : bytes.readBigUInt64BE(offset);
}

/** Like `formatId`, for an encoded ID. */
export const idText = (bytes: Buffer, offset: number): string =>
  `${readHalf(bytes, offset)}-${readHalf(bytes, offset + 8)}`;

/** A `DataView` converts a bigint in one step, where the methods of `Buffer` allocate several. */
const scratch = new DataView(new ArrayBuffer(ID_BYTES));
const scratchBytes = Buffer.from(scratch.buffer);

function toScratch(id: StreamId): void {
  assert(id >= 0n && id <= MAX_ID, 'a stream ID must have 128 bits');
  scratch.setBigUint64(0, idTime(id));
  scratch.setBigUint64(8, id);
}

const fromScratch = (): StreamId => streamId(scratch.getBigUint64(0), scratch.getBigUint64(8));

export function formatId(id: StreamId): Buffer {
  toScratch(id);
  return bulk(idText(scratchBytes, 0));
}

export function readId(bytes: Buffer, offset = 0): StreamId {
  for (let i = 0; i < ID_BYTES; i += 4) scratch.setInt32(i, bytes.readInt32BE(offset + i));
  return fromScratch();
}

export function writeId(bytes: Buffer, id: StreamId, offset = 0): Buffer {
  toScratch(id);
  for (let i = 0; i < ID_BYTES; i += 4) bytes.writeInt32BE(scratch.getInt32(i), offset + i);
  return bytes;
}

/** Big-endian, so that byte order equals ID order. */
export const encodeId = (id: StreamId): Buffer => writeId(Buffer.allocUnsafe(ID_BYTES), id);

/** Building a name here yields a flat string, which compares faster than a concatenation. */
const shortName = Buffer.alloc(128);

export function nameWithId(prefix: ByteKey, id: StreamId): ByteKey {
  toScratch(id);
  if (prefix.length + ID_BYTES > shortName.length) return prefix + toByteKey(scratchBytes);
  putLatin1(shortName, 0, prefix);
  for (let i = 0; i < ID_BYTES; i++) shortName[prefix.length + i] = scratchBytes[i] as number;
  return getLatin1(shortName, 0, prefix.length + ID_BYTES);
}

export function idInName(name: ByteKey): StreamId {
  const start = name.length - ID_BYTES;
  for (let i = 0; i < ID_BYTES; i++) scratchBytes[i] = name.charCodeAt(start + i);
  return fromScratch();
}

/** Converts decimal digits. Going through a number is several times faster, and exact up to 15 digits. */
const digitsToBigInt = (digits: string): bigint =>
  BigInt(digits.length <= 15 ? Number(digits) : digits);

/** Parses `ms-sequence` or `ms`. Returns null if the text is neither. */
export function tryParseId(text: Uint8Array, defaultSequence = 0n): StreamId | null {
  const match = text.length > MAX_ID_TEXT_BYTES ? null : ID_PATTERN.exec(toByteKey(text));
  if (match === null) return null;
  const ms = digitsToBigInt(match[1] as string);
  const sequence = match[2] === undefined ? defaultSequence : digitsToBigInt(match[2]);
  return ms > MAX_SEQUENCE || sequence > MAX_SEQUENCE ? null : streamId(ms, sequence);
}

/** Like `tryParseId`, but throws Redis's error. */
export function parseId(text: Uint8Array, defaultSequence = 0n): StreamId {
  const id = tryParseId(text, defaultSequence);
  if (id === null) throw INVALID_ID;
  return id;
}

/** Like `parseId`, but also accepts `-` and `+` for the lowest and highest ID. */
export function parseInclusiveBound(text: Uint8Array, defaultSequence = 0n): StreamId {
  const symbol = text.length === 1 ? toByteKey(text) : '';
  if (symbol === '-') return 0n;
  return symbol === '+' ? MAX_ID : parseId(text, defaultSequence);
}

/** Parses one end of a range, which is exclusive after `(`, and returns the inclusive bound. */
export function parseBound(text: Uint8Array, side: 'start' | 'end'): StreamId {
  const defaultSequence = side === 'start' ? 0n : MAX_SEQUENCE;
  if (text[0] !== '('.charCodeAt(0)) return parseInclusiveBound(text, defaultSequence);
  const id = parseId(text.subarray(1), defaultSequence) + (side === 'start' ? 1n : -1n);
  if (id < 0n || id > MAX_ID) throw new CommandError(`ERR invalid ${side} ID for the interval`);
  return id;
}
