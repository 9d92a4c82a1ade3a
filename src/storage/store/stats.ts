/** What the store half says of itself; for the node's status, its metrics and for tests. */
import type { StoreContext } from './context.js';
import type { ShardRows } from './shard-rows.js';

export interface StoreStats {
  readonly flushes: number;
  readonly batches: number;
  readonly activeBytes: number;
  readonly flushingBytes: number;
  /** Dirty ones, and those pinned by a run. */
  readonly rowsInMemory: number;
  readonly tabledHeaders: number;
  /** Generations of collections whose elements are still to be deleted. */
  readonly buried: number;
  /** Elements that apply had to read itself since the start. */
  readonly syncElementReads: number;
}

/** What the rows in memory say. */
export function memoryStats(
  { overlay, table }: StoreContext,
  shards: Iterable<ShardRows>,
): Omit<StoreStats, 'flushes' | 'batches' | 'pendingGcMarkers'> {
  let rowsInMemory = 0;
  let syncElementReads = 0;
  for (const shard of shards) {
    rowsInMemory += shard.rowsInMemory;
    syncElementReads += shard.elementRows.syncReads;
  }
  return {
    activeBytes: overlay.activeBytes,
    flushingBytes: overlay.flushingBytes,
    rowsInMemory,
    tabledHeaders: table.size,
    syncElementReads,
  };
}
