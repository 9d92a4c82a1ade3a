/**
 * Computes a key's encoded size on one replica for MEMORY USAGE, ignoring LevelDB's prefix
 * compression.
 */

import type { KeyMeta, KeyRef } from '../types.js';
import { generationName } from './elements.js';
import { expiryKeyLength, TABLE_PREFIX_BYTES } from './keys.js';
import {
  CRC_BYTES,
  dataKeyLength,
  earliestExpiry,
  KEY_META_BYTES,
  recordLength,
} from './records.js';

const EMPTY_RECORD_BYTES = recordLength(0);

/** Total bytes of the key record, its expiry index record and its elements. O(1). */
export function storedBytes(ref: KeyRef, meta: KeyMeta): number {
  const { key } = ref;
  const keyRecordBytes = dataKeyLength(key.length) + KEY_META_BYTES + meta.size + CRC_BYTES;
  const expiryBytes = earliestExpiry(meta) === null ? 0 : expiryKeyLength(key) + EMPTY_RECORD_BYTES;
  if (meta.stats === null) return keyRecordBytes + expiryBytes;
  const { records, bytes } = meta.stats;
  const elementPrefixBytes =
    TABLE_PREFIX_BYTES + generationName(meta.stats.origin ?? ref, meta.generation).length;
  return keyRecordBytes + expiryBytes + records * (elementPrefixBytes + EMPTY_RECORD_BYTES) + bytes;
}
