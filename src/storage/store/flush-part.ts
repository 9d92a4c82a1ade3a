import type { GroupId, LogIndex, Term } from '../../common/ids.js';
import { encodeDescriptor } from './descriptor-codec.js';
import type { CachedElement } from './element-rows.js';
import type { GcMarker } from './graves.js';
import type { AuxRecord, CachedKey } from './rows.js';
import type { ShardStore } from './shard-rows.js';

/** What one flush writes for one replica, as of the flush's start. */
export interface SealedShard {
  readonly shard: ShardStore;
  /** Storage prefix of each bucket. */
  readonly prefixes: Uint32Array;
  readonly keys: readonly CachedKey[];
  readonly aux: readonly AuxRecord[];
  readonly elements: readonly CachedElement[];
  /** GC markers that this flush makes durable. */
  readonly gcMarkers: readonly GcMarker[];
  readonly descriptor: Buffer;
  /** Encoded counters, or null if unchanged. */
  readonly counts: Buffer | null;
  /** Replicas merged into this one, whose descriptors this flush deletes. */
  readonly mergedSources: readonly GroupId[];
  readonly index: LogIndex;
  readonly term: Term;
}

/** Captures a shard's pending changes for a flush. Must run between log entries. */
export function sealShard(shard: ShardStore): SealedShard {
  for (const collect of shard.beforeSealHooks) collect();
  const { descriptor, counters, mergedSources } = shard;
  const writeCounts = counters.changed || shard.unwritten;
  shard.readValidator.onSealed(shard.context.overlay.nextFlush);
  shard.flushingKeys = shard.dirtyKeys;
  shard.dirtyKeys = [];
  shard.changed = false;
  shard.unwritten = false;
  shard.mergedSources = [];
  return {
    shard,
    prefixes: shard.prefixes,
    keys: shard.flushingKeys,
    aux: shard.aux.seal(),
    ...shard.elementOverlay.seal(),
    descriptor: encodeDescriptor(descriptor),
    counts: writeCounts ? counters.encode() : null,
    mergedSources,
    index: descriptor.applied.index,
    term: descriptor.applied.term,
  };
}
