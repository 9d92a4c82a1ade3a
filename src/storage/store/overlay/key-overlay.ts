/**
 * A replica's key records in memory. Every change also updates the counters, the digest and the
 * expiry index.
 *
 * A dirty key stays until its flush is durable. Clean keys stay until they reach a size limit, and are
 * then evicted together, in a later event-loop iteration and so never during a command. An evicted key
 * leaves its metadata in the key metadata cache. These are the first two layers of read/key-reader.ts.
 */
import { assert, must } from '../../../common/assert.js';
import { type BucketRange, contains, limitShare } from '../../../shard/descriptor.js';
import { decodeTreeValue, type PageRef, references } from '../../tree/page.js';
import type { CachedKeys, ShardAccess } from '../context.js';
import {
  assertValidKeyRecord,
  earliestExpiry,
  encodeKeyRecord,
  totalBytes,
} from '../encoding/records.js';
import type { ExpiryIndex } from '../expiry-index.js';
import type { KeyReader } from '../read/key-reader.js';
import type { KeyMeta, KeyRef, NewKeyRecord, TreeRef } from '../types.js';
import { CachedKey, KeyMap } from './cached-records.js';

const KEY_OVERHEAD_BYTES = 200;
/** How much more is kept during a background load, and for how long after it. */
const LOADED_BYTES = 16 * 1024 * 1024;
const LOAD_GRACE_MS = 100;

interface KeyShard extends ShardAccess {
  readonly expiryIndex: ExpiryIndex;
  readonly reader: KeyReader;
  unlinkPages(tree: TreeRef, subtrees: readonly PageRef[]): void;
}

export class KeyOverlay implements CachedKeys {
  dirty: CachedKey[] = [];
  flushing: CachedKey[] = [];
  /** Namespaces this shard's entries in the key metadata cache. */
  salt: number;
  readonly #shard: KeyShard;
  readonly #map = new KeyMap();
  /** The keys cached since the last eviction, some of which are dirty by now, and their size. */
  #clean: CachedKey[] = [];
  #cleanBytes = 0;
  #loadCount = 0;
  #isEvictionScheduled = false;

  constructor(shard: KeyShard, salt: number) {
    this.#shard = shard;
    this.salt = salt;
  }

  get size(): number {
    return this.#map.size;
  }

  lookup(ref: KeyRef): CachedKey | undefined {
    return this.peek(ref) ?? this.#promoteFromMetaCache(ref);
  }

  peek(ref: KeyRef): CachedKey | undefined {
    return this.#map.get(ref);
  }

  cachedCrc(ref: KeyRef): number | null | undefined {
    return this.#shard.context.metaCache.crc(this.salt, ref);
  }

  cache(cachedKey: CachedKey): void {
    assert(
      this.#shard.prefixForBucket(cachedKey.bucket) !== 0,
      'a shard must cache only its own keys',
    );
    const isNew = this.#map.set(cachedKey);
    assert(isNew, 'a lower layer must not replace a key in the overlay');
    this.#clean.push(cachedKey);
    this.#addCleanBytes(KEY_OVERHEAD_BYTES + cachedKey.key.length);
  }

  cacheValue(cachedKey: CachedKey, value: Uint8Array): void {
    assert(!cachedKey.isDirty, 'a stored value must not replace an unflushed one');
    assert(cachedKey.meta !== null, 'an absent key must not get a value');
    cachedKey.value = value;
    this.#addCleanBytes(value.length);
  }

