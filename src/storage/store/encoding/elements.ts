/**
 * Encoding of collection elements. The key is `… | c | database | escaped user key | generation |
 * name`, so a generation's elements are contiguous and sorted by name. The bytes from database to
 * generation form the generation name, which is also the key of its GC marker in table `gcMarkers`.
 */
import { Arena } from '../../../common/arena.js';
import { type ByteKey, putLatin1 } from '../../../common/bytes.js';
import type { StoragePrefix } from '../../../common/ids.js';
import { putUint56, UINT56_BYTES } from '../../../common/integers.js';
import type { CollectionRef, KeyMeta, KeyRef, OriginKey } from '../types.js';
import { putTablePrefix, TABLE_CODES, TABLE_PREFIX_BYTES } from './keys.js';
import { CRC_BYTES, crcOfStored, fillRecord, recordLength } from './records.js';

/** Encoded elements live until the next flush at most, so those in one chunk are freed together. */
const arena = new Arena(64 * 1024);

/** A zero byte inside a key is followed by 255, the end of the key by 1. */
const ESCAPED_ZERO = '\0\xff';
const END = '\0\x01';

/** The escaping preserves order and is prefix-free. */
export const escapeKey = (key: ByteKey): string =>
  (key.includes('\0') ? key.replaceAll('\0', ESCAPED_ZERO) : key) + END;

/** Database, escaped key and generation. Independent of the storage prefix. */
export function generationName({ database, key }: OriginKey, generation: number): ByteKey {
  const number = Buffer.allocUnsafe(UINT56_BYTES);
  putUint56(number, 0, generation);
  return String.fromCharCode(database) + escapeKey(key) + number.toString('latin1');
}

/** The key prefix shared by all elements of a generation. */
export function generationPrefix(
  storagePrefix: StoragePrefix,
  bucket: number,
  name: ByteKey,
): Buffer {
  const prefix = Buffer.allocUnsafe(TABLE_PREFIX_BYTES + name.length);
  putTablePrefix(prefix, storagePrefix, bucket, TABLE_CODES.elements);
  prefix.write(name, TABLE_PREFIX_BYTES, 'latin1');
  return prefix;
}

export function elementKey(prefix: Buffer, name: ByteKey): Buffer {
  const key = Buffer.allocUnsafe(prefix.length + name.length);
  key.set(prefix);
  putLatin1(key, prefix.length, name);
  return key;
}

/** The exclusive upper bound of a generation's element keys. */
export function generationEnd(prefix: Buffer): Buffer {
  // Increment the last byte that is not 0xff. One exists: a generation's first byte is below 32.
  const end = Buffer.from(prefix);
  let at = end.length - 1;
  while (end[at] === 0xff) at--;
  end[at] = (end[at] as number) + 1;
  return end.subarray(0, at + 1);
}

/** Key, version, payload and CRC in one buffer, as the flush writes them. */
export function encodeElement(prefix: Buffer, name: ByteKey, payload: Uint8Array): Buffer {
  const keyLength = prefix.length + name.length;
  const record = arena.allocate(keyLength + recordLength(payload.length));
  record.set(prefix);
  putLatin1(record, prefix.length, name);
  fillRecord(record, keyLength, payload);
  return record;
}

export const elementPayload = (record: Buffer, keyLength: number): Buffer =>
  record.subarray(keyLength + 1, record.length - CRC_BYTES);

/** Returns the collection that a key with this metadata refers to. */
export function collectionRef(
  ref: KeyRef,
  { generation, stats }: Pick<KeyMeta, 'generation' | 'stats'>,
): CollectionRef {
  const { database, key } = stats?.origin ?? ref;
  return { bucket: ref.bucket, database, key, generation, id: `${generation}:${database}:${key}` };
}

/** Returns a function that computes the CRC that an element has on every replica. */
export function elementChecksummer(
  ref: CollectionRef,
): (name: ByteKey, payload: Uint8Array) => number {
  const prefix = generationPrefix(
    0 as StoragePrefix,
    ref.bucket,
    generationName(ref, ref.generation),
  );
  return (name, payload) => crcOfStored(encodeElement(prefix, name, payload));
}

/**
 * Returns the offset just past the generation name in a key of table `elements` or `b`, or -1 if
 * malformed.
 */
export function elementNameOffset(key: Uint8Array): number {
  for (let at = TABLE_PREFIX_BYTES + 1; at + 1 < key.length; at++) {
    if (key[at] !== 0) continue;
    if (key[at + 1] === 1) {
      const start = at + 2 + UINT56_BYTES;
      return start <= key.length ? start : -1;
    }
    if (key[at + 1] !== 0xff) return -1;
    at++;
  }
  return -1;
}
