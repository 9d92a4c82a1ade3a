/**
 * Loads and pins the keys that commands are about to access. Reads are synchronous while the read
 * budget lasts, and batched in the background after that. When `load` completes, all requested keys
 * are in memory and have passed their CRC check.
 */

import type { ByteKey } from '../../../common/bytes.js';
import { asBuffer } from '../../../common/bytes.js';
import { yieldToEventLoop } from '../../../common/clock.js';
import { RkvError } from '../../../common/errors.js';
import type { ShardAccess } from '../context.js';
import { reportCorruption } from '../context.js';
import { elementCrc, elementKey } from '../encoding/elements.js';
import { dataKey } from '../encoding/keys.js';
import { decodeKeyMeta, fitsInMemory, keyRecordValue, toKeyRecord } from '../encoding/records.js';
import { type CachedCollection, CachedElement, CachedKey } from '../overlay/cached-records.js';
import type { ElementOverlay } from '../overlay/element-overlay.js';
import type { Pins } from '../overlay/pins.js';
import { readElements } from '../scan/element-scan.js';
import type { KeyMeta, KeyRecord, KeyRef, PrefetchRequest } from '../types.js';

/** Absent keys need no read, but a command may name hundreds of thousands of them. */
const MAX_SYNC_ABSENT_KEYS = 1000;
/** Larger prefetches are spread over several event-loop iterations, even if fully cached. */
const MAX_SYNC_REQUESTS = 4000;

/** Bytes of values that a prefetch may still load. Beyond that it loads only key metadata. */
interface ValueBudget {
  remaining: number;
}

interface PrefetchShard extends ShardAccess {
  readonly pins: Pins;
  readonly elementOverlay: ElementOverlay;
  readonly prefetcher: Prefetcher;
}

export class Prefetcher {
  private readonly shard: PrefetchShard;
  private readonly elements: ElementLoader;

  constructor(shard: PrefetchShard) {
    this.shard = shard;
    this.elements = new ElementLoader(shard);
  }

  /** Loads the keys first, because element keys depend on the collection generation. */
  load(requests: readonly PrefetchRequest[], bytes = Infinity): Promise<void> | undefined {
    const valueBudget = { remaining: bytes };
    const loadingKeys = this.loadKeys(requests, valueBudget);
    if (!requests.some(needsElements)) return loadingKeys;
    return loadingKeys === undefined
      ? this.loadElements(requests, valueBudget)
      : loadingKeys.then(() => this.loadElements(requests, valueBudget));
  }

  private loadElements(
    requests: readonly PrefetchRequest[],
    valueBudget: ValueBudget,
  ): Promise<void> | undefined {
    try {
      return this.elements.load(requests, valueBudget)?.catch((error: unknown) => {
        throw this.toCorruptionError(error);
      });
    } catch (error) {
      return Promise.reject(this.toCorruptionError(error));
    }
  }

  loadKeys(
    requests: readonly PrefetchRequest[],
    valueBudget: ValueBudget,
  ): Promise<void> | undefined {
    if (requests.length > MAX_SYNC_REQUESTS) {
      return this.shard.pins.holdDuring(() => this.readAsync(requests, requests, valueBudget));
    }
    let first = 0;
    while (first < requests.length && this.tryPin(requests[first] as PrefetchRequest, valueBudget))
      first++;
    if (first === requests.length) return undefined;
    try {
      return this.readSync(requests, first, valueBudget);
    } catch (error) {
      return Promise.reject(this.toCorruptionError(error));
    }
  }

  /** Pins the key and returns true if no read is needed, or if its value exceeds the budget. */
  private tryPin(request: PrefetchRequest, valueBudget: ValueBudget): boolean {
    // The key has left the shard. Apply rejects the command without reading it.
    if (this.shard.prefixForBucket(request.bucket) === 0) return true;
    const cachedKey = this.shard.lookup(request);
    if (cachedKey === undefined) return false;
    const size = cachedKey.meta?.size ?? 0;
    if (request.need === 'value' && !cachedKey.hasValue() && size <= valueBudget.remaining)
      return false;
    this.shard.pins.pin(cachedKey);
    return true;
  }

