/**
 * The store's records of secondary indexes. They follow all replica data, so that nothing which reads
 * or verifies a bucket meets them:
 *
 *     ff ff ff ff 01 01 'i' | storage prefix u32 | index ID u48 | table | …
 *
 * | Table | Rest of the key                         | Value                         |
 * |-------|-----------------------------------------|-------------------------------|
 * | `d`   |                                         | The definition                |
 * | `m`   | bucket u8, key                          | Empty: a marker               |
 * | `r`   | run u48, stream u16, block's number u32 | A block, as in `run/header.ts` |
 * | `s`   |                                         | The `Manifest`                |
 *
 * The records of one storage prefix and index are a segment. Tables with capital letters belong to the
 * format of cluster version 14. They are never read, and only deleted.
 *
 * @see docs/internals/indexes.md
 */

import { asBuffer, type ByteKey, EMPTY_BYTES, fromByteKey } from '../../../common/bytes.js';
import { decodeUint, encodeUint } from '../../../common/integers.js';
import type { BucketRange } from '../../../shard/descriptor.js';
import type { StoragePrefix } from '../../../shard/ids.js';
import type { StoreRange } from '../../engine/ordered-store.js';
import { INDEX_RANGE, STORAGE_PREFIX_BYTES } from '../encoding/keys.js';
import { decodeRecord, encodeRecord } from '../encoding/records.js';
import type { IndexId } from './types.js';

export const INDEX_TABLES = { definition: 'd', markers: 'm', runs: 'r', manifest: 's' } as const;
/** A build of cluster version 14 takes a segment without this record for garbage. */
const VERSION_14_DEFINITION = 'D';
const RUN_ID_BYTES = 6;
export const BLOCK_NUMBER_BYTES = 4;

const HEADER = INDEX_RANGE.gte.toString('latin1');
const INDEX_ID_BYTES = 6;
/** The offset of the index ID in a store key. */
export const INDEX_ID_AT = HEADER.length + STORAGE_PREFIX_BYTES;
const TABLE_AT = INDEX_ID_AT + INDEX_ID_BYTES;
const BODY_AT = TABLE_AT + 1;

const prefixStart = (storagePrefix: number): ByteKey =>
  HEADER + encodeUint(storagePrefix, STORAGE_PREFIX_BYTES);

/** All index records under a storage prefix. */
export const prefixRecords = (storagePrefix: StoragePrefix): StoreRange => ({
  gte: fromByteKey(prefixStart(storagePrefix)),
  lt: fromByteKey(prefixStart(storagePrefix + 1)),
});

/** The smallest store key above this one. */
export const keyAfter = (storeKey: Uint8Array): Buffer =>
  Buffer.concat([storeKey, Buffer.alloc(1)]);

/** Builds the store keys of one segment. */
export class SegmentKeys {
  readonly storagePrefix: StoragePrefix;
  readonly indexId: IndexId;
  readonly #start: ByteKey;

  constructor(storagePrefix: StoragePrefix, indexId: IndexId) {
    this.storagePrefix = storagePrefix;
    this.indexId = indexId;
    this.#start = prefixStart(storagePrefix) + encodeUint(indexId, INDEX_ID_BYTES);
  }

  /** The segment that a store key belongs to. */
  static of(storeKey: Uint8Array): SegmentKeys {
    const start = asBuffer(storeKey).toString('latin1', 0, TABLE_AT).padEnd(TABLE_AT, '\0');
    const storagePrefix = decodeUint(start, HEADER.length, STORAGE_PREFIX_BYTES) as StoragePrefix;
    return new SegmentKeys(storagePrefix, decodeUint(start, INDEX_ID_AT, INDEX_ID_BYTES));
  }

  get all(): StoreRange {
    const next = prefixStart(this.storagePrefix) + encodeUint(this.indexId + 1, INDEX_ID_BYTES);
    const isLast = this.indexId + 1 === 256 ** INDEX_ID_BYTES;
    return this.#range(this.#start, isLast ? prefixStart(this.storagePrefix + 1) : next);
  }

  get definition(): Buffer {
    return fromByteKey(this.#start + INDEX_TABLES.definition);
  }

  /** The records by which any build recognizes that the segment is in use. */
  get definitions(): Buffer[] {
    return [this.definition, fromByteKey(this.#start + VERSION_14_DEFINITION)];
  }

  get manifest(): Buffer {
    return fromByteKey(this.#start + INDEX_TABLES.manifest);
  }

  marker(bucket: number, key: ByteKey = ''): Buffer {
    return fromByteKey(this.#start + INDEX_TABLES.markers + String.fromCharCode(bucket) + key);
  }

  markers({ first, last }: BucketRange = { first: 0, last: 0xff }): StoreRange {
    const lt = last === 0xff ? fromByteKey(this.#start + INDEX_TABLES.runs) : this.marker(last + 1);
    return { gte: this.marker(first), lt };
  }

  block(runId: number, stream: number, number: number): Buffer {
    return fromByteKey(
      this.#runStart(runId) + encodeUint(stream, 2) + encodeUint(number, BLOCK_NUMBER_BYTES),
    );
  }

  run(runId: number): StoreRange {
    return this.#range(this.#runStart(runId), this.#runStart(runId + 1));
  }

  #runStart(runId: number): ByteKey {
    return this.#start + INDEX_TABLES.runs + encodeUint(runId, RUN_ID_BYTES);
  }

  #range(from: ByteKey, to: ByteKey): StoreRange {
    return { gte: fromByteKey(from), lt: fromByteKey(to) };
  }
}

export interface DocumentKey {
  readonly bucket: number;
  readonly key: ByteKey;
}

export const tableOf = (storeKey: Uint8Array): string =>
  String.fromCharCode(storeKey[TABLE_AT] ?? 0);

export const decodeMarker = (storeKey: Uint8Array): DocumentKey => ({
  bucket: storeKey[BODY_AT] ?? 0,
  key: asBuffer(storeKey).toString('latin1', BODY_AT + 1),
});

// As for all records, the checksum omits the storage prefix, so that a snapshot can carry it unchanged.

export const sealRecord = (storeKey: Uint8Array, payload: Uint8Array = EMPTY_BYTES): Buffer =>
  encodeRecord(storeKey.subarray(HEADER.length), payload);

/** Returns the payload, or null if the record is damaged. */
export const openRecord = (storeKey: Uint8Array, stored: Uint8Array): Buffer | null =>
  decodeRecord(storeKey.subarray(HEADER.length), stored);
