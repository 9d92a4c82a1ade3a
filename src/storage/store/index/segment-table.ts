/** The indexes that a node maintains, and their segments. */

import type { ByteKey } from '../../../common/bytes.js';
import type { StoragePrefix } from '../../../shard/ids.js';
import type { BatchBuilder } from '../../engine/ordered-store.js';
import type { KeyMeta, KeyRef } from '../types.js';
import { hasIndexedPrefix } from './definition.js';
import { type SegmentKeys, sealRecord } from './encoding.js';
import { markMemory, type Segment } from './segment.js';
import type { IndexDefinition, IndexId } from './types.js';

const NONE: readonly Segment[] = [];
/** The segments divide this share of the marks' memory, which each may use even if others have the rest. */
const GUARANTEED_SHARE = 1 / 4;
/** A marker's key and value, without the document's key. */
const MARKER_BYTES = 24;

export class SegmentTable {
  /** The indexes that every local bucket should have. */
  readonly definitions = new Map<IndexId, IndexDefinition>();
  /** Segments without a definition record, whose other records have yet to be deleted. */
  readonly garbage: SegmentKeys[] = [];
  /** The storage prefixes whose segments are all in `all` or `garbage`. */
  readonly loadedPrefixes = new Set<StoragePrefix>();
  /** The last flush that has reached the store. */
  writtenFlush = 0;
  #all: readonly Segment[] = NONE;
  readonly #markMemoryBytes: number;

  constructor(markMemoryBytes: number) {
    this.#markMemoryBytes = markMemoryBytes;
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
    segment.generation++;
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
    { bucket, database, key }: KeyRef,
    meta: KeyMeta | null,
    storedType: number | null,
  ): void {
    for (const segment of this.#all) {
      const { keyType } = segment.definition;
      if (storedType !== keyType && meta?.type !== keyType) continue;
      if (database !== 0 || segment.keys.storagePrefix !== storagePrefix) continue;
      if (!segment.isMaintained(bucket) || !hasIndexedPrefix(segment.definition, key)) continue;
      const storeKey = segment.keys.record('markers', bucket, key);
      batch.put(storeKey, sealRecord(storeKey));
      if (this.hasRoomForMark(segment, key) || segment.marks.has(key))
        segment.setMark({ bucket, key, flushNumber, meta });
      else {
        const cursor = segment.unloaded?.cursor ?? null;
        segment.unloaded = { cursor, needsAnotherPass: cursor !== null, hasOverflowed: true };
      }
    }
  }

  /** Whether the segment may keep another mark in memory. One without marks always may. */
  hasRoomForMark(segment: Segment, key: ByteKey): boolean {
    const limit = this.#markMemoryBytes;
    if (segment.markBytes <= (GUARANTEED_SHARE * limit) / this.#all.length) return true;
    let bytes = markMemory(key);
    for (const { markBytes } of this.#all) bytes += markBytes;
    return bytes <= limit;
  }
}
