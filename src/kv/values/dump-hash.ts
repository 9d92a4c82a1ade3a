/**
 * Encodes hashes in RDB format for DUMP and RESTORE. Any Redis can read the output, except that
 * field expiries require 7.4. Decoding also accepts the listpack encodings of Redis 7.0 and 7.4.
 */
import { parseInteger } from '../../common/decimal.js';
import type { EpochMs } from '../../common/ids.js';
import { BAD_FORMAT } from '../txn/errors.js';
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
const LISTPACK_WITH_EXPIRIES = 25;

const TIME_BYTES = 8;

export const HASH_RDB_TYPES: readonly number[] = [
  PLAIN,
  LISTPACK,
  WITH_EXPIRIES,
  LISTPACK_WITH_EXPIRIES,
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

function required<T>(value: T | null | undefined): T {
  if (value === null || value === undefined) throw BAD_FORMAT;
  return value;
}

function validExpiry(timeMs: number): EpochMs {
  if (!Number.isSafeInteger(timeMs) || timeMs < 0) throw BAD_FORMAT;
  return timeMs as EpochMs;
}

/**
 * Decodes fields lazily, so that the caller can charge for each.
 *
 * @throws {CommandError} `BAD_FORMAT` if the object is malformed.
 */
export function* decodeHash(
  rdbType: number,
  reader: RdbReader,
  readListpack: () => Buffer[],
): Generator<DumpedField> {
  const withExpiries = rdbType === WITH_EXPIRIES || rdbType === LISTPACK_WITH_EXPIRIES;
  const minExpiry = withExpiries ? Number(required(reader.take(TIME_BYTES)).readBigInt64LE()) : 0;
  if (rdbType === PLAIN || rdbType === WITH_EXPIRIES) {
    for (let remaining = required(reader.number()); remaining > 0; remaining--) {
      const delta = withExpiries ? required(reader.number()) : 0;
      const expiresAt = delta === 0 ? null : validExpiry(minExpiry + delta - 1);
      yield { field: required(reader.string()), value: required(reader.string()), expiresAt };
    }
    return;
  }
  const elements = readListpack();
  for (let i = 0; i < elements.length; i += withExpiries ? 3 : 2) {
    const timeMs = withExpiries ? Number(required(parseInteger(required(elements[i + 2])))) : 0;
    const expiresAt = timeMs === 0 ? null : validExpiry(timeMs);
    yield { field: required(elements[i]), value: required(elements[i + 1]), expiresAt };
  }
}
