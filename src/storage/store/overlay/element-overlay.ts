/**
 * In-memory reads and writes of a replica's collection elements.
 *
 * Collection stats are maintained here and copied into the key metadata when the key is put, so the
 * two always agree. Deleting a key or replacing its generation is O(1): it writes a GC marker to
 * table `b`, and `CollectionGc` deletes the elements later. A rename within a bucket leaves the
 * elements in place and records their origin in the new key.
 */
import { assert, must } from '../../../common/assert.js';
import { asBuffer, type ByteKey, EMPTY_BYTES } from '../../../common/bytes.js';
import { digestMinus, digestPlus } from '../../../common/integers.js';
import type { StoreBatch } from '../../engine/ordered-store.js';
import type { ShardAccess } from '../context.js';
import { reportCorruption } from '../context.js';
import {
  decodeElement,
  elementCrc,
  elementKey,
  elementPayload,
  encodeElement,
  generationName,
  generationPrefix,
} from '../encoding/elements.js';
import { crcOfStored } from '../encoding/records.js';
import type { Cached, CollectionStats, ElementPage, KeyRef, NewKeyRecord } from '../types.js';
import type { AuxOverlay } from './aux-overlay.js';
import type { CachedKey, GcMarker } from './cached-records.js';
import { CachedCollection, CachedElement } from './cached-records.js';
import type { Pins } from './pins.js';

const ELEMENT_OVERHEAD_BYTES = 200;

interface ElementShard extends ShardAccess {
  readonly pins: Pins;
  readonly aux: AuxOverlay;
}

export class ElementOverlay {
  private readonly shard: ElementShard;
  private dirty: CachedElement[] = [];
  /** GC markers created since the last flush began. */
  private gcMarkers: GcMarker[] = [];
  /** Collections whose elements have changed but whose key has not been put yet. */
  private readonly awaitingKeyUpdate = new Set<CachedCollection>();
  /** A key whose elements have moved to another key. It must be deleted next. */
  private renameSource: CachedKey | null = null;
  /** Number of blocking reads of elements that were not prefetched. */
  syncReads = 0;

  constructor(shard: ElementShard) {
    this.shard = shard;
  }

  assertNoPartialUpdate(): void {
    assert(
      this.awaitingKeyUpdate.size === 0 && this.renameSource === null,
      'a collection changed without an update of its key',
    );
  }

  get(ref: KeyRef, generation: number, name: ByteKey, part?: 'start'): Cached<Uint8Array> {
    const cachedKey = this.requireKey(ref);
    const cached = findCollection(cachedKey, generation);
    if (cached === null) return cachedKey.meta?.generation === generation ? undefined : null;
    const element = cached.elements.get(name);
    if (element === undefined) return cached.complete ? null : undefined;
    return element.untruncatedSize === null || part === 'start' ? element.value : undefined;
  }

  read(ref: KeyRef, generation: number, name: ByteKey): Uint8Array | null {
    const cached = this.get(ref, generation, name);
    if (cached !== undefined) return cached;
    this.syncReads++;
    const collection = this.getOrCreateCollection(this.requireKey(ref), generation);
    const key = elementKey(collection.prefix, name);
    return this.cacheStored(collection, name, key, this.shard.context.store.getSync(key)).value;
  }

  /** Caches and pins the result of a store read. */
  cacheStored(
    collection: CachedCollection,
    name: ByteKey,
    key: Buffer,
    stored: Uint8Array | undefined,
  ): CachedElement {
    const element = new CachedElement(collection, name);
    if (stored !== undefined) {
      const decoded = decodeElement(key, asBuffer(stored));
      if (decoded === null) {
        const { bucket, generation } = collection;
        const reason = `checksum mismatch in an element of generation ${generation} in bucket ${bucket}`;
        throw reportCorruption(this.shard.context, this.shard.descriptor.shard, reason);
      }
      element.value = decoded.payload;
      element.crc = decoded.crc;
      element.stored = true;
    }
    collection.elements.set(name, element);
    this.shard.pins.pinElement(element);
    return element;
  }

  /** Caches an element whose stored state the caller has derived from another element. */
  cacheKnown(ref: KeyRef, generation: number, name: ByteKey, payload: Uint8Array | null): void {
    const collection = this.getOrCreateCollection(this.requireKey(ref), generation);
    if (collection.complete || collection.elements.has(name)) return;
    const element = new CachedElement(collection, name);
    if (payload !== null) {
      element.value = asBuffer(payload);
      element.crc = elementCrc(collection.prefix, name, payload);
      element.stored = true;
    }
    collection.elements.set(name, element);
    this.shard.pins.pinElement(element);
  }

