/**
 * The rows of buckets that go from one replica of this node to another, by a split or a merge.
 * Nothing is copied: their place on the disk stays, and what the overlay holds changes hands,
 * sealed for a flush or not. A flush under way goes on with the rows it has sealed; it finds their
 * spaces in its own part, and their new owner when it lets go of them.
 */
import type { CachedKey } from './rows.js';
import type { ShardStore } from './shard-rows.js';

/**
 * All of bucket `at` and those behind it; runs between two entries. `to` null: nobody here wants
 * them, their state is there already.
 */
export function transferBuckets(
  from: ShardStore,
  to: ShardStore | null,
  firstBucket: number,
): void {
  from.pins.dropFromBucket(firstBucket);
  to?.readValidator.inheritFrom(from.readValidator);
  for (const cachedKey of from.keys.removeFromBucket(firstBucket)) {
    // A clean one is in the store; pins belong to the runs of the one it leaves.
    if (to === null || cachedKey.dirtyInFlush === 0) continue;
    unpin(cachedKey);
    to.keys.set(cachedKey);
  }
  const stays = (cachedKey: CachedKey): boolean => cachedKey.bucket < firstBucket;
  const leaves = (cachedKey: CachedKey): boolean => cachedKey.bucket >= firstBucket;
  if (to !== null) {
    // New lists: a flush may be going through the old ones.
    to.dirtyKeys = to.dirtyKeys.concat(from.dirtyKeys.filter(leaves));
    to.flushingKeys = to.flushingKeys.concat(from.flushingKeys.filter(leaves));
  }
  from.dirtyKeys = from.dirtyKeys.filter(stays);
  from.flushingKeys = from.flushingKeys.filter(stays);
  from.aux.transferTo(to?.aux ?? null, firstBucket);
  from.elementOverlay.transferTo(to?.elementOverlay ?? null, firstBucket);
  from.expiryIndex.transferTo(to?.expiryIndex ?? null, firstBucket);
  from.counters.transferTo(to?.counters ?? null, firstBucket);
}

function unpin(cachedKey: CachedKey): void {
  cachedKey.pinEpoch = 0;
  for (const collection of [cachedKey.collection, cachedKey.nextCollection]) {
    for (const element of collection?.elements.values() ?? []) element.pinEpoch = 0;
  }
}