  keepDuring(load: Promise<void>): Promise<void> {
    this.#loadCount++;
    return load.finally(() =>
      this.#shard.context.clock.after(LOAD_GRACE_MS, () => {
        this.#loadCount--;
        this.#addCleanBytes(0);
      }),
    );
  }

  get #isOverLimit(): boolean {
    const { context, descriptor } = this.#shard;
    const limit = context.cleanKeyBytes + (this.#loadCount > 0 ? LOADED_BYTES : 0);
    return this.#cleanBytes > limitShare(limit, descriptor.range, 1 / 16);
  }

  #addCleanBytes(bytes: number): void {
    this.#cleanBytes += bytes;
    if (this.#isEvictionScheduled || !this.#isOverLimit) return;
    this.#isEvictionScheduled = true;
    this.#shard.context.clock.defer(() => {
      this.#isEvictionScheduled = false;
      if (!this.#isOverLimit) return;
      for (const cachedKey of this.#clean) if (!cachedKey.isDirty) this.#evict(cachedKey);
      this.#clean = [];
      this.#cleanBytes = 0;
    });
  }

  #evict(cachedKey: CachedKey): void {
    assert(!cachedKey.isDirty, 'a dirty key must stay in the overlay');
    // `#clean` may still refer to the key.
    cachedKey.record = null;
    cachedKey.value = null;
    if (!this.#map.delete(cachedKey)) return;
    if (this.#shard.detached || cachedKey.meta?.tree) return;
    // During a load, an entry may still need its logged metadata, which would be a cold read.
    if (!cachedKey.isWorthCaching && this.#loadCount === 0) return;
    this.#shard.context.metaCache.put(this.salt, cachedKey, cachedKey.meta);
  }

  put(ref: KeyRef, input: NewKeyRecord, treeMoved = false): KeyMeta {
    assertValidKeyRecord(input);
    const cachedKey = this.#shard.reader.open(ref);
    const { meta, record } = encodeKeyRecord(this.#shard.prefixForBucket(ref.bucket), ref, input);
    if (!treeMoved && cachedKey.meta?.tree?.id !== meta.tree?.id) this.#dropTree(cachedKey);
    const before = this.#beginKeyChange(cachedKey, meta);
    const { bucket, database, key } = cachedKey;
    const bytes = key.length + totalBytes(meta);
    this.#shard.counters.add(bucket, database, bytes, meta.crc, meta.expiresAt);
    cachedKey.meta = meta;
    cachedKey.record = record;
    cachedKey.value = null;
    this.#shard.expiryIndex.onPut(cachedKey, earliestExpiry(meta));
    this.#shard.markChanged(record.length - before);
    return meta;
  }

  delete(ref: KeyRef, treeMoved = false): void {
    const cachedKey = this.#shard.reader.open(ref);
    if (cachedKey.meta === null) return;
    if (!treeMoved) this.#dropTree(cachedKey);
    const before = this.#beginKeyChange(cachedKey, null);
    cachedKey.meta = null;
    cachedKey.record = null;
    cachedKey.value = null;
    this.#shard.expiryIndex.onPut(cachedKey, null);
    this.#shard.markChanged(-before);
  }

  /** Deletes a stored key that FLUSHDB removed. The counters already exclude it. */
  deleteCleared(cachedKey: CachedKey, storedValue: Uint8Array): void {
    assert(!cachedKey.isDirty, 'a key written after FLUSHDB must not be collected');
    cachedKey.value = storedValue;
    this.#dropTree(cachedKey);
    if (cachedKey.beginChange(this.#shard.context.overlay.nextFlush)) this.dirty.push(cachedKey);
    cachedKey.meta = null;
    cachedKey.record = null;
    cachedKey.value = null;
    this.#shard.expiryIndex.onPut(cachedKey, null);
    this.#shard.markChanged(this.#overheadBytes(cachedKey));
  }

  /** Evicts a key after a flush, unless it has changed again. */
  release(cachedKey: CachedKey, flush: number): void {
    if (cachedKey.dirtyFlushNumber !== flush) return;
    assert(cachedKey.batchedFlushNumber === flush, 'a key must be written before it becomes clean');
    cachedKey.dirtyFlushNumber = 0;
    this.#shard.expiryIndex.onClean(cachedKey);
    this.#evict(cachedKey);
  }

  /** The in-memory part of `ShardState.clearDatabase`. */
  clear(database: number | null, buckets: BucketRange): void {
    // Delete cached keys individually, so that memory is never staler than the store.
    for (const cachedKey of this.#map.inDatabase(database)) {
      if (cachedKey.meta !== null && contains(buckets, cachedKey.bucket)) this.delete(cachedKey);
    }
    this.invalidateMetaCache();
  }

  invalidateMetaCache(): void {
    this.salt = this.#shard.context.metaCache.newSalt();
  }

  /** Moves the keys of `firstBucket` and above to `to`, or discards them if `to` is null. */
  transferTo(to: KeyOverlay | null, firstBucket: number): void {
    for (const cachedKey of this.#map.removeBucketsFrom(firstBucket)) {
      // Clean keys can be read again.
      if (to !== null && cachedKey.isDirty) to.#map.set(cachedKey);
    }
    const stays = (cachedKey: CachedKey): boolean => cachedKey.bucket < firstBucket;
    const leaves = (cachedKey: CachedKey): boolean => cachedKey.bucket >= firstBucket;
    if (to !== null) {
      // Create new arrays: a flush may be iterating over the old ones.
      to.dirty = to.dirty.concat(this.dirty.filter(leaves));
      to.flushing = to.flushing.concat(this.flushing.filter(leaves));
    }
    this.dirty = this.dirty.filter(stays);
    this.flushing = this.flushing.filter(stays);
  }

  /** Hands the pages of the key's tree, if it has any, to garbage collection. */
  #dropTree(cachedKey: CachedKey): void {
    const tree = cachedKey.meta?.tree;
    if (!tree?.hasPages) return;
    const { value } = must(this.#shard.reader.keyRecord(cachedKey), 'the root of a tree');
    const subtrees = references(decodeTreeValue(value).root.page);
    this.#shard.unlinkPages({ bucket: cachedKey.bucket, id: tree.id }, subtrees);
  }

  #promoteFromMetaCache(ref: KeyRef): CachedKey | undefined {
    if (this.#shard.prefixForBucket(ref.bucket) === 0) return undefined;
    const meta = this.#shard.context.metaCache.take(this.salt, ref);
    if (meta === undefined) return undefined;
    const cachedKey = new CachedKey(ref, meta);
    this.cache(cachedKey);
    return cachedKey;
  }

  /**
   * Subtracts the old state from the counters. Returns the overlay bytes freed (negative if added).
   */
  #beginKeyChange(cachedKey: CachedKey, meta: KeyMeta | null): number {
    this.#shard.keyLists.onChange(cachedKey, meta);
    const old = cachedKey.meta;
    if (old !== null) {
      const { bucket, database, key } = cachedKey;
      const bytes = key.length + totalBytes(old);
      this.#shard.counters.remove(bucket, database, bytes, old.crc, old.expiresAt !== null);
    }
    const before = cachedKey.record?.length ?? 0;
    const { overlay, segments } = this.#shard.context;
    const isFirstChange = cachedKey.beginChange(overlay.nextFlush);
    const storagePrefix = this.#shard.prefixForBucket(cachedKey.bucket);
    segments.onDirty(storagePrefix, cachedKey, isFirstChange ? undefined : old, meta);
    if (!isFirstChange) return before;
    this.dirty.push(cachedKey);
    return -this.#overheadBytes(cachedKey);
  }

  /** What a dirty key counts toward the next flush, besides its record. */
  #overheadBytes(ref: KeyRef): number {
    return KEY_OVERHEAD_BYTES + ref.key.length + this.#shard.context.segments.markerBytes(ref);
  }
}
