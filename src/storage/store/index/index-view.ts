/**
 * One index of one shard at one instant, for a query.
 *
 * A key is **pending** if its row may be out of date: it has changed in the overlay, or it is marked.
 * The query must ignore the postings and rows of these keys, and analyze their documents itself. No
 * key can fall between the two states. A flush makes a key's mark before the key leaves the overlay,
 * and the indexer deletes the mark only after the row is in the store.
 *
 * A view of the store serves its point reads one at a time (docs/internals/storage.md#read-views),
 * which is too slow for a thousand rows. So rows and documents are read from the live store, and
 * from the view only if they have changed. For rows, the indexer hands over those that it is about
 * to replace. For documents, the row has the checksum of the right version.
 */

import { assert } from '../../../common/assert.js';
import { partitionPoint } from '../../../common/binary-search.js';
import { asBuffer, type ByteKey } from '../../../common/bytes.js';
import { RkvError } from '../../../common/errors.js';
import { NameMap } from '../../../common/map-key.js';
import { type BucketRange, contains } from '../../../shard/descriptor.js';
import type { StoragePrefix } from '../../../shard/ids.js';
import { BUCKETS } from '../../../shard/slot.js';
import type {
  StoreIterator,
  StorePage,
  StoreRange,
  StoreSnapshot,
} from '../../engine/ordered-store.js';
import { reportCorruption, type ShardAccess } from '../context.js';
import { dataKey, INDEX_RANGE } from '../encoding/keys.js';
import { crcOfStored, dataKeyLength, decodeKeyMeta } from '../encoding/records.js';
import type { ExpiryIndex } from '../expiry-index.js';
import type { CachedKey } from '../overlay/cached-records.js';
import type { PageView, UnflushedPages } from '../pages/page-store.js';
import type { KeyMeta, KeyRef } from '../types.js';
import { hasIndexedPrefix } from './definition.js';
import { getAll, ReadBatcher, toDocument } from './documents.js';
import {
  type DocumentKey,
  decodeDocumentKey,
  decodeRow,
  keyAfter,
  Posting,
  type Progress,
  type Row,
} from './encoding.js';
import type { ReplacedRow, Segment } from './segment.js';
import type { IndexDefinition, IndexLimits, StoredDocument, TermRange } from './types.js';

export interface PendingKey extends DocumentKey {
  /** Null if the key does not exist. Undefined if only its record in the view can tell. */
  readonly meta: KeyMeta | null | undefined;
  /** The store key and value, if the view lacks them. */
  readonly record?: Buffer | null;
  /** Pages that are newer than the view's instant. See `IndexView.include`. */
  readonly pages?: UnflushedPages;
}

/** The view cannot be used any more, because the index is being dropped or repaired. */
export const INDEX_CHANGED = new RkvError('NOT_READY', 'the index has changed during the query');

/** Some buckets under one storage prefix. */
export interface Part {
  readonly segment: Segment;
  readonly range: BucketRange;
  readonly generation: number;
}

/** A `broad` view costs more to open. It adds `hasOnlyLiveRows`, and postings in descending order. */
export type ViewKind = 'ordinary' | 'broad';

interface PostingPage {
  readonly postings: Posting[];
  /** How many more were read, which belong to pending keys or to other shards. */
  readonly skipped: number;
}

type OnDamage = (segment: Segment, bucket: number) => void;

/** Up to this many keys are read on the event loop if they are cached, which saves a thread-pool call. */
const MAX_SYNCHRONOUS_READS = 32;
/** A read runs on past the end of its range, so the first one is small. */
const FIRST_PAGE_RECORDS = 16;
const PAGE_GROWTH = 4;
const MAX_PAGE_RECORDS = 1024;
const READ_AHEAD_BYTES = 256 * 1024;
/** A view keeps about this much of the rows that are replaced while it is open. */
const MAX_REPLACED_BYTES = 8 * 1024 * 1024;
/** The most that one batch of rows may hold. */
const ROW_BATCH_BYTES = 2 * 1024 * 1024;

