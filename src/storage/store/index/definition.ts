/** The encoding of an index's definition, which the catalog, backups and the store share. */

import { prefixRange } from '../../../api/key-range.js';
import { type ByteKey, copyBytes } from '../../../common/bytes.js';
import type { StoragePrefix } from '../../../shard/ids.js';
import type { StoreRange } from '../../engine/ordered-store.js';
import { byte, bytes, decode, encode, list, struct, text, uint } from '../../layout.js';
import { dataKey } from '../encoding/keys.js';
import type { IndexDefinition } from './types.js';

export const DEFINITION = struct<IndexDefinition>({
  id: uint(),
  name: text,
  keyType: byte,
  prefixes: list(text),
  args: list(bytes),
});

export const encodeDefinition = (definition: IndexDefinition): Buffer =>
  encode(DEFINITION, definition);

/**
 * The result does not refer to `encoded`.
 *
 * @throws {MalformedRecord}
 */
export const decodeDefinition = (encoded: Uint8Array): IndexDefinition =>
  decode(DEFINITION, copyBytes(encoded));

/** Whether a key of database 0 starts with one of the index's prefixes. */
export function hasIndexedPrefix({ prefixes }: IndexDefinition, key: ByteKey): boolean {
  for (const prefix of prefixes) if (key.startsWith(prefix)) return true;
  return false;
}

/** The store keys of one bucket that have an index's prefixes, in order. */
export const coveredRanges = (
  { prefixes }: IndexDefinition,
  storagePrefix: StoragePrefix,
  bucket: number,
): StoreRange[] =>
  prefixes.map(prefixRange).map(({ from, to }) => ({
    gte: dataKey(storagePrefix, bucket, 0, from),
    lt: to === null ? dataKey(storagePrefix, bucket, 1, '') : dataKey(storagePrefix, bucket, 0, to),
  }));
