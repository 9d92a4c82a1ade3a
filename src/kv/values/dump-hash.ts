/**
 * Encodes hashes in RDB format for DUMP and RESTORE. Any Redis can read the output, except that
 * field expiries require 7.4. Decoding also accepts the listpack encodings of Redis 7.0 and 7.4.
 */
import { toByteKey } from '../../common/bytes.js';
import { parseInteger } from '../../common/decimal.js';
import type { EpochMs } from '../../common/ids.js';
import { MAX_ELEMENT_BYTES } from '../../common/limits.js';
import { fitsInMemory } from '../../storage/store/encoding/records.js';
import { decodeListpack } from './listpack.js';
import { encodeLength, encodeString, type RdbReader } from './rdb-strings.js';

export interface DumpedField {
  readonly field: Uint8Array;
  readonly value: Uint8Array;
  readonly expiresAt: EpochMs | null;
}

/** RDB object types, stored in the first byte of a dump. */
const PLAIN = 4;
const LISTPACK = 16;
const WITH_EXPIRIES = 24;
const LISTPACK_WITH_DEADLINES = 25;

const TIME_BYTES = 8;

export const HASH_RDB_TYPES: readonly number[] = [
  PLAIN,
  LISTPACK,
  WITH_EXPIRIES,
  LISTPACK_WITH_DEADLINES,
];

/** Returns the RDB type byte followed by the encoded hash. */
export function encodeHash(fields: readonly DumpedField[]): readonly Uint8Array[] {
  const expiries = fields.flatMap(({ expiresAt }) => expiresAt ?? []);
  const minExpiry = expiries.reduce<number>((min, expiry) => Math.min(min, expiry), Infinity);
  const chunks: Uint8Array[] = [Buffer.of(expiries.length === 0 ? PLAIN : WITH_EXPIRIES)];
  if (expiries.length > 0) {
    const time = Buffer.alloc(TIME_BYTES);
    time.writeBigInt64LE(BigInt(minExpiry));
    chunks.push(time);
  }
  chunks.push(encodeLength(fields.length));
  for (const { field, value, expiresAt } of fields) {
    // 0 means no expiry; otherwise the offset from the earliest expiry, plus one.
    if (expiries.length > 0)
      chunks.push(encodeLength(expiresAt === null ? 0 : expiresAt - minExpiry + 1));
    chunks.push(...encodeString(field), ...encodeString(value));
  }
  return chunks;
}

/** Collects and validates decoded fields. */
class FieldCollector {
  readonly fields: DumpedField[] = [];
  readonly #names = new Set<string>();
  #bytes = 0;

  /** Returns false for a malformed or duplicate field, or an invalid expiry. */
  add(field: Uint8Array | null, value: Uint8Array | null, expiresAt: number | null): boolean {
    if (field === null || value === null) return false;
    if (expiresAt !== null && !(Number.isSafeInteger(expiresAt) && expiresAt >= 0)) return false;
    const name = toByteKey(field);
    if (this.#names.has(name)) return false;
    this.#names.add(name);
    this.#bytes += field.length + value.length;
    this.fields.push({ field, value, expiresAt: expiresAt as EpochMs | null });
    return true;
  }

  get tooLarge(): boolean {
    const last = this.fields.at(-1);
    if (last !== undefined && last.field.length > MAX_ELEMENT_BYTES) return true;
    return !fitsInMemory({ records: this.fields.length, bytes: this.#bytes });
  }
}

type DecodeResult = readonly DumpedField[] | 'BAD_FORMAT' | 'TOO_LARGE';

function readPlain(reader: RdbReader, withExpiries: boolean): DecodeResult {
  const time = withExpiries ? reader.take(TIME_BYTES) : null;
  if (withExpiries && time === null) return 'BAD_FORMAT';
  const minExpiry = time === null ? 0 : Number(time.readBigInt64LE());
  const count = reader.number();
  if (count === null) return 'BAD_FORMAT';
  const collector = new FieldCollector();
  for (let i = 0; i < count; i++) {
    const delta = withExpiries ? reader.number() : 0;
    if (delta === null) return 'BAD_FORMAT';
    const expiresAt = delta === 0 ? null : minExpiry + delta - 1;
    if (!collector.add(reader.string(), reader.string(), expiresAt)) return 'BAD_FORMAT';
    if (collector.tooLarge) return 'TOO_LARGE';
  }
  return collector.fields;
}

function readListpack(reader: RdbReader, withExpiries: boolean): DecodeResult {
  // Skip the minimum expiry, which can be derived from the fields.
  if (withExpiries && reader.take(TIME_BYTES) === null) return 'BAD_FORMAT';
  const pack = reader.string();
  const elements = pack === null ? null : decodeListpack(pack);
  const width = withExpiries ? 3 : 2;
  if (elements === null || elements.length % width !== 0) return 'BAD_FORMAT';
  const collector = new FieldCollector();
  for (let i = 0; i < elements.length; i += width) {
    const [field = null, value = null, time] = elements.slice(i, i + width);
    const expiry = time === undefined ? 0 : Number(parseInteger(time) ?? Number.NaN);
    if (!collector.add(field, value, expiry === 0 ? null : expiry)) return 'BAD_FORMAT';
    if (collector.tooLarge) return 'TOO_LARGE';
  }
  return collector.fields;
}

/** Decodes a non-empty hash and advances the reader past it. */
export function decodeHash(rdbType: number, reader: RdbReader): DecodeResult {
  const withExpiries = rdbType === WITH_EXPIRIES || rdbType === LISTPACK_WITH_DEADLINES;
  const isListpack = rdbType === LISTPACK || rdbType === LISTPACK_WITH_DEADLINES;
  const found = isListpack ? readListpack(reader, withExpiries) : readPlain(reader, withExpiries);
  return found.length === 0 ? 'BAD_FORMAT' : found;
}
