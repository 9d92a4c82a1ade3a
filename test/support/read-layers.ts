/** The rules of src/storage/store/read/key-reader.ts that are too expensive to assert in production. */

import { dataKey } from '../../src/storage/store/encoding/keys.js';
import { decodeKeyMeta } from '../../src/storage/store/encoding/records.js';
import type { ShardStore } from '../../src/storage/store/shard-store.js';
import type { KeyRef } from '../../src/storage/store/types.js';

const storeKey = (shard: ShardStore, { bucket, database, key }: KeyRef): Buffer =>
  dataKey(shard.prefixForBucket(bucket), bucket, database, key);

/** The CRC according to layers 1 and 2. Null if the key is absent, and undefined if they do not know it. */
function knownCrc({ keys }: ShardStore, ref: KeyRef): number | null | undefined {
  const cachedKey = keys.peek(ref);
  return cachedKey ? (cachedKey.meta?.crc ?? null) : keys.cachedCrc(ref);
}

/** Returns the rule that layers 1 and 2 break for a key, or null. Changes nothing, and holds on a faulty disk. */
export function memoryLayerProblem(shard: ShardStore, ref: KeyRef): string | null {
  const cachedKey = shard.keys.peek(ref);
  if (cachedKey === undefined) return null;
  if (shard.prefixForBucket(ref.bucket) === 0) return "the overlay has another shard's key";
  if (shard.keys.cachedCrc(ref) !== undefined)
    return 'the key is in both the overlay and the metadata cache';
  const { meta, record, isDirty } = cachedKey;
  if ((record !== null) !== (isDirty && meta !== null))
    return 'exactly the dirty keys that exist must have a record to flush';
  if (meta !== null && shard.counters.isCleared(ref.bucket, ref.database, meta.revision))
    return 'the overlay has a key that FLUSHDB has removed';
  return null;
}

/** Compares each layer with the store, which must be intact. Returns the first difference, or null. */
export function storedLayerProblem(shard: ShardStore, ref: KeyRef): string | null {
  const { store, keyFilter, records } = shard.context;
  const key = storeKey(shard, ref);
  const stored = store.getSync(key);
  if (stored && !keyFilter.mayContain(key)) return 'the key filter hides a stored key';
  // A running flush updates the store first, then the record cache, and then the overlay.
  if (shard.keys.peek(ref)?.isDirty) return null;
  const copy = records.get(key);
  if (copy && !(stored && copy.equals(stored))) return 'the record cache differs from the store';
  const crc = knownCrc(shard, ref);
  if (crc !== undefined && crc !== (stored ? decodeKeyMeta(key, stored)?.crc : null))
    return 'the metadata of a clean key differs from the store';
  return null;
}
