/** State shared by the components of the store, per node and per shard. */
import type { Clock } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import type { GroupId, StoragePrefix } from '../../common/ids.js';
import type { Descriptor, Span } from '../../common/shard/descriptor.js';
import type { OrderedStore } from '../engine/ordered-store.js';
import type { KeyMetaCache } from './header-table.js';
import type { ReadBudget } from './read-budget.js';
import type { ScanLimiter } from './scan-slots.js';
import type { ShardStore } from './shard-rows.js';
import type { KeyFilter } from './stored-keys.js';
import type { NodeStateHooks } from './types.js';

/** Node-wide accounting for the overlay: changes that are applied but not yet flushed. */
export interface Overlay {
  /** Sequence number of the flush that will write changes made now. */
  nextFlush: number;
  /** Bytes waiting for the next flush. */
  activeBytes: number;
  /** Bytes being written by the running flush. */
  flushingBytes: number;
}

export interface StoreContext {
  readonly store: OrderedStore;
  readonly clock: Clock;
  readonly hooks: NodeStateHooks;
  /** Metadata of clean keys that have been evicted from their shard's key map. */
  readonly metaCache: KeyMetaCache;
  /** Avoids store reads for most absent keys. */
  readonly keyFilter: KeyFilter;
  readonly budget: ReadBudget;
  readonly scans: ScanLimiter;
  readonly overlay: Overlay;
  /** Notifies the flusher of a change. */
  readonly onDirty: () => void;
  /** Called when the set of buckets owned by a shard changes. */
  readonly onSpansChanged: (shard: ShardStore) => void;
  /**
   * Creates the store of a split child. Returns null if it already exists or must not be created.
   */
  readonly createSplitChild: (child: Descriptor, salt: number) => ShardStore | null;
  /** Called after a split has transferred `spans`. `child` is null if they have no local owner. */
  readonly onSplit: (child: ShardStore | null, spans: readonly Span[]) => void;
  /** Unregisters a merge source and returns its store. */
  readonly detachReplica: (group: GroupId) => ShardStore | undefined;
  /** Returns the shard that currently owns a bucket under a storage prefix. */
  readonly findOwner: (storagePrefix: StoragePrefix, bucket: number) => ShardStore | undefined;
  /** Schedules GC of the keys removed by FLUSHDB. */
  readonly onCleared: (shard: ShardStore) => void;
}

/** Reports corruption, which quarantines the replica, and returns the error to throw. */
export function reportCorruption(context: StoreContext, group: GroupId, reason: string): RkvError {
  context.hooks.onCorrupt(group, reason);
  return new RkvError('CORRUPT', reason, { shard: group });
}