const nextPageRecords = (count: number): number => Math.min(count * PAGE_GROWTH, MAX_PAGE_RECORDS);

export class IndexView {
  readonly pending = new NameMap<PendingKey>();
  readonly buckets: BucketRange;
  readonly kind: ViewKind;
  readonly limits: IndexLimits;
  /** The totals of the stored rows, by bucket. */
  readonly progress: readonly Progress[];
  readonly #onDamage: OnDamage;
  /** Reads the latest pages of documents. */
  readonly #latest: ReadBatcher;
  readonly #shard: ShardAccess;
  readonly #definition: IndexDefinition;
  readonly #parts: readonly Part[];
  readonly #snapshot: StoreSnapshot;
  readonly #keysOnly: StoreIterator;
  /**
   * Null unless the view is broad. A reverse iterator cannot be added to a view later
   * (docs/internals/storage.md#read-views).
   */
  readonly #descendingKeys: StoreIterator | null = null;
  /** By bucket, a time before which no key or hash field expires. Null unless the view is broad. */
  readonly #expiryBounds: Float64Array | null = null;
  readonly #unflushedPages: UnflushedPages;
  /** FLUSHDB's watermark of each bucket, or null if there is none. */
  readonly #clearedUpTo: Float64Array | null = null;
  /** The view's rows of the keys that the indexer has begun to change. Null if the key had none. */
  readonly #replaced = new NameMap<Row | null | 'in-view'>();
  #replacedBytes = 0;
  #hasStoppedTracking = false;

  /** Must be called between two log entries, with parts that are ready, in bucket order. */
  constructor(
    shard: ShardAccess & { readonly expiryIndex: ExpiryIndex },
    buckets: BucketRange,
    parts: readonly Part[],
    kind: ViewKind,
    limits: IndexLimits,
    onDamage: OnDamage,
  ) {
    const { store, pages, overlay } = shard.context;
    this.kind = kind;
    this.limits = limits;
    this.#onDamage = onDamage;
    this.#latest = new ReadBatcher(store);
    this.#shard = shard;
    this.#definition = (parts[0] as Part).segment.definition;
    this.buckets = buckets;
    this.#parts = parts;
    this.progress = parts.flatMap(
      ({ segment, range }) => segment.progress.slice(range.first, range.last + 1) as Progress[],
    );
    this.#unflushedPages = pages.unflushed();
    for (const { segment, range } of parts) {
      for (const mark of segment.marks.values())
        if (contains(range, mark.bucket)) this.pending.set(mark.key, mark);
    }
    for (const cachedKey of shard.keys.flushing)
      if (cachedKey.isDirty && cachedKey.dirtyFlushNumber !== overlay.nextFlush)
        this.#addDirty(cachedKey);
    for (const cachedKey of shard.keys.dirty) this.#addDirty(cachedKey);
    if (shard.counters.cleared.size > 0)
      this.#clearedUpTo = Float64Array.from({ length: BUCKETS }, (_, bucket) =>
        shard.counters.clearedUpTo(bucket, 0),
      );
    this.#snapshot = store.snapshot();
    const allKeys = { ...INDEX_RANGE, keysOnly: true, readAheadBytes: READ_AHEAD_BYTES };
    this.#keysOnly = this.#snapshot.iterate(allKeys);
    if (kind === 'broad') {
      this.#descendingKeys = this.#snapshot.iterate({ ...allKeys, reverse: true });
      this.#expiryBounds = shard.expiryIndex.copyBounds();
    }
    for (const { segment } of parts) {
      this.#track(segment.replacing);
      this.#replacedBytes = 0;
      segment.readers.add(this.#onReplacing);
    }
  }

  readonly #onReplacing = (rows: readonly ReplacedRow[]): void => {
    if (this.#replaced.size < this.limits.viewReplacedKeys) this.#track(rows);
    else this.#hasStoppedTracking = true;
  };

