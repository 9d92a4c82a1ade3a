/**
 * The indexes in a Raft snapshot, which follow the replica's data. The sender streams definitions,
 * markers, runs and manifests from the same view as the keys, so the invariant in index-store.ts holds at
 * the receiver too. The receiver continues any backfill where the sender was, and analyzes no document
 * again.
 */

import { asBuffer } from '../../../common/bytes.js';
import { RkvError } from '../../../common/errors.js';
import { putUint32 } from '../../../common/integers.js';
import { type BucketRange, contains, type Span } from '../../../shard/descriptor.js';
import type { StoragePrefix } from '../../../shard/ids.js';
import { BUCKETS } from '../../../shard/slot.js';
import { type BatchBuilder, readPages, type StoreSnapshot } from '../../engine/ordered-store.js';
import { INDEX_RANGE, STORAGE_PREFIX_BYTES } from '../encoding/keys.js';
import type { ChunkRecord } from '../snapshot/chunk-codec.js';
import { encodeDefinition } from './definition.js';
import {
  decodeMarker,
  INDEX_ID_AT,
  INDEX_TABLES,
  openRecord,
  prefixRecords,
  type SegmentKeys,
  sealRecord,
  tableOf,
} from './encoding.js';
import type { IndexStore } from './index-store.js';
import { type Progress, type RunEntry, sealManifest } from './manifest.js';
import { mergeRuns } from './run/merger.js';
import { INDEX_CHANGED, listSegments, readSegment, type Segment } from './segment.js';
import { snapshotContext } from './snapshot-reader.js';
import { RunOutput, type RunState } from './stored-run.js';
import type { IndexId } from './types.js';

/** Takes the place of the bucket in a snapshot's record. No bucket has this number. */
const WIRE_TAG = Buffer.of(0x01, 0x01);
const PAGE_RECORDS = 1000;
const READ_AHEAD_BYTES = 512 * 1024;
const TABLES: readonly string[] = Object.values(INDEX_TABLES);

type Pages = AsyncGenerator<ChunkRecord[], void>;

export const isIndexRecord = ({ key }: ChunkRecord): boolean =>
  key[0] === WIRE_TAG[0] && key[1] === WIRE_TAG[1];

const toWire = ([storeKey, value]: readonly [Uint8Array, Uint8Array]): ChunkRecord => ({
  key: Buffer.concat([WIRE_TAG, storeKey.subarray(INDEX_ID_AT)]),
  value: asBuffer(value),
});

/** Yields the index records of a replica in pages, which may be empty. */
export async function* sendIndexes(
  indexes: IndexStore,
  snapshot: StoreSnapshot,
  spans: readonly Span[],
): Pages {
  // The receiver has one storage prefix, so the segments of a merged shard become one.
  const senders = new Map<IndexId, SegmentSender>();
  for (const { storagePrefix, range } of spans) {
    for await (const keys of listSegments(snapshot, prefixRecords(storagePrefix))) {
      const segment = await readSegment(keys, snapshotContext(snapshot));
      if (segment === null) continue;
      const sender = senders.get(keys.indexId) ?? new SegmentSender(indexes, snapshot, segment);
      senders.set(keys.indexId, sender);
      yield* sender.send(segment, range);
    }
  }
  for (const sender of senders.values()) yield sender.finish();
}

/** Sends one index. */
class SegmentSender {
  readonly #indexes: IndexStore;
  readonly #snapshot: StoreSnapshot;
  /** A record's checksum omits the storage prefix, so the keys of any of the index's segments will do. */
  readonly #keys: SegmentKeys;
  readonly #definition: Buffer;
  readonly #runs: RunEntry[] = [];
  readonly #progress = new Array<Progress | null>(BUCKETS).fill(null);
  #isDamaged = false;

  constructor(indexes: IndexStore, snapshot: StoreSnapshot, { keys, definition }: Segment) {
    this.#indexes = indexes;
    this.#snapshot = snapshot;
    this.#keys = keys;
    this.#definition = sealRecord(keys.definition, encodeDefinition(definition));
  }

  /** @param segment - As the snapshot has it. */
  async *send(segment: Segment, range: BucketRange): Pages {
    try {
      if (segment.state === 'damaged') throw INDEX_CHANGED;
      yield* this.#sendMarkers(segment, range);
      for (const state of segment.runs) yield* this.#sendRun(state, range);
    } catch (error) {
      if (error !== INDEX_CHANGED) throw error;
      this.#isDamaged = true;
      this.#indexes.segment(segment.keys.storagePrefix, segment.keys.indexId)?.reportDamage();
    }
    for (const [bucket, progress] of segment.progress.entries())
      if (contains(range, bucket)) this.#progress[bucket] = progress;
  }

  /**
   * Damage to an index must not stop a snapshot, which the shard may need to keep its quorum. So the
   * definition goes last. Without it, the receiver deletes the other records, and fills the index itself.
   */
  finish(): ChunkRecord[] {
    if (this.#isDamaged) return [];
    const manifest = sealManifest(this.#keys, {
      nextRunId: this.#runs.length + 1,
      runs: this.#runs,
      garbage: [],
      progress: this.#progress,
    });
    return [
      toWire([this.#keys.manifest, manifest]),
      toWire([this.#keys.definition, this.#definition]),
    ];
  }

  async *#sendMarkers(segment: Segment, range: BucketRange): Pages {
    const markers = { ...segment.keys.markers(range), readAheadBytes: READ_AHEAD_BYTES };
    for await (const page of readPages(this.#snapshot, markers, PAGE_RECORDS)) {
      if (page.some(([storeKey, stored]) => openRecord(storeKey, stored) === null)) segment.fail();
      yield page
        .filter(([storeKey]) => segment.isMaintained(decodeMarker(storeKey).bucket))
        .map(toWire);
    }
  }

  /** Rewrites a run without its deleted documents, and without those of other shards. */
  async *#sendRun({ stored, deleted }: RunState, range: BucketRange): Pages {
    const { present } = await stored.view(range, deleted, () => undefined);
    if (present.every((word) => word === 0)) return;
    const output = new RunOutput(this.#keys, this.#runs.length + 1);
    const inputs = [{ run: stored.run, kept: present }];
    const merging = mergeRuns(inputs, output.sink, this.#indexes.limits);
    let next = await merging.next();
    for (; !next.done; next = await merging.next()) yield output.take().map(toWire);
    this.#runs.push({ id: output.id, headerCrc: output.finish(next.value.header), deletions: 0 });
    yield output.take().map(toWire);
  }
}

/**
 * Adds a received record to a batch, unless it has the format of cluster version 14.
 *
 * @throws {RkvError} `CORRUPT` if the record is invalid.
 */
export function receiveIndexRecord(
  batch: BatchBuilder,
  storagePrefix: StoragePrefix,
  { key, value }: ChunkRecord,
): void {
  const prefix = Buffer.allocUnsafe(STORAGE_PREFIX_BYTES);
  putUint32(prefix, 0, storagePrefix);
  const storeKey = Buffer.concat([INDEX_RANGE.gte, prefix, key.subarray(WIRE_TAG.length)]);
  if (openRecord(storeKey, value) === null)
    throw new RkvError('CORRUPT', 'snapshot rejected: checksum mismatch in an index record');
  if (TABLES.includes(tableOf(storeKey))) batch.put(storeKey, value);
}
