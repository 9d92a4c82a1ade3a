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
import { asBuffer, putLatin1, toByteKey } from '../../../common/bytes.js';
import { crc32 } from '../../../common/checksum.js';
import {
  getUint32,
  getUint56,
  putUint32,
  putUint56,
  UINT56_BYTES,
} from '../../../common/integers.js';
import type { EpochMs } from '../../../common/time.js';
import type { Revision, StoragePrefix } from '../../../shard/ids.js';
import type { KeyMeta, KeyRecord, KeyRef, NewKeyRecord, TreeStats } from '../types.js';
import {
  DATA_KEY_HEADER_BYTES,
  expiryKeyLength,
  putDataKey,
  STORAGE_PREFIX_BYTES,
  TREE_ID_BYTES,
} from './keys.js';

export const RECORD_VERSION = 1;
/** Version of a key record that includes `TreeStats`. */
const TREE_VERSION = 2;

/** Records live from apply until flush, so those in one arena chunk are freed together. */
const arena = new Arena(64 * 1024);

/** version, type, flags, then revision, created and expiry of 7 bytes each */
export const KEY_META_BYTES = 3 + 3 * UINT56_BYTES;
export const CRC_BYTES = 4;

const REVISION_AT = 3;
const CREATED_AT = REVISION_AT + UINT56_BYTES;
const EXPIRY_AT = CREATED_AT + UINT56_BYTES;
/** One above the largest safe integer. Stands for null. */
const ABSENT = 2 ** 53;

/** Offsets within the tree stats, which precede the value. */
const TREE_BYTES_AT = TREE_ID_BYTES;
const ELEMENT_EXPIRY_AT = TREE_BYTES_AT + UINT56_BYTES;
const STRING_LENGTH_AT = ELEMENT_EXPIRY_AT + UINT56_BYTES;
const HAS_PAGES_AT = STRING_LENGTH_AT + UINT56_BYTES;
export const TREE_STATS_BYTES = HAS_PAGES_AT + 1;

/** A key record as held in the overlay. */
export interface EncodedKeyRecord {
  readonly meta: KeyMeta;
  /** Store key, metadata, value and CRC. */
  readonly record: Buffer;
}

export const dataKeyLength = (keyLength: number): number => DATA_KEY_HEADER_BYTES + keyLength;

/** The size of a key's data, including any pages. */
export const totalBytes = ({ size, tree }: KeyMeta): number => (tree === null ? size : tree.bytes);

/** The earliest time at which the key or one of its elements may expire, or null. */
export function earliestExpiry(meta: KeyMeta | null): EpochMs | null {
  if (meta === null) return null;
  const nextElementExpiry = meta.tree === null ? null : meta.tree.nextElementExpiry;
  if (nextElementExpiry === null || meta.expiresAt === null)
    return nextElementExpiry ?? meta.expiresAt;
  return nextElementExpiry < meta.expiresAt ? nextElementExpiry : meta.expiresAt;
}

function putTreeStats(to: Buffer, offset: number, tree: TreeStats): void {
  putLatin1(to, offset, tree.id);
  putUint56(to, offset + TREE_BYTES_AT, tree.bytes);
  putUint56(to, offset + ELEMENT_EXPIRY_AT, tree.nextElementExpiry ?? ABSENT);
  putUint56(to, offset + STRING_LENGTH_AT, tree.stringLength ?? ABSENT);
  to[offset + HAS_PAGES_AT] = Number(tree.hasPages);
}

function getOptional<T extends number>(stored: Uint8Array, offset: number): T | null {
  const number = getUint56(stored, offset);
  return number === ABSENT ? null : (number as T);
}

const getTreeStats = (stored: Buffer, offset: number): TreeStats => ({
  id: stored.toString('latin1', offset, offset + TREE_ID_BYTES),
  bytes: getUint56(stored, offset + TREE_BYTES_AT),
  nextElementExpiry: getOptional<EpochMs>(stored, offset + ELEMENT_EXPIRY_AT),
  stringLength: getOptional(stored, offset + STRING_LENGTH_AT),
  hasPages: stored[offset + HAS_PAGES_AT] === 1,
});