  put(ref: KeyRef, generation: number, name: ByteKey, payload: Uint8Array): void {
    const collection = this.getOrCreateCollection(this.requireKey(ref), generation);
    const element = this.getForUpdate(collection, name);
    const before = this.beginChange(element);
    const record = encodeElement(collection.prefix, name, payload);
    element.record = record;
    element.value = elementPayload(record, collection.prefix.length + name.length);
    element.untruncatedSize = null;
    element.crc = crcOfStored(record);
    collection.elementCount++;
    collection.bytes += name.length + payload.length;
    collection.digest = digestPlus(collection.digest, element.crc);
    this.shard.markChanged(record.length - before);
  }

  delete(ref: KeyRef, generation: number, name: ByteKey): void {
    const collection = this.getOrCreateCollection(this.requireKey(ref), generation);
    const element = this.getForUpdate(collection, name);
    if (element.value === null) return;
    const before = this.beginChange(element);
    element.record = null;
    element.value = null;
    element.untruncatedSize = null;
    element.crc = 0;
    this.shard.markChanged(-before);
  }

  getAll(ref: KeyRef, generation: number): ElementPage['items'] | null {
    const cachedKey = this.requireKey(ref);
    const collection = findCollection(cachedKey, generation);
    if (collection === null) return cachedKey.meta?.generation === generation ? null : [];
    return collection.complete ? sortedElements(collection) : null;
  }

  /** Returns the stats for a key that is about to be put, or null if it is not a collection. */
  prepareStats(
    cachedKey: CachedKey,
    { generation, nextElementExpiry, moveElementsFrom }: NewKeyRecord,
  ): CollectionStats | null {
    if (generation === 0) return null;
    if (moveElementsFrom !== undefined)
      this.moveElements(this.requireKey(moveElementsFrom), cachedKey, generation);
    const { meta } = cachedKey;
    const before = meta?.generation === generation ? (meta.stats?.nextElementExpiry ?? null) : null;
    return this.getOrCreateCollection(cachedKey, generation).stats(
      nextElementExpiry === undefined ? before : nextElementExpiry,
    );
  }

  /** Switches the key to `generation` (0: none) and marks the previous generation for GC. */
  switchGeneration(cachedKey: CachedKey, generation: number): void {
    const { meta, collection: old } = cachedKey;
    const next = generation === 0 ? null : findCollection(cachedKey, generation);
    if (cachedKey === this.renameSource) {
      assert(generation === 0, 'the source of a rename must be deleted');
      this.renameSource = null;
    } else if (meta !== null && meta.generation !== 0 && meta.generation !== generation) {
      this.markForGc(cachedKey, meta.generation, old);
    }
    cachedKey.collection = next;
    cachedKey.nextCollection = null;
    if (next !== null) this.awaitingKeyUpdate.delete(next);
  }

  /** Moves the state of `firstBucket` and above to `to`, or discards it if `to` is null. */
  transferTo(to: ElementOverlay | null, firstBucket: number): void {
    if (to !== null) {
      to.dirty = to.dirty.concat(
        this.dirty.filter(({ collection }) => collection.bucket >= firstBucket),
      );
      to.gcMarkers = to.gcMarkers.concat(
        this.gcMarkers.filter(({ bucket }) => bucket >= firstBucket),
      );
    }
    this.dirty = this.dirty.filter(({ collection }) => collection.bucket < firstBucket);
    this.gcMarkers = this.gcMarkers.filter(({ bucket }) => bucket < firstBucket);
  }

  /** Hands the pending changes to a flush that is starting. */
  seal(): { readonly elements: readonly CachedElement[]; readonly gcMarkers: readonly GcMarker[] } {
    const { dirty, gcMarkers } = this;
    this.dirty = [];
    this.gcMarkers = [];
    return { elements: dirty, gcMarkers };
  }

  /** Marks an element clean after a flush, unless it has changed again. */
  release(element: CachedElement, flush: number): void {
    if (element.dirtyInFlush !== flush) return;
    element.dirtyInFlush = 0;
    element.record = null;
    if (!this.shard.pins.isPinned(element)) element.collection.evict(element);
  }

