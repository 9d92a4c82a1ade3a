/**
 * Values of the store. Every value, of whatever table, ends in a CRC-32 over its key (from the
 * bucket on, so that it stays right in another space) and the bytes before it: LevelDB as we use it
 * verifies nothing, so a row that does not fit its CRC is the only sign of rot. A head is encoded
 * once, key and value in one buffer, and that buffer is what the overlay keeps and the flush
 * writes.
 */
import { Arena } from '../../common/arena.js';
import { assert } from '../../common/assert.js';
import { asBuffer } from '../../common/bytes.js';
import { crc32 } from '../../common/checksum.js';
import type { EpochMs, Revision, StoragePrefix } from '../../common/ids.js';
import {
  DIGEST_MODULUS,
  digestPlus,
  getUint32,
  getUint56,
  putUint32,
  putUint56,
  UINT56_BYTES,
} from '../../common/integers.js';
import type { CollectionStats, OriginKey } from './collection-stats.js';
import { DATA_KEY_HEADER_BYTES, putDataKey, STORAGE_PREFIX_BYTES } from './keys.js';
import type { KeyMeta, KeyRecord, KeyRef, NewKeyRecord } from './types.js';

export const RECORD_VERSION = 1;
/** Of the head of a collection whose elements lie under another key's name: see `Facts.home`. */
const ORIGIN_VERSION = 2;

/** Records live from apply to flush, so those of a chunk die together. */
const arena = new Arena(64 * 1024);

/** version, type, flags, then revision, created, deadline, generation of 7 bytes each */
export const KEY_META_BYTES = 3 + 4 * UINT56_BYTES;
export const CRC_BYTES = 4;

const REVISION_AT = 3;
const CREATED_AT = REVISION_AT + UINT56_BYTES;
const EXPIRY_AT = CREATED_AT + UINT56_BYTES;
const GENERATION_AT = EXPIRY_AT + UINT56_BYTES;
/** Before the value of a head with a generation: rows, bytes, digest, wake of 7 bytes each. */
export const STATS_BYTES = 4 * UINT56_BYTES;
/** Behind them in a row of HOME_VERSION, before that key: its database, and its length (u16). */
const ORIGIN_BYTES = 3;
/** No deadline: one above the largest safe integer. */
const NO_EXPIRY = 2 ** 53;

/** A head as the overlay keeps it. */
export interface EncodedKeyRecord {
  readonly meta: KeyMeta;
  /** Store key, header, value, CRC. */
  readonly record: Buffer;
}

export const dataKeyLength = (keyLength: number): number => DATA_KEY_HEADER_BYTES + keyLength;

/** What a head means to its bucket: those of its elements are in its care. */
export const totalDigest = ({ crc, stats }: KeyMeta): number =>
  stats === null ? crc : digestPlus(stats.digest, crc);
export const totalBytes = ({ size, stats }: KeyMeta): number =>
  stats === null ? size : size + stats.bytes;

/** When somebody must look at the key: it is due, or one of its elements may be. */
export function earliestExpiry(meta: KeyMeta | null): EpochMs | null {
  if (meta === null) return null;
  const nextElementExpiry = meta.stats === null ? null : meta.stats.nextElementExpiry;
  if (nextElementExpiry === null || meta.expiresAt === null)
    return nextElementExpiry ?? meta.expiresAt;
  return nextElementExpiry < meta.expiresAt ? nextElementExpiry : meta.expiresAt;
}

/** What stands before the value that a writer has given. */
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

/** Length of the home that a stored head has between its facts and its value; 0: none. */
const originLength = (stored: Buffer): number =>
  stored[0] === ORIGIN_VERSION
    ? ORIGIN_BYTES + stored.readUInt16BE(KEY_META_BYTES + STATS_BYTES + 1)
    : 0;

function getOrigin(stored: Buffer): OriginKey {
  const offset = KEY_META_BYTES + STATS_BYTES;
  const key = stored.toString('latin1', offset + ORIGIN_BYTES, offset + originLength(stored));
  return { database: stored[offset] as number, key };
}

/** Null: they cannot have been written. */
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

/**
 * Encodes and copies: nothing of `head.value` is kept. `facts` belong to a head with a generation
 * and to no other.
 */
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

/** The value as its writer gave it: without facts. */
export function keyRecordValue(stored: Buffer): Buffer {
  const isString = getUint56(stored, GENERATION_AT) === 0;
  return stored.subarray(
    isString ? KEY_META_BYTES : KEY_META_BYTES + STATS_BYTES + originLength(stored),
    stored.length - CRC_BYTES,
  );
}

/** The CRC that the row carries, when it is right; null when the row is not what was written. */
export function checkedCrc(key: Uint8Array, value: Uint8Array): number | null {
  const end = value.length - CRC_BYTES;
  // The shortest value has a version byte.
  if (end < 1) return null;
  const crc = crc32(value.subarray(0, end), crc32(key.subarray(STORAGE_PREFIX_BYTES)));
  return crc === getUint32(value, end) ? crc : null;
}

/** Header of a stored head; null when its CRC, version or a number is wrong. */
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

/** Any other row: version, payload, CRC. */
export function encodeRecord(key: Uint8Array, payload: Uint8Array): Buffer {
  const stored = Buffer.allocUnsafe(1 + payload.length + CRC_BYTES);
  stored[0] = RECORD_VERSION;
  stored.set(payload, 1);
  const end = stored.length - CRC_BYTES;
  putUint32(stored, end, crc32(stored.subarray(0, end), crc32(key.subarray(STORAGE_PREFIX_BYTES))));
  return stored;
}

/** What `encodeRow` makes, behind the key of `keyLength` bytes that the record begins with. */
export function fillRecord(record: Buffer, keyLength: number, payload: Uint8Array): void {
  record[keyLength] = RECORD_VERSION;
  record.set(payload, keyLength + 1);
  const end = record.length - CRC_BYTES;
  putUint32(record, end, crc32(record.subarray(STORAGE_PREFIX_BYTES, end)));
}

export const recordLength = (payload: number): number => 1 + payload + CRC_BYTES;

export const crcOfStored = (stored: Uint8Array): number =>
  getUint32(stored, stored.length - CRC_BYTES);

/** Payload of a row of `encodeRow`, a view; null when it is not what was written. */
export function decodeRecord(key: Uint8Array, stored: Uint8Array): Buffer | null {
  if (stored[0] !== RECORD_VERSION || checkedCrc(key, stored) === null) return null;
  return asBuffer(stored).subarray(1, stored.length - CRC_BYTES);
}

/** What a writer may ask for; the numbers must fit their fields. */
export function assertValidKeyRecord(input: NewKeyRecord): void {
  assert(input.type >= 0 && input.type <= 255, 'a head type has one byte');
  assert(input.flags >= 0 && input.flags <= 255, 'head flags have one byte');
  assert(Number.isSafeInteger(input.revision), 'a revision is a safe integer');
  assert(input.expiresAt === null || input.expiresAt >= 0, 'a deadline is not negative');
}
