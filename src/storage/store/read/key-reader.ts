/**
 * Reads a replica's key records from the store, and verifies them. A read is synchronous, so its
 * result cannot be stale. `load` only spares a later read of many keys from missing (ADR 8).
 */

import { RkvError } from '../../../api/errors.js';
import { assert } from '../../../common/assert.js';
import { asBuffer } from '../../../common/bytes.js';
import { yieldToEventLoop } from '../../../common/clock.js';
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
    const stored = this.#read(ref, read);
    return stored === undefined ? undefined : this.#cache(ref, stored);
  }

  #keyRecord(ref: KeyRef, read: ReadRecord): Cached<KeyRecord> {
    const { keys, counters } = this.#shard;
    const cachedKey = keys.peek(ref);
    const cached = cachedKey?.keyRecord();
    if (cached !== undefined) return cached;
    const stored = this.#read(ref, read);
    if (stored === undefined) return undefined;
    const isCleared =
      !cachedKey && stored && counters.isCleared(ref.bucket, ref.database, stored.revision);
    const record = isCleared ? null : stored;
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
        const stored = slice.isSpent ? undefined : this.#read(request, context.points.tryGet);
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
    if (request.need !== 'value') return false;
    return !cachedKey.hasValue() && (cachedKey.meta?.size ?? 0) <= MAX_LOADED_VALUE_BYTES;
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
    for (let at = 0; at < requests.length; ) {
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
    const reads: { request: PrefetchRequest; key: Buffer }[] = [];
    for (const request of requests) {
      const key = this.#storeKey(request);
      if (!context.keyFilter.mayContain(key)) continue;
      const cached = context.records.get(key);
      if (cached === undefined) reads.push({ request, key });
      else if (this.#needsRead(request)) this.#cache(request, this.#decode(request, key, cached));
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

  /** Returns the stored record, even if FLUSHDB has removed the key. */
  #read(ref: KeyRef, read: ReadRecord): Cached<KeyRecord> {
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

  #decode(ref: KeyRef, key: Buffer, stored: Uint8Array | undefined): KeyRecord | null {
    if (stored === undefined) return null;
    const meta = decodeKeyMeta(key, stored) ?? this.#fail('checksum mismatch in', ref);
    return toKeyRecord(meta, keyRecordValue(asBuffer(stored)));
  }

  #cache(request: PrefetchRequest, stored: KeyRecord | null): CachedKey {
    const { keys, counters, context } = this.#shard;
    if (stored === null) context.keyFilter.onMiss();
    const isCleared =
      stored !== null && counters.isCleared(request.bucket, request.database, stored.revision);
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
