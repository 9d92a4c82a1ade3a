/** One iterator over everything a replica has in the store; readers seek in it bucket by bucket. */
import type { StoragePrefix } from '../../common/ids.js';
import type { Descriptor } from '../../common/shard/descriptor.js';
import { BUCKETS } from '../../common/shard/slot.js';
import type { StoreIterator, StoreSnapshot } from '../engine/ordered-store.js';
import { bucketStart } from './keys.js';

export function ownedBuckets(descriptor: Descriptor): number[] {
  const buckets: number[] = [];
  for (const { range } of descriptor.spans) {
    for (let bucket = range.first; bucket <= range.last; bucket++) buckets.push(bucket);
  }
  return buckets.sort((a, b) => a - b);
}

export interface IterateOptions {
  readonly reverse?: boolean;
  readonly readAheadBytes?: number;
}

/**
 * Opens one iterator across all of a replica's spans. Its bounds may include other replicas' data,
 * so readers must seek to each bucket.
 */
export function iterateShard(
  descriptor: Descriptor,
  snapshot: StoreSnapshot,
  options: IterateOptions,
): StoreIterator {
  const prefixes = descriptor.spans.map((span) => span.storagePrefix);
  return snapshot.iterate({
    gte: bucketStart(Math.min(...prefixes) as StoragePrefix, 0),
    lt: bucketStart(Math.max(...prefixes) as StoragePrefix, BUCKETS),
    ...options,
  });
}