  /** Reads from index `first` on, switching to background reads when the read budget runs out. */
  private readSync(
    requests: readonly PrefetchRequest[],
    first: number,
    valueBudget: ValueBudget,
  ): Promise<void> | undefined {
    const { budget, store, keyFilter } = this.shard.context;
    budget.begin();
    try {
      for (let index = first; index < requests.length; index++) {
        const request = requests[index] as PrefetchRequest;
        if (this.tryPin(request, valueBudget)) continue;
        const key = this.storeKey(request);
        const mayExist = keyFilter.mayContain(key);
        if (mayExist ? !budget.tryAcquire() : index - first >= MAX_SYNC_ABSENT_KEYS) {
          const rest = requests.slice(index);
          return this.shard.pins.holdDuring(() => this.readAsync(rest, requests, valueBudget));
        }
        this.cacheResult(request, key, mayExist ? store.getSync(key) : undefined, valueBudget);
      }
      return undefined;
    } finally {
      budget.end();
    }
  }

  /**
   * Reads an uncached key without caching or pinning it. Returns undefined if the read budget is
   * exhausted or the shard does not own the key.
   */
  read(ref: KeyRef, salt: number): KeyRecord | null | undefined {
    const { shard } = this;
    const { budget, store, metaCache, keyFilter } = shard.context;
    const { bucket, database } = ref;
    if (shard.prefixForBucket(bucket) === 0) return undefined;
    budget.begin();
    try {
      const key = this.storeKey(ref);
      const mayExist = keyFilter.mayContain(key);
      if (mayExist && !budget.tryAcquire()) return undefined;
      const stored = mayExist ? store.getSync(key) : undefined;
      const meta = stored === undefined ? null : this.decodeOrThrow(ref, key, stored);
      const isAbsent = meta === null || shard.counters.isCleared(bucket, database, meta.revision);
      const cached = metaCache.crc(salt, ref);
      if (cached !== undefined && cached !== (isAbsent ? null : meta.crc))
        throw this.staleRecordError(ref);
      return isAbsent ? null : toKeyRecord(meta, keyRecordValue(asBuffer(stored as Uint8Array)));
    } catch (error) {
      throw this.toCorruptionError(error);
    } finally {
      budget.end();
    }
  }

  /**
   * Reads a cached key's value synchronously, since apply cannot wait. The value stays cached
   * because a transaction may access it thousands of times.
   */
  readValue(cachedKey: CachedKey): KeyRecord | null {
    const cached = cachedKey.keyRecord();
    if (cached !== undefined) return cached;
    try {
      const key = this.storeKey(cachedKey);
      const stored = this.shard.context.store.getSync(key);
      const meta = stored === undefined ? null : this.decodeOrThrow(cachedKey, key, stored);
      if (meta === null || meta.crc !== cachedKey.meta?.crc) throw this.staleRecordError(cachedKey);
      cachedKey.value = keyRecordValue(asBuffer(stored as Uint8Array));
      return toKeyRecord(meta, cachedKey.value);
    } catch (error) {
      throw this.toCorruptionError(error);
    }
  }

  private decodeOrThrow(ref: KeyRef, key: Buffer, stored: Uint8Array): KeyMeta {
    const meta = decodeKeyMeta(key, stored);
    if (meta !== null) return meta;
    const { context, descriptor } = this.shard;
    throw reportCorruption(context, descriptor.shard, `checksum mismatch in ${describeKey(ref)}`);
  }

  /** The stored record does not match the cached metadata, so the store has lost a write. */
  private staleRecordError(ref: KeyRef): RkvError {
    const { context, descriptor } = this.shard;
    return reportCorruption(
      context,
      descriptor.shard,
      `the store returned a stale record for ${describeKey(ref)}`,
    );
  }

