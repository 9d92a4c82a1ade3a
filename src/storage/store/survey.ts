/**
 * Finds out after a start where deletes of an earlier run still take disk space: what shards held
 * then is known nowhere, so what the store takes is held against what is counted in it. Asks for
 * sizes only, and reads no row.
 */
import type { StoragePrefix } from '../../common/ids.js';
import { BUCKETS } from '../../common/shard/slot.js';
import type { OrderedStore, StoreRange } from '../engine/ordered-store.js';
import { bucketStart, DATA_KEY_HEADER_BYTES } from './keys.js';
import { spansOverlap } from './pieces.js';
import { CRC_BYTES, KEY_META_BYTES } from './row-codec.js';
import type { ShardStore } from './shard-rows.js';

const MIB = 1024 * 1024;
/** Less is left to LevelDB. */
export const MIN_RECLAIM_BYTES = 16 * MIB;
/** Of tables that one slice merges, about. */
const SLICE_BYTES = 64 * MIB;
/** What the row of a key takes beside key and value. */
const KEY_OVERHEAD_BYTES = DATA_KEY_HEADER_BYTES + KEY_META_BYTES + CRC_BYTES;

/** What the rows of so many keys take, about: many small ones take more than they hold. */
export const estimateStoredBytes = ({ keys, bytes }: { keys: number; bytes: number }): number =>
  bytes + keys * KEY_OVERHEAD_BYTES;

/** So many of these buckets, which take so many bytes, make a slice. */
export const bucketsPerSlice = (buckets: number, bytes: number): number =>
  Math.max(1, Math.floor((buckets * SLICE_BYTES) / bytes));

/** Buckets of a space, without `end`. */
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
  /** What it takes. */
  readonly bytes: number;
  /** The part of it that is counted. */
  readonly liveRatio: number;
}

/**
 * Slices of the spaces below `end` that take at least double of what is counted in them, the worst
 * first. What elements take beside name and value is not counted, so some may be in order.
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

/** By halves: most of the spaces that were ever given out are empty. */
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
    for (const span of shard.descriptor.pieces) {
      if (!spansOverlap(span, { space: storagePrefix, range: { first, last } })) continue;
      const range = {
        first: Math.max(first, span.range.first),
        last: Math.min(last, span.range.last),
      };
      sum += estimateStoredBytes(shard.counters.total(undefined, range));
    }
  }
  return sum;
}
