/** State shared by the components of the store, per node and per shard. */

import type { Clock } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import type { GroupId, StoragePrefix } from '../../shard/ids.js';
import type { OrderedStore } from '../engine/ordered-store.js';
import { isReadFailure } from '../engine/read-errors.js';
import type { BucketCounters } from './counters.js';
import type { SegmentTable } from './index/segment-table.js';
import type { CachedKey } from './overlay/cached-records.js';
import type { Pacer } from './pacer.js';
import type { PageStore } from './pages/page-store.js';
import type { KeyFilter } from './read/key-filter.js';
import type { KeyMetaCache } from './read/key-meta-cache.js';
import type { PointReader } from './read/point-reader.js';
import type { ReadValidator } from './read/read-validator.js';
import type { RecordCache } from './read/record-cache.js';
import type { KeyListCache, KeyLists } from './scan/key-lists.js';
import type { ScanLimiter } from './scan/scan-limiter.js';
import type { KeyRef, NodeStateHooks, ShardState } from './types.js';

/** Node-wide accounting for the overlay: changes that are applied but not yet flushed. */
export interface Overlay {
  /** Sequence number of the flush that will write changes made now. */
  nextFlush: number;
  /** Bytes waiting for the next flush, besides `PageStore.dirtyBytes`. */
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
  readonly records: RecordCache;
  readonly keyListCache: KeyListCache;
  readonly pages: PageStore;
  readonly points: PointReader;
  /** Memory for the clean keys in the shards' key maps. */
  readonly cleanKeyBytes: number;
  readonly pacer: Pacer;
  readonly scans: ScanLimiter;
  readonly overlay: Overlay;
  readonly segments: SegmentTable;
}

/** The keys that a shard holds in memory. */
export interface CachedKeys {
  /** Keys waiting for the next flush. `flushing` belong to the running one. */
  readonly dirty: readonly CachedKey[];
  readonly flushing: readonly CachedKey[];
  /** Finds a key in memory, promoting it from the key metadata cache if necessary. */
  lookup(ref: KeyRef): CachedKey | undefined;
  /** Like `lookup`, but ignores the key metadata cache. */
  peek(ref: KeyRef): CachedKey | undefined;
  /** Adds a clean key to the key map. */
  cache(cachedKey: CachedKey): void;
  cacheValue(cachedKey: CachedKey, value: Uint8Array): void;
  /** Looks up a key's CRC in the key metadata cache. Null if the key is known not to exist. */
  cachedCrc(ref: KeyRef): number | null | undefined;
  /** Keeps more clean keys until the request that waits for `load` has had time to run. */
  keepDuring(load: Promise<void>): Promise<void>;
  deleteCleared(cachedKey: CachedKey, storedValue: Uint8Array): void;
}

/** The internal view of a `ShardStore` that its components work with. */
export interface ShardAccess extends Pick<ShardState, 'descriptor' | 'tryKeyRecord'> {
  readonly context: StoreContext;
  readonly counters: BucketCounters;
  readonly readValidator: ReadValidator;
  readonly keys: CachedKeys;
  readonly keyLists: KeyLists;
  readonly detached: boolean;
  /** The bucket's storage prefix, or 0 if the shard does not own the bucket. */
  prefixForBucket(bucket: number): StoragePrefix;
  /** Includes the shard in the next flush, and adds `bytes` to the overlay size. */
  markChanged(bytes: number): void;
}

/** Reports corruption, which quarantines the replica, and returns the error to throw. */
export function reportCorruption(context: StoreContext, group: GroupId, reason: string): RkvError {
  context.hooks.onCorrupt(group, reason);
  return new RkvError('CORRUPT', reason, { shard: group });
}

/** Treats an error in a read as corruption of the replica, unless the disk returned no bytes to judge. */
export function toCorruptionError({ context, descriptor }: ShardAccess, error: unknown): Error {
  if (error instanceof RkvError || isReadFailure(error)) return error;
  return reportCorruption(context, descriptor.shard, `the store cannot be read: ${error}`);
}