  private async readAsync(
    first: readonly PrefetchRequest[],
    requests: readonly PrefetchRequest[],
    valueBudget: ValueBudget,
  ): Promise<void> {
    const slices = new AdaptiveSlicer();
    let missing = first;
    try {
      while (missing.length > 0) {
        await slices.read(missing, (slice) => this.readSlice(slice, valueBudget));
        missing = requests.filter((request) => !this.tryPin(request, valueBudget));
      }
    } catch (error) {
      throw this.toCorruptionError(error);
    }
  }

  /** Reads one slice, discarding results that became stale. Returns the bytes read. */
  private async readSlice(
    requests: readonly PrefetchRequest[],
    valueBudget: ValueBudget,
  ): Promise<number> {
    const { context, readValidator } = this.shard;
    const { version } = readValidator;
    const missing: PrefetchRequest[] = [];
    const keys: Buffer[] = [];
    for (const request of requests) {
      // During the previous slice, the key may have been loaded or its bucket may have left.
      if (this.tryPin(request, valueBudget)) continue;
      const key = this.storeKey(request);
      if (context.keyFilter.mayContain(key)) {
        missing.push(request);
        keys.push(key);
      } else this.cacheResult(request, key, undefined, valueBudget);
    }
    // Yield to the event loop even when there is nothing to read.
    if (keys.length === 0) await yieldToEventLoop(context.clock);
    const values = keys.length === 0 ? [] : await context.store.getMany(keys);
    if (this.shard.detached) {
      throw new RkvError(
        'NOT_READY',
        'the replica was replaced while reading a key; retry the request',
      );
    }
    const bytes = totalLength(values);
    if (!readValidator.isValid(version)) return bytes;
    for (const [index, request] of missing.entries()) {
      if (!this.tryPin(request, valueBudget))
        this.cacheResult(request, keys[index] as Buffer, values[index], valueBudget);
    }
    return bytes;
  }

  private storeKey({ bucket, database, key }: KeyRef): Buffer {
    return dataKey(this.shard.prefixForBucket(bucket), bucket, database, key);
  }

  private cacheResult(
    request: PrefetchRequest,
    key: Buffer,
    stored: Uint8Array | undefined,
    valueBudget: ValueBudget,
  ): void {
    const { shard } = this;
    const cached = shard.lookup(request);
    const meta = stored === undefined ? null : this.decodeOrThrow(request, key, stored);
    const isCleared =
      meta !== null && shard.counters.isCleared(request.bucket, request.database, meta.revision);
    if (cached && cached.meta?.crc !== (isCleared ? undefined : meta?.crc))
      throw this.staleRecordError(request);
    const cachedKey = cached ?? new CachedKey(request);
    cachedKey.value = stored === undefined ? null : keyRecordValue(asBuffer(stored));
    if (!cached) {
      cachedKey.initFromStore(meta);
      shard.cache(cachedKey);
      if (isCleared) shard.deleteCleared(cachedKey);
    }
    this.shard.pins.pin(cachedKey);
    const size = cachedKey.meta?.size ?? 0;
    if (request.need === 'meta' || isCleared || size > valueBudget.remaining)
      cachedKey.value = null;
    else valueBudget.remaining -= size;
  }

  /** Treats a read error from the storage engine as corruption of this replica. */
  private toCorruptionError(error: unknown): unknown {
    if (error instanceof RkvError) return error;
    const { shard } = this;
    return reportCorruption(
      shard.context,
      shard.descriptor.shard,
      `the store cannot be read: ${error}`,
    );
  }
}

const describeKey = ({ bucket, database, key }: KeyRef): string =>
  `key ${JSON.stringify(key)} of bucket ${bucket}, database ${database}`;

/** Bytes kept of a value that exceeds the budget: enough to delete or overwrite the element. */
const TRUNCATED_VALUE_BYTES = 16;

interface MissingElement {
  readonly request: PrefetchRequest;
  readonly collection: CachedCollection;
  readonly name: ByteKey;
}

/** Individual elements and entire collections that are requested but not in memory. */
interface CacheMisses {
  readonly elements: MissingElement[];
  readonly collections: {
    readonly request: PrefetchRequest;
    readonly collection: CachedCollection;
  }[];
}

