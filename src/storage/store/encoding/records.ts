/**
 * Encoding of stored values. Every value ends in a CRC-32 over its key and the preceding bytes. The
 * CRC excludes the storage prefix, so it is the same on every replica. LevelDB does not verify
 * checksums on our reads, which makes this the only protection against bit rot.
 *
 * A key record is encoded once, key and value in one buffer, which the overlay holds and the flush
 * writes.
 */
import { Arena } from '../../../common/arena.js';
import { assert } from '../../../common/assert.js';
import { asBuffer } from '../../../common/bytes.js';
import { crc32 } from '../../../common/checksum.js';
import type { EpochMs, Revision, StoragePrefix } from '../../../common/ids.js';
import {
  DIGEST_MODULUS,
  digestPlus,
  getUint32,
  getUint56,
  putUint32,
  putUint56,
  UINT56_BYTES,
} from '../../../common/integers.js';
import type {
  CollectionStats,
  KeyMeta,
  KeyRecord,
  KeyRef,
  NewKeyRecord,
  OriginKey,
} from '../types.js';
import { DATA_KEY_HEADER_BYTES, putDataKey, STORAGE_PREFIX_BYTES } from './keys.js';

export const RECORD_VERSION = 1;
/** Version of a key record that includes `CollectionStats.origin`. */
const ORIGIN_VERSION = 2;

/** Records live from apply until flush, so those in one arena chunk are freed together. */
const arena = new Arena(64 * 1024);

/** version, type, flags, then revision, created, expiry and generation of 7 bytes each */
export const KEY_META_BYTES = 3 + 4 * UINT56_BYTES;
export const CRC_BYTES = 4;

const REVISION_AT = 3;
const CREATED_AT = REVISION_AT + UINT56_BYTES;
const EXPIRY_AT = CREATED_AT + UINT56_BYTES;
const GENERATION_AT = EXPIRY_AT + UINT56_BYTES;
/** Precedes a collection's value: count, bytes, digest and next expiry of 7 bytes each. */
export const STATS_BYTES = 4 * UINT56_BYTES;
/** Follows the stats and precedes the origin key: database u8, key length u16. */
const ORIGIN_BYTES = 3;
/** One above the largest safe integer. */
const NO_EXPIRY = 2 ** 53;

/** A key record as held in the overlay. */
export interface EncodedKeyRecord {
  readonly meta: KeyMeta;
  /** Store key, metadata, value and CRC. */
  readonly record: Buffer;
}

export const dataKeyLength = (keyLength: number): number => DATA_KEY_HEADER_BYTES + keyLength;

/** A key's contribution to its bucket's digest, including its elements. */
export const totalDigest = ({ crc, stats }: KeyMeta): number =>
  stats === null ? crc : digestPlus(stats.digest, crc);
export const totalBytes = ({ size, stats }: KeyMeta): number =>
  stats === null ? size : size + stats.bytes;

/** The earliest time at which the key or one of its elements may expire, or null. */
export function earliestExpiry(meta: KeyMeta | null): EpochMs | null {
  if (meta === null) return null;
  const nextElementExpiry = meta.stats === null ? null : meta.stats.nextElementExpiry;
  if (nextElementExpiry === null || meta.expiresAt === null)
    return nextElementExpiry ?? meta.expiresAt;
  return nextElementExpiry < meta.expiresAt ? nextElementExpiry : meta.expiresAt;
}

/** Encoded size of the stats, including any origin key. */
export const statsLength = ({ origin }: CollectionStats): number =>
  STATS_BYTES + (origin === undefined ? 0 : ORIGIN_BYTES + origin.key.length);

function putStats(to: Buffer, offset: number, stats: CollectionStats): void {
  putUint56(to, offset, stats.records);
  putUint56(to, offset + UINT56_BYTES, stats.bytes);
  putUint56(to, offset + 2 * UINT56_BYTES, stats.digest);
  putUint56(to, offset + 3 * UINT56_BYTES, stats.nextElementExpiry ?? NO_EXPIRY);
  const { origin } = stats;
  if (origin === undefined) return;
  to[offset + STATS_BYTES] = origin.database;
  to.writeUInt16BE(origin.key.length, offset + STATS_BYTES + 1);
  to.write(origin.key, offset + STATS_BYTES + ORIGIN_BYTES, 'latin1');
}

