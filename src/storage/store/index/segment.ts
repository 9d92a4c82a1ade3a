/** The in-memory state of one index under one storage prefix. */

import type { ByteKey } from '../../../common/bytes.js';
import { NameMap } from '../../../common/map-key.js';
import type { BucketRange } from '../../../shard/descriptor.js';
import { BUCKETS } from '../../../shard/slot.js';
import {
  type BatchBuilder,
  type OrderedStore,
  readFirstPage,
  readPages,
  type StoreRange,
  type StoreSnapshot,
} from '../../engine/ordered-store.js';
import { totalBytes } from '../encoding/records.js';
import type { KeyMeta } from '../types.js';
import { decodeDefinition } from './definition.js';
import {
  type DocumentKey,
  decodeDocumentKey,
  decodeProgress,
  encodeProgress,
  INDEX_TABLES,
  openRecord,
  type Progress,
  type Row,
  SegmentKeys,
  sealRecord,
  tableOf,
} from './encoding.js';
import type { IndexDefinition } from './types.js';

/** The in-memory copy of a marker: the key has changed in the store since its row was written. */
export interface Mark extends DocumentKey {
  /** The flush that wrote the marker last. 0 if the mark was loaded from the store. */
  readonly flushNumber: number;
  /** The key's metadata as of that flush. Null if it was deleted, and undefined if unknown. */
  readonly meta: KeyMeta | null | undefined;
}

/** A row as the store holds it. */
export interface OldRow {
  readonly row: Row;
  readonly bytes: number;
}

/** A key whose row a batch changes, and its row before that batch. */
export interface ReplacedRow {
  readonly key: ByteKey;
  readonly old: OldRow | null;
}

interface UnloadedMarks {
  /** The store key at which the current pass over the markers continues, or null at its start. */
  cursor: Uint8Array | null;
  /** Whether a flush has left out a mark that the pass may have passed already. */
  needsAnotherPass: boolean;
  /** Whether marks were left out for lack of memory, and not only because the node has restarted. */
  hasOverflowed: boolean;
}

/** The heap that a mark and its metadata take. */
const MARK_BYTES = 350;
const TYPICAL_POSTING_BYTES = 48;
/** Indexing any document costs about as much as analyzing this many bytes. */
const DOCUMENT_OVERHEAD_BYTES = 512;
/** Of a larger hash or JSON document, an index usually needs only a small part. */
const MAX_DOCUMENT_WEIGHT = 1024 * 1024;

export const markMemory = (key: ByteKey): number => MARK_BYTES + key.length;

/** Estimates the work of indexing a key, in bytes of document. */
export const documentWeight = (meta: KeyMeta | null | undefined): number =>
  DOCUMENT_OVERHEAD_BYTES + (meta ? Math.min(totalBytes(meta), MAX_DOCUMENT_WEIGHT) : 0);

export class Segment {
  readonly keys: SegmentKeys;
  readonly definition: IndexDefinition;
  /** By bucket. Undefined means that the index has not been started there, and never that it is empty. */
  readonly progress: (Progress | undefined)[];
  /** Oldest first. */
  readonly marks = new NameMap<Mark>();
  /** The number of `marks` in each bucket. */
  readonly markCounts = new Uint32Array(BUCKETS);
  /** The `markMemory` and the `documentWeight` of `marks`. */
  markBytes = 0;
  #markWeight = 0;
  indexedKeys = 0;
  /** The average size of a document's postings. */
  postingBytesPerDocument = 0;
  /** Set if the store may have markers that `marks` lacks. Queries wait until the indexer has loaded them. */
  unloaded: UnloadedMarks | null = null;
  /** The buckets with damaged records, which the indexer has yet to start clearing. */
  readonly damaged = new Set<number>();
  /** By bucket: until when the indexer skips it because of damaged data, in monotonic time. */
  readonly setAsideUntil = new Map<number, number>();
  /** The rows in a batch that is being written. `progress` does not reflect it yet. */
  replacing: readonly ReplacedRow[] = [];
  /** Each running query is told of the rows that the indexer is about to replace. */
  readonly readers = new Set<(rows: readonly ReplacedRow[]) => void>();
  /** Rises before any bucket's records are cleared, which invalidates the running queries. */
  generation = 0;

  constructor(keys: SegmentKeys, definition: IndexDefinition, progress = noProgress()) {
    this.keys = keys;
    this.definition = definition;
    this.progress = progress;
    this.updateAverages();
  }

