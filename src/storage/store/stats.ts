/** What the store half says of itself; for the node's status, its metrics and for tests. */
import type { StoreContext } from './context.js';
import type { ShardStore } from './shard-rows.js';

/** Store statistics for node status, metrics and tests. */
export interface StoreStats {
  readonly flushes: number;
  readonly batches: number;
  readonly activeBytes: number;
  readonly flushingBytes: number;
  /** Number of dirty or pinned keys. */
  readonly recordsInMemory: number;
  readonly metaCacheEntries: number;
  /** Generations of collections whose elements are still to be deleted. */
  readonly pendingGcMarkers: number;
  /** Blocking reads of elements that were not prefetched, since startup. */
  readonly syncElementReads: number;
}

export function memoryStats(
  { overlay, metaCache }: StoreContext,
  shards: Iterable<ShardStore>,
): Omit<StoreStats, 'flushes' | 'batches' | 'pendingGcMarkers'> {
  let recordsInMemory = 0;
  let syncElementReads = 0;
  for (const shard of shards) {
    recordsInMemory += shard.recordsInMemory;
    syncElementReads += shard.elementOverlay.syncReads;
  }
  return {
    activeBytes: overlay.activeBytes,
    flushingBytes: overlay.flushingBytes,
    recordsInMemory,
    metaCacheEntries: metaCache.size,
    syncElementReads,
  };
}