const needsElements = (request: PrefetchRequest): boolean =>
  request.elements !== undefined || request.allElements === true;

/**
 * Second phase of a prefetch: loads elements once the key metadata has supplied their generation.
 * When it completes, every requested element can be read from memory.
 */
class ElementLoader {
  private readonly shard: PrefetchShard;

  constructor(shard: PrefetchShard) {
    this.shard = shard;
  }

  /** Requires the metadata of all requested keys to be in memory. Throws `CORRUPT`. */
  load(requests: readonly PrefetchRequest[], valueBudget: ValueBudget): Promise<void> | undefined {
    const misses = this.pinAndFindMisses(requests, valueBudget);
    if (misses.collections.length > 0) return this.loadAsync(requests, valueBudget);
    if (misses.elements.length === 0) return undefined;
    const { budget, store } = this.shard.context;
    budget.begin();
    try {
      for (const { collection, name } of misses.elements) {
        // The same element may be requested twice.
        if (isCached(collection, name, valueBudget)) continue;
        if (!budget.tryAcquire()) return this.loadAsync(requests, valueBudget);
        const key = elementKey(collection.prefix, name);
        this.cacheResult(collection, name, key, store.getSync(key), valueBudget);
      }
      return undefined;
    } finally {
      budget.end();
    }
  }

  private loadAsync(requests: readonly PrefetchRequest[], valueBudget: ValueBudget): Promise<void> {
    return this.shard.pins.holdDuring(() => this.loadAll(requests, valueBudget));
  }

  private async loadAll(
    requests: readonly PrefetchRequest[],
    valueBudget: ValueBudget,
  ): Promise<void> {
    const slices = new AdaptiveSlicer();
    for (;;) {
      // The keys' pins may have expired.
      await this.shard.prefetcher.loadKeys(requests, valueBudget);
      const misses = this.pinAndFindMisses(requests, valueBudget);
      const incomplete = misses.collections[0];
      if (incomplete !== undefined)
        await this.readEntireCollection(incomplete.request, incomplete.collection);
      else if (misses.elements.length === 0) return;
      else await slices.read(misses.elements, (slice) => this.readSlice(slice, valueBudget));
      if (this.shard.detached) {
        throw new RkvError(
          'NOT_READY',
          'the replica was replaced while reading elements; retry the request',
        );
      }
    }
  }

  private pinAndFindMisses(
    requests: readonly PrefetchRequest[],
    valueBudget: ValueBudget,
  ): CacheMisses {
    const { shard } = this;
    const misses: CacheMisses = { elements: [], collections: [] };
    for (const request of requests) {
      if (!needsElements(request) || shard.prefixForBucket(request.bucket) === 0) continue;
      const cachedKey = shard.lookup(request);
      if (!cachedKey?.meta?.stats) continue;
      const collection = shard.elementOverlay.getOrCreateCollection(
        cachedKey,
        cachedKey.meta.generation,
      );
      if (request.allElements === true && fitsInMemory(cachedKey.meta.stats)) {
        if (!collection.complete) misses.collections.push({ request, collection });
        for (const element of collection.elements.values()) shard.pins.pinElement(element);
      }
      for (const name of request.elements ?? []) {
        const element = collection.elements.get(name);
        if (element !== undefined) shard.pins.pinElement(element);
        if (collection.complete || isCached(collection, name, valueBudget)) continue;
        misses.elements.push({ request, collection, name });
      }
    }
    return misses;
  }

  /** Reads one slice, discarding results that became stale. Returns the bytes read. */
  private async readSlice(
    missing: readonly MissingElement[],
    valueBudget: ValueBudget,
  ): Promise<number> {
    const { shard } = this;
    if (shard.detached) return 0;
    const { version } = shard.readValidator;
    const keys = missing.map(({ collection, name }) => elementKey(collection.prefix, name));
    const values = await shard.context.store.getMany(keys);
    const bytes = totalLength(values);
    if (shard.detached || !shard.readValidator.isValid(version)) return bytes;
    for (const [index, { request, collection, name }] of missing.entries()) {
      if (!this.isCurrent(request, collection)) continue;
      if (collection.complete || isCached(collection, name, valueBudget)) continue;
      this.cacheResult(collection, name, keys[index] as Buffer, values[index], valueBudget);
    }
    return bytes;
  }

