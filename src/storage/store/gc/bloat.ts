/**
 * Finds ranges in which deletes from before a restart still occupy disk space. Peak shard sizes are
 * not persisted, so it compares LevelDB's size estimates with the bucket counters. Reads no
 * records.
 */
import type { StoragePrefix } from '../../../common/ids.js';
import { BUCKETS } from '../../../common/shard/slot.js';
import type { OrderedStore, StoreRange } from '../../engine/ordered-store.js';
import { bucketStart, DATA_KEY_HEADER_BYTES } from '../encoding/keys.js';
import { CRC_BYTES, KEY_META_BYTES } from '../encoding/records.js';
import type { ShardStore } from '../shard-store.js';
import { spansOverlap } from '../spans.js';

const MIB = 1024 * 1024;
/** Smaller amounts are left to LevelDB's automatic compaction. */
export const MIN_RECLAIM_BYTES = 16 * MIB;
/** Approximate amount of data per manual compaction. */
const SLICE_BYTES = 64 * MIB;
/** Size of a key record beyond its key and value. */
const KEY_OVERHEAD_BYTES = DATA_KEY_HEADER_BYTES + KEY_META_BYTES + CRC_BYTES;

/** Includes the per-key overhead, which dominates for small keys. */
export const estimateStoredBytes = ({ keys, bytes }: { keys: number; bytes: number }): number =>
  bytes + keys * KEY_OVERHEAD_BYTES;

/** How many buckets to compact at once, given that `buckets` of them occupy `bytes`. */
export const bucketsPerSlice = (buckets: number, bytes: number): number =>
  Math.max(1, Math.floor((buckets * SLICE_BYTES) / bytes));

/** The store key range for buckets `[first, end)`. */
export const bucketKeyRange = (
  storagePrefix: StoragePrefix,
  first: number,
  end: number,
): StoreRange => ({
  gte: bucketStart(storagePrefix, first),
  lt: bucketStart(storagePrefix, end),
});

export interface BloatedRange {
  readonly range: StoreRange;
  /** Size on disk. */
  readonly bytes: number;
  /** Live bytes divided by size on disk. */
  readonly liveRatio: number;
}

/**
 * Finds ranges under storage prefixes below `end` that occupy at least twice their live size, worst
 * first. Per-element overhead is not counted, so there may be false positives.
 */
export async function findBloatedRanges(
  store: OrderedStore,
  shards: () => Iterable<ShardStore>,
  end: number,
): Promise<readonly BloatedRange[]> {
  const found: BloatedRange[] = [];
  for (const { storagePrefix, bytes } of await largePrefixes(store, 1, end)) {
    const step = bucketsPerSlice(BUCKETS, bytes);
    const bloated: BloatedRange[] = [];
    let excess = 0;
    for (let first = 0; first < BUCKETS; first += step) {
      const sliceEnd = Math.min(first + step, BUCKETS);
      const range = bucketKeyRange(storagePrefix, first, sliceEnd);
      const size = await store.size(range);
      const liveBytes = liveBytesIn(shards(), storagePrefix, first, sliceEnd - 1);
      if (size === 0 || size < 2 * liveBytes) continue;
      bloated.push({ range, bytes: size, liveRatio: liveBytes / size });
      excess += size - liveBytes;
    }
    if (excess >= MIN_RECLAIM_BYTES) found.push(...bloated);
  }
  return found.sort((a, b) => a.liveRatio - b.liveRatio);
}

/** Searches by bisection, since most storage prefixes ever allocated are empty. */
async function largePrefixes(
  store: OrderedStore,
  first: number,
  end: number,
): Promise<readonly { readonly storagePrefix: StoragePrefix; readonly bytes: number }[]> {
  const [gte, lt] = [bucketStart(first as StoragePrefix, 0), bucketStart(end as StoragePrefix, 0)];
  const bytes = await store.size({ gte, lt });
  if (bytes < MIN_RECLAIM_BYTES) return [];
  if (end - first === 1) return [{ storagePrefix: first as StoragePrefix, bytes }];
  const middle = Math.floor((first + end) / 2);
  const before = await largePrefixes(store, first, middle);
  return [...before, ...(await largePrefixes(store, middle, end))];
}

function liveBytesIn(
  shards: Iterable<ShardStore>,
  storagePrefix: StoragePrefix,
  first: number,
  last: number,
): number {
  let sum = 0;
  for (const shard of shards) {
    for (const span of shard.descriptor.spans) {
      if (!spansOverlap(span, { storagePrefix, range: { first, last } })) continue;
      const range = {
        first: Math.max(first, span.range.first),
        last: Math.min(last, span.range.last),
      };
      sum += estimateStoredBytes(shard.counters.total(undefined, range));
    }
  }
  return sum;
}
