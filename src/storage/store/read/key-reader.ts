/**
 * Reads a replica's key records. A read asks five layers in this order, and the first that knows answers:
 *
 * | Layer             | Knows                                                    | Asked by            |
 * |-------------------|----------------------------------------------------------|---------------------|
 * | 1. Overlay        | Every unflushed (dirty) key, and the keys in recent use  | `KeyOverlay.lookup` |
 * | 2. Metadata cache | The metadata or absence of keys that have left layer 1   | `KeyOverlay.lookup` |
 * | 3. Key filter     | That a key is not stored                                 | `#readStored`       |
 * | 4. Record cache   | Copies of small stored records                           | `#readStored`       |
 * | 5. Store          | Every flushed record                                     | `#readStored`       |
 *
 * Layers 1 and 2 describe the applied state. Layers 3 to 5 describe the disk, which lacks the unflushed
 * changes and may still hold keys that FLUSHDB has removed. The order is correct because:
 *
 * - Layer 1 answers every read of a dirty key, and keeps the key until a flush has written it.
 * - Nothing from a lower layer replaces a key in layer 1.
 * - A key is in at most one of layers 1 and 2.
 * - All layers that know a clean key agree on it.
 *
 * This class and `KeyOverlay` assert the first two rules. A faulty disk can break the last, so
 * `#checkIsCurrent` reports corruption instead. The checks that need extra lookups run only in tests
 * (test/support/read-layers.ts).
 *
 * A read is synchronous, so its result cannot be stale. `load` is only an optimization: it brings many
 * keys into layer 1, so that a later read of them need not wait for the disk
 * (docs/internals/storage.md#caches).
 */

import { assert } from '../../../common/assert.js';
import { asBuffer } from '../../../common/bytes.js';
import { yieldToEventLoop } from '../../../common/clock.js';
import { RkvError } from '../../../common/errors.js';
import { SLICE_MS, TimeSlice } from '../../../common/steps.js';
import { limitShare } from '../../../shard/descriptor.js';
import { reportCorruption, type ShardAccess, toCorruptionError } from '../context.js';
import { dataKey } from '../encoding/keys.js';
import { decodeKeyMeta, keyRecordValue, toKeyRecord } from '../encoding/records.js';
import { CachedKey } from '../overlay/cached-records.js';
import type { Cached, KeyMeta, KeyRecord, KeyRef, PrefetchRequest } from '../types.js';
import type { ReadRecord } from './point-reader.js';

/** A value up to this size is kept when its metadata is read, since it is often needed next. */
const MAX_INCIDENTAL_VALUE_BYTES = 8192;
/** A larger value is not loaded ahead, but read when a command accesses it. */
const MAX_LOADED_VALUE_BYTES = 256 * 1024;

/** Record sizes are unknown in advance, so the first background read is small. */
const FIRST_SLICE_RECORDS = 64;
const MAX_SLICE_RECORDS = 1000;
const SLICE_BYTES = 16 * 1024 * 1024;

export class KeyReader {
  readonly #shard: ShardAccess;

  constructor(shard: ShardAccess) {
    this.#shard = shard;
  }

  /** Returns the key from memory, after reading it from the store if necessary. */
  open(ref: KeyRef): CachedKey {
    return this.#open(ref, this.#shard.context.points.get) as CachedKey;
  }

  /** Like `open`, but returns undefined instead of waiting for the disk. */
  tryOpen(ref: KeyRef): CachedKey | undefined {
    return this.#open(ref, this.#shard.context.points.tryGet);
  }

  /** See `ShardState.keyRecord`. */
  keyRecord(ref: KeyRef): KeyRecord | null {
    return this.#keyRecord(ref, this.#shard.context.points.get) ?? null;
  }

  /** See `ShardState.tryKeyRecord`. */
  tryKeyRecord(ref: KeyRef): Cached<KeyRecord> {
    return this.#keyRecord(ref, this.#shard.context.points.tryGet);
  }

