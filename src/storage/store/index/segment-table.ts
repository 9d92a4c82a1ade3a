/** The indexes that a node maintains, and their segments. */

import type { ByteKey } from '../../../common/bytes.js';
import type { StoragePrefix } from '../../../shard/ids.js';
import type { BatchBuilder } from '../../engine/ordered-store.js';
import type { KeyMeta, KeyRef } from '../types.js';
import { hasIndexedPrefix } from './definition.js';
import { type SegmentKeys, sealRecord } from './encoding.js';
import { markMemory, type Segment } from './segment.js';
import type { IndexDefinition, IndexId, IndexLimits } from './types.js';

const NONE: readonly Segment[] = [];
/** The segments divide this share of the marks' memory, which each may use even if others have the rest. */
const GUARANTEED_SHARE = 1 / 4;
/** A marker's key and value, without the document's key. */
const MARKER_BYTES = 24;

const covers = (segment: Segment, storagePrefix: StoragePrefix, ref: KeyRef): boolean =>
  ref.database === 0 &&
  segment.keys.storagePrefix === storagePrefix &&
  segment.isMaintained(ref.bucket) &&
  hasIndexedPrefix(segment.definition, ref.key);

export class SegmentTable {
  /** The indexes that every local bucket should have. */
  readonly definitions = new Map<IndexId, IndexDefinition>();
  /** Segments without a definition record, whose other records have yet to be deleted. */
  readonly garbage: SegmentKeys[] = [];
  /**
   * The garbage found in the store, for which no flush writes markers. It may still have the definition
   * record of cluster version 14, so the next flush deletes that. After a rollback, the older build
   * would otherwise answer from an index that lacks the keys of that flush.
   */
  readonly unrevoked = new Set<SegmentKeys>();
  /** The storage prefixes whose segments are all in `all` or `garbage`. */
  readonly loadedPrefixes = new Set<StoragePrefix>();
  /** The last flush that has reached the store. */
  writtenFlush = 0;
  #all: readonly Segment[] = NONE;
  readonly #limits: IndexLimits;
  #needsFlush = false;

  constructor(limits: IndexLimits) {
    this.#limits = limits;
  }

  /** Never modified in place, so it can be iterated across an await. */
  get all(): readonly Segment[] {
    return this.#all;
  }

  find(storagePrefix: StoragePrefix, id: IndexId): Segment | undefined {
    return this.#all.find(
      ({ keys }) => keys.storagePrefix === storagePrefix && keys.indexId === id,
    );
  }

  isGarbage(storagePrefix: StoragePrefix, id: IndexId): boolean {
    return this.garbage.some((keys) => keys.storagePrefix === storagePrefix && keys.indexId === id);
  }

  add(segment: Segment): void {
    this.#all = [...this.#all, segment];
  }

  /** Stops maintaining a segment. Its definition record must be deleted before the next flush. */
  discard(segment: Segment): void {
    segment.state = 'discarded';
    this.#all = this.#all.filter((other) => other !== segment);
    this.garbage.push(segment.keys);
  }

  /** The most that the markers of a changed key add to a flush. With many indexes, that exceeds the key's record. */
  markerBytes({ database, key }: KeyRef): number {
    if (this.definitions.size === 0 || database !== 0) return 0;
    let bytes = 0;
    for (const definition of this.definitions.values())
      if (hasIndexedPrefix(definition, key)) bytes += MARKER_BYTES + key.length;
    return bytes;
  }

  /** Whether so many documents are dirty that analyzing them would slow down every query. */
  get needsFlush(): boolean {
    return this.#needsFlush;
  }

  /**
   * Counts a change in the overlay toward the backlog.
   *
   * @param counted - What the key was if it has changed since the last flush began, or else undefined.
   */
  onDirty(
    storagePrefix: StoragePrefix,
    ref: KeyRef,
    counted: KeyMeta | null | undefined,
    meta: KeyMeta | null,
  ): void {
    for (const segment of this.#all) {
      if (!covers(segment, storagePrefix, ref)) continue;
      const before = counted === undefined ? 0 : segment.weigh(counted);
      segment.dirtyWeight = Math.max(0, segment.dirtyWeight + segment.weigh(meta) - before);
      this.#needsFlush ||= segment.dirtyWeight >= this.#limits.delayWritesBytes / 2;
    }
  }

  /** Call when a flush has taken the overlay's changes, and before it marks them. */
  beginFlush(batch: BatchBuilder): void {
    this.#needsFlush = false;
    for (const segment of this.#all) segment.dirtyWeight = 0;
    for (const keys of this.unrevoked) for (const storeKey of keys.definitions) batch.del(storeKey);
    this.unrevoked.clear();
  }

  /**
   * Adds a key's markers to a flush's batch.
   *
   * @param meta - What the flush stores, or null if it deletes the key.
   * @param storedType - The type that the store has had for the key, or null if it had none.
   */
  mark(
    batch: BatchBuilder,
    flushNumber: number,
    storagePrefix: StoragePrefix,
    ref: KeyRef,
    meta: KeyMeta | null,
    storedType: number | null,
  ): void {
    for (const segment of this.#all) {
      const { keyType } = segment.definition;
      if (storedType !== keyType && meta?.type !== keyType) continue;
      if (!covers(segment, storagePrefix, ref)) continue;
      const { bucket, key } = ref;
      const storeKey = segment.keys.marker(bucket, key);
      batch.put(storeKey, sealRecord(storeKey));
      if (this.hasRoomForMark(segment, key) || segment.marks.has(key)) {
        const isNew = segment.isUnindexed(ref, storedType);
        segment.setMark({ bucket, key, flushNumber, meta, isNew, weight: segment.weigh(meta) });
      } else {
        const cursor = segment.unloaded?.cursor ?? null;
        segment.unloaded = { cursor, needsAnotherPass: cursor !== null, hasOverflowed: true };
      }
    }
  }

  /** Whether the segment may keep another mark in memory. One without marks always may. */
  hasRoomForMark(segment: Segment, key: ByteKey): boolean {
    const limit = this.#limits.markMemoryBytes;
    if (segment.markBytes <= (GUARANTEED_SHARE * limit) / this.#all.length) return true;
    let bytes = markMemory(key);
    for (const { markBytes } of this.#all) bytes += markBytes;
    return bytes <= limit;
  }
}
