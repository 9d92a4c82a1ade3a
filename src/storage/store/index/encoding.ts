/**
 * The store's records of secondary indexes. They follow all replica data, so that nothing which reads
 * or verifies a bucket meets them:
 *
 *     ff ff ff ff 01 01 'i' | storage prefix u32 | index ID u48 | table | …
 *
 * | Table | Rest of the key        | Value                      |
 * |-------|------------------------|----------------------------|
 * | `D`   |                        | The definition             |
 * | `I`   | bucket u8              | `Progress`                 |
 * | `M`   | bucket u8, key         | Empty                      |
 * | `P`   | term, bucket u8, key   | Empty                      |
 * | `R`   | bucket u8, key         | `Row`                      |
 *
 * The records of one storage prefix and index are a segment. Postings are sorted by term and not by
 * bucket, because a query would otherwise seek 256 times for each term.
 *
 * @see docs/internals/indexes.md
 */

import { ByteReader, ByteWriter } from '../../../common/byte-codec.js';
import { asBuffer, type ByteKey, EMPTY_BYTES, fromByteKey } from '../../../common/bytes.js';
import { decodeUint, encodeUint } from '../../../common/integers.js';
import type { EpochMs } from '../../../common/time.js';
import type { BucketRange } from '../../../shard/descriptor.js';
import type { Revision, StoragePrefix } from '../../../shard/ids.js';
import type { StoreRange } from '../../engine/ordered-store.js';
import { decode, encode, nullable, oneOf, struct, text, uint } from '../../layout.js';
import { bucketOfKey, INDEX_BUCKET, INDEX_RANGE, STORAGE_PREFIX_BYTES } from '../encoding/keys.js';
import { decodeRecord, encodeRecord } from '../encoding/records.js';
import type { KeyMeta } from '../types.js';
import type { Analysis, AnalysisFailure, IndexId, TermRange } from './types.js';

export const INDEX_TABLES = {
  definition: 'D',
  progress: 'I',
  markers: 'M',
  postings: 'P',
  rows: 'R',
} as const;
/** The tables whose keys continue with a bucket. */
type BucketTable = 'progress' | 'markers' | 'rows';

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

  record(table: BucketTable, bucket: number, key: ByteKey = ''): Buffer {
    return fromByteKey(this.#start + INDEX_TABLES[table] + String.fromCharCode(bucket) + key);
  }

  posting(term: ByteKey, bucket: number, key: ByteKey): Buffer {
    return fromByteKey(this.#termStart(term) + TERM_END + String.fromCharCode(bucket) + key);
  }

  /** The records of the tables from `first` to `last`. */
  tables(first: keyof typeof INDEX_TABLES, last = first): StoreRange {
    return this.#range(this.#start + INDEX_TABLES[first], this.#start + after(INDEX_TABLES[last]));
  }

  buckets(table: BucketTable, { first, last }: BucketRange): StoreRange {
    const { lt } = this.tables(table);
    return {
      gte: this.record(table, first),
      lt: last === 0xff ? lt : this.record(table, last + 1),
    };
  }

  /** Unless the range is a single term, the result includes the postings of other buckets. */
  postings([from, to]: TermRange, { first, last }: BucketRange): StoreRange {
    if (to !== `${from}\0`) return this.#range(this.#termStart(from), this.#termStart(to));
    const lt = last === 0xff ? fromByteKey(this.#termStart(to)) : this.posting(from, last + 1, '');
    return { gte: this.posting(from, first, ''), lt };
  }

  #termStart(term: ByteKey): ByteKey {
    const escaped = term.includes('\0') ? term.replaceAll('\0', ESCAPED_ZERO) : term;
    return this.#start + INDEX_TABLES.postings + escaped;
  }

  #range(from: ByteKey, to: ByteKey): StoreRange {
    return { gte: fromByteKey(from), lt: fromByteKey(to) };
  }
}

const after = (letter: string): string => String.fromCharCode(letter.charCodeAt(0) + 1);

// Escaping zeros and ending with two keeps terms in order, and none a prefix of another. FoundationDB's
// tuple layer and CockroachDB encode byte strings in the same way.
const ESCAPED_ZERO = '\0\xff';
const TERM_END = '\0\0';

export interface DocumentKey {
  readonly bucket: number;
  readonly key: ByteKey;
}

