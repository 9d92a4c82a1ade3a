/**
 * The rows of buckets that go from one replica of this node to another, by a split or a merge.
 * Nothing is copied: their place on the disk stays, and what the overlay holds changes hands,
 * sealed for a flush or not. A flush under way goes on with the rows it has sealed; it finds their
 * spaces in its own part, and their new owner when it lets go of them.
 */
import type { CachedKey } from './rows.js';
import type { ShardStore } from './shard-rows.js';

/**
 * Moves the in-memory state of `firstBucket` and above between two local replicas for a split or
 * merge, or discards it if `to` is null. Must run between log entries.
 *
 * Nothing moves on disk. A running flush keeps writing the records it sealed, with the storage
 * prefixes it captured, and looks up their new owner when it releases them.
 */
function transferBuckets(from: ShardStore, to: ShardStore | null, firstBucket: number): void {
  from.pins.dropFromBucket(firstBucket);
  to?.readValidator.inheritFrom(from.readValidator);
  for (const cachedKey of from.keys.removeFromBucket(firstBucket)) {
    // Clean keys can be reloaded. Pins do not transfer, because pin epochs are per shard.
    if (to === null || cachedKey.dirtyInFlush === 0) continue;
    unpin(cachedKey);
    to.keys.set(cachedKey);
  }
  const stays = (cachedKey: CachedKey): boolean => cachedKey.bucket < firstBucket;
  const leaves = (cachedKey: CachedKey): boolean => cachedKey.bucket >= firstBucket;
  if (to !== null) {
    // Create new arrays: a flush may be iterating over the old ones.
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
