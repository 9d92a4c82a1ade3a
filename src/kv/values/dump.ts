/**
 * The Redis-compatible DUMP format: an RDB object, the RDB version (u16), and a CRC-64 of both,
 * little-endian.
 */
import { asBuffer } from '../../common/bytes.js';
import { crc64 } from '../../common/crc64.js';
import { MAX_VALUE_BYTES } from '../../common/limits.js';
import { type DumpedField, decodeHash, encodeHash, HASH_RDB_TYPES } from './dump-hash.js';
import { encodeString, RdbReader } from './rdb-strings.js';

const STRING_RDB_TYPE = 0;
/** Redis 7.0. */
const WRITTEN_VERSION = 10;
/** Redis 7.4, which introduced field expiry. */
const FIELD_EXPIRY_VERSION = 12;
/** Redis 8.8. The string and hash encodings are unchanged up to this version. */
const MAX_READ_VERSION = 14;
/** Valkey 9 has its own version numbering, but encodes strings and plain hashes the same way. */
const VALKEY_VERSION = 80;
const VERSION_BYTES = 2;
const CHECKSUM_BYTES = 8;

export type Restored =
  | { readonly kind: 'string'; readonly value: Buffer }
  | { readonly kind: 'hash'; readonly fields: readonly DumpedField[] };

/** The first two correspond to Redis errors; `TOO_LARGE` is an rkv limit. */
export type RestoreError = 'BAD_PAYLOAD' | 'BAD_FORMAT' | 'TOO_LARGE';

function appendFooter(chunks: readonly Uint8Array[], version: number): Buffer {
  const body = Buffer.concat([...chunks, Buffer.of(version, 0)]);
  const checksum = Buffer.alloc(CHECKSUM_BYTES);
  checksum.writeBigUInt64LE(crc64(body));
  return Buffer.concat([body, checksum]);
}

export const dumpString = (value: Uint8Array): Buffer =>
  appendFooter([Buffer.of(STRING_RDB_TYPE), ...encodeString(value)], WRITTEN_VERSION);

/** `fields` must not be empty. */
export function dumpHash(fields: readonly DumpedField[]): Buffer {
  const hasExpiries = fields.some(({ expiresAt }) => expiresAt !== null);
  return appendFooter(encodeHash(fields), hasExpiries ? FIELD_EXPIRY_VERSION : WRITTEN_VERSION);
}

function decodeObject(rdbType: number | undefined, reader: RdbReader): Restored | RestoreError {
  if (rdbType === STRING_RDB_TYPE) {
    const value = reader.string();
    const fits = value !== null && value.length <= MAX_VALUE_BYTES;
    return fits ? { kind: 'string', value } : 'BAD_FORMAT';
  }
  if (rdbType === undefined || !HASH_RDB_TYPES.includes(rdbType)) return 'BAD_FORMAT';
  const fields = decodeHash(rdbType, reader);
  return typeof fields === 'string' ? fields : { kind: 'hash', fields };
}

const footerOffset = (payload: Uint8Array): number =>
  payload.length - VERSION_BYTES - CHECKSUM_BYTES;

/** Validates and decodes a DUMP payload. Trailing bytes are an error. */
export function restoreValue(payload: Uint8Array): Restored | RestoreError {
  const bytes = asBuffer(payload);
  const end = footerOffset(bytes);
  if (end < 0) return 'BAD_PAYLOAD';
  const version = bytes.readUInt16LE(end);
  if (version > MAX_READ_VERSION && version !== VALKEY_VERSION) return 'BAD_PAYLOAD';
  const checksumOffset = end + VERSION_BYTES;
  if (crc64(bytes.subarray(0, checksumOffset)) !== bytes.readBigUInt64LE(checksumOffset))
    return 'BAD_PAYLOAD';
  const reader = new RdbReader(bytes.subarray(0, end));
  const found = decodeObject(reader.take(1)?.[0], reader);
  return typeof found === 'string' || reader.ended ? found : 'BAD_FORMAT';
}