/** Encoded size of a stored record's origin key, or 0 if it has none. */
const originLength = (stored: Buffer): number =>
  stored[0] === ORIGIN_VERSION
    ? ORIGIN_BYTES + stored.readUInt16BE(KEY_META_BYTES + STATS_BYTES + 1)
    : 0;

function getOrigin(stored: Buffer): OriginKey {
  const offset = KEY_META_BYTES + STATS_BYTES;
  const key = stored.toString('latin1', offset + ORIGIN_BYTES, offset + originLength(stored));
  return { database: stored[offset] as number, key };
}

/** Returns null if the stats are malformed. */
function getStats(stored: Buffer): CollectionStats | null {
  const offset = KEY_META_BYTES;
  const hasNoOrigin = stored[0] === RECORD_VERSION;
  if (stored.length < offset + STATS_BYTES + (hasNoOrigin ? 0 : ORIGIN_BYTES) + CRC_BYTES)
    return null;
  const nextElementExpiry = getUint56(stored, offset + 3 * UINT56_BYTES);
  const stats: CollectionStats = {
    records: getUint56(stored, offset),
    bytes: getUint56(stored, offset + UINT56_BYTES),
    digest: getUint56(stored, offset + 2 * UINT56_BYTES),
    nextElementExpiry: nextElementExpiry === NO_EXPIRY ? null : (nextElementExpiry as EpochMs),
    ...(hasNoOrigin ? {} : { origin: getOrigin(stored) }),
  };
  if (stats.digest >= DIGEST_MODULUS || nextElementExpiry > NO_EXPIRY) return null;
  return Number.isSafeInteger(stats.records) && Number.isSafeInteger(stats.bytes) ? stats : null;
}

/** Encodes a key record, copying the value. Pass `stats` exactly when the key is a collection. */
export function encodeKeyRecord(
  storagePrefix: StoragePrefix,
  ref: KeyRef,
  input: NewKeyRecord,
  stats: CollectionStats | null = null,
): EncodedKeyRecord {
  const keyLength = dataKeyLength(ref.key.length);
  const { value } = input;
  const size = value.length + (stats === null ? 0 : statsLength(stats));
  const record = arena.allocate(keyLength + KEY_META_BYTES + size + CRC_BYTES);
  putDataKey(record, storagePrefix, ref.bucket, ref.database, ref.key);
  record[keyLength] = stats?.origin === undefined ? RECORD_VERSION : ORIGIN_VERSION;
  record[keyLength + 1] = input.type;
  record[keyLength + 2] = input.flags;
  putUint56(record, keyLength + REVISION_AT, input.revision);
  putUint56(record, keyLength + CREATED_AT, input.created);
  putUint56(record, keyLength + EXPIRY_AT, input.expiresAt ?? NO_EXPIRY);
  putUint56(record, keyLength + GENERATION_AT, input.generation);
  if (stats !== null) putStats(record, keyLength + KEY_META_BYTES, stats);
  record.set(value, keyLength + KEY_META_BYTES + size - value.length);
  const end = record.length - CRC_BYTES;
  const crc = crc32(record.subarray(STORAGE_PREFIX_BYTES, end));
  putUint32(record, end, crc);
  return {
    record,
    meta: {
      type: input.type,
      flags: input.flags,
      revision: input.revision,
      created: input.created,
      expiresAt: input.expiresAt,
      generation: input.generation,
      size,
      crc,
      stats,
    },
  };
}

export function toKeyRecord(meta: KeyMeta, value: Uint8Array): KeyRecord {
  const { type, flags, revision, created, expiresAt, generation, size, crc, stats } = meta;
  return { type, flags, revision, created, expiresAt, generation, size, crc, stats, value };
}

