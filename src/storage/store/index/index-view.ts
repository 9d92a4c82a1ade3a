/**
 * One index of one shard at one instant, for a query.
 *
 * A key is **pending** if the runs may be out of date for it: it has changed in the overlay, or it is
 * marked. The view masks these keys in its runs, and the query must analyze their documents itself. No
 * key can fall between the two states. A flush makes a key's mark before the key leaves the overlay,
 * and the indexer deletes the mark in the same step in which it adds the run.
 *
 * Runs never change, and none is deleted while a view has it. So their blocks are read from the live
 * store. So are documents, because a view of the store serves its point reads one at a time
 * (docs/internals/storage.md#read-views). Only a document whose checksum has changed is read from it.
 */

import { asBuffer } from '../../../common/bytes.js';
import { NameMap } from '../../../common/map-key.js';
import { type BucketRange, contains } from '../../../shard/descriptor.js';
import type { StoragePrefix } from '../../../shard/ids.js';
import { BUCKETS } from '../../../shard/slot.js';
import type { StoreSnapshot } from '../../engine/ordered-store.js';
import { reportCorruption, type ShardAccess } from '../context.js';
import { dataKey } from '../encoding/keys.js';
import { crcOfStored, dataKeyLength, decodeKeyMeta } from '../encoding/records.js';
import type { CachedKey } from '../overlay/cached-records.js';
import type { PageView, UnflushedPages } from '../pages/page-store.js';
import type { KeyMeta, KeyRef } from '../types.js';
import { hasIndexedPrefix } from './definition.js';
import { getAll, ReadBatcher, toDocument } from './documents.js';
import type { DocumentKey } from './encoding.js';
import type { Checkpoint } from './run/checkpoint.js';
import type { Run } from './run/run.js';
import type { RunView } from './run/run-view.js';
import { INDEX_CHANGED, type Segment } from './segment.js';
import type { RunState } from './stored-run.js';
import type { IndexDefinition, StoredDocument } from './types.js';

export interface PendingKey extends DocumentKey {
  /** Null if the key does not exist. Undefined if only its record in the view can tell. */
  readonly meta: KeyMeta | null | undefined;
  /** The store key and value, if the view lacks them. */
  readonly record?: Buffer | null;
  /** Pages that are newer than the view's instant. See `IndexView.include`. */
  readonly pages?: UnflushedPages | undefined;
  /** If true, none of the view's runs has the key. */
  readonly isNew: boolean;
}

/** Some buckets under one storage prefix. */
export interface Part {
  readonly segment: Segment;
  readonly range: BucketRange;
  readonly runs: readonly RunState[];
}

/** Up to this many keys are read on the event loop if they are cached, which saves a thread-pool call. */
const MAX_SYNCHRONOUS_READS = 32;

export class IndexView {
  readonly pending = new NameMap<PendingKey>();
  readonly buckets: BucketRange;
  readonly #onRetiredRun: () => void;
  /** Reads the latest pages of documents. */
  readonly #latest: ReadBatcher;
  readonly #shard: ShardAccess;
  readonly #definition: IndexDefinition;
  readonly #parts: readonly Part[];
  readonly #snapshot: StoreSnapshot;
  readonly #unflushedPages: UnflushedPages;
  /** FLUSHDB's watermark of each bucket, or null if there is none. */
  readonly #clearedUpTo: Float64Array | null = null;

  /**
   * Must be called between two log entries, with parts that are ready, in bucket order.
   *
   * @param onRetiredRun - Called if closing the view allows a run to be deleted.
   */
  constructor(
    shard: ShardAccess,
    buckets: BucketRange,
    parts: readonly Part[],
    onRetiredRun: () => void,
  ) {
    const { store, pages, overlay } = shard.context;
    this.#onRetiredRun = onRetiredRun;
    this.#latest = new ReadBatcher(store);
    this.#shard = shard;
    this.#definition = (parts[0] as Part).segment.definition;
    this.buckets = buckets;
    this.#parts = parts;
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
    for (const { runs } of parts) for (const { stored } of runs) stored.readers++;
  }

