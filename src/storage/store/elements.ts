/**
 * Elements of one replica's collections: reads and changes in memory, and what a flush writes of
 * them. A collection's sums are kept here and go into its head when the head is put, so a head
 * cannot say anything else than what its elements come to. When a head is put with another
 * generation, or deleted, the old generation is buried: a row in table `b` and nothing more,
 * however many elements it has. See `graves.ts` for who deletes them. A generation may also go over
 * to another key of its bucket: its rows stay where they are, and that key's head says where.
 */
import { assert, must } from '../../common/assert.js';
import { asBuffer, type ByteKey, EMPTY_BYTES } from '../../common/bytes.js';
import { digestMinus, digestPlus } from '../../common/integers.js';
import type { StoreBatch } from '../engine/ordered-store.js';
import type { CollectionStats } from './collection-stats.js';
import { reportCorruption } from './context.js';
import {
  decodeElement,
  elementCrc,
  elementKey,
  elementPayload,
  encodeElement,
  generationName,
  generationPrefix,
} from './element-codec.js';
import { CachedCollection, CachedElement } from './element-rows.js';
import type { GcMarker } from './graves.js';
import { crcOfStored } from './row-codec.js';
import type { CachedKey } from './rows.js';
import type { ShardStore } from './shard-rows.js';
import type { Cached, ElementPage, KeyRef, NewKeyRecord } from './types.js';

const ELEMENT_OVERHEAD_BYTES = 200;

export class ElementOverlay {
  private readonly shard: ShardStore;
  private dirty: CachedElement[] = [];
  /** Buried since the last flush began. */
  private gcMarkers: GcMarker[] = [];
  /** Changed, and their heads not put yet. */
  private readonly awaitingKeyUpdate = new Set<CachedCollection>();
  /** Another key has its elements by now; its head goes next. */
  private renameSource: CachedKey | null = null;
  /** Elements that were read where nobody may wait, for want of a load before. */
  syncReads = 0;

  constructor(shard: ShardStore) {
    this.shard = shard;
  }

  assertNoPartialUpdate(): void {
    assert(
      this.awaitingKeyUpdate.size === 0 && this.renameSource === null,
      'a collection changed without its head',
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

  /** A row that came from the store, and that memory does not know, or not all of it. */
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
        const reason = `an element of generation ${generation} in bucket ${bucket} fails its check`;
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

  /** What the caller knows of an element without a look: it follows from another one. */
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

  /** What the head about to be put says of its elements; null: it has none by its nature. */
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

  /** The head of `row` is about to have this generation (0: none): another one is buried. */
  switchGeneration(cachedKey: CachedKey, generation: number): void {
    const { meta, collection: old } = cachedKey;
    const next = generation === 0 ? null : findCollection(cachedKey, generation);
    if (cachedKey === this.renameSource) {
      assert(generation === 0, 'a key whose elements another one has is deleted');
      this.renameSource = null;
    } else if (meta !== null && meta.generation !== 0 && meta.generation !== generation) {
      this.markForGc(cachedKey, meta.generation, old);
    }
    cachedKey.collection = next;
    cachedKey.nextCollection = null;
    if (next !== null) this.awaitingKeyUpdate.delete(next);
  }

  /** What hangs on heads of a bucket and those behind it; `to` null: it is nobody's. */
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

  /** A flush begins: what it has to write. */
  seal(): { readonly elements: readonly CachedElement[]; readonly gcMarkers: readonly GcMarker[] } {
    const { dirty, gcMarkers } = this;
    this.dirty = [];
    this.gcMarkers = [];
    return { elements: dirty, gcMarkers };
  }

  /** After a flush: what was not changed since is clean. */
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
      stats: isStored ? must(meta.stats, 'facts of a collection') : null,
      nextFlush: this.shard.context.overlay.nextFlush,
    });
    if (isStored) cachedKey.collection = collection;
    else cachedKey.nextCollection = collection;
    return collection;
  }

  /** The elements of `from` are those of `to`, whose head is put now. */
  private moveElements(from: CachedKey, to: CachedKey, generation: number): void {
    assert(from.bucket === to.bucket && from !== to, 'elements go to another key of their bucket');
    assert(from.meta?.generation === generation, 'elements go as they are');
    assert(this.renameSource === null, 'one key after the other');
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
      // Nothing of it was ever written, nor will be.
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
    assert(collection.complete, 'the old state of an element that is changed is in memory');
    const element = new CachedElement(collection, name);
    collection.elements.set(name, element);
    return element;
  }

  /** Takes the old state out of the sums; returns the overlay's bytes that it frees. */
  private beginChange(element: CachedElement): number {
    const { collection, value, name, size } = element;
    assert(collection.deletedInFlush === 0, 'a buried collection does not change');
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
    return must(this.shard.lookup(ref), 'the head of a collection that is used');
  }
}

function findCollection(cachedKey: CachedKey, generation: number): CachedCollection | null {
  const { collection, nextCollection } = cachedKey;
  if (collection?.generation === generation) return collection;
  return nextCollection?.generation === generation ? nextCollection : null;
}

/** Elements that are there, in order. */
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
  // Its head goes in this very batch or is gone: what the store has of it lies under a grave.
  if (collection.deletedInFlush !== 0 && collection.deletedInFlush <= flush) return;
  if (record !== null) {
    const keyLength = collection.prefix.length + name.length;
    batch.put(record.subarray(0, keyLength), record.subarray(keyLength));
  } else if (element.stored) {
    batch.del(elementKey(collection.prefix, name));
  }
  element.stored = record !== null;
}
