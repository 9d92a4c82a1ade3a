/**
 * Keys of the store: `space u32 | bucket u16 | table u8 | …`, so that all that belongs to a bucket
 * is one run. Space 0 is the node's own: `0 | kind u8 | number u64`. See docs/formats.md, "Store".
 */
import type { ByteKey } from '../../common/bytes.js';
import type { StoragePrefix } from '../../common/ids.js';
import { getUint32, getUint64, putUint32, putUint64 } from '../../common/integers.js';
import { BUCKETS } from '../../common/shard/slot.js';
import type { Table } from './types.js';

/** Tables are named by their letter's code, so a dump of keys can be read. */
export const TABLE_CODES = {
  b: 0x62,
  c: 0x63,
  d: 0x64,
  h: 0x68,
  l: 0x6c,
  m: 0x6d,
  s: 0x73,
  x: 0x78,
} as const satisfies Record<Table, number>;

export const STORAGE_PREFIX_BYTES = 4;
/** space, bucket, table */
export const TABLE_PREFIX_BYTES = 7;
/** space, bucket, table, database */
export const DATA_KEY_HEADER_BYTES = 8;

const EXPIRY_KEY_BYTES = TABLE_PREFIX_BYTES + 8 + 1;

export function putTablePrefix(
  to: Uint8Array,
  storagePrefix: StoragePrefix,
  bucket: number,
  code: number,
): void {
  putUint32(to, 0, storagePrefix);
  to[4] = bucket >>> 8;
  to[5] = bucket;
  to[6] = code;
}

/** Writes the key of a head to the front of `to`, which has at least its room. */
export function putDataKey(
  to: Buffer,
  storagePrefix: StoragePrefix,
  bucket: number,
  database: number,
  key: ByteKey,
): void {
  putTablePrefix(to, storagePrefix, bucket, TABLE_CODES.d);
  to[TABLE_PREFIX_BYTES] = database;
  to.write(key, DATA_KEY_HEADER_BYTES, 'latin1');
}

export function dataKey(
  storagePrefix: StoragePrefix,
  bucket: number,
  database: number,
  key: ByteKey,
): Buffer {
  const bytes = Buffer.allocUnsafe(DATA_KEY_HEADER_BYTES + key.length);
  putDataKey(bytes, storagePrefix, bucket, database, key);
  return bytes;
}

export const expiryKeyLength = (key: ByteKey): number => EXPIRY_KEY_BYTES + key.length;

/** Where a deadline row lies; sorts by deadline inside its bucket. */
export function expiryKey(
  storagePrefix: StoragePrefix,
  bucket: number,
  expiresAt: number,
  database: number,
  key: ByteKey,
): Buffer {
  const bytes = Buffer.allocUnsafe(expiryKeyLength(key));
  putTablePrefix(bytes, storagePrefix, bucket, TABLE_CODES.x);
  putUint64(bytes, TABLE_PREFIX_BYTES, expiresAt);
  bytes[TABLE_PREFIX_BYTES + 8] = database;
  bytes.write(key, EXPIRY_KEY_BYTES, 'latin1');
  return bytes;
}

export interface ExpiryKey {
  readonly expiresAt: number;
  readonly database: number;
  readonly key: ByteKey;
}

/** Of a key that has the prefix of a deadline table. */
export function decodeExpiryKey(bytes: Buffer): ExpiryKey {
  return {
    expiresAt: getUint64(bytes, TABLE_PREFIX_BYTES),
    database: bytes[TABLE_PREFIX_BYTES + 8] as number,
    key: bytes.toString('latin1', EXPIRY_KEY_BYTES),
  };
}

export function recordKey(
  storagePrefix: StoragePrefix,
  bucket: number,
  table: Table,
  key: ByteKey,
): Buffer {
  const bytes = Buffer.allocUnsafe(recordKeyLength(key));
  putRecordKey(bytes, storagePrefix, bucket, table, key);
  return bytes;
}

export const recordKeyLength = (key: ByteKey): number => TABLE_PREFIX_BYTES + key.length;

export function putRecordKey(
  bytes: Buffer,
  storagePrefix: StoragePrefix,
  bucket: number,
  table: Table,
  key: ByteKey,
): void {
  putTablePrefix(bytes, storagePrefix, bucket, TABLE_CODES[table]);
  bytes.write(key, TABLE_PREFIX_BYTES, 'latin1');
}

/** The first possible key of a table; with `code` + 1 the end of it. */
export function tableStart(storagePrefix: StoragePrefix, bucket: number, code: number): Buffer {
  const bytes = Buffer.allocUnsafe(TABLE_PREFIX_BYTES);
  putTablePrefix(bytes, storagePrefix, bucket, code);
  return bytes;
}

/** The first possible key of a bucket; bucket 256 gives the end of the space's data. */
export function bucketStart(storagePrefix: StoragePrefix, bucket: number): Buffer {
  const bytes = Buffer.allocUnsafe(6);
  putUint32(bytes, 0, storagePrefix);
  bytes[4] = bucket >>> 8;
  bytes[5] = bucket;
  return bytes;
}

/** The rows of all replicas. */
export const ALL_PREFIXES = {
  gte: bucketStart(1 as StoragePrefix, 0),
  lt: bucketStart(0xffff_ffff as StoragePrefix, BUCKETS),
};

export const prefixOfKey = (key: Uint8Array): number => getUint32(key, 0);
export const bucketOfKey = (key: Uint8Array): number =>
  ((key[4] as number) << 8) | (key[5] as number);
export const tableOfKey = (key: Uint8Array): number => key[6] as number;

/** Rows of the node itself. */
export const NODE_RECORDS = {
  /** One per write of the store. */
  batch: 0x62,
  /** Counts of a space that was received whole and is not installed yet. */
  incoming: 0x69,
  /** The next space to give out; number 0. */
  nextPrefix: 0x6e,
  /** Counts and digests of a replica, by group. */
  counts: 0x70,
  /** Descriptor of a replica, by group. */
  replica: 0x72,
} as const;

const NODE_KEY_BYTES = STORAGE_PREFIX_BYTES + 1 + 8;

export function nodeKey(kind: number, number: number): Buffer {
  const bytes = Buffer.alloc(NODE_KEY_BYTES);
  bytes[STORAGE_PREFIX_BYTES] = kind;
  putUint64(bytes, STORAGE_PREFIX_BYTES + 1, number);
  return bytes;
}

export function decodeNodeKey(key: Uint8Array): { kind: number; number: number } | null {
  if (key.length !== NODE_KEY_BYTES) return null;
  return {
    kind: key[STORAGE_PREFIX_BYTES] as number,
    number: getUint64(key, STORAGE_PREFIX_BYTES + 1),
  };
}