/** Extracts the value, without metadata or collection stats. */
export function keyRecordValue(stored: Buffer): Buffer {
  const isString = getUint56(stored, GENERATION_AT) === 0;
  return stored.subarray(
    isString ? KEY_META_BYTES : KEY_META_BYTES + STATS_BYTES + originLength(stored),
    stored.length - CRC_BYTES,
  );
}

/** Returns the record's CRC, or null on a mismatch. */
export function checkedCrc(key: Uint8Array, value: Uint8Array): number | null {
  const end = value.length - CRC_BYTES;
  // The shortest value has a version byte.
  if (end < 1) return null;
  const crc = crc32(value.subarray(0, end), crc32(key.subarray(STORAGE_PREFIX_BYTES)));
  return crc === getUint32(value, end) ? crc : null;
}

/** Returns null if the CRC, the version or a numeric field is invalid. */
export function decodeKeyMeta(key: Uint8Array, stored: Uint8Array): KeyMeta | null {
  if (stored.length < KEY_META_BYTES + CRC_BYTES) return null;
  if (stored[0] !== RECORD_VERSION && stored[0] !== ORIGIN_VERSION) return null;
  const crc = checkedCrc(key, stored);
  if (crc === null) return null;
  const expiresAt = getUint56(stored, EXPIRY_AT);
  const generation = getUint56(stored, GENERATION_AT);
  const size = stored.length - KEY_META_BYTES - CRC_BYTES;
  let stats: CollectionStats | null = null;
  if (generation !== 0) {
    stats = getStats(asBuffer(stored));
    if (stats === null) return null;
  }
  const meta: KeyMeta = {
    type: stored[1] as number,
    flags: stored[2] as number,
    revision: getUint56(stored, REVISION_AT) as Revision,
    created: getUint56(stored, CREATED_AT) as Revision,
    expiresAt: expiresAt === NO_EXPIRY ? null : (expiresAt as EpochMs),
    generation,
    size,
    crc,
    stats,
  };
  const numbers = [meta.revision, meta.created, meta.expiresAt ?? 0, meta.generation];
  return numbers.every(Number.isSafeInteger) ? meta : null;
}

/** Encodes any record other than a key record: version, payload, CRC. */
export function encodeRecord(key: Uint8Array, payload: Uint8Array): Buffer {
  const stored = Buffer.allocUnsafe(1 + payload.length + CRC_BYTES);
  stored[0] = RECORD_VERSION;
  stored.set(payload, 1);
  const end = stored.length - CRC_BYTES;
  putUint32(stored, end, crc32(stored.subarray(0, end), crc32(key.subarray(STORAGE_PREFIX_BYTES))));
  return stored;
}

/** Like `encodeRecord`, but writes into a buffer that starts with a key of `keyLength` bytes. */
export function fillRecord(record: Buffer, keyLength: number, payload: Uint8Array): void {
  record[keyLength] = RECORD_VERSION;
  record.set(payload, keyLength + 1);
  const end = record.length - CRC_BYTES;
  putUint32(record, end, crc32(record.subarray(STORAGE_PREFIX_BYTES, end)));
}

export const recordLength = (payload: number): number => 1 + payload + CRC_BYTES;

export const crcOfStored = (stored: Uint8Array): number =>
  getUint32(stored, stored.length - CRC_BYTES);

/** Returns a view of the payload, or null if the version or checksum is wrong. */
export function decodeRecord(key: Uint8Array, stored: Uint8Array): Buffer | null {
  if (stored[0] !== RECORD_VERSION || checkedCrc(key, stored) === null) return null;
  return asBuffer(stored).subarray(1, stored.length - CRC_BYTES);
}

/** Asserts that the numbers fit their encoded fields. */
export function assertValidKeyRecord(input: NewKeyRecord): void {
  assert(input.type >= 0 && input.type <= 255, 'key type must fit in one byte');
  assert(input.flags >= 0 && input.flags <= 255, 'key flags must fit in one byte');
  assert(Number.isSafeInteger(input.revision), 'revision must be a safe integer');
  assert(input.expiresAt === null || input.expiresAt >= 0, 'expiry must not be negative');
}
