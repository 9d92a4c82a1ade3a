/**
 * Finds out after a start where deletes of an earlier run still take disk space: what shards held
 * then is known nowhere, so what the store takes is held against what is counted in it. Asks for
 * sizes only, and reads no row.
 */
import type { SpaceId } from '../../common/ids.js';
import { BUCKETS } from '../../common/shard/slot.js';
import type { OrderedStore, StoreRange } from '../engine/ordered-store.js';
import { bucketStart, HEAD_KEY_BYTES } from './keys.js';
import { overlap } from './pieces.js';
import { CRC_BYTES, HEADER_BYTES } from './row-codec.js';
import type { ShardRows } from './shard-rows.js';

const MIB = 1024 * 1024;
/** Less is left to LevelDB. */
export const WORTH_BYTES = 16 * MIB;
/** Of tables that one slice merges, about. */
const SLICE_BYTES = 64 * MIB;
/** What the row of a key takes beside key and value. */
const ROW_BYTES = HEAD_KEY_BYTES + HEADER_BYTES + CRC_BYTES;

/** What the rows of so many keys take, about: many small ones take more than they hold. */
export const rowBytes = ({ keys, bytes }: { keys: number; bytes: number }): number =>
  bytes + keys * ROW_BYTES;

/** So many of these buckets, which take so many bytes, make a slice. */
export const bucketsPerSlice = (buckets: number, bytes: number): number =>
  Math.max(1, Math.floor((buckets * SLICE_BYTES) / bytes));

/** Buckets of a space, without `end`. */
export const rangeOf = (space: SpaceId, first: number, end: number): StoreRange => ({
  gte: bucketStart(space, first),
  lt: bucketStart(space, end),
});

export interface Swollen {
  readonly range: StoreRange;
  /** What it takes. */
  readonly bytes: number;
  /** The part of it that is counted. */
  readonly share: number;
}

/**
 * Slices of the spaces below `end` that take at least double of what is counted in them, the worst
 * first. What elements take beside name and value is not counted, so some may be in order.
 */
export async function swollenSlices(
  store: OrderedStore,
  shards: () => Iterable<ShardRows>,
  end: number,
): Promise<readonly Swollen[]> {
  const found: Swollen[] = [];
  for (const { space, bytes } of await largeSpaces(store, 1, end)) {
    const step = bucketsPerSlice(BUCKETS, bytes);
    const swollen: Swollen[] = [];
    let excess = 0;
    for (let first = 0; first < BUCKETS; first += step) {
      const behind = Math.min(first + step, BUCKETS);
      const range = rangeOf(space, first, behind);
      const size = await store.size(range);
      const counted = countedIn(shards(), space, first, behind - 1);
      if (size === 0 || size < 2 * counted) continue;
      swollen.push({ range, bytes: size, share: counted / size });
      excess += size - counted;
    }
    if (excess >= WORTH_BYTES) found.push(...swollen);
  }
  return found.sort((a, b) => a.share - b.share);
}

/** By halves: most of the spaces that were ever given out are empty. */
async function largeSpaces(
  store: OrderedStore,
  first: number,
  end: number,
): Promise<readonly { readonly space: SpaceId; readonly bytes: number }[]> {
  const [gte, lt] = [bucketStart(first as SpaceId, 0), bucketStart(end as SpaceId, 0)];
  const bytes = await store.size({ gte, lt });
  if (bytes < WORTH_BYTES) return [];
  if (end - first === 1) return [{ space: first as SpaceId, bytes }];
  const middle = Math.floor((first + end) / 2);
  const before = await largeSpaces(store, first, middle);
  return [...before, ...(await largeSpaces(store, middle, end))];
}

function countedIn(
  shards: Iterable<ShardRows>,
  space: SpaceId,
  first: number,
  last: number,
): number {
  let sum = 0;
  for (const shard of shards) {
    for (const piece of shard.descriptor.pieces) {
      if (!overlap(piece, { space, range: { first, last } })) continue;
      const range = {
        first: Math.max(first, piece.range.first),
        last: Math.min(last, piece.range.last),
      };
      sum += rowBytes(shard.counted.total(undefined, range));
    }
  }
  return sum;
}
