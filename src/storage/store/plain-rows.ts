/**
 * Overlay of the tables without cache: session records, meta rows, and the tables reserved for
 * parts, history and locks. Rows are encoded when they are flushed, so what is put and deleted
 * before costs a map entry; only meta rows, which the digest covers, are hashed at once.
 */
import { assert } from '../../common/assert.js';
import type { ByteKey } from '../../common/bytes.js';
import type { StoragePrefix } from '../../common/ids.js';
import type { StoreBatch } from '../engine/ordered-store.js';
import type { Overlay } from './context.js';
import type { BucketCounters } from './counts.js';
import { putRecordKey, recordKey, recordKeyLength, TABLE_CODES } from './keys.js';
import { crcOfStored, encodeRecord, fillRecord, recordLength } from './row-codec.js';
import { AuxRecord, CANCELED } from './rows.js';
import type { TableRecord } from './table-stream.js';
import type { Table } from './types.js';

const RECORD_OVERHEAD_BYTES = 120;

const tableIndex = (table: Table, bucket: number): number => (bucket << 8) | TABLE_CODES[table];
/** The CRC must not depend on the space; any stands for it here. */
const NO_PREFIX = 0 as StoragePrefix;

export class AuxOverlay {
  private readonly overlay: Overlay;
  private readonly counts: BucketCounters;
  private readonly maps = new Map<number, Map<ByteKey, AuxRecord>>();
  /** CRCs of the meta rows alive, by bucket and key: what the digest must lose with them. */
  private readonly metaCrcs = new Map<string, number>();
  dirty: AuxRecord[] = [];
  flushing: AuxRecord[] = [];

  constructor(overlay: Overlay, counts: BucketCounters) {
    this.overlay = overlay;
    this.counts = counts;
  }

  put(table: Table, bucket: number, key: ByteKey, value: Uint8Array, isNew: boolean): void {
    assert(table !== 'd' && table !== 'x', 'heads and deadlines have doors of their own');
    const map = this.getOrCreateMap(table, bucket);
    let record = map.get(key);
    if (!record) {
      record = new AuxRecord(table, bucket, key, isNew);
      map.set(key, record);
    }
    this.change(record, value);
    if (table === 'm') this.updateMetadataDigest(record, value);
  }

  delete(table: Table, bucket: number, key: ByteKey): void {
    const map = this.getOrCreateMap(table, bucket);
    let record = map.get(key);
    if (
      record?.isNew &&
      record.dirtyInFlush === this.overlay.nextFlush &&
      record.batchedInFlush === 0 &&
      !record.frozen
    ) {
      map.delete(key);
      record.dirtyInFlush = CANCELED;
      this.overlay.activeBytes -= RECORD_OVERHEAD_BYTES + key.length + (record.value?.length ?? 0);
    } else {
      if (!record) {
        record = new AuxRecord(table, bucket, key, false);
        map.set(key, record);
      }
      this.change(record, null);
    }
    if (table === 'm') this.updateMetadataDigest(record, null);
  }

  /** Newest dirty states of a table, by bucket; for a view beside a store snapshot. */
  dirtyStates(table: Table, bucket: number): { key: ByteKey; value: Uint8Array | null }[] {
    const records = this.maps.get(tableIndex(table, bucket));
    return records ? [...records.values()].map(({ key, value }) => ({ key, value })) : [];
  }

  /** All of a bucket and those behind it; `to` null: they are nobody's. */
  transferTo(to: AuxOverlay | null, firstBucket: number): void {
    for (const [index, records] of this.maps) {
      if (index >>> 8 < firstBucket) continue;
      this.maps.delete(index);
      to?.maps.set(index, records);
    }
    if (to !== null)
      to.dirty = to.dirty.concat(this.dirty.filter(({ bucket }) => bucket >= firstBucket));
    this.dirty = this.dirty.filter(({ bucket }) => bucket < firstBucket);
  }

  /** A flush begins: what it has to write. */
  seal(): AuxRecord[] {
    this.flushing = this.dirty;
    this.dirty = [];
    return this.flushing;
  }

  /** Puts the state as of the flush's start into the batch; returns its bytes. */
  writeTo(
    record: AuxRecord,
    flush: number,
    storagePrefix: StoragePrefix,
    batch: StoreBatch,
  ): number {
    if (record.dirtyInFlush === CANCELED) return 0;
    const value = record.frozen ? record.frozen.value : record.value;
    const wasFresh = record.isNew;
    record.frozen = null;
    record.batchedInFlush = flush;
    record.isNew = false;
    if (value !== null) {
      // One buffer and one CRC for key and value.
      const keyLength = recordKeyLength(record.key);
      const encoded = Buffer.allocUnsafe(keyLength + recordLength(value.length));
      putRecordKey(encoded, storagePrefix, record.bucket, record.table, record.key);
      fillRecord(encoded, keyLength, value);
      batch.put(encoded.subarray(0, keyLength), encoded.subarray(keyLength));
      return encoded.length;
    }
    if (wasFresh) return 0;
    const key = recordKey(storagePrefix, record.bucket, record.table, record.key);
    batch.del(key);
    return key.length;
  }

  /** The flush is durable: what was not changed since leaves memory. */
  release(record: AuxRecord, flush: number): void {
    if (record.dirtyInFlush !== flush) return;
    record.dirtyInFlush = 0;
    this.maps.get(tableIndex(record.table, record.bucket))?.delete(record.key);
  }

  private change(record: AuxRecord, value: Uint8Array | null): void {
    const before = record.value?.length ?? 0;
    if (record.beginChange(this.overlay.nextFlush)) {
      this.dirty.push(record);
      this.overlay.activeBytes += RECORD_OVERHEAD_BYTES + record.key.length + (value?.length ?? 0);
    } else {
      this.overlay.activeBytes += (value?.length ?? 0) - before;
    }
    record.value = value;
  }

  /** A meta row that the store has, as found at the opening. */
  trackStoredMetadata({ bucket, key, value }: TableRecord): void {
    this.metaCrcs.set(metaName(bucket, key), metaCrc(bucket, key, value));
  }

  private updateMetadataDigest(record: AuxRecord, value: Uint8Array | null): void {
    const name = metaName(record.bucket, record.key);
    const old = this.metaCrcs.get(name);
    if (old !== undefined) this.counts.removeDigest(record.bucket, old);
    this.metaCrcs.delete(name);
    if (value === null) return;
    const crc = metaCrc(record.bucket, record.key, value);
    this.metaCrcs.set(name, crc);
    this.counts.addDigest(record.bucket, crc);
  }

  private getOrCreateMap(table: Table, bucket: number): Map<ByteKey, AuxRecord> {
    const index = tableIndex(table, bucket);
    let map = this.maps.get(index);
    if (!map) {
      map = new Map();
      this.maps.set(index, map);
    }
    return map;
  }
}

const metaName = (bucket: number, key: ByteKey): string => `${bucket}:${key}`;

const metaCrc = (bucket: number, key: ByteKey, value: Uint8Array): number =>
  crcOfStored(encodeRecord(recordKey(NO_PREFIX, bucket, 'm', key), value));
