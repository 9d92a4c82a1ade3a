/**
 * The overlay for auxiliary tables, which have no read cache: sessions, cluster metadata and GC
 * markers. Records are encoded at flush time, so one that is put and deleted in between costs only
 * a map entry. Cluster metadata records are checksummed immediately because the digest covers them.
 */
import { assert } from '../../../common/assert.js';
import type { ByteKey } from '../../../common/bytes.js';
import type { StoragePrefix } from '../../../shard/ids.js';
import type { BatchBuilder } from '../../engine/ordered-store.js';
import type { Overlay } from '../context.js';
import type { BucketCounters } from '../counters.js';
import {
  putRecordKey,
  recordKey,
  recordKeyLength,
  TABLE_CODES,
  type Table,
} from '../encoding/keys.js';
import { crcOfStored, encodeRecord, fillRecord, recordLength } from '../encoding/records.js';
import type { TableRecord } from '../types.js';
import { AuxRecord, CANCELED } from './cached-records.js';

const RECORD_OVERHEAD_BYTES = 120;

const tableIndex = (table: Table, bucket: number): number => (bucket << 8) | TABLE_CODES[table];
/** Placeholder for computing CRCs, which exclude the storage prefix. */
const NO_PREFIX = 0 as StoragePrefix;

export class AuxOverlay {
  readonly #overlay: Overlay;
  readonly #counts: BucketCounters;
  readonly #maps = new Map<number, Map<ByteKey, AuxRecord>>();
  /** CRCs of live cluster metadata records, to subtract from the digest when they change. */
  readonly #metaCrcs = new Map<string, number>();
  dirty: AuxRecord[] = [];

  constructor(overlay: Overlay, counts: BucketCounters) {
    this.#overlay = overlay;
    this.#counts = counts;
  }

  put(table: Table, bucket: number, key: ByteKey, value: Uint8Array, isNew: boolean): void {
    assert(
      table !== 'keys' && table !== 'expiryIndex',
      'user keys and the expiry index must be written through putKey',
    );
    const record = this.find(table, bucket, key) ?? this.#add(table, bucket, key, isNew);
    this.#change(record, value);
    if (table === 'clusterMetadata') this.#updateMetadataDigest(record, value);
  }

  delete(table: Table, bucket: number, key: ByteKey): void {
    const record = this.find(table, bucket, key) ?? this.#add(table, bucket, key, false);
    if (
      record.isNew &&
      record.dirtyFlushNumber === this.#overlay.nextFlush &&
      record.batchedFlushNumber === 0 &&
      !record.atFlushStart
    ) {
      this.#maps.get(tableIndex(table, bucket))?.delete(key);
      record.dirtyFlushNumber = CANCELED;
      this.#overlay.activeBytes -= RECORD_OVERHEAD_BYTES + key.length + (record.value?.length ?? 0);
    } else {
      this.#change(record, null);
    }
    if (table === 'clusterMetadata') this.#updateMetadataDigest(record, null);
  }

  /** Returns the record if it has an unflushed change. */
  find(table: Table, bucket: number, key: ByteKey): AuxRecord | undefined {
    return this.#maps.get(tableIndex(table, bucket))?.get(key);
  }

  /** The unflushed changes to one table and bucket. A null value is a deletion. */
  unflushedChanges(table: Table, bucket: number): { key: ByteKey; value: Uint8Array | null }[] {
    const records = this.#maps.get(tableIndex(table, bucket));
    return records ? [...records.values()].map(({ key, value }) => ({ key, value })) : [];
  }

  /** Moves the records of `firstBucket` and above to `to`, or discards them if `to` is null. */
  transferTo(to: AuxOverlay | null, firstBucket: number): void {
    for (const [index, records] of this.#maps) {
      if (index >>> 8 < firstBucket) continue;
      this.#maps.delete(index);
      if (to !== null) to.#maps.set(index, records);
    }
    if (to !== null)
      to.dirty = to.dirty.concat(this.dirty.filter(({ bucket }) => bucket >= firstBucket));
    this.dirty = this.dirty.filter(({ bucket }) => bucket < firstBucket);
  }

  /** Hands the pending changes to a flush that is starting. */
  seal(): AuxRecord[] {
    const sealed = this.dirty;
    this.dirty = [];
    return sealed;
  }

  /** Puts the state as of the flush's start into the batch. */
  writeTo(
    record: AuxRecord,
    flush: number,
    storagePrefix: StoragePrefix,
    batch: BatchBuilder,
  ): void {
    if (record.dirtyFlushNumber === CANCELED) return;
    const value = record.atFlushStart ? record.atFlushStart.value : record.value;
    const wasNew = record.isNew;
    record.atFlushStart = null;
    record.batchedFlushNumber = flush;
    record.isNew = false;
    if (value !== null) {
      // One buffer and one CRC for key and value.
      const keyLength = recordKeyLength(record.key);
      const encoded = Buffer.allocUnsafe(keyLength + recordLength(value.length));
      putRecordKey(encoded, storagePrefix, record.bucket, record.table, record.key);
      fillRecord(encoded, keyLength, value);
      batch.put(encoded.subarray(0, keyLength), encoded.subarray(keyLength));
    } else if (!wasNew)
      batch.del(recordKey(storagePrefix, record.bucket, record.table, record.key));
  }

  /** Evicts a record after a flush, unless it has changed again. */
  release(record: AuxRecord, flush: number): void {
    if (record.dirtyFlushNumber !== flush) return;
    record.dirtyFlushNumber = 0;
    this.#maps.get(tableIndex(record.table, record.bucket))?.delete(record.key);
  }

  #change(record: AuxRecord, value: Uint8Array | null): void {
    const before = record.value?.length ?? 0;
    if (record.beginChange(this.#overlay.nextFlush)) {
      this.dirty.push(record);
      this.#overlay.activeBytes += RECORD_OVERHEAD_BYTES + record.key.length + (value?.length ?? 0);
    } else {
      this.#overlay.activeBytes += (value?.length ?? 0) - before;
    }
    record.value = value;
  }

  /** Remembers the CRC of a cluster metadata record read at startup. */
  trackStoredMetadata({ bucket, key, value }: TableRecord): void {
    this.#metaCrcs.set(metaName(bucket, key), metaCrc(bucket, key, value));
  }

  #updateMetadataDigest(record: AuxRecord, value: Uint8Array | null): void {
    const name = metaName(record.bucket, record.key);
    const old = this.#metaCrcs.get(name);
    if (old !== undefined) this.#counts.removeDigest(record.bucket, old);
    this.#metaCrcs.delete(name);
    if (value === null) return;
    const crc = metaCrc(record.bucket, record.key, value);
    this.#metaCrcs.set(name, crc);
    this.#counts.addDigest(record.bucket, crc);
  }

  #add(table: Table, bucket: number, key: ByteKey, isNew: boolean): AuxRecord {
    const index = tableIndex(table, bucket);
    const record = new AuxRecord(table, bucket, key, isNew);
    this.#maps.set(index, (this.#maps.get(index) ?? new Map()).set(key, record));
    return record;
  }
}

const metaName = (bucket: number, key: ByteKey): string => `${bucket}:${key}`;

const metaCrc = (bucket: number, key: ByteKey, value: Uint8Array): number =>
  crcOfStored(encodeRecord(recordKey(NO_PREFIX, bucket, 'clusterMetadata', key), value));
