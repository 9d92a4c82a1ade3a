/**
 * Computes a key's encoded size on one replica for MEMORY USAGE, ignoring LevelDB's prefix
 * compression.
 */

import { toByteKey } from '../../../common/bytes.js';
import { generationName } from './elements.js';
import { expiryKeyLength, TABLE_PREFIX_BYTES } from './keys.js';
import { CRC_BYTES, dataKeyLength, KEY_META_BYTES, recordLength } from './records.js';

const EMPTY_RECORD_BYTES = recordLength(0);

interface KeySizes {
  readonly size: number;
  readonly elementCount: number;
  readonly elementBytes: number;
  readonly expiresAt: number | null;
  readonly nextElementExpiry: number | null;
}

/** Total bytes of the key record, its expiry index record and its elements. O(1). */
export function storedBytes(name: Uint8Array, sizes: KeySizes): number {
  const key = toByteKey(name);
  const keyRecordBytes = dataKeyLength(key.length) + KEY_META_BYTES + sizes.size + CRC_BYTES;
  const expires = (sizes.expiresAt ?? sizes.nextElementExpiry) !== null;
  const expiryBytes = expires ? expiryKeyLength(key) + EMPTY_RECORD_BYTES : 0;
  const elementOverheadBytes =
    TABLE_PREFIX_BYTES + generationName({ database: 0, key }, 0).length + EMPTY_RECORD_BYTES;
  return (
    keyRecordBytes + expiryBytes + sizes.elementCount * elementOverheadBytes + sizes.elementBytes
  );
}