  /**
   * A batch that was being written when the view was opened may or may not be in it. Its old rows are
   * always kept, so that the rows agree with `progress`. Those of later batches can be read again.
   */
  #track(rows: readonly ReplacedRow[]): void {
    const hasRoom = this.#replacedBytes < MAX_REPLACED_BYTES;
    for (const { key, old } of rows) {
      if (this.#replaced.has(key)) continue;
      this.#replaced.set(key, old && (hasRoom ? old.row : 'in-view'));
      this.#replacedBytes += old?.bytes ?? 0;
    }
  }

  /** Returns where the view's row of a key is, or undefined if it is still in the live store. */
  #replacedRow(key: ByteKey): Row | null | 'in-view' | undefined {
    const row = this.#replaced.get(key);
    return row === undefined && this.#hasStoppedTracking ? 'in-view' : row;
  }

  #addDirty(cachedKey: CachedKey, pages?: UnflushedPages): void {
    if (!this.covers(cachedKey)) return;
    const { bucket, key, meta, record } = cachedKey;
    this.pending.set(
      key,
      pages ? { bucket, key, meta, record, pages } : { bucket, key, meta, record },
    );
  }

  /** Whether the key would be in the index if it had the right type. */
  covers({ bucket, database, key }: KeyRef): boolean {
    return (
      database === 0 && hasIndexedPrefix(this.#definition, key) && contains(this.buckets, bucket)
    );
  }

  /**
   * Adds the current state of keys that have just been written. Call it before anything is read. The
   * keys must have been locked ever since the view was opened, so that the view and the pages that are
   * unflushed now hold all of their pages between them.
   */
  include(keys: readonly KeyRef[]): void {
    let pages: UnflushedPages | undefined;
    for (const ref of keys) {
      const cachedKey = this.covers(ref) ? this.#shard.keys.peek(ref) : undefined;
      if (!cachedKey?.isDirty) continue;
      pages ??= this.#shard.context.pages.unflushed();
      this.#addDirty(cachedKey, pages);
    }
  }

  /** Whether FLUSHDB has removed this version of a key, although it is still stored. */
  isCleared(bucket: number, revision: number): boolean {
    return this.#clearedUpTo !== null && revision <= (this.#clearedUpTo[bucket] as number);
  }

  get hasClearedKeys(): boolean {
    return this.#clearedUpTo?.some((revision) => revision >= 0) ?? false;
  }

  progressOf(bucket: number): Progress {
    return this.progress[bucket - this.buckets.first] as Progress;
  }

  /**
   * If true, none of the bucket's rows is cleared, or has anything that expires up to `time`. This says
   * nothing about the rows of pending keys.
   */
  hasOnlyLiveRows(bucket: number, time: number): boolean {
    if ((this.#clearedUpTo?.[bucket] ?? -1) >= 0) return false;
    // The bound alone would be enough. But keys outside the index lower it too, such as those of a cache,
    // and only a leader raises it again. `expiring` spares an index without expiries from both.
    return this.progressOf(bucket).expiring === 0 || (this.#expiryBounds?.[bucket] ?? 0) > time;
  }

  /** About how many rows the index has. */
  get estimatedRows(): number {
    return this.progress.reduce((rows, { documents }) => rows + documents, 0);
  }

  /** How many rows to read at once. */
  get #rowsPerBatch(): number {
    const counts = this.#parts.map(({ segment, range }) =>
      segment.rowsThatFit(ROW_BATCH_BYTES, range),
    );
    return Math.min(MAX_PAGE_RECORDS, ...counts);
  }

  /** Yields the postings in the ranges, except for those of pending keys. A page may be empty. */
  async *postings(
    ranges: readonly TermRange[],
    within?: BucketRange,
  ): AsyncGenerator<Posting[], void> {
    for (const { segment, range: buckets } of this.#partsWithin(within)) {
      for (const terms of ranges) {
        for await (const page of this.#postingKeys(segment.keys.postings(terms, buckets)))
          yield this.#toPostings(page, buckets);
      }
    }
  }

  /**
   * Like `postings`, but returns runs that are each sorted by term. A shard that was merged from two has
   * two runs. Read one run after the other.
   *
   * @param isDescending - Needs a broad view.
   */
  *sortedPostings(terms: TermRange, isDescending: boolean): Generator<AsyncGenerator<PostingPage>> {
    for (const part of this.#parts) yield this.#sortedRun(part, terms, isDescending);
  }

  async *#sortedRun({ segment, range: buckets }: Part, terms: TermRange, isDescending: boolean) {
    const range = segment.keys.postings(terms, buckets);
    const pages = isDescending ? this.#descendingPostingKeys(range) : this.#postingKeys(range);
    for await (const page of pages) {
      const postings = this.#toPostings(page, buckets);
      yield { postings, skipped: page.length - postings.length };
    }
  }

  #toPostings(storeKeys: readonly Uint8Array[], buckets: BucketRange): Posting[] {
    const postings: Posting[] = [];
    for (const storeKey of storeKeys) {
      const posting = new Posting(storeKey);
      if (contains(buckets, posting.bucket) && !this.pending.has(posting.key))
        postings.push(posting);
    }
    return postings;
  }

  /** Yields the rows of the keys that are not pending, by bucket and key. A page may be empty. */
  async *rows(within?: BucketRange): AsyncGenerator<Row[], void> {
    for (const { segment, range } of this.#partsWithin(within)) {
      for await (const page of this.#pages(segment.keys.buckets('rows', range))) {
        const rows: Row[] = [];
        for (const [storeKey, stored] of page) {
          const document = decodeDocumentKey(storeKey);
          if (!this.pending.has(document.key))
            rows.push(decodeRow(storeKey, stored, document) ?? this.#failDamaged(document.bucket));
        }
        yield rows;
      }
    }
  }

  /**
   * Yields the rows of keys that are not pending, in the same order and in batches.
   *
   * @throws `INDEX_CHANGED` if one is missing or damaged, which starts a repair.
   */
  async *rowsOf(keys: readonly DocumentKey[]): AsyncGenerator<Row[], void> {
    const count = this.#rowsPerBatch;
    for (let start = 0; start < keys.length; start += count) {
      const batch = keys.slice(start, start + count);
      const rows = await this.#findRows(batch);
      yield rows.map((row, i) => row ?? this.#failDamaged((batch[i] as DocumentKey).bucket));
    }
  }

  /** Yields the rows that pending keys still have. */
  async *outdatedRows(): AsyncGenerator<Row[], void> {
    const pending = [...this.pending.values()];
    const count = this.#rowsPerBatch;
    for (let start = 0; start < pending.length; start += count)
      yield (await this.#findRows(pending.slice(start, start + count))).filter(
        (row) => row !== null,
      );
  }

  async #findRows(keys: readonly DocumentKey[]): Promise<(Row | null)[]> {
    const storeKeys = keys.map(({ bucket, key }) =>
      this.#segment(bucket).keys.record('rows', bucket, key),
    );
    const { records } = this.#shard.context;
    const values = await this.#readLive(storeKeys, (i, stored) => {
      // A row that is being replaced or cleared could enter the cache after the writer has removed it.
      if (this.#replacedRow((keys[i] as DocumentKey).key) === undefined && this.#isValid)
        records.set(storeKeys[i] as Buffer, stored);
    });
    // Looked up after the read, because the indexer may have written its batch in the meantime.
    const replaced = keys.map(({ key }) => this.#replacedRow(key));
    if (replaced.includes('in-view'))
      await this.#reread(storeKeys, values, (i) => replaced[i] === 'in-view');
    return keys.map((document, i) => {
      const [old, stored] = [replaced[i], values[i]];
      if (old !== undefined && old !== 'in-view') return old;
      if (stored === undefined) return null;
      return (
        decodeRow(storeKeys[i] as Buffer, stored, document) ?? this.#failDamaged(document.bucket)
      );
    });
  }

  /**
   * Reads the records of pending keys, or of keys with these rows.
   *
   * @returns Null for a pending key that does not exist, or is not of the index's type.
   */
  async readDocuments(keys: readonly (DocumentKey & { readonly crc?: number })[]) {
    const documents = new Array<StoredDocument | null>(keys.length).fill(null);
    const unread: { readonly at: number; readonly crc: number | undefined }[] = [];
    for (const [at, document] of keys.entries()) {
      const pending = this.pending.get(document.key);
      if (pending === undefined) unread.push({ at, crc: document.crc });
      else if (pending.meta === undefined) unread.push({ at, crc: undefined });
      else if (pending.meta?.type !== this.#definition.keyType) continue;
      else if (!pending.record) unread.push({ at, crc: pending.meta.crc });
      else {
        const stored = pending.record.subarray(dataKeyLength(pending.key.length));
        documents[at] = this.#toDocument(pending, pending.meta, stored, pending.pages);
      }
    }
    const storeKeys = unread.map(({ at }) => {
      const { bucket, key } = keys[at] as DocumentKey;
      return dataKey(this.#storagePrefix(bucket), bucket, 0, key);
    });
    const values = await this.#readLive(storeKeys);
    await this.#reread(storeKeys, values, (i) => {
      const stored = values[i];
      return stored === undefined || crcOfStored(stored) !== unread[i]?.crc;
    });
    for (const [i, { at, crc }] of unread.entries()) {
      const document = keys[at] as DocumentKey;
      const stored = values[i];
      const meta = stored && decodeKeyMeta(storeKeys[i] as Buffer, stored);
      if (meta === null)
        this.#failCorrupt(`checksum mismatch in a key of bucket ${document.bucket}`);
      if (crc !== undefined && meta?.crc !== crc) this.#failDamaged(document.bucket);
      if (meta?.type === this.#definition.keyType)
        documents[at] = this.#toDocument(document, meta, asBuffer(stored as Uint8Array));
    }
    return documents;
  }

  /** @throws `INDEX_CHANGED` if records that the query has read may have been deleted before. */
  assertValid(): void {
    if (!this.#isValid) throw INDEX_CHANGED;
  }

  get #isValid(): boolean {
    return (
      !this.#shard.detached &&
      this.#parts.every(({ segment, generation }) => segment.generation === generation)
    );
  }

  /** No read may be running. */
  async close(): Promise<void> {
    for (const { segment } of this.#parts) segment.readers.delete(this.#onReplacing);
    await this.#keysOnly.close();
    await this.#descendingKeys?.close();
    await this.#snapshot.close();
  }

  #toDocument(document: DocumentKey, meta: KeyMeta, stored: Buffer, newer?: UnflushedPages) {
    const older = this.#unflushedPages;
    const view: PageView = {
      snapshot: this.#snapshot,
      latest: this.#latest,
      unflushed: newer ? { get: (key) => newer.get(key) ?? older.get(key) } : older,
      fail: (reason) => this.#failCorrupt(reason),
    };
    return toDocument(this.#storagePrefix(document.bucket), document, meta, stored, view);
  }

  #partsWithin(buckets: BucketRange | undefined): readonly Part[] {
    if (buckets === undefined) return this.#parts;
    return this.#parts.flatMap((part) => {
      const first = Math.max(part.range.first, buckets.first);
      const last = Math.min(part.range.last, buckets.last);
      return first <= last ? { ...part, range: { first, last } } : [];
    });
  }

  #segment(bucket: number): Segment {
    const part = this.#parts.find(({ range }) => bucket <= range.last) ?? this.#parts.at(-1);
    return (part as Part).segment;
  }

  #storagePrefix(bucket: number): StoragePrefix {
    return this.#segment(bucket).keys.storagePrefix;
  }

  async *#pages(range: StoreRange): AsyncGenerator<StorePage, void> {
    const iterator = this.#snapshot.iterate({ ...range, readAheadBytes: READ_AHEAD_BYTES });
    try {
      for (let count = FIRST_PAGE_RECORDS; ; count = nextPageRecords(count)) {
        const page = await iterator.next(count);
        if (page.length === 0) return;
        yield page;
      }
    } finally {
      await iterator.close();
    }
  }

  /**
   * Reads through one iterator that omits the values. The view's own would create a buffer for each,
   * which costs as much as the key. Several ranges can be read by turns, but not concurrently.
   */
  async *#postingKeys({ gte, lt }: StoreRange): AsyncGenerator<Uint8Array[], void> {
    let from = gte;
    for (let count = FIRST_PAGE_RECORDS; ; count = nextPageRecords(count)) {
      this.#keysOnly.seek(from);
      const keys = (await this.#keysOnly.next(count)).map(([storeKey]) => storeKey);
      const inRange = partitionPoint(
        keys.length,
        (i) => Buffer.compare(keys[i] as Uint8Array, lt) < 0,
      );
      if (inRange > 0) yield keys.slice(0, inRange);
      if (inRange < keys.length || keys.length === 0) return;
      from = keyAfter(keys.at(-1) as Uint8Array);
    }
  }

  async *#descendingPostingKeys({ gte, lt }: StoreRange): AsyncGenerator<Uint8Array[], void> {
    const iterator = this.#descendingKeys;
    assert(iterator !== null, 'only a broad view reads in descending order');
    // `lt` is no posting's key, so the first key is below it.
    iterator.seek(lt);
    for (let count = FIRST_PAGE_RECORDS; ; count = nextPageRecords(count)) {
      const keys = (await iterator.next(count)).map(([storeKey]) => storeKey);
      const inRange = keys.filter((storeKey) => Buffer.compare(storeKey, gte) >= 0);
      if (inRange.length > 0) yield inRange;
      if (inRange.length < keys.length || keys.length === 0) return;
    }
  }

  /** @param onRead - Called for each record that the thread pool has read, and that is not cached therefore. */
  async #readLive(
    storeKeys: readonly Buffer[],
    onRead?: (i: number, stored: Uint8Array) => void,
  ): Promise<(Uint8Array | undefined)[]> {
    const { store, points, records } = this.#shard.context;
    const values: (Uint8Array | undefined)[] = storeKeys.map((storeKey) => records.get(storeKey));
    if (!values.includes(undefined)) return values;
    const missed = [...values.keys()].filter((i) => values[i] === undefined);
    const isFew = missed.length <= MAX_SYNCHRONOUS_READS;
    const cold = missed.filter((i) => {
      const stored = isFew ? points.tryGet(storeKeys[i] as Buffer) : undefined;
      values[i] = stored ?? undefined;
      // No batch can complete between a synchronous read and this line.
      if (stored) records.set(storeKeys[i] as Buffer, stored);
      return stored === undefined;
    });
    if (cold.length > 0) {
      const coldKeys = cold.map((i) => storeKeys[i] as Buffer);
      const read = await (isFew ? points.getMany(coldKeys) : getAll(store, coldKeys));
      for (const [at, i] of cold.entries()) {
        values[i] = read[at];
        if (read[at] !== undefined) onRead?.(i, read[at]);
      }
    }
    return values;
  }

  /** Replaces the values that `hasChanged` selects by those in the view. */
  async #reread(
    storeKeys: readonly Buffer[],
    values: (Uint8Array | undefined)[],
    hasChanged: (i: number) => boolean,
  ): Promise<void> {
    const changed = [...storeKeys.keys()].filter(hasChanged);
    if (changed.length === 0) return;
    const read = await this.#snapshot.getMany(changed.map((i) => storeKeys[i] as Buffer));
    for (const [at, i] of changed.entries()) values[i] = read[at];
  }

  #failDamaged(bucket: number): never {
    this.assertValid();
    this.#onDamage(this.#segment(bucket), bucket);
    throw INDEX_CHANGED;
  }

  #failCorrupt(reason: string): never {
    this.assertValid();
    throw reportCorruption(this.#shard.context, this.#shard.descriptor.shard, reason);
  }
}
