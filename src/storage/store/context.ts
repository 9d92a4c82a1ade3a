/** What all replicas' rows on one node share; made once by `openNodeState`. */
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

/** What memory has to write, over all shards. */
export interface Overlay {
  /** Number of the flush that will write what changes now. */
  nextFlush: number;
  /** Of what waits for it. */
  activeBytes: number;
  /** Of what the flush under way writes. */
  flushingBytes: number;
}

export interface StoreContext {
  readonly store: OrderedStore;
  readonly clock: Clock;
  readonly hooks: NodeStateHooks;
  /** Headers of clean keys that are no rows in memory. */
  readonly metaCache: KeyMetaCache;
  /** Says of many keys that the store has not got them, without asking it. */
  readonly keyFilter: KeyFilter;
  readonly budget: ReadBudget;
  readonly scans: ScanLimiter;
  readonly overlay: Overlay;
  /** There is more for the next flush: bytes, or a shard that had nothing for it. */
  readonly onDirty: () => void;
  /** A replica has other buckets than before. */
  readonly onSpansChanged: (shard: ShardStore) => void;
  /** Makes the rows of a split's child; null: its state is here already, or must not be. */
  readonly createSplitChild: (child: Descriptor, salt: number) => ShardStore | null;
  /** It has them all by now; `heir` null: nobody has taken these pieces over. */
  readonly onSplit: (child: ShardStore | null, spans: readonly Span[]) => void;
  /** Takes a replica away from this node, for another one that goes on with its rows. */
  readonly detachReplica: (group: GroupId) => ShardStore | undefined;
  /** Whose rows those of a bucket of a space are by now. */
  readonly findOwner: (storagePrefix: StoragePrefix, bucket: number) => ShardStore | undefined;
  /** Keys of a database are gone; what the store has of them is to be cleaned up. */
  readonly onCleared: (shard: ShardStore) => void;
}

/** Fences the group through the hook and gives the error to throw. */
export function reportCorruption(context: StoreContext, group: GroupId, reason: string): RkvError {
  context.hooks.onCorrupt(group, reason);
  return new RkvError('CORRUPT', reason, { shard: group });
}
