/**
 * Store key layout: `storage prefix u32 | bucket u16 | table u8 | …`, which keeps each bucket
 * contiguous. Storage prefix 0 holds node-level records: `0 | kind u8 | number u64`.
 */
import { type ByteKey, putLatin1 } from '../../../common/bytes.js';
import {
  decodeUint,
  encodeUint,
  getUint32,
  getUint64,
  putUint32,
  putUint64,
  UINT56_BYTES,
} from '../../../common/integers.js';
import type { Revision, StoragePrefix } from '../../../shard/ids.js';
import { BUCKETS } from '../../../shard/slot.js';
import { PAGE_ID_BYTES } from '../../tree/cells.js';

/** The tables within a bucket. Their codes are ASCII letters, to keep key dumps readable. */
export const TABLE_CODES = {
  gcMarkers: 0x62,
  pages: 0x63,
  keys: 0x64,
  history: 0x68,
  locks: 0x6c,
  clusterMetadata: 0x6d,
  sessions: 0x73,
  stagedWrites: 0x77,
  expiryIndex: 0x78,
} as const;
export type Table = keyof typeof TABLE_CODES;

export const STORAGE_PREFIX_BYTES = 4;
/** storage prefix, bucket, table */
export const TABLE_PREFIX_BYTES = 7;
/** storage prefix, bucket, table, database */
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

/** Writes the store key for a user key to the start of `to`, which must be large enough. */
export function putDataKey(
  to: Buffer,
  storagePrefix: StoragePrefix,
  bucket: number,
  database: number,
  key: ByteKey,
): void {
  putTablePrefix(to, storagePrefix, bucket, TABLE_CODES.keys);
  to[TABLE_PREFIX_BYTES] = database;
  putLatin1(to, DATA_KEY_HEADER_BYTES, key);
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

/** The key of an expiry index record. Sorts by expiry time within a bucket. */
export function expiryKey(
  storagePrefix: StoragePrefix,
  bucket: number,
  expiresAt: number,
  database: number,
  key: ByteKey,
): Buffer {
  const bytes = Buffer.allocUnsafe(expiryKeyLength(key));
  putTablePrefix(bytes, storagePrefix, bucket, TABLE_CODES.expiryIndex);
  putUint64(bytes, TABLE_PREFIX_BYTES, expiresAt);
  bytes[TABLE_PREFIX_BYTES + 8] = database;
  bytes.write(key, EXPIRY_KEY_BYTES, 'latin1');
  return bytes;
}

export function decodeExpiryKey(bytes: Buffer) {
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

/** The first possible key of a table. Pass `code + 1` for its exclusive end. */
export function tableStart(storagePrefix: StoragePrefix, bucket: number, code: number): Buffer {
  const bytes = Buffer.allocUnsafe(TABLE_PREFIX_BYTES);
  putTablePrefix(bytes, storagePrefix, bucket, code);
  return bytes;
}

/** The first possible key of a bucket. Bucket 256 gives the end of the storage prefix. */
export function bucketStart(storagePrefix: StoragePrefix, bucket: number): Buffer {
  return tableStart(storagePrefix, bucket, 0).subarray(0, TABLE_PREFIX_BYTES - 1);
}

/** The key range that holds all replica data. */
export const ALL_PREFIXES = {
  gte: bucketStart(1 as StoragePrefix, 0),
  lt: bucketStart(0xffff_ffff as StoragePrefix, BUCKETS),
};

/** What `bucketOfKey` returns for the records of secondary indexes. */
export const INDEX_BUCKET = BUCKETS + 1;

/** The records of secondary indexes. See index/encoding.ts. */
export const INDEX_RANGE = {
  gte: tableStart(0xffff_ffff as StoragePrefix, INDEX_BUCKET, 0x69),
  lt: tableStart(0xffff_ffff as StoragePrefix, INDEX_BUCKET, 0x6a),
};

export const storagePrefixOf = (key: Uint8Array): number => getUint32(key, 0);
export const bucketOfKey = (key: Uint8Array): number =>
  ((key[4] as number) << 8) | (key[5] as number);
export const tableOfKey = (key: Uint8Array): number => key[6] as number;

// Store keys of tree pages: `… | c | tree ID | page ID`. They do not include the user's key, so a
// rename within a bucket moves only the root.
//
// A GC marker has a key of the same form in table `gcMarkers`. Its value is an inner page that lists
// unlinked subtrees, and it is named after the first of them.

const WRITE_INDEX_BYTES = 3;
export const TREE_ID_BYTES = UINT56_BYTES + WRITE_INDEX_BYTES;

/** Unique within a bucket, whose revisions never repeat. `writeIndex` counts within the batch. */
export const newTreeId = (revision: Revision, writeIndex: number): ByteKey =>
  encodeUint(revision, UINT56_BYTES) + encodeUint(writeIndex, WRITE_INDEX_BYTES);

/** The part of a page's or marker's key that follows the table code. */
export const pageName = (treeId: ByteKey, pageId: number): ByteKey =>
  treeId + encodeUint(pageId, PAGE_ID_BYTES);

/** What the store keys of a tree's pages have in common. Complete it with `pageName`. */
export const pageKeyPrefix = (storagePrefix: StoragePrefix, bucket: number, id: ByteKey): ByteKey =>
  encodeUint(storagePrefix, STORAGE_PREFIX_BYTES) +
  String.fromCharCode(bucket >>> 8, bucket & 0xff, TABLE_CODES.pages) +
  id;

/** Decodes the store key of a page or marker. */
export function decodePageKey(key: Buffer): { treeId: ByteKey; pageId: number } {
  const name = key.toString('latin1', TABLE_PREFIX_BYTES);
  return {
    treeId: name.slice(0, TREE_ID_BYTES),
    pageId: decodeUint(name, TREE_ID_BYTES, PAGE_ID_BYTES),
  };
}

/** Kinds of node-level records. */
export const NODE_RECORDS = {
  /** Sequence number of a synced batch. */
  batch: 0x62,
  /** Counters of a snapshot that is fully received but not installed, by storage prefix. */
  incoming: 0x69,
  /** The next storage prefix to allocate. Stored under number 0. */
  nextPrefix: 0x6e,
  /** Counts and digests of a replica, by group. */
  counts: 0x70,
  /** Descriptor of a replica, by group. */
  replica: 0x72,
  /** The next bucket to scrub, in one byte. Stored under number 0. */
  scrubPosition: 0x73,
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
