/**
 * The Redis-compatible DUMP format: an RDB object, the RDB version (u16), and a CRC-64 of both,
 * little-endian.
 */
import { asBuffer } from '../../common/bytes.js';
import { crc64 } from '../../common/crc64.js';
import { MAX_VALUE_BYTES } from '../../common/limits.js';
import { type DumpedField, decodeHash, encodeHash, HASH_FORMS } from './dump-hash.js';
import { encodeString, RdbReader } from './rdb-strings.js';

const STRING_FORM = 0;
/** Redis 7.0. */
const WRITTEN_VERSION = 10;
/** Redis 7.4, which introduced field expiry. */
const DEADLINES_VERSION = 12;
/** Redis 8.8. The string and hash encodings are unchanged up to this version. */
const READ_VERSION = 14;
/** Valkey 9 has its own version numbering, but encodes strings and plain hashes the same way. */
const VALKEY_VERSION = 80;
const VERSION_BYTES = 2;
const CHECKSUM_BYTES = 8;

export type Restored =
  | { readonly kind: 'string'; readonly value: Buffer }
  | { readonly kind: 'hash'; readonly fields: readonly DumpedField[] };

/** The first two correspond to Redis errors; `TOO_LARGE` is an rkv limit. */
export type BadDump = 'BAD_PAYLOAD' | 'BAD_FORMAT' | 'TOO_LARGE';

function sealed(parts: readonly Uint8Array[], version: number): Buffer {
  const body = Buffer.concat([...parts, Buffer.of(version, 0)]);
  const checksum = Buffer.alloc(CHECKSUM_BYTES);
  checksum.writeBigUInt64LE(crc64(body));
  return Buffer.concat([body, checksum]);
}

export const dumpString = (value: Uint8Array): Buffer =>
  sealed([Buffer.of(STRING_FORM), ...encodeString(value)], WRITTEN_VERSION);

/** `fields` must not be empty. */
export function dumpHash(fields: readonly DumpedField[]): Buffer {
  const hasDeadlines = fields.some(({ deadline }) => deadline !== null);
  return sealed(encodeHash(fields), hasDeadlines ? DEADLINES_VERSION : WRITTEN_VERSION);
}

function restoreForm(form: number | undefined, reader: RdbReader): Restored | BadDump {
  if (form === STRING_FORM) {
    const value = reader.string();
    const fits = value !== null && value.length <= MAX_VALUE_BYTES;
    return fits ? { kind: 'string', value } : 'BAD_FORMAT';
  }
  if (form === undefined || !HASH_FORMS.includes(form)) return 'BAD_FORMAT';
  const fields = decodeHash(form, reader);
  return typeof fields === 'string' ? fields : { kind: 'hash', fields };
}

const versionAt = (payload: Uint8Array): number => payload.length - VERSION_BYTES - CHECKSUM_BYTES;

/** Validates and decodes a DUMP payload. Trailing bytes are an error. */
export function restoreValue(payload: Uint8Array): Restored | BadDump {
  const bytes = asBuffer(payload);
  const end = versionAt(bytes);
  if (end < 0) return 'BAD_PAYLOAD';
  const version = bytes.readUInt16LE(end);
  if (version > READ_VERSION && version !== VALKEY_VERSION) return 'BAD_PAYLOAD';
  const summed = end + VERSION_BYTES;
  if (crc64(bytes.subarray(0, summed)) !== bytes.readBigUInt64LE(summed)) return 'BAD_PAYLOAD';
  const reader = new RdbReader(bytes.subarray(0, end));
  const found = restoreForm(reader.take(1)?.[0], reader);
  return typeof found === 'string' || reader.ended ? found : 'BAD_FORMAT';
}
