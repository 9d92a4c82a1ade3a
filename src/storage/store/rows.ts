/**
 * In-memory records: dirty ones waiting for a flush, and clean ones that are pinned.
 *
 * Flushes are numbered. `dirtyInFlush` is the flush that must write a record's latest state (the
 * running one or the next), or 0 if the record is clean. A flush writes the state as of its start,
 * so a record that changes before the running flush reaches it first saves that state in `frozen`
 * (copy-on-write).
 */
import type { ByteKey } from '../../common/bytes.js';
import type { EpochMs } from '../../common/ids.js';
import type { CachedCollection } from './element-rows.js';
import { dataKeyLength, earliestExpiry, keyRecordValue, toKeyRecord } from './row-codec.js';
import type { KeyMeta, KeyRecord, KeyRef, Table } from './types.js';

export class CachedKey implements KeyRef {
  readonly bucket: number;
  readonly database: number;
  readonly key: ByteKey;
  /** Null if the key does not exist. */
  meta: KeyMeta | null = null;
  /** The encoded store key, metadata, value and CRC. Set only while dirty. */
  record: Buffer | null = null;
  /** The value, if it has been loaded or extracted from `record`. */
  value: Buffer | null = null;
  dirtyInFlush = 0;
  /** The last flush that added this key to its batch. */
  batchedInFlush = 0;
  frozen: { readonly meta: KeyMeta | null; readonly record: Buffer | null } | null = null;
  /** Whether the key is stored, and its indexed expiry, counting batches still being written. */
  stored = false;
  storedExpiry: EpochMs | null = null;
  /** The cached elements of the current generation, and of the one about to replace it. */
  collection: CachedCollection | null = null;
  nextCollection: CachedCollection | null = null;
  /** The last epoch in which the key was pinned. See `Pins`. */
  pinEpoch = 0;

  constructor(ref: KeyRef) {
    this.bucket = ref.bucket;
    this.database = ref.database;
    this.key = ref.key;
  }

  /** Initializes a clean key from its stored state. */
  initFromStore(meta: KeyMeta | null): void {
    this.meta = meta;
    this.stored = meta !== null;
    this.storedExpiry = earliestExpiry(meta);
  }

  /** Whether `keyRecord` can be served from memory. */
  hasValue(): boolean {
    return this.meta === null || this.value !== null || this.record !== null;
  }

  /** Returns null if the key does not exist, or undefined if its value is not in memory. */
  keyRecord(): KeyRecord | null | undefined {
    const { meta } = this;
    if (meta === null) return null;
    const value = this.readValue();
    return value === null ? undefined : toKeyRecord(meta, value);
  }

  readValue(): Buffer | null {
    if (this.value === null && this.record !== null) {
      this.value = keyRecordValue(this.record.subarray(dataKeyLength(this.key.length)));
    }
    return this.value;
  }

  /** Call before a change that `flush` will write. Returns true for the first such change. */
  beginChange(flush: number): boolean {
    if (this.dirtyInFlush === flush) return false;
    if (this.dirtyInFlush !== 0 && this.batchedInFlush !== this.dirtyInFlush) {
      this.frozen = { meta: this.meta, record: this.record };
    }
    this.dirtyInFlush = flush;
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
  dirtyInFlush = 0;
  batchedInFlush = 0;
  frozen: { readonly value: Uint8Array | null } | null = null;
  /** True if known not to be stored, so that deleting it before a flush needs no write. */
  isNew: boolean;

  constructor(table: Table, bucket: number, key: ByteKey, isNew: boolean) {
    this.table = table;
    this.bucket = bucket;
    this.key = key;
    this.isNew = isNew;
  }

  beginChange(flush: number): boolean {
    if (this.dirtyInFlush === flush) return false;
    if (this.dirtyInFlush !== 0 && this.batchedInFlush !== this.dirtyInFlush) {
      this.frozen = { value: this.value };
    }
    this.dirtyInFlush = flush;
    return true;
  }
}

/** `dirtyInFlush` of a record that was put and deleted between flushes. The flusher skips it. */
export const CANCELED = -1;
