/**
 * Second phase of a prefetch: loads elements once the key metadata has supplied their generation.
 * When it completes, every requested element can be read from memory.
 */
import type { ByteKey } from '../../common/bytes.js';
import { RkvError } from '../../common/errors.js';
import { elementCrc, elementKey } from './element-codec.js';
import { readElements } from './element-pages.js';
import { type CachedCollection, CachedElement } from './element-rows.js';
import type { ValueBudget } from './loader.js';
import { AdaptiveSlicer, totalLength } from './slices.js';
import type { PrefetchRequest } from './types.js';
import { fitsInMemory } from './whole.js';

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
      const record = shard.lookup(request);
      if (!record?.meta?.stats) continue;
      const collection = shard.elementOverlay.getOrCreateCollection(record, record.meta.generation);
      if (request.allElements === true && fitsInMemory(record.meta.stats)) {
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
