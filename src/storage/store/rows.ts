/**
 * Rows in memory. A head has one record for all that memory knows of it: the newest state (dirty,
 * or clean as a cached header), the state a running flush still has to write, and what the store
 * holds. Flushes have numbers, and `dirtyIn` names the one that has to write the newest state: the
 * next one or that under way; 0 = clean, the store has it too.
 *
 * A flush writes the state as of its start. So a row that is changed while it waits for a flush
 * under way first sets that state aside (`frozen`), until the writer has taken it.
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
  /** Null: the key is not there. */
  meta: KeyMeta | null = null;
  /** Key, header, value, CRC as the flush writes them; only while dirty. */
  record: Buffer | null = null;
  /** The value alone, when it was asked for or read. */
  value: Buffer | null = null;
  dirtyInFlush = 0;
  /** The flush that has put this row into its batch. */
  batchedInFlush = 0;
  frozen: { readonly meta: KeyMeta | null; readonly record: Buffer | null } | null = null;
  /**
   * Whether the store (with all flushes taken so far) has the key, and under which deadline row.
   */
  stored = false;
  storedExpiry: EpochMs | null = null;
  /**
   * What memory has of the elements of a collection, and of the one that is about to replace it.
   */
  collection: CachedCollection | null = null;
  nextCollection: CachedCollection | null = null;
  /** The run that asked for it last; pinned rows stay. */
  pinEpoch = 0;

  constructor(ref: KeyRef) {
    this.bucket = ref.bucket;
    this.database = ref.database;
    this.key = ref.key;
  }

  /** Clean: what the store has. For a row that comes into memory. */
  initFromStore(meta: KeyMeta | null): void {
    this.meta = meta;
    this.stored = meta !== null;
    this.storedExpiry = earliestExpiry(meta);
  }

  /** Whether `head` can be answered. */
  hasValue(): boolean {
    return this.meta === null || this.value !== null || this.record !== null;
  }

  /** Undefined: the value is not in memory. */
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

  /** Before a change that `flush` will write. True when it is the row's first one there. */
  beginChange(flush: number): boolean {
    if (this.dirtyInFlush === flush) return false;
    if (this.dirtyInFlush !== 0 && this.batchedInFlush !== this.dirtyInFlush) {
      this.frozen = { meta: this.meta, record: this.record };
    }
    this.dirtyInFlush = flush;
    return true;
  }
}

/** A row of a table without cache: in memory only while it is dirty. */
export class AuxRecord {
  readonly table: Table;
  readonly bucket: number;
  readonly key: ByteKey;
  /** Null: deleted. Kept by reference: whoever puts it owns it and leaves it alone. */
  value: Uint8Array | null = null;
  dirtyInFlush = 0;
  batchedInFlush = 0;
  frozen: { readonly value: Uint8Array | null } | null = null;
  /** Surely not in the store: deleted before a flush it costs nothing. */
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

/** Put and deleted again before any flush: the writer skips it. */
export const CANCELED = -1;
