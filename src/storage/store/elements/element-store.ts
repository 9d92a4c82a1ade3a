/**
 * A replica's collection elements: unflushed writes and cached ranges, layered over the store.
 *
 * Deleting a collection is O(1): it writes a GC marker, and `CollectionGc` deletes the elements
 * later. A rename within a bucket leaves the elements in place.
 */
import { asBuffer, type ByteKey, EMPTY_BYTES } from '../../../common/bytes.js';
import type { MonoMs } from '../../../common/ids.js';
import { mergeSorted, type NameRange, SortedMap } from '../../../common/sorted-map.js';
import { reportCorruption, type ShardAccess, toCorruptionError } from '../context.js';
import {
  elementKey,
  encodeElement,
  generationEnd,
  generationName,
  generationPrefix,
} from '../encoding/elements.js';
import { decodeRecord } from '../encoding/records.js';
import type { AuxOverlay } from '../overlay/aux-overlay.js';
import type { GcMarker } from '../overlay/cached-records.js';
import type { Cached, CollectionRef, ElementStore, ElementWrite } from '../types.js';
import { DirtyElement, OpenCollection } from './open-collection.js';
import { ENTRY_OVERHEAD_BYTES, RangeCache } from './range-cache.js';

const DIRTY_OVERHEAD_BYTES = 200;
const PAGE_ELEMENTS = 1000;
const PAGE_BYTES = 128 * 1024;
/** A load ends early once it exceeds this much per requested element, or the maximum in total. */
const LOAD_BYTES_PER_ELEMENT = 16 * 1024;
const MAX_LOAD_BYTES = 32 * 1024 * 1024;

type Version = Pick<ElementWrite, 'name' | 'value'>;

export class ShardElements implements ElementStore {
  readonly #shard: ShardAccess;
  readonly #aux: AuxOverlay;
  readonly #collections = new Map<string, OpenCollection>();
  #dirty: DirtyElement[] = [];
  /** GC markers created since the last flush began. */
  #gcMarkers: GcMarker[] = [];

  constructor(shard: ShardAccess, aux: AuxOverlay) {
    this.#shard = shard;
    this.#aux = aux;
  }

  write(ref: CollectionRef, writes: readonly ElementWrite[], isNewCollection: boolean): void {
    const { overlay, elementCache } = this.#shard.context;
    const collection = this.#open(ref);
    if (isNewCollection) collection.creationFlushNumber = overlay.nextFlush;
    // Caching a bulk load would double the time that it blocks the event loop.
    if (isNewCollection && writes.length <= PAGE_ELEMENTS) {
      collection.cache = new RangeCache();
      collection.cache.cover({ from: '', to: null });
    }
    let addedBytes = 0;
    for (const { name, value, isNew } of writes) {
      let element = collection.dirty.get(name);
      if (element === undefined) {
        element = new DirtyElement(collection, name, !isNew);
        collection.dirty.set(element);
      }
      if (element.beginChange(overlay.nextFlush)) {
        this.#dirty.push(element);
        addedBytes += DIRTY_OVERHEAD_BYTES + name.length;
      } else addedBytes -= element.record?.length ?? 0;
      element.record = value && encodeElement(collection.prefix, name, value);
      addedBytes += element.record?.length ?? 0;
      collection.cache?.onWrite(name, value);
    }
    elementCache.update(collection);
    this.#shard.markChanged(addedBytes);
  }

  peek(ref: CollectionRef, name: ByteKey): Cached<Uint8Array> {
    const collection = this.#collections.get(ref.id);
    if (collection === undefined) return undefined;
    collection.wasRead = true;
    const dirty = collection.dirty.get(name);
    return dirty === undefined ? collection.cache?.get(name) : dirty.value;
  }

