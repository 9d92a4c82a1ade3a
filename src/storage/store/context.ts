/** What all replicas' rows on one node share; made once by `openNodeState`. */
import type { Clock } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import type { GroupId, SpaceId } from '../../common/ids.js';
import type { Descriptor, Piece } from '../../common/shard/descriptor.js';
import type { OrderedStore } from '../engine/ordered-store.js';
import type { HeaderTable } from './header-table.js';
import type { ReadBudget } from './read-budget.js';
import type { ScanSlots } from './scan-slots.js';
import type { ShardRows } from './shard-rows.js';
import type { StoredKeys } from './stored-keys.js';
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
  readonly table: HeaderTable;
  /** Says of many keys that the store has not got them, without asking it. */
  readonly keys: StoredKeys;
  readonly budget: ReadBudget;
  readonly scans: ScanSlots;
  readonly overlay: Overlay;
  /** There is more for the next flush: bytes, or a shard that had nothing for it. */
  readonly onDirty: () => void;
  /** A replica has other buckets than before. */
  readonly onPieces: (shard: ShardRows) => void;
  /** Makes the rows of a split's child; null: its state is here already, or must not be. */
  readonly bear: (child: Descriptor, salt: number) => ShardRows | null;
  /** It has them all by now; `heir` null: nobody has taken these pieces over. */
  readonly onSplit: (heir: ShardRows | null, pieces: readonly Piece[]) => void;
  /** Takes a replica away from this node, for another one that goes on with its rows. */
  readonly take: (group: GroupId) => ShardRows | undefined;
  /** Whose rows those of a bucket of a space are by now. */
  readonly ownerOf: (space: SpaceId, bucket: number) => ShardRows | undefined;
  /** Keys of a database are gone; what the store has of them is to be cleaned up. */
  readonly onWiped: (shard: ShardRows) => void;
}

/** Fences the group through the hook and gives the error to throw. */
export function corrupt(context: StoreContext, group: GroupId, what: string): RkvError {
  context.hooks.onCorrupt(group, what);
  return new RkvError('CORRUPT', what, { shard: group });
}