  getOrCreateCollection(cachedKey: CachedKey, generation: number): CachedCollection {
    const cached = findCollection(cachedKey, generation);
    if (cached !== null) return cached;
    const { meta, bucket } = cachedKey;
    const isStored = meta !== null && meta.generation === generation;
    const name = generationName(
      (isStored ? meta.stats?.origin : undefined) ?? cachedKey,
      generation,
    );
    const collection = new CachedCollection({
      bucket,
      generation,
      name,
      prefix: generationPrefix(this.shard.prefixForBucket(bucket), bucket, name),
      stats: isStored ? must(meta.stats, 'collection stats') : null,
      nextFlush: this.shard.context.overlay.nextFlush,
    });
    if (isStored) cachedKey.collection = collection;
    else cachedKey.nextCollection = collection;
    return collection;
  }

  /** Reassigns the elements of `from` to `to`, which is being put. */
  private moveElements(from: CachedKey, to: CachedKey, generation: number): void {
    assert(
      from.bucket === to.bucket && from !== to,
      'elements can only move to another key in the same bucket',
    );
    assert(from.meta?.generation === generation, 'moved elements must keep their generation');
    assert(this.renameSource === null, 'the previous rename must be complete');
    const collection = this.getOrCreateCollection(from, generation);
    const { database, key } = collection.origin ?? from;
    const isOrigin = to.database === database && to.key === key;
    collection.origin = isOrigin ? null : { database, key };
    to.nextCollection = collection;
    from.collection = null;
    this.renameSource = from;
  }

  private markForGc(
    cachedKey: CachedKey,
    generation: number,
    collection: CachedCollection | null,
  ): void {
    const { nextFlush } = this.shard.context.overlay;
    if (collection !== null) {
      collection.deletedInFlush = nextFlush;
      this.awaitingKeyUpdate.delete(collection);
      // Created and deleted between two flushes: nothing reaches the store.
      if (collection.createdInFlush === nextFlush) return;
    }
    const { bucket } = cachedKey;
    const name =
      collection?.name ?? generationName(cachedKey.meta?.stats?.origin ?? cachedKey, generation);
    this.shard.aux.put('b', bucket, name, EMPTY_BYTES, false);
    this.gcMarkers.push({ storagePrefix: this.shard.prefixForBucket(bucket), bucket, name });
  }

  private getForUpdate(collection: CachedCollection, name: ByteKey): CachedElement {
    const cached = collection.elements.get(name);
    if (cached !== undefined) return cached;
    assert(collection.complete, 'an element must be in memory before it is changed');
    const element = new CachedElement(collection, name);
    collection.elements.set(name, element);
    return element;
  }

  /**
   * Subtracts the old value from the stats. Returns the overlay bytes freed (negative if added).
   */
  private beginChange(element: CachedElement): number {
    const { collection, value, name, size } = element;
    assert(collection.deletedInFlush === 0, 'a deleted collection must not change');
    this.awaitingKeyUpdate.add(collection);
    collection.changes++;
    if (value !== null) {
      collection.elementCount--;
      collection.bytes -= name.length + size;
      collection.digest = digestMinus(collection.digest, element.crc);
    }
    const before = element.record?.length ?? 0;
    if (!element.beginChange(this.shard.context.overlay.nextFlush)) return before;
    this.dirty.push(element);
    return -(ELEMENT_OVERHEAD_BYTES + name.length);
  }

  private requireKey(ref: KeyRef): CachedKey {
    return must(this.shard.lookup(ref), 'the cached key of a collection');
  }
}

function findCollection(cachedKey: CachedKey, generation: number): CachedCollection | null {
  const { collection, nextCollection } = cachedKey;
  if (collection?.generation === generation) return collection;
  return nextCollection?.generation === generation ? nextCollection : null;
}

/** The cached elements that exist, sorted by name. */
export function sortedElements(
  collection: CachedCollection,
): { name: ByteKey; value: Uint8Array }[] {
  const items: { name: ByteKey; value: Uint8Array }[] = [];
  for (const { name, value } of collection.elements.values()) {
    if (value !== null) items.push({ name, value });
  }
  return items.sort((a, b) => (a.name < b.name ? -1 : 1));
}

/** Puts an element, as of the flush's start, into the batch. */
export function writeElement(element: CachedElement, flush: number, batch: StoreBatch): void {
  const { collection, name } = element;
  const { record } = element.frozen ?? element;
  element.frozen = null;
  element.batchedInFlush = flush;
  // The generation is deleted by this or an earlier flush, so GC removes any stored elements.
  if (collection.deletedInFlush !== 0 && collection.deletedInFlush <= flush) return;
  if (record !== null) {
    const keyLength = collection.prefix.length + name.length;
    batch.put(record.subarray(0, keyLength), record.subarray(keyLength));
  } else if (element.stored) {
    batch.del(elementKey(collection.prefix, name));
  }
  element.stored = record !== null;
}
