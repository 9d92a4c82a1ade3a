/**
 * Turns stored documents into rows and postings, one atomic batch per step. Steps come from two
 * sources: the markers that flushes leave, and the backfill of a new index.
 *
 * Only the indexer's task calls this class, so its steps never overlap, and nothing else writes rows.
 * Flushes do run meanwhile, so a document can change between its read and the batch. That is harmless,
 * because that flush also writes a marker, and a step deletes only the markers that it has claimed.
 */

import { maxKey, minEnd } from '../../../api/key-range.js';
import { asBuffer, type ByteKey } from '../../../common/bytes.js';
import { RkvError } from '../../../common/errors.js';
import { Slicer, type Steps } from '../../../common/steps.js';
import { readFirstPage } from '../../engine/ordered-store.js';
import { reportCorruption } from '../context.js';
import { DATA_KEY_HEADER_BYTES, dataKey } from '../encoding/keys.js';
import { crcOfStored, decodeKeyMeta } from '../encoding/records.js';
import type { GcContext } from '../gc/context.js';
import type { PageView } from '../pages/page-store.js';
import type { RecordCache } from '../read/record-cache.js';
import type { KeyMeta } from '../types.js';
import { coveredRanges } from './definition.js';
import { getAll, ReadBatcher, settleAll, toDocument } from './documents.js';
import { type DocumentKey, decodeRow, type Progress, type Row, toRow } from './encoding.js';
import type { PendingRowCache } from './pending-row-cache.js';
import { RowBatch } from './row-batch.js';
import { documentWeight, type Mark, type OldRow, type Segment } from './segment.js';
import type { Analysis, AnalysisFailure, Analyzer, IndexLimits } from './types.js';

const MIB = 1024 * 1024;
/** Bounds each of the things that a step holds: its documents, their old rows, and its batch. */
const STEP_BYTES = 2 * MIB;
/** The records of one read are created and verified without yielding. */
const BACKFILL_READ_BYTES = 256 * 1024;
/**
 * A backfill step counts each range read as this many documents. On a busy node a read takes an
 * event-loop iteration even if it finds nothing, and the marked keys wait until the step has ended.
 */
const SEEK_COST_DOCUMENTS = 16;

export interface RowWriterContext extends GcContext {
  readonly records: RecordCache;
  readonly pendingRows: PendingRowCache;
  readonly analyzer: Analyzer;
  readonly limits: IndexLimits;
}

/** A key of the index's type, as it was read from the store. */
interface KeyVersion extends DocumentKey {
  readonly meta: KeyMeta;
  readonly stored: Buffer;
}

/** `changed`: a flush has replaced the document while its pages were read, and has marked it. */
type Loaded = Row | Steps<Analysis | AnalysisFailure> | 'changed';

const SET_ASIDE_MS = 30_000;

const PAGE_MISMATCH = new Error('a page does not match its reference');

export class RowWriter {
  readonly #context: RowWriterContext;
  readonly #slicer: Slicer;
  /** Reads the latest pages. A view would serve them only one at a time. */
  readonly #livePages: PageView;

  /** Marks whose records would grow. They stay pending while disk space is low. */
  readonly #needSpace = new WeakSet<Mark>();