  private cacheResult(
    collection: CachedCollection,
    name: ByteKey,
    key: Buffer,
    stored: Uint8Array | undefined,
    valueBudget: ValueBudget,
  ): void {
    const element = this.shard.elementOverlay.cacheStored(collection, name, key, stored);
    const { value, size } = element;
    if (value === null || size <= valueBudget.remaining) {
      valueBudget.remaining -= size;
    } else if (size > TRUNCATED_VALUE_BYTES) {
      // Copy, because a subarray would retain the entire value.
      element.value = Buffer.from(value.subarray(0, TRUNCATED_VALUE_BYTES));
      element.untruncatedSize = size;
    }
  }

  /**
   * Loads all elements of a collection.
   *
   * Unlike `readSlice`, this must tolerate concurrent flushes: they can come faster than a large
   * collection can be read (GC after FLUSHDB flushes every 2,000 keys), so retrying would never
   * finish. The read sees the overlay and the store at one instant. Its result is usable if the
   * cached key still refers to the same collection object and either:
   *
   * 1. the collection has not changed since, or
   * 2. no flush has completed since, so changed elements are still in memory and take precedence.
   */
  private async readEntireCollection(
    request: PrefetchRequest,
    collection: CachedCollection,
  ): Promise<void> {
    const { shard } = this;
    const { version } = shard.readValidator;
    const { changes } = collection;
    const all = { from: '', to: null, count: Infinity, bytes: Infinity };
    const { items } = await readElements(shard, request, collection.generation, all);
    if (shard.detached || !this.isCurrent(request, collection)) return;
    if (collection.changes !== changes && !shard.readValidator.isValid(version)) return;
    for (const { name, value } of items) {
      if (collection.elements.get(name)?.untruncatedSize === null) continue;
      const element = new CachedElement(collection, name);
      element.value = value as Buffer;
      element.crc = elementCrc(collection.prefix, name, value);
      element.stored = true;
      collection.elements.set(name, element);
    }
    collection.complete = true;
    for (const element of collection.elements.values()) shard.pins.pinElement(element);
  }

  private isCurrent(request: PrefetchRequest, collection: CachedCollection): boolean {
    return this.shard.lookup(request)?.collection === collection;
  }
}

/** True if the element is cached in full, or truncated and still too large for the budget. */
function isCached(collection: CachedCollection, name: ByteKey, valueBudget: ValueBudget): boolean {
  const element = collection.elements.get(name);
  return (
    element !== undefined &&
    (element.untruncatedSize === null || element.untruncatedSize > valueBudget.remaining)
  );
}

/** Maximum records per background read. Completed slices stay cached if a later one is retried. */
const SLICE_RECORDS = 1000;
/** Record sizes are unknown in advance, so the first slice is small. */
const FIRST_SLICE_RECORDS = 16;
/** A slice larger than this shrinks the next one. */
const SLICE_BYTES = 16 * 1024 * 1024;

/** Splits a background load into slices, adapting their length to the record sizes seen so far. */
class AdaptiveSlicer {
  private count = FIRST_SLICE_RECORDS;

  /** @param readSlice - Reads one slice and returns its size in bytes. */
  async read<Item>(
    items: readonly Item[],
    readSlice: (slice: readonly Item[]) => Promise<number>,
  ): Promise<void> {
    for (let at = 0; at < items.length; ) {
      const slice = items.slice(at, at + this.count);
      at += slice.length;
      const isLarge = (await readSlice(slice)) > SLICE_BYTES;
      this.count = isLarge ? Math.ceil(this.count / 8) : Math.min(4 * this.count, SLICE_RECORDS);
    }
  }
}

const totalLength = (values: readonly (Uint8Array | undefined)[]): number =>
  values.reduce((sum, stored) => sum + (stored?.length ?? 0), 0);
