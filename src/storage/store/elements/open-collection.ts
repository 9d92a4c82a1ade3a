/** The in-memory state of a collection: its unflushed writes and its cached elements. */
import type { ByteKey } from '../../../common/bytes.js';
import { SortedMap } from '../../../common/sorted-map.js';
import type { StoreBatch } from '../../engine/ordered-store.js';
import { elementKey, elementPayload } from '../encoding/elements.js';
import type { CollectionRef } from '../types.js';
import type { RangeCache } from './range-cache.js';

export class OpenCollection {
  readonly ref: CollectionRef;
  /** The key prefix of the stored elements. */
  readonly prefix: Buffer;
  /** The open collections of the shard that owns this one. */
  registry: Map<string, OpenCollection>;
  readonly dirty = new SortedMap<DirtyElement>();
  cache: RangeCache | null = null;
  /** The size of `cache` as last reported to `ElementCache`. */
  accountedBytes = 0;
  wasRead = false;
  pins = 0;
  /** For each running range read, the writes flushed since it began, which it cannot see. */
  loads: readonly SortedMap<DirtyElement>[] = [];
  /** The first flush to write this collection, or 0 if unknown. */
  creationFlushNumber = 0;
  /** The flush that writes this collection's deletion, or 0 while it is live. */
  deletionFlushNumber = 0;

  constructor(ref: CollectionRef, prefix: Buffer, registry: Map<string, OpenCollection>) {
    this.ref = ref;
    this.prefix = prefix;
    this.registry = registry;
  }

  closeIfUnused(): void {
    if (this.dirty.size > 0 || this.cache !== null || this.pins > 0) return;
    if (this.registry.get(this.ref.id) === this) this.registry.delete(this.ref.id);
  }
}

/** An element write that is not durable yet. The flush fields work as in `CachedKey`. */
export class DirtyElement {
  readonly collection: OpenCollection;
  readonly name: ByteKey;
  /** The encoded key and value, or null if the element is deleted. */
  record: Buffer | null = null;
  #isStored: boolean;
  #dirtyFlushNumber = 0;
  #batchedFlushNumber = 0;
  #atFlushStart: { readonly record: Buffer | null } | null = null;

  constructor(collection: OpenCollection, name: ByteKey, isStored: boolean) {
    this.collection = collection;
    this.name = name;
    this.#isStored = isStored;
  }

  get value(): Uint8Array | null {
    return (
      this.record && elementPayload(this.record, this.collection.prefix.length + this.name.length)
    );
  }

  /** Call before a change that `flush` will write. Returns true for the first such change. */
  beginChange(flush: number): boolean {
    if (this.#dirtyFlushNumber === flush) return false;
    if (this.#batchedFlushNumber !== this.#dirtyFlushNumber)
      this.#atFlushStart = { record: this.record };
    this.#dirtyFlushNumber = flush;
    return true;
  }

  /** Puts the state as of the flush's start into the batch. Returns true for a tombstone. */
  writeTo(batch: StoreBatch, flush: number): boolean {
    const { prefix, deletionFlushNumber } = this.collection;
    const { record } = this.#atFlushStart ?? this;
    this.#atFlushStart = null;
    this.#batchedFlushNumber = flush;
    // The collection is deleted by this or an earlier flush, so GC removes any stored elements.
    if (deletionFlushNumber !== 0 && deletionFlushNumber <= flush) return false;
    const isTombstone = record === null && this.#isStored;
    const keyLength = prefix.length + this.name.length;
    if (record !== null) batch.put(record.subarray(0, keyLength), record.subarray(keyLength));
    if (isTombstone) batch.del(elementKey(prefix, this.name));
    this.#isStored = record !== null;
    return isTombstone;
  }

  /** Leaves the overlay after a flush, unless the element has changed again. */
  release(flush: number): void {
    if (this.#dirtyFlushNumber !== flush) return;
    const { collection } = this;
    collection.dirty.delete(this.name);
    for (const flushed of collection.loads) flushed.set(this);
    collection.closeIfUnused();
  }
}