  read(ref: CollectionRef, name: ByteKey): Uint8Array | null {
    const { store, elementCache } = this.#shard.context;
    const collection = this.#open(ref);
    const key = elementKey(collection.prefix, name);
    try {
      const stored = store.getSync(key);
      const value = stored === undefined ? null : this.#decode(key, stored);
      collection.cache ??= new RangeCache();
      collection.cache.add(name, value);
      elementCache.update(collection);
      return value;
    } catch (error) {
      throw toCorruptionError(this.#shard, error);
    }
  }

  range(ref: CollectionRef, range: NameRange, onMiss: (rest: NameRange, yielded: number) => void) {
    const collection = this.#collections.get(ref.id);
    if (!collection?.cache) {
      onMiss(range, 0);
      return [];
    }
    collection.wasRead = true;
    return collection.cache.range(range, onMiss);
  }

  async load(
    ref: CollectionRef,
    range: NameRange,
    count: number,
    deadline: MonoMs | null,
  ): Promise<number> {
    const collection = this.#open(ref);
    const unpin = this.pin(ref);
    try {
      return await this.#shard.context.scans.run(deadline, () =>
        this.#load(collection, range, count),
      );
    } catch (error) {
      throw toCorruptionError(this.#shard, error);
    } finally {
      unpin();
    }
  }

  pin(ref: CollectionRef): () => void {
    const collection = this.#open(ref);
    collection.pins++;
    return () => {
      collection.pins--;
      this.#shard.context.elementCache.update(collection);
    };
  }

  /** Schedules the deletion of all elements. */
  markForGc(ref: CollectionRef): void {
    const { overlay, elementCache } = this.#shard.context;
    const collection = this.#collections.get(ref.id);
    if (collection !== undefined) {
      collection.deletionFlushNumber = overlay.nextFlush;
      elementCache.evict(collection);
      // Created and deleted between two flushes: nothing reaches the store.
      if (collection.creationFlushNumber === overlay.nextFlush) return;
    }
    const { bucket } = ref;
    const name = generationName(ref, ref.generation);
    this.#aux.put('gcMarkers', bucket, name, EMPTY_BYTES, false);
    this.#gcMarkers.push({ storagePrefix: this.#shard.prefixForBucket(bucket), bucket, name });
  }

  /** Moves the state of `firstBucket` and above to `to`, or discards it if `to` is null. */
  transferTo(to: ShardElements | null, firstBucket: number): void {
    const leaves = ({ bucket }: { bucket: number }): boolean => bucket >= firstBucket;
    for (const [id, collection] of this.#collections) {
      if (!leaves(collection.ref)) continue;
      this.#collections.delete(id);
      if (to !== null) collection.registry = to.#collections.set(id, collection);
    }
    if (to !== null) {
      to.#dirty = to.#dirty.concat(this.#dirty.filter(({ collection }) => leaves(collection.ref)));
      to.#gcMarkers = to.#gcMarkers.concat(this.#gcMarkers.filter(leaves));
    }
    this.#dirty = this.#dirty.filter(({ collection }) => !leaves(collection.ref));
    this.#gcMarkers = this.#gcMarkers.filter((marker) => !leaves(marker));
  }

  /** Hands the pending changes to a flush that is starting. */
  seal(): { readonly elements: readonly DirtyElement[]; readonly gcMarkers: readonly GcMarker[] } {
    return { elements: this.#dirty.splice(0), gcMarkers: this.#gcMarkers.splice(0) };
  }

  #open(ref: CollectionRef): OpenCollection {
    let collection = this.#collections.get(ref.id);
    if (collection === undefined) {
      const storagePrefix = this.#shard.prefixForBucket(ref.bucket);
      const prefix = generationPrefix(
        storagePrefix,
        ref.bucket,
        generationName(ref, ref.generation),
      );
      // Copy the prefix out of the shared buffer pool, since it may be cached for a long time.
      collection = new OpenCollection(ref, Buffer.alloc(prefix.length, prefix), this.#collections);
      this.#collections.set(ref.id, collection);
    }
    return collection;
  }

  /**
   * Apply and flushes continue during the read. The iterator sees the store as of its creation, so
   * each page is brought up to date with the writes flushed since then and those still unflushed.
   */
  async #load(collection: OpenCollection, range: NameRange, count: number): Promise<number> {
    const { store, elementCache, tombstones } = this.#shard.context;
    const { prefix } = collection;
    // Another request loaded the range while this one was queued.
    if (collection.cache !== null && collection.cache.uncovered(range) !== range) return 0;
    const isCold = collection.cache?.coversNothing ?? true;
    const { reverse = false } = range;
    const iterator = store.iterate({
      gte: elementKey(prefix, range.from),
      lt: range.to === null ? generationEnd(prefix) : elementKey(prefix, range.to),
      reverse,
      readAheadBytes: PAGE_BYTES,
    });
    const flushed = new SortedMap<DirtyElement>();
    collection.loads = [...collection.loads, flushed];
    const maxBytes = Math.min(count * LOAD_BYTES_PER_ELEMENT, MAX_LOAD_BYTES);
    let bytes = 0;
    let remaining = count;
    let rest: NameRange | null = range;
    try {
      while (rest !== null && remaining > 0 && bytes < maxBytes) {
        const pairs = await iterator.next(Math.min(count, PAGE_ELEMENTS));
        if (this.#shard.detached) break;
        const stored = pairs.map(([key, value]) => ({
          name: asBuffer(key).toString('latin1', prefix.length),
          value: this.#decode(key, value),
        }));
        const [page, next] = splitAfter(rest, stored.at(-1)?.name);
        const durable = mergeSorted<Version>(flushed.range(page), stored, reverse);
        collection.cache ??= new RangeCache();
        for (const { name, value } of mergeSorted<Version>(
          collection.dirty.range(page),
          durable,
          reverse,
        )) {
          if (value === null) continue;
          collection.cache.add(name, value);
          bytes += ENTRY_OVERHEAD_BYTES + name.length + value.length;
          remaining--;
        }
        collection.cache.cover(page);
        elementCache.update(collection);
        rest = next;
      }
    } finally {
      collection.loads = collection.loads.filter((other) => other !== flushed);
      await iterator.close();
    }
    if (isCold) tombstones.onColdRead(prefix);
    return bytes;
  }

  #decode(key: Uint8Array, stored: Uint8Array): Uint8Array {
    const payload = decodeRecord(key, stored);
    if (payload !== null) return payload;
    const { context, descriptor } = this.#shard;
    throw reportCorruption(context, descriptor.shard, 'checksum mismatch in a collection element');
  }
}

/** Splits a range after the last name read, in its own direction. No name means the end. */
function splitAfter(range: NameRange, last: ByteKey | undefined): [NameRange, NameRange | null] {
  if (last === undefined) return [range, null];
  if (range.reverse)
    return [
      { ...range, from: last },
      { ...range, to: last },
    ];
  return [
    { ...range, to: `${last}\0` },
    { ...range, from: `${last}\0` },
  ];
}
