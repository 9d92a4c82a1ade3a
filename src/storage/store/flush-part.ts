import type { GroupId, LogIndex, Term } from '../../common/ids.js';
import { encodeDescriptor } from './descriptor-codec.js';
import type { ElementRow } from './element-rows.js';
import type { Grave } from './graves.js';
import type { HeadRow, PlainRow } from './rows.js';
import type { ShardRows } from './shard-rows.js';

/** What one flush writes for one replica, as of the flush's start. */
export interface FlushPart {
  readonly shard: ShardRows;
  /** By bucket. */
  readonly spaces: Uint32Array;
  readonly heads: readonly HeadRow[];
  readonly plain: readonly PlainRow[];
  readonly elements: readonly ElementRow[];
  /** Generations of collections that this flush buries. */
  readonly graves: readonly Grave[];
  readonly descriptor: Buffer;
  /** Null: no count has changed. */
  readonly counts: Buffer | null;
  /** Replicas that are part of this one from here on. */
  readonly swallowed: readonly GroupId[];
  readonly index: LogIndex;
  readonly term: Term;
}

/** Starts a flush: what is active becomes what is written. Runs between entries. */
export function sealPart(shard: ShardRows): FlushPart {
  for (const collect of shard.collectors) collect();
  const { descriptor, counted, swallowed } = shard;
  const writeCounts = counted.changed || shard.unwritten;
  shard.freshness.onSealed(shard.context.overlay.nextFlush);
  shard.flushingHeads = shard.dirtyHeads;
  shard.dirtyHeads = [];
  shard.changed = false;
  shard.unwritten = false;
  shard.swallowed = [];
  return {
    shard,
    spaces: shard.spaces,
    heads: shard.flushingHeads,
    plain: shard.plain.swap(),
    ...shard.elementRows.swap(),
    descriptor: encodeDescriptor(descriptor),
    counts: writeCounts ? counted.encode() : null,
    swallowed,
    index: descriptor.applied.index,
    term: descriptor.applied.term,
  };
}
