/** A chunk is the unit in which a backup is read, stored and restored: some keys of one bucket. */

import {
  MAX_KEY_BYTES,
  MAX_PATCHED_STRING_BYTES,
  MAX_STORED_ELEMENT_BYTES,
  MAX_STORED_NAME_BYTES,
  MAX_STORED_VALUE_BYTES,
  MAX_USER_DATABASE,
  MAX_VALUE_BYTES,
} from '../../api/limits.js';
import { ByteReader, ByteWriter } from '../../common/byte-codec.js';
import { type ByteKey, fromByteKey } from '../../common/bytes.js';
import { RkvError } from '../../common/errors.js';
import type { EpochMs } from '../../common/time.js';
import { keyBucket } from '../../shard/slot.js';

/** A string, or a collection with some of its elements. Times are in cluster time. */
export interface BackupKey {
  readonly database: number;
  readonly key: ByteKey;
  readonly type: number;
  readonly expiresAt: EpochMs | null;
  readonly nextElementExpiry: EpochMs | null;
  /** Set for a chunked string, whose elements are its chunks. */
  readonly stringLength: number | null;
  /** The string or the collection's header. */
  readonly value: Uint8Array;
  /** The previous chunk holds earlier elements of this collection. */
  readonly isContinuation: boolean;
  readonly elements: { readonly name: ByteKey; readonly value: Uint8Array }[];
}

export interface ChunkHeader {
  readonly bucket: number;
  /** Counts from 0 for each bucket. */
  readonly sequence: number;
  /** The number of keys of user databases that start in this chunk. */
  readonly userKeys: number;
}

export interface BackupChunk extends Omit<ChunkHeader, 'userKeys'> {
  /** Ordered by database, then by key. */
  readonly keys: readonly BackupKey[];
}

/** Room for the largest element at the end of an almost full chunk. */
export const MAX_CHUNK_BYTES = MAX_STORED_ELEMENT_BYTES + 1024 * 1024;
/** Keys plus elements. Bounds the time that a shard takes to load one chunk. */
export const MAX_CHUNK_RECORDS = 2048;

/** Chunks of buckets this far apart are interleaved, so that a restore loads shards in parallel. */
const BUCKET_STRIDE = 32;

type ChunkPosition = Pick<ChunkHeader, 'bucket' | 'sequence'>;

/** The order of a backup. It ignores shards and leaders, so that equal data gives equal bytes. */
export const compareChunks = (a: ChunkPosition, b: ChunkPosition): number =>
  (a.bucket % BUCKET_STRIDE) - (b.bucket % BUCKET_STRIDE) ||
  a.sequence - b.sequence ||
  a.bucket - b.bucket;

const out = new ByteWriter();

export function encodeChunk({ bucket, sequence, keys }: BackupChunk): Buffer {
  out.reset();
  out.byte(bucket);
  out.varint(sequence);
  out.varint(keys.filter((key) => key.database <= MAX_USER_DATABASE && !key.isContinuation).length);
  out.varint(keys.length);
  for (const key of keys) {
    out.byte(key.database);
    out.text(key.key);
    out.byte(key.type);
    out.optionalVarint(key.expiresAt);
    out.optionalVarint(key.nextElementExpiry);
    out.optionalVarint(key.stringLength);
    out.bytes(key.value);
    out.flag(key.isContinuation);
    out.varint(key.elements.length);
    for (const { name, value } of key.elements) {
      out.text(name);
      out.bytes(value);
    }
  }
  return out.finish();
}

const readElement = (reader: ByteReader) => ({ name: reader.text(), value: reader.bytes() });

const readKey = (reader: ByteReader): BackupKey => ({
  database: reader.byte(),
  key: reader.text(),
  type: reader.byte(),
  expiresAt: reader.optionalVarint() as EpochMs | null,
  nextElementExpiry: reader.optionalVarint() as EpochMs | null,
  stringLength: reader.optionalVarint(),
  value: reader.bytes(),
  isContinuation: reader.flag(),
  elements: reader.list(readElement),
});

const readHeader = (reader: ByteReader): ChunkHeader => ({
  bucket: reader.byte(),
  sequence: reader.varint(),
  userKeys: reader.varint(),
});

export const decodeChunkHeader = (bytes: Uint8Array): ChunkHeader =>
  readHeader(new ByteReader(bytes));

/** Decodes a chunk that `parseChunk` has accepted. Values are views into `bytes`. */
export function decodeChunk(bytes: Uint8Array): BackupChunk {
  const reader = new ByteReader(bytes);
  const { bucket, sequence } = readHeader(reader);
  const keys = reader.list(readKey);
  reader.end();
  return { bucket, sequence, keys };
}

const precedes = (a: BackupKey | undefined, b: BackupKey): boolean =>
  a === undefined || (a.database === b.database ? a.key < b.key : a.database < b.database);

/** Names must ascend, except that those of a list are all empty. */
const hasValidElements = ({ elements }: BackupKey): boolean =>
  elements.every(({ name, value }, i) => {
    const previous = elements[i - 1]?.name ?? '';
    const fits =
      name.length <= MAX_STORED_NAME_BYTES &&
      value.length <= MAX_STORED_VALUE_BYTES &&
      name.length + value.length <= MAX_STORED_ELEMENT_BYTES;
    return fits && (previous < name || previous + name === '');
  });

const isWellFormed = ({ bucket, keys }: BackupChunk): boolean =>
  keys.reduce((sum, { elements }) => sum + 1 + elements.length, 0) <= MAX_CHUNK_RECORDS &&
  keys.every(
    (key, i) =>
      key.key.length <= MAX_KEY_BYTES &&
      key.value.length <= MAX_VALUE_BYTES &&
      (key.stringLength ?? 0) <= 2 * MAX_PATCHED_STRING_BYTES &&
      keyBucket(fromByteKey(key.key)) === bucket &&
      precedes(keys[i - 1], key) &&
      hasValidElements(key),
  );

/**
 * Decodes a chunk from a client.
 *
 * @throws {RkvError} `CORRUPT` if it is malformed, too large, or has a repeated or misplaced key.
 */
export function parseChunk(bytes: Uint8Array): BackupChunk {
  let cause: unknown;
  try {
    const chunk = bytes.length <= MAX_CHUNK_BYTES ? decodeChunk(bytes) : null;
    if (chunk !== null && isWellFormed(chunk)) return chunk;
  } catch (error) {
    cause = error;
  }
  throw new RkvError('CORRUPT', 'the backup contains a malformed chunk', { cause });
}