export const tableOf = (storeKey: Uint8Array): string =>
  String.fromCharCode(storeKey[TABLE_AT] ?? 0);

const ROWS_CODE = INDEX_TABLES.rows.charCodeAt(0);

/** Accepts any store key. */
export const isRowKey = (storeKey: Uint8Array): boolean =>
  bucketOfKey(storeKey) === INDEX_BUCKET && storeKey[TABLE_AT] === ROWS_CODE;

/** Decodes the store key of a progress record, a marker or a row. */
export const decodeDocumentKey = (storeKey: Uint8Array): DocumentKey => ({
  bucket: storeKey[BODY_AT] ?? 0,
  key: asBuffer(storeKey).toString('latin1', BODY_AT + 1),
});

export class Posting implements DocumentKey {
  readonly bucket: number;
  readonly key: ByteKey;
  readonly #body: ByteKey;
  readonly #termEnd: number;

  /** Accepts any bytes. The result for a damaged key matches no row. */
  constructor(storeKey: Uint8Array) {
    this.#body = asBuffer(storeKey).toString('latin1', BODY_AT);
    this.#termEnd = this.#body.indexOf(TERM_END);
    this.bucket = this.#body.charCodeAt(this.#termEnd + TERM_END.length) || 0;
    this.key = this.#body.slice(this.#termEnd + TERM_END.length + 1);
  }

  get term(): ByteKey {
    return this.#body.slice(0, this.#termEnd).replaceAll(ESCAPED_ZERO, '\0');
  }
}

/** An upper estimate of the size of a posting's key and value, besides its term and document key. */
const POSTING_OVERHEAD_BYTES = BODY_AT + 8;

// As for all records, the checksum omits the storage prefix, so that a snapshot can carry it unchanged.

export const sealRecord = (storeKey: Uint8Array, payload: Uint8Array = EMPTY_BYTES): Buffer =>
  encodeRecord(storeKey.subarray(HEADER.length), payload);

/** Returns the payload, or null if the record is damaged. */
export const openRecord = (storeKey: Uint8Array, stored: Uint8Array): Buffer | null =>
  decodeRecord(storeKey.subarray(HEADER.length), stored);

/** The state of one index in one bucket. */
export interface Progress {
  /** `clearing` deletes the bucket's records, after which the backfill may start again. */
  readonly phase: 'filling' | 'ready' | 'clearing';
  /** While `filling`: the keys from this one on may lack a row without having a marker. */
  readonly cursor: ByteKey;
  /**
   * Where the backfill stops, once it has begun the bucket. Later keys have been marked. Without this, a
   * client that appends keys with one hash tag could stay ahead of the cursor forever.
   */
  readonly end: ByteKey | null;
  /** Rows without and with a failure. */
  readonly documents: number;
  readonly failures: number;
  /** Rows for which `isExpiring` holds. */
  readonly expiring: number;
  /** The sum of `Analysis.length`. */
  readonly length: number;
  readonly postings: number;
  /** The size of the rows and postings. */
  readonly bytes: number;
  /** The sum of the postings' checksums, modulo 2^52. */
  readonly postingSum: number;
  /** Never falls. Readers size their batches by it. */
  readonly maxRowBytes: number;
  /** Null if there are no failures. The document may have been corrected since. */
  readonly lastFailure: { readonly key: ByteKey; readonly reason: string } | null;
}

export const NEW_PROGRESS: Progress = {
  phase: 'filling',
  cursor: '',
  end: null,
  documents: 0,
  failures: 0,
  expiring: 0,
  length: 0,
  postings: 0,
  bytes: 0,
  postingSum: 0,
  maxRowBytes: 0,
  lastFailure: null,
};

export const CLEARING: Progress = { ...NEW_PROGRESS, phase: 'clearing' };

const PROGRESS = struct<Progress>({
  phase: oneOf('index phase', ['filling', 'ready', 'clearing']),
  cursor: text,
  end: nullable(text),
  documents: uint(),
  failures: uint(),
  expiring: uint(),
  length: uint(),
  postings: uint(),
  bytes: uint(),
  postingSum: uint(),
  maxRowBytes: uint(),
  lastFailure: nullable(struct({ key: text, reason: text })),
});

export const encodeProgress = (progress: Progress): Buffer => encode(PROGRESS, progress);
export const decodeProgress = (payload: Uint8Array): Progress => decode(PROGRESS, payload);

