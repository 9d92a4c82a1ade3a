/**
 * The indexes in a Raft snapshot, which follow the replica's data. The sender streams definitions,
 * markers, rows and progress from the same view as the keys, so the invariant in index-store.ts holds at
 * the receiver too. The receiver expands the rows into postings, and continues any backfill where the
 * sender was. No document is analyzed again.
 */

import { asBuffer } from '../../../common/bytes.js';
import { RkvError } from '../../../common/errors.js';
import { putUint32 } from '../../../common/integers.js';
import type { Steps } from '../../../common/steps.js';
import type { Span } from '../../../shard/descriptor.js';
import type { StoragePrefix } from '../../../shard/ids.js';
import {
  type BatchBuilder,
  readPages,
  type StorePage,
  type StoreSnapshot,
} from '../../engine/ordered-store.js';
import { INDEX_RANGE, STORAGE_PREFIX_BYTES } from '../encoding/keys.js';
import type { ChunkRecord } from '../snapshot/chunk-codec.js';
import { encodeDefinition } from './definition.js';
import {
  CLEARING,
  decodeDocumentKey,
  decodeRow,
  encodeProgress,
  INDEX_ID_AT,
  INDEX_TABLES,
  openRecord,
  prefixRecords,
  SegmentKeys,
  sealRecord,
  tableOf,
} from './encoding.js';
import type { IndexStore } from './index-store.js';
import { listSegments, readSegment, type Segment } from './segment.js';

/** Takes the place of the bucket in a snapshot's record. No bucket has this number. */
const WIRE_TAG = Buffer.of(0x01, 0x01);
const PAGE_RECORDS = 1000;
const READ_AHEAD_BYTES = 512 * 1024;
const POSTINGS_PER_STEP = 128;

export const isIndexRecord = ({ key }: ChunkRecord): boolean =>
  key[0] === WIRE_TAG[0] && key[1] === WIRE_TAG[1];

const toWire = (storeKey: Uint8Array, value: Uint8Array): ChunkRecord => ({
  key: Buffer.concat([WIRE_TAG, storeKey.subarray(INDEX_ID_AT)]),
  value: asBuffer(value),
});

/** Yields the index records of a replica in pages. */
export async function* sendIndexes(
  indexes: IndexStore,
  snapshot: StoreSnapshot,
  spans: readonly Span[],
): AsyncGenerator<ChunkRecord[]> {
  for (const span of spans) {
    for await (const keys of listSegments(snapshot, prefixRecords(span.storagePrefix))) {
      const segment = await readSegment(snapshot, keys);
      if (segment !== null) yield* sendSegment(indexes, snapshot, segment, span);
    }
  }
}

/**
 * Damage to an index must not stop a snapshot, which the shard may need to keep its quorum. So the
 * progress records go last, and tell the receiver to rebuild each bucket that was found damaged.
 */
async function* sendSegment(
  indexes: IndexStore,
  snapshot: StoreSnapshot,
  segment: Segment,
  { storagePrefix, range }: Span,
): AsyncGenerator<ChunkRecord[]> {
  const { keys, definition } = segment;
  yield [toWire(keys.definition, sealRecord(keys.definition, encodeDefinition(definition)))];
  const damaged = new Set<number>();
  const rowCounts = new Map<number, number>();
  const toRecords = (page: StorePage, table: 'markers' | 'rows'): ChunkRecord[] =>
    page.flatMap(([storeKey, stored]) => {
      const { bucket } = decodeDocumentKey(storeKey);
      if (!segment.isMaintained(bucket)) return [];
      if (table === 'rows') rowCounts.set(bucket, (rowCounts.get(bucket) ?? 0) + 1);
      if (openRecord(storeKey, stored) !== null) return toWire(storeKey, stored);
      damaged.add(bucket);
      return [];
    });
  for (const table of ['markers', 'rows'] as const) {
    const records = { ...keys.buckets(table, range), readAheadBytes: READ_AHEAD_BYTES };
    for await (const page of readPages(snapshot, records, PAGE_RECORDS))
      yield toRecords(page, table);
  }
  const records: ChunkRecord[] = [];
  for (let bucket = range.first; bucket <= range.last; bucket++) {
    const progress = segment.progress[bucket];
    if (progress === undefined || progress.phase === 'clearing') continue;
    const isIntact =
      !damaged.has(bucket) &&
      (rowCounts.get(bucket) ?? 0) === progress.documents + progress.failures;
    const live = indexes.segment(storagePrefix, definition.id);
    if (!isIntact && live !== undefined) indexes.repair(live, bucket);
    const storeKey = keys.record('progress', bucket);
    records.push(
      toWire(storeKey, sealRecord(storeKey, encodeProgress(isIntact ? progress : CLEARING))),
    );
  }
  yield records;
}

/**
 * Adds a received record to a batch, with its postings if it is a row.
 *
 * @returns The number of bytes added.
 * @throws {RkvError} `CORRUPT` if the record is invalid.
 */
export function* receiveIndexRecord(
  batch: BatchBuilder,
  storagePrefix: StoragePrefix,
  { key, value }: ChunkRecord,
): Steps<number> {
  const prefix = Buffer.allocUnsafe(STORAGE_PREFIX_BYTES);
  putUint32(prefix, 0, storagePrefix);
  const storeKey = Buffer.concat([INDEX_RANGE.gte, prefix, key.subarray(WIRE_TAG.length)]);
  const isRow = tableOf(storeKey) === INDEX_TABLES.rows;
  const row = isRow ? decodeRow(storeKey, value) : null;
  if (row === null && (isRow || openRecord(storeKey, value) === null))
    throw new RkvError('CORRUPT', 'snapshot rejected: checksum mismatch in an index record');
  batch.put(storeKey, value);
  let bytes = storeKey.length + value.length;
  if (row === null) return bytes;
  const keys = SegmentKeys.of(storeKey);
  for (const [i, term] of row.terms.entries()) {
    const posting = keys.posting(term, row.bucket, row.key);
    batch.put(posting, sealRecord(posting));
    bytes += posting.length;
    if ((i + 1) % POSTINGS_PER_STEP === 0) yield;
  }
  return bytes;
}