  /** @param sliceMs - How long a step may hold the event loop at a time. */
  constructor(context: RowWriterContext, sliceMs: number) {
    this.#context = context;
    this.#slicer = new Slicer(context.clock, sliceMs);
    this.#livePages = {
      snapshot: new ReadBatcher(context.store),
      fail() {
        throw PAGE_MISMATCH;
      },
    };
  }

  /**
   * Indexes the oldest marked keys. A marker is deleted only if no flush has written it again:
   *
   * 1. This step claims the mark of `order:7`, and reads the status `open`.
   * 2. A flush stores the status `paid`, and replaces the mark.
   * 3. This step writes a row with `open`. If it also deleted the marker, that row would stay wrong.
   *
   * Keys ahead of the backfill's cursor are indexed too. If they were left to the backfill, they would
   * not count as backlog, and nothing would slow down a bulk load that outruns it.
   *
   * @param writtenFlush - The last flush that has reached the store. A later one may have made its
   *   marks already, but its keys cannot be read yet.
   * @returns False if there was no mark to claim.
   */
  async indexMarked(segment: Segment, writtenFlush: number): Promise<boolean> {
    const marks = this.#claim(segment, writtenFlush);
    if (marks.length === 0) return false;
    const done: Mark[] = [];
    const versions = await this.#readKeys(segment, marks);
    const [loaded, oldRows] = (await settleAll<unknown>([
      this.#load(segment, versions),
      this.#readRows(segment, marks),
    ])) as [(Loaded | null)[], (OldRow | null)[]];
    const rows = new RowBatch(segment);
    const isDiskLow = this.#context.disk.level !== 'ok';
    const needSpace = this.#needSpace;
    await this.#slicer.run(
      (function* (): Steps {
        for (const [i, mark] of marks.entries()) {
          const document = loaded[i];
          if (document === undefined) return;
          if (document === 'changed' || segment.damaged.has(mark.bucket)) continue;
          const row = document && (yield* finish(versions[i] as KeyVersion, document));
          const old = oldRows[i] as OldRow | null;
          if (isDiskLow && isLarger(row, old?.row)) needSpace.add(mark);
          else {
            yield* rows.replace(mark, old, row);
            done.push(mark);
          }
          if (rows.bytes >= STEP_BYTES) return;
          yield;
        }
      })(),
    );
    await this.#write(segment, rows, done);
    return true;
  }

  /**
   * Indexes the next keys of the buckets that are `filling`, and advances their cursors.
   *
   * @returns False if all of them have been set aside.
   */
  async backfill(segment: Segment): Promise<boolean> {
    const { versions, cursors } = await this.#readAhead(segment);
    const oldRows = await this.#readRows(segment, versions);
    // A key that was written after the index had been started may have its row already.
    const outdated = versions.map((version, i) =>
      oldRows[i]?.row.crc === version.meta.crc ? null : version,
    );
    const loaded = await this.#load(segment, outdated);
    const rows = new RowBatch(segment);
    let count = 0;
    await this.#slicer.run(
      (function* (): Steps {
        for (; count < loaded.length && rows.bytes < STEP_BYTES; count++) {
          const version = versions[count] as KeyVersion;
          const document = loaded[count];
          if (!document || document === 'changed') continue;
          yield* rows.replace(
            version,
            oldRows[count] as OldRow | null,
            yield* finish(version, document),
          );
          yield;
        }
      })(),
    );
    const left = versions[count];
    for (const [bucket, next] of cursors) {
      const cursor = bucket === left?.bucket ? left.key : next;
      const progress = rows.progress(bucket);
      if (cursor === null) Object.assign(progress, { phase: 'ready', cursor: '', end: null });
      else {
        progress.cursor = cursor;
        progress.end ??= await this.#findEnd(segment, bucket);
      }
      if (bucket === left?.bucket) break;
    }
    await this.#write(segment, rows, []);
    return cursors.size > 0;
  }

  /** Returns a key above all covered keys that the bucket has now. */
  async #findEnd({ definition, keys }: Segment, bucket: number): Promise<ByteKey> {
    const ranges = coveredRanges(definition, keys.storagePrefix, bucket);
    const range = { gte: ranges[0]!.gte, lt: ranges.at(-1)!.lt, reverse: true };
    const [last] = await readFirstPage(this.#context.store, range, 1);
    return last === undefined ? '' : `${userKey(last[0])}\0`;
  }

  /** How many documents a step should read. It ends early if their records turn out larger. */
  #stepDocuments(segment: Segment): number {
    const fittingBatch = Math.ceil(STEP_BYTES / Math.max(1, segment.postingBytesPerDocument));
    return Math.min(
      this.#context.limits.stepDocuments,
      segment.rowsThatFit(4 * STEP_BYTES),
      fittingBatch,
    );
  }

  #claim(segment: Segment, writtenFlush: number): Mark[] {
    const count = this.#stepDocuments(segment);
    const isSetAside = this.#setAsideTest(segment);
    const isDiskLow = this.#context.disk.level !== 'ok';
    const claimed: Mark[] = [];
    let bytes = 0;
    for (const mark of segment.marks.values()) {
      if (mark.flushNumber > writtenFlush || isSetAside(mark.bucket)) continue;
      if (isDiskLow && this.#needSpace.has(mark)) continue;
      bytes += documentWeight(mark.meta);
      if (claimed.push(mark) >= count || bytes >= STEP_BYTES) break;
    }
    return claimed;
  }

  #setAsideTest({ setAsideUntil }: Segment): (bucket: number) => boolean {
    const now = this.#context.clock.monotonic();
    return (bucket) => now < (setAsideUntil.get(bucket) ?? 0);
  }

  /** Returns null for each key that does not exist or has another type. */
  async #readKeys(segment: Segment, marks: readonly Mark[]): Promise<(KeyVersion | null)[]> {
    const { records, store } = this.#context;
    const { storagePrefix } = segment.keys;
    const versions = new Array<KeyVersion | null>(marks.length).fill(null);
    const unread: number[] = [];
    const storeKeys: Buffer[] = [];
    for (const [i, { bucket, key, meta }] of marks.entries()) {
      if (meta !== undefined && meta?.type !== segment.definition.keyType) continue;
      const storeKey = dataKey(storagePrefix, bucket, 0, key);
      const stored = records.peek(storeKey);
      // Keeping the mark's own metadata object finds the row that a query has computed for it.
      if (meta && stored && crcOfStored(stored) === meta.crc)
        versions[i] = { bucket, key, meta, stored };
      else {
        unread.push(i);
        storeKeys.push(storeKey);
      }
    }
    for (const [at, stored] of (await getAll(store, storeKeys)).entries()) {
      const i = unread[at] as number;
      if (stored !== undefined)
        versions[i] = this.#toVersion(segment, marks[i] as Mark, storeKeys[at] as Buffer, stored);
    }
    return versions;
  }

  #toVersion(
    segment: Segment,
    { bucket, key }: DocumentKey,
    storeKey: Uint8Array,
    stored: Uint8Array,
  ): KeyVersion | null {
    const meta = decodeKeyMeta(storeKey, stored);
    if (meta === null)
      throw this.#corruption(segment, bucket, `checksum mismatch in key ${JSON.stringify(key)}`);
    if (meta.type !== segment.definition.keyType) return null;
    return { bucket, key, meta, stored: asBuffer(stored) };
  }

  /** A damaged row marks its bucket as damaged, since its postings cannot be found any more. */
  async #readRows(segment: Segment, keys: readonly DocumentKey[]): Promise<(OldRow | null)[]> {
    const storeKeys = keys.map(({ bucket, key }) => segment.keys.record('rows', bucket, key));
    return (await getAll(this.#context.store, storeKeys)).map((stored, i) => {
      if (stored === undefined) return null;
      const [storeKey, document] = [storeKeys[i] as Buffer, keys[i] as DocumentKey];
      const row = decodeRow(storeKey, stored, document);
      if (row === null) segment.damaged.add(document.bucket);
      return row && { row, bytes: storeKey.length + stored.length };
    });
  }

  /** Reads the pages of all documents at once. The result is shorter if they are too large together. */
  async #load(
    segment: Segment,
    versions: readonly (KeyVersion | null)[],
  ): Promise<(Loaded | null)[]> {
    const loads: Promise<Loaded | null>[] = [];
    const start = (version: KeyVersion | null) => {
      const known = version && this.#context.pendingRows.get(segment.definition.id, version.meta);
      const load =
        known === undefined
          ? this.#loadOne(segment, version as KeyVersion)
          : Promise.resolve(known);
      // `settleAll` rethrows the error, but may be reached only in a later time slice.
      load.catch(() => undefined);
      loads.push(load);
    };
    await this.#slicer.run(
      (function* (): Steps {
        let bytes = 0;
        for (const version of versions) {
          if (bytes >= 2 * STEP_BYTES) return;
          bytes += version ? loadedBytes(version.meta) : 0;
          start(version);
          yield;
        }
      })(),
    );
    return settleAll(loads);
  }

  async #loadOne(segment: Segment, version: KeyVersion): Promise<Loaded> {
    const { storagePrefix } = segment.keys;
    const { bucket, key, meta, stored } = version;
    try {
      const document = toDocument(storagePrefix, version, meta, stored, this.#livePages);
      return await this.#context.analyzer(segment.definition, document);
    } catch (error) {
      if (error !== PAGE_MISMATCH) throw error;
    }
    // A flush writes a key and its pages together, so an unchanged key means that a page is damaged.
    const storeKey = dataKey(storagePrefix, bucket, 0, key);
    const [latest] = await this.#context.store.getMany([storeKey]);
    if (latest === undefined || !stored.equals(latest)) return 'changed';
    throw this.#corruption(segment, bucket, `a page of key ${JSON.stringify(key)} is damaged`);
  }

  /**
   * Reads the covered keys that follow the cursors, one bucket after another, until it has enough for a step.
   *
   * @returns The keys, and where each visited bucket continues after them, or null if it has ended.
   */
  async #readAhead(segment: Segment) {
    const { store, limits } = this.#context;
    const { storagePrefix } = segment.keys;
    const maxDocuments = this.#stepDocuments(segment);
    const versions: KeyVersion[] = [];
    const cursors = new Map<number, ByteKey | null>();
    let budget = limits.stepDocuments;
    let readBytes = 0;
    for (const { bucket, isEmpty, clearedUpTo } of await this.#fillingBuckets(segment)) {
      const progress = segment.progress[bucket] as Progress;
      let { cursor } = progress;
      const end = progress.end === null ? null : dataKey(storagePrefix, bucket, 0, progress.end);
      const ranges = isEmpty ? [] : coveredRanges(segment.definition, storagePrefix, bucket);
      for (const { gte: start, lt: rangeEnd } of ranges) {
        const lt = minEnd(rangeEnd, end) as Uint8Array;
        for (;;) {
          const next = dataKey(storagePrefix, bucket, 0, cursor);
          if (Buffer.compare(maxKey(start, next), lt) >= 0) break;
          if (budget <= 0 || readBytes >= STEP_BYTES || versions.length >= maxDocuments)
            return { versions, cursors: cursors.set(bucket, cursor) };
          const range = { gte: maxKey(start, next), lt, readAheadBytes: BACKFILL_READ_BYTES };
          const page = await readFirstPage(
            store,
            range,
            Math.min(budget, maxDocuments - versions.length),
          );
          budget -= SEEK_COST_DOCUMENTS + page.length;
          if (page.length === 0) {
            // The last range may end beyond database 0, but the bucket then ends with it.
            cursor = userKey(lt);
            break;
          }
          for (const [storeKey, stored] of page) {
            const key = userKey(storeKey);
            const version = this.#toVersion(segment, { bucket, key }, storeKey, stored);
            if (version !== null && version.meta.revision > clearedUpTo) versions.push(version);
            readBytes += stored.length;
            cursor = `${key}\0`;
          }
        }
      }
      cursors.set(bucket, null);
    }
    return { versions, cursors };
  }

  /**
   * A bucket without keys need not be read, and the keys that FLUSHDB has removed need no rows. The
   * counters that say so are ahead of the store, though, and a crash could undo them. So they are
   * flushed before they are used. Any key that is written after them gets a marker.
   */
  async #fillingBuckets(segment: Segment) {
    const { replicas, flusher } = this.#context;
    const isSetAside = this.#setAsideTest(segment);
    const buckets = segment
      .bucketsIn('filling')
      .filter((bucket) => !isSetAside(bucket))
      .map((bucket) => {
        const counters = replicas.findOwner(segment.keys.storagePrefix, bucket)?.counters;
        const isEmpty = counters?.keyCount(bucket, 0) === 0;
        return { bucket, isEmpty, clearedUpTo: counters?.clearedUpTo(bucket, 0) ?? -1 };
      });
    if (buckets.some(({ isEmpty, clearedUpTo }) => isEmpty || clearedUpTo >= 0))
      await flusher.flush();
    return buckets.sort((a, b) => Number(b.isEmpty) - Number(a.isEmpty));
  }

  async #write(segment: Segment, rows: RowBatch, done: readonly Mark[]): Promise<void> {
    // No flush runs while the writer fills this batch, so the marks cannot change in between.
    await this.#context.writer.write(async (batch) => {
      await this.#slicer.run(rows.writeTo(batch));
      for (const mark of done)
        if (segment.isLatest(mark))
          batch.del(segment.keys.record('markers', mark.bucket, mark.key));
      segment.replacing = rows.replaced;
      for (const onReplacing of segment.readers) onReplacing(rows.replaced);
    });
    segment.replacing = [];
    rows.onWritten();
    for (const mark of done) {
      segment.deleteMark(mark);
      if (mark.meta) this.#context.pendingRows.delete(segment.definition.id, mark.meta);
    }
  }

  /**
   * Damaged data, unlike a damaged index, quarantines its replica. The segment may serve other shards
   * too, so the indexer goes on without this bucket.
   */
  #corruption(segment: Segment, bucket: number, what: string): RkvError {
    segment.setAsideUntil.set(bucket, this.#context.clock.monotonic() + SET_ASIDE_MS);
    const owner = this.#context.replicas.findOwner(segment.keys.storagePrefix, bucket);
    const reason = `${what} of bucket ${bucket}`;
    if (owner === undefined) return new RkvError('NOT_READY', 'the bucket is being deleted');
    return reportCorruption(owner.context, owner.descriptor.shard, reason);
  }
}

/** The most that loading a document can read. */
const loadedBytes = (meta: KeyMeta): number => meta.tree?.bytes ?? meta.size;

function* finish(version: KeyVersion, loaded: Exclude<Loaded, 'changed'>): Steps<Row> {
  return 'key' in loaded ? loaded : toRow(version, version.meta, yield* loaded);
}

const userKey = (storeKey: Uint8Array): ByteKey =>
  asBuffer(storeKey).toString('latin1', DATA_KEY_HEADER_BYTES);

const isLarger = (row: Row | null, old: Row | undefined): boolean =>
  row !== null &&
  (old === undefined || row.terms.length > old.terms.length || row.data.length > old.data.length);