const valueOffset = (hasTree: boolean): number =>
  hasTree ? KEY_META_BYTES + TREE_STATS_BYTES : KEY_META_BYTES;

/** Encodes a key record, copying the value. */
export function encodeKeyRecord(
  storagePrefix: StoragePrefix,
  ref: KeyRef,
  input: NewKeyRecord,
): EncodedKeyRecord {
  const keyLength = dataKeyLength(ref.key.length);
  const { value, tree = null } = input;
  const valueAt = keyLength + valueOffset(tree !== null);
  const record = arena.allocate(valueAt + value.length + CRC_BYTES);
  putDataKey(record, storagePrefix, ref.bucket, ref.database, ref.key);
  record[keyLength] = tree === null ? RECORD_VERSION : TREE_VERSION;
  record[keyLength + 1] = input.type;
  record[keyLength + 2] = input.flags;
  putUint56(record, keyLength + REVISION_AT, input.revision);
  putUint56(record, keyLength + CREATED_AT, input.created);
  putUint56(record, keyLength + EXPIRY_AT, input.expiresAt ?? ABSENT);
  if (tree !== null) putTreeStats(record, keyLength + KEY_META_BYTES, tree);
  record.set(value, valueAt);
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
      size: value.length,
      crc,
      tree,
    },
  };
}

export function toKeyRecord(meta: KeyMeta, value: Uint8Array): KeyRecord {
  const { type, flags, revision, created, expiresAt, size, crc, tree } = meta;
  return { type, flags, revision, created, expiresAt, size, crc, tree, value };
}

/** Extracts the value, without metadata or tree stats. */
export const keyRecordValue = (stored: Buffer): Buffer =>
  stored.subarray(valueOffset(stored[0] === TREE_VERSION), stored.length - CRC_BYTES);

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
  const hasTree = stored[0] === TREE_VERSION;
  const size = stored.length - valueOffset(hasTree) - CRC_BYTES;
  if (size < 0 || (!hasTree && stored[0] !== RECORD_VERSION)) return null;
  const crc = checkedCrc(key, stored);
  if (crc === null) return null;
  const meta: KeyMeta = {
    type: stored[1] as number,
    flags: stored[2] as number,
    revision: getUint56(stored, REVISION_AT) as Revision,
    created: getUint56(stored, CREATED_AT) as Revision,
    expiresAt: getOptional<EpochMs>(stored, EXPIRY_AT),
    size,
    crc,
    tree: hasTree ? getTreeStats(asBuffer(stored), KEY_META_BYTES) : null,
  };
  const numbers = [meta.revision, meta.created, meta.expiresAt ?? 0, totalBytes(meta)];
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
  record.set(payload, payloadOffset(keyLength));
  frameRecord(record, keyLength);
}

/** Where the payload starts in a buffer that holds a key and its record. */
export const payloadOffset = (keyLength: number): number => keyLength + 1;

/** Like `fillRecord`, for a payload that is already at `payloadOffset`. */
export function frameRecord(record: Buffer, keyLength: number): void {
  record[keyLength] = RECORD_VERSION;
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

interface KeySizes {
  /** Size of the string value, or of the collection's elements. */
  readonly dataBytes: number;
  readonly expiresAt: number | null;
  readonly nextElementExpiry: number | null;
}

/** For MEMORY USAGE: total bytes of the key record, its expiry index record and its elements. O(1). */
export function storedBytes(name: Uint8Array, sizes: KeySizes): number {
  const key = toByteKey(name);
  const expires = (sizes.expiresAt ?? sizes.nextElementExpiry) !== null;
  const expiryBytes = expires ? expiryKeyLength(key) + recordLength(0) : 0;
  return dataKeyLength(key.length) + KEY_META_BYTES + sizes.dataBytes + CRC_BYTES + expiryBytes;
}
