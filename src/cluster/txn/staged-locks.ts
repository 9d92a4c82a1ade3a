/**
 * Builds the log entries that *stage* an attempt's locks, so that they block readers too. No I/O.
 *
 * An ordinary lock exists only in its leader's memory, and readers pass it. That is harmless while the key
 * stays the same. But a key can expire while it is locked:
 *
 * 1. At 90, the script T1 locks `lease`, which expires at 100. It finds the key alive, and so decides to
 *    write `result`, which is in another shard.
 * 2. At 105, the reader R finds that `lease` has expired. It then reads `result`, which is missing.
 * 3. At 110, T1 prepares. If it committed, no order would explain what R saw: T1 precedes the expiry, and
 *    the expiry precedes R, yet R has missed T1's write.
 *
 * So the shard refuses that prepare with `key-expired`. But if keys keep expiring, every retry could fail
 * in the same way. The retry therefore logs the locks of its expiring keys in step 1, as a chunk without
 * writes. In step 2, R now waits until T1 is decided, and T1 may commit after the expiry.
 *
 * @see docs/internals/transactions.md, "Time and expiry"
 */

import type { EpochMs } from '../../common/time.js';
import { encodeWrites, type KeyId } from '../../kv/entry/intent.js';
import type { NewChunk, ReadItem, ReadItemResult } from '../../kv/operation.js';
import type { AttemptClock } from './attempt-clock.js';

type ChunkDraft = NewChunk & { weight: number; keys: KeyId[]; firstKeyExpiry?: EpochMs };

const NO_WRITES = encodeWrites([]);

/**
 * Asks the attempt's clock which of these newly locked keys to stage.
 *
 * @param results - What the shards have returned for each item.
 * @returns The items to stage, and a chunk for each bucket that has any.
 */
export function planStagedLocks(
  time: AttemptClock,
  items: readonly ReadItem[],
  results: readonly ReadItemResult[],
): { staged: Set<ReadItem>; chunks: NewChunk[] } {
  const staged = new Set<ReadItem>();
  const chunks = new Map<number, ChunkDraft>();
  for (const [i, item] of items.entries()) {
    const { bucket, key } = item;
    const { snapshot } = results[i] as ReadItemResult;
    const blocksScansAt = time.planStaging(bucket, snapshot);
    if (blocksScansAt === null) continue;
    staged.add(item);
    const chunk = chunks.get(bucket) ?? { bucket, keys: [], weight: 0, writes: NO_WRITES };
    chunks.set(bucket, chunk);
    chunk.keys.push(key);
    chunk.weight = chunk.keys.length;
    if (blocksScansAt < (chunk.firstKeyExpiry ?? Infinity))
      chunk.firstKeyExpiry = blocksScansAt as EpochMs;
  }
  return { staged, chunks: [...chunks.values()] };
}