  #open(ref: KeyRef, read: ReadRecord): CachedKey | undefined {
    const cachedKey = this.#shard.keys.lookup(ref);
    if (cachedKey !== undefined) return cachedKey;
    const stored = this.#readStored(ref, read);
    return stored === undefined ? undefined : this.#cache(ref, stored);
  }

  /**
   * Layer 2 has no values, so this read skips it, and only checks the stored record against its CRC.
   * The key does not move up to layer 1.
   */
  #keyRecord(ref: KeyRef, read: ReadRecord): Cached<KeyRecord> {
    const { keys } = this.#shard;
    const cachedKey = keys.peek(ref);
    const cached = cachedKey?.keyRecord();
    if (cached !== undefined) return cached;
    assert(!cachedKey?.isDirty, 'the overlay must answer the read of a dirty key');
    const stored = this.#readStored(ref, read);
    if (stored === undefined) return undefined;
    // A key in the overlay already reflects FLUSHDB, so only the other keys need this check.
    const record = !cachedKey && stored && this.#isCleared(ref, stored) ? null : stored;
    this.#checkIsCurrent(ref, record, cachedKey ? cachedKey.meta?.crc : keys.cachedCrc(ref));
    // A transaction may access the value of a key that it has opened thousands of times.
    if (cachedKey && record) keys.cacheValue(cachedKey, record.value);
    return record;
  }

  /** See `ShardState.load`. */
  load(requests: readonly PrefetchRequest[]): Promise<void> | undefined {
    const { keys, context } = this.#shard;
    const budgetMs = Math.min(context.points.budgetMs, SLICE_MS.storeReads);
    let slice: TimeSlice | undefined;
    try {
      for (const [i, request] of requests.entries()) {
        if (!this.#needsRead(request)) continue;
        slice ??= new TimeSlice(context.clock, budgetMs);
        const stored = slice.isSpent ? undefined : this.#readStored(request, context.points.tryGet);
        if (stored === undefined) return keys.keepDuring(this.#loadInBackground(requests.slice(i)));
        this.#cache(request, stored);
      }
      return undefined;
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /** Also caches `request.previous`, which may make a read unnecessary. */
  #needsRead(request: PrefetchRequest): boolean {
    // The key has left the shard, so the command will be redirected.
    if (this.#shard.prefixForBucket(request.bucket) === 0) return false;
    const cachedKey = this.#shard.keys.lookup(request) ?? this.#cacheKnownMeta(request);
    if (cachedKey === undefined) return true;
    if (request.need !== 'value' || cachedKey.hasValue()) return false;
    assert(!cachedKey.isDirty, 'a dirty key must not need a load');
    return (cachedKey.meta?.size ?? 0) <= MAX_LOADED_VALUE_BYTES;
  }

  #cacheKnownMeta(request: PrefetchRequest): CachedKey | undefined {
    const { previous, bucket, database } = request;
    if (previous === undefined) return undefined;
    // A key that FLUSHDB removed may still be stored, and must be read to be collected.
    if (previous === null && this.#shard.counters.isCleared(bucket, database, 0)) return undefined;
    const cachedKey = new CachedKey(request, previous);
    cachedKey.isWorthCaching = false;
    this.#shard.keys.cache(cachedKey);
    return cachedKey;
  }

  async #loadInBackground(requests: readonly PrefetchRequest[]): Promise<void> {
    let count = limitShare(FIRST_SLICE_RECORDS, this.#shard.descriptor.range);
    for (let at = 0; at < requests.length;) {
      const slice = requests.slice(at, at + count).filter((request) => this.#needsRead(request));
      at += count;
      const largestBytes = await this.#loadSlice(slice);
      count = Math.min(4 * count, MAX_SLICE_RECORDS, Math.ceil(SLICE_BYTES / largestBytes));
    }
  }

  /** Returns the size of the largest record that was read. */
  async #loadSlice(requests: readonly PrefetchRequest[]): Promise<number> {
    const { context, readValidator } = this.#shard;
    const { version } = readValidator;
    const reads: { request: PrefetchRequest; key: Uint8Array }[] = [];
    for (const request of requests) {
      // Collects the reads that reach the store, to run them together in the thread pool. Returning
      // undefined declines the read for now.
      const stored = this.#readStored(request, (key) => void reads.push({ request, key }));
      if (stored && this.#needsRead(request)) this.#cache(request, stored);
    }
    const values = await (reads.length === 0
      ? yieldToEventLoop(context.clock).then(() => [])
      : context.points.getMany(reads.map(({ key }) => key))
    ).catch((error: unknown) => {
      throw toCorruptionError(this.#shard, error);
    });
    if (this.#shard.detached)
      throw new RkvError(
        'NOT_READY',
        'the replica was replaced while reading a key; retry the request',
      );
    // Even a stale read has brought its records into the operating system's page cache.
    const fresh = readValidator.isValid(version) ? reads : [];
    for (const [i, { request, key }] of fresh.entries())
      if (this.#needsRead(request)) this.#cache(request, this.#decode(request, key, values[i]));
    return Math.max(1, ...values.map((value) => value?.length ?? 0));
  }

  #storeKey({ bucket, database, key }: KeyRef): Buffer {
    const storagePrefix = this.#shard.prefixForBucket(bucket);
    assert(storagePrefix !== 0, 'the shard must own the bucket');
    return dataKey(storagePrefix, bucket, database, key);
  }

  /**
   * Asks layers 3 to 5, the last one through `read`.
   *
   * @returns The stored record, even if FLUSHDB has removed the key. Null if there is none, and
   *   undefined if `read` has declined.
   */
  #readStored(ref: KeyRef, read: ReadRecord): Cached<KeyRecord> {
    const { keyFilter, records } = this.#shard.context;
    const key = this.#storeKey(ref);
    if (!keyFilter.mayContain(key)) return null;
    const cached = records.get(key);
    if (cached !== undefined) return this.#decode(ref, key, cached);
    try {
      const stored = read(key);
      if (stored === undefined || stored === null) return stored;
      const record = this.#decode(ref, key, stored);
      records.set(key, stored);
      return record;
    } catch (error) {
      throw toCorruptionError(this.#shard, error);
    }
  }

  #decode(ref: KeyRef, key: Uint8Array, stored: Uint8Array | undefined): KeyRecord | null {
    if (stored === undefined) return null;
    const meta = decodeKeyMeta(key, stored) ?? this.#fail('checksum mismatch in', ref);
    return toKeyRecord(meta, keyRecordValue(asBuffer(stored)));
  }

  /** Whether FLUSHDB has removed the key, so that its record only awaits garbage collection. */
  #isCleared({ bucket, database }: KeyRef, stored: KeyRecord): boolean {
    return this.#shard.counters.isCleared(bucket, database, stored.revision);
  }

  /** Brings a stored record into layer 1. A key that is already known only gains its value. */
  #cache(request: PrefetchRequest, stored: KeyRecord | null): CachedKey {
    const { keys, context } = this.#shard;
    if (stored === null) context.keyFilter.onMiss();
    const isCleared = stored !== null && this.#isCleared(request, stored);
    let cachedKey = keys.lookup(request);
    if (cachedKey === undefined) {
      cachedKey = new CachedKey(request, stored && toKeyMeta(stored));
      keys.cache(cachedKey);
      if (isCleared) keys.deleteCleared(cachedKey, stored.value);
    } else this.#checkIsCurrent(request, isCleared ? null : stored, cachedKey.meta?.crc ?? null);
    const maxBytes = request.need === 'value' ? MAX_LOADED_VALUE_BYTES : MAX_INCIDENTAL_VALUE_BYTES;
    if (stored !== null && !isCleared && stored.size <= maxBytes)
      keys.cacheValue(cachedKey, stored.value);
    return cachedKey;
  }

  /** A record that does not match the cached metadata means that the store has lost a write. */
  #checkIsCurrent(ref: KeyRef, record: KeyRecord | null, cachedCrc: Cached<number>): void {
    if (cachedCrc !== undefined && cachedCrc !== (record?.crc ?? null))
      this.#fail('the store returned a stale record for', ref);
  }

  #fail(problem: string, { bucket, database, key }: KeyRef): never {
    const { context, descriptor } = this.#shard;
    const name = `key ${JSON.stringify(key)} of bucket ${bucket}, database ${database}`;
    throw reportCorruption(context, descriptor.shard, `${problem} ${name}`);
  }
}

/** Drops the value, which would otherwise stay in memory along with the metadata. */
function toKeyMeta(record: KeyRecord): KeyMeta {
  const { type, flags, revision, created, expiresAt, size, crc, tree } = record;
  return { type, flags, revision, created, expiresAt, size, crc, tree };
}
