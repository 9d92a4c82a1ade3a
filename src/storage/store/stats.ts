/** What the store half says of itself; for the node's status, its metrics and for tests. */
import type { StoreContext } from './context.js';
import type { ShardStore } from './shard-rows.js';

export interface StoreStats {
  readonly flushes: number;
  readonly batches: number;
  readonly activeBytes: number;
  readonly flushingBytes: number;
  /** Dirty ones, and those pinned by a run. */
  readonly recordsInMemory: number;
  readonly metaCacheEntries: number;
  /** Generations of collections whose elements are still to be deleted. */
  readonly pendingGcMarkers: number;
  /** Elements that apply had to read itself since the start. */
  readonly syncElementReads: number;
}

/** What the rows in memory say. */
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
