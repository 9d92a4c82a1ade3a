/**
 * In-memory records: dirty ones waiting for a flush, and clean ones that were just read.
 *
 * Flushes are numbered. `dirtyFlushNumber` is the flush that must write a record's latest state
 * (the running one or the next), or 0 if the record is clean. A flush writes the state as of its
 * start, so a record that changes before the running flush reaches it first saves that state in
 * `atFlushStart` (copy-on-write).
 */

import type { ByteKey } from '../../../common/bytes.js';
import { NameMap } from '../../../common/map-key.js';
import type { EpochMs } from '../../../common/time.js';
import type { StoragePrefix } from '../../../shard/ids.js';
import { matchesDatabase } from '../counters.js';
import type { Table } from '../encoding/keys.js';
import { dataKeyLength, earliestExpiry, keyRecordValue, toKeyRecord } from '../encoding/records.js';
import type { KeyMeta, KeyRecord, KeyRef } from '../types.js';

export class CachedKey implements KeyRef {
  readonly bucket: number;
  readonly database: number;
  readonly key: ByteKey;
  /** Null if the key does not exist. */
  meta: KeyMeta | null;
  /** The encoded store key, metadata, value and CRC. Set only while dirty. */
  record: Buffer | null = null;
  /** The value, if it has been loaded or extracted from `record`. */
  value: Uint8Array | null = null;
  dirtyFlushNumber = 0;
  /** The last flush that added this key to its batch. */
  batchedFlushNumber = 0;
  atFlushStart: { readonly meta: KeyMeta | null; readonly record: Buffer | null } | null = null;
  /** The stored type, or null if there is none, and the indexed expiry. Counts batches still being written. */
  storedType: number | null;
  storedExpiry: EpochMs | null;
  /** False if the metadata came from a log entry. The next entry will supply it again. */
  isWorthCaching = true;

  /** Creates a clean key from its stored state. */
  constructor(ref: KeyRef, meta: KeyMeta | null) {
    this.bucket = ref.bucket;
    this.database = ref.database;
    this.key = ref.key;
    this.meta = meta;
    this.storedType = meta === null ? null : meta.type;
    this.storedExpiry = earliestExpiry(meta);
  }

  /** Whether the store may lack the key's latest state. */
  get isDirty(): boolean {
    return this.dirtyFlushNumber !== 0;
  }

  /** Whether `keyRecord` can be served from memory. */
  hasValue(): boolean {
    return this.meta === null || this.value !== null || this.record !== null;
  }

  /** Returns null if the key does not exist, or undefined if its value is not in memory. */
  keyRecord(): KeyRecord | null | undefined {
    const { meta } = this;
    if (meta === null) return null;
    if (this.value === null && this.record !== null)
      this.value = keyRecordValue(this.record.subarray(dataKeyLength(this.key.length)));
    return this.value === null ? undefined : toKeyRecord(meta, this.value);
  }

  /** Call before a change that `flush` will write. Returns true for the first such change. */
  beginChange(flush: number): boolean {
    if (this.dirtyFlushNumber === flush) return false;
    if (this.dirtyFlushNumber !== 0 && this.batchedFlushNumber !== this.dirtyFlushNumber) {
      this.atFlushStart = { meta: this.meta, record: this.record };
    }
    this.dirtyFlushNumber = flush;
    return true;
  }
}

/** A record of an auxiliary table. It is in memory only while dirty. */
export class AuxRecord {
  readonly table: Table;
  readonly bucket: number;
  readonly key: ByteKey;
  /** Null if deleted. Held by reference, so the caller must not modify it. */
  value: Uint8Array | null = null;
  dirtyFlushNumber = 0;
  batchedFlushNumber = 0;
  atFlushStart: { readonly value: Uint8Array | null } | null = null;
  /** True if known not to be stored, so that deleting it before a flush needs no write. */
  isNew: boolean;

  constructor(table: Table, bucket: number, key: ByteKey, isNew: boolean) {
    this.table = table;
    this.bucket = bucket;
    this.key = key;
    this.isNew = isNew;
  }

  beginChange(flush: number): boolean {
    if (this.dirtyFlushNumber === flush) return false;
    if (this.dirtyFlushNumber !== 0 && this.batchedFlushNumber !== this.dirtyFlushNumber) {
      this.atFlushStart = { value: this.value };
    }
    this.dirtyFlushNumber = flush;
    return true;
  }
}

/** `dirtyFlushNumber` of a record that was put and deleted between flushes. The flusher skips it. */
export const CANCELED = -1;

/** Identifies a record of table `gcMarkers`. `name` comes from `pageName`. */
export interface GcMarker {
  readonly storagePrefix: StoragePrefix;
  readonly bucket: number;
  readonly name: ByteKey;
}

/** A replica's cached keys, indexed by database and key. The bucket is implied by the key. */
export class KeyMap {
  readonly #maps: (NameMap<CachedKey> | undefined)[] = [];
  /** The last key accessed. Commands usually look up the same key several times in a row. */
  #last: CachedKey | undefined;

  get size(): number {
    let count = 0;
    for (const map of this.#maps) count += map?.size ?? 0;
    return count;
  }

  get({ database, key }: KeyRef): CachedKey | undefined {
    const last = this.#last;
    if (last !== undefined && last.key === key && last.database === database) return last;
    const cachedKey = this.#maps[database]?.get(key);
    if (cachedKey !== undefined) this.#last = cachedKey;
    return cachedKey;
  }

  /** Returns false if it has replaced an entry. */
  set(cachedKey: CachedKey): boolean {
    const { database } = cachedKey;
    while (this.#maps.length <= database) this.#maps.push(undefined);
    const map = this.#maps[database] ?? new NameMap<CachedKey>();
    this.#maps[database] = map;
    const { size } = map;
    map.set(cachedKey.key, cachedKey);
    this.#last = cachedKey;
    return map.size > size;
  }

  /** Returns false if the map does not hold this exact object. */
  delete(cachedKey: CachedKey): boolean {
    if (this.get(cachedKey) !== cachedKey) return false;
    this.#last = undefined;
    return this.#maps[cachedKey.database]?.delete(cachedKey.key) === true;
  }

  /** Iterates over one database, or over all user databases if null. */
  *inDatabase(database: number | null): Generator<CachedKey> {
    for (const [mapDatabase, map] of this.#maps.entries()) {
      if (map !== undefined && matchesDatabase(database, mapDatabase)) yield* map.values();
    }
  }

  /** Removes and returns the keys in `bucket` and above. */
  removeBucketsFrom(bucket: number): CachedKey[] {
    const removed: CachedKey[] = [];
    for (const map of this.#maps) {
      for (const cachedKey of map?.values() ?? [])
        if (cachedKey.bucket >= bucket) removed.push(cachedKey);
    }
    for (const cachedKey of removed) this.delete(cachedKey);
    return removed;
  }
}