/** Whether the backfill has passed a key, which must then have a correct row or a marker. */
export const hasReached = ({ phase, cursor }: Progress, key: ByteKey): boolean =>
  phase === 'ready' || (phase === 'filling' && key < cursor);

/**
 * What an index knows of one version of a key. A row lists its own terms, so removing its postings
 * needs neither the old document nor the analyzer.
 */
export interface Row extends Analysis, DocumentKey {
  readonly revision: Revision;
  /** The checksum of the key's record, by which the scrubber recognizes a stale row. */
  readonly crc: number;
  readonly expiresAt: EpochMs | null;
  /** From this time on, the row may include hash fields that have expired. */
  readonly fieldsExpireAt: EpochMs | null;
  /** If set, the row has no terms and no data. */
  readonly failure: string | null;
}

export const isExpiring = ({ expiresAt, fieldsExpireAt }: Row): boolean =>
  expiresAt !== null || fieldsExpireAt !== null;

const NO_ANALYSIS: Analysis = { terms: [], data: EMPTY_BYTES, length: 0 };
/** Each posting repeats the key, so a long key with many terms would take gigabytes. */
const MAX_POSTING_BYTES = 16 * 1024 * 1024;
const TOO_MANY_POSTINGS = `the postings, each of which has the key, exceed ${MAX_POSTING_BYTES} bytes`;

export function toRow(
  { bucket, key }: DocumentKey,
  meta: KeyMeta,
  result: Analysis | AnalysisFailure,
): Row {
  let failure = 'failure' in result ? result.failure : null;
  if (
    'terms' in result &&
    result.terms.length * (POSTING_OVERHEAD_BYTES + key.length) > MAX_POSTING_BYTES
  )
    failure = TOO_MANY_POSTINGS;
  const { terms, data, length } = failure === null ? (result as Analysis) : NO_ANALYSIS;
  const { revision, crc, expiresAt } = meta;
  const fieldsExpireAt = meta.tree?.nextElementExpiry ?? null;
  return { bucket, key, revision, crc, expiresAt, fieldsExpireAt, failure, terms, data, length };
}

const writer = new ByteWriter();

export function encodeRow(row: Row): Buffer {
  writer.reset();
  writer.varint(row.revision);
  writer.varint(row.crc);
  writer.optionalVarint(row.expiresAt);
  writer.optionalVarint(row.fieldsExpireAt);
  writer.flag(row.failure !== null);
  if (row.failure !== null) writer.text(row.failure);
  writer.varint(row.length);
  writer.bytes(row.data);
  writer.varint(row.terms.length);
  for (const term of row.terms) writer.text(term);
  return writer.finish();
}

class StoredRow implements Row {
  readonly bucket: number;
  readonly key: ByteKey;
  readonly revision: Revision;
  readonly crc: number;
  readonly expiresAt: EpochMs | null;
  readonly fieldsExpireAt: EpochMs | null;
  readonly failure: string | null;
  readonly length: number;
  readonly data: Uint8Array;
  readonly #reader: ByteReader;
  #terms: readonly ByteKey[] | null = null;

  constructor({ bucket, key }: DocumentKey, payload: Uint8Array) {
    const reader = new ByteReader(payload);
    this.bucket = bucket;
    this.key = key;
    this.revision = reader.varint() as Revision;
    this.crc = reader.varint();
    this.expiresAt = reader.optionalVarint() as EpochMs | null;
    this.fieldsExpireAt = reader.optionalVarint() as EpochMs | null;
    this.failure = reader.flag() ? reader.text() : null;
    this.length = reader.varint();
    this.data = reader.bytes();
    this.#reader = reader;
  }

  /** Decoded on first use, since many queries need only `data`. */
  get terms(): readonly ByteKey[] {
    this.#terms ??= this.#reader.list(readTerm);
    return this.#terms;
  }
}

const readTerm = (reader: ByteReader): ByteKey => reader.text();

/** Returns null if the record is damaged. */
export function decodeRow(
  storeKey: Uint8Array,
  stored: Uint8Array,
  document: DocumentKey = decodeDocumentKey(storeKey),
): Row | null {
  const payload = openRecord(storeKey, stored);
  return payload && new StoredRow(document, payload);
}