  /**
   * Estimates the work of indexing the marked keys, in bytes. A kilobyte of text has hundreds of postings,
   * and writing those takes several times as long as reading the document.
   */
  get backlogBytes(): number {
    return this.#markWeight + this.marks.size * this.postingBytesPerDocument;
  }

  /** Call after `progress` has changed. */
  updateAverages(): void {
    let [postings, documents] = [0, 0];
    for (const progress of this.progress) {
      postings += progress?.postings ?? 0;
      documents += progress?.documents ?? 0;
    }
    this.postingBytesPerDocument = (TYPICAL_POSTING_BYTES * postings) / Math.max(1, documents);
  }

  /** Whether flushes must write markers for the bucket. */
  isMaintained(bucket: number): boolean {
    const progress = this.progress[bucket];
    return progress !== undefined && progress.phase !== 'clearing';
  }

  isReady(bucket: number): boolean {
    return this.progress[bucket]?.phase === 'ready' && !this.damaged.has(bucket);
  }

  bucketsIn(phase: Progress['phase']): number[] {
    const buckets: number[] = [];
    for (let bucket = 0; bucket < BUCKETS; bucket++)
      if (this.progress[bucket]?.phase === phase) buckets.push(bucket);
    return buckets;
  }

  /** How many rows can be read at once without exceeding `bytes`. At least 1. */
  rowsThatFit(
    bytes: number,
    { first, last }: BucketRange = { first: 0, last: BUCKETS - 1 },
  ): number {
    let maxRowBytes = 1;
    for (let bucket = first; bucket <= last; bucket++)
      maxRowBytes = Math.max(maxRowBytes, this.progress[bucket]?.maxRowBytes ?? 0);
    return Math.ceil(bytes / maxRowBytes);
  }

  /** Adds a mark, or replaces the key's earlier one. It goes last, so that hot keys cannot starve the others. */
  setMark(mark: Mark): void {
    const earlier = this.marks.get(mark.key);
    if (earlier !== undefined) {
      this.deleteMark(earlier);
      this.indexedKeys--;
    }
    this.markBytes += markMemory(mark.key);
    (this.markCounts[mark.bucket] as number)++;
    this.#markWeight += documentWeight(mark.meta);
    this.marks.set(mark.key, mark);
  }

  /** Whether no flush has marked the key again since `mark`. */
  isLatest(mark: Mark): boolean {
    return this.marks.get(mark.key) === mark;
  }

  deleteMark(mark: Mark): void {
    if (!this.isLatest(mark)) return;
    this.marks.delete(mark.key);
    this.indexedKeys++;
    this.markBytes -= markMemory(mark.key);
    (this.markCounts[mark.bucket] as number)--;
    this.#markWeight -= documentWeight(mark.meta);
  }
}

const noProgress = (): (Progress | undefined)[] => new Array(BUCKETS).fill(undefined);

export function putProgress(
  batch: BatchBuilder,
  keys: SegmentKeys,
  bucket: number,
  progress: Progress,
): void {
  const storeKey = keys.record('progress', bucket);
  batch.put(storeKey, sealRecord(storeKey, encodeProgress(progress)));
}

/** Yields each segment that has a record in the range. It costs one seek per segment. */
export async function* listSegments(
  source: OrderedStore | StoreSnapshot,
  { gte, lt }: StoreRange,
): AsyncGenerator<SegmentKeys> {
  for (let from = gte; Buffer.compare(from, lt) < 0; ) {
    const [first] = await readFirstPage(source, { gte: from, lt }, 1);
    if (first === undefined) return;
    const keys = SegmentKeys.of(first[0]);
    yield keys;
    from = keys.all.lt;
  }
}

/**
 * Reads a segment's definition and progress. Returns null if one of them is damaged, or if there is no
 * definition, which is the first record that a drop deletes. The segment is then garbage.
 */
export async function readSegment(
  source: OrderedStore | StoreSnapshot,
  keys: SegmentKeys,
): Promise<Segment | null> {
  let definition: IndexDefinition | null = null;
  const progress = noProgress();
  for await (const page of readPages(source, keys.tables('definition', 'progress'), BUCKETS + 1)) {
    for (const [storeKey, stored] of page) {
      const payload = openRecord(storeKey, stored);
      if (payload === null) return null;
      if (tableOf(storeKey) === INDEX_TABLES.definition) definition = decodeDefinition(payload);
      else progress[decodeDocumentKey(storeKey).bucket] = decodeProgress(payload);
    }
  }
  return definition && new Segment(keys, definition, progress);
}