  /** @param pages - Given if the change is newer than the view, whose runs may then be outdated. */
  #addDirty(cachedKey: CachedKey, pages?: UnflushedPages): void {
    if (!this.covers(cachedKey)) return;
    const { bucket, key, meta, record, storedType } = cachedKey;
    const isNew =
      this.pending.get(key)?.isNew ??
      (pages === undefined && this.#segment(bucket).isUnindexed(cachedKey, storedType));
    this.pending.set(key, { bucket, key, meta, record, pages, isNew });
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

  /**
   * Returns the stored runs, without the documents that are deleted, pending, removed by FLUSHDB or
   * outside the view's buckets. Expired documents remain. Call it after `include`.
   *
   * @throws `INDEX_CHANGED` if a block is damaged, which starts a repair. So may any read of a run.
   */
  async runs(checkpoint: Checkpoint = () => undefined): Promise<RunView[]> {
    const views: RunView[] = [];
    const changed = [...this.pending.values()].filter(({ isNew }) => !isNew);
    // After splits and merges, a shard can have several spans of one segment. Each run still comes once.
    for (const segment of new Set(this.#parts.map((part) => part.segment))) {
      const parts = this.#parts.filter((part) => part.segment === segment);
      const { runs } = parts[0] as Part;
      const own = changed.filter(({ bucket }) => this.#segment(bucket) === segment);
      const outdated = await segment.locator.locate(runs, own, checkpoint);
      for (const { stored, deleted } of runs) {
        let view: RunView | undefined;
        for (const { range } of parts) {
          if (stored.buckets.last < range.first || stored.buckets.first > range.last) continue;
          const inRange = await stored.view(range, deleted, checkpoint);
          view = view?.unitedWith(inRange) ?? inRange;
        }
        if (view === undefined) continue;
        const hidden = await this.#findCleared(stored.run, checkpoint);
        for (const located of outdated) if (located.runId === stored.id) hidden.push(located.doc);
        views.push(view.without(hidden));
      }
    }
    return views;
  }

  async #findCleared(run: Run, checkpoint: Checkpoint): Promise<number[]> {
    const cleared: number[] = [];
    if (!this.#clearedUpTo?.some((revision) => revision >= run.header.minRevision)) return cleared;
    let doc = 0;
    for await (const page of run.documents()) {
      for (const { bucket, revision } of page) {
        if (this.isCleared(bucket, revision)) cleared.push(doc);
        doc++;
      }
      await checkpoint();
    }
    return cleared;
  }

  /**
   * Reads the records of pending keys, or of documents of the view's runs.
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
    const isLive = this.#parts.every(({ segment }) => segment.state === 'live');
    if (this.#shard.detached || !isLive) throw INDEX_CHANGED;
  }

  /** No read may be running. */
  async close(): Promise<void> {
    for (const { runs } of this.#parts) for (const { stored } of runs) stored.readers--;
    const retired = this.#parts.flatMap(({ segment }) => segment.retired);
    if (retired.some(({ stored }) => stored.readers === 0)) this.#onRetiredRun();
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

  #segment(bucket: number): Segment {
    const part = this.#parts.find(({ range }) => bucket <= range.last) ?? this.#parts.at(-1);
    return (part as Part).segment;
  }

  #storagePrefix(bucket: number): StoragePrefix {
    return this.#segment(bucket).keys.storagePrefix;
  }

  async #readLive(storeKeys: readonly Buffer[]): Promise<(Uint8Array | undefined)[]> {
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
      for (const [at, i] of cold.entries()) values[i] = read[at];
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
    return this.#segment(bucket).fail();
  }

  #failCorrupt(reason: string): never {
    this.assertValid();
    throw reportCorruption(this.#shard.context, this.#shard.descriptor.shard, reason);
  }
}
