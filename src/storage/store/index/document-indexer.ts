/**
 * Turns stored documents into runs, one atomic batch per step. Steps come from two sources: the markers
 * that flushes leave, and the backfill of a new index.
 *
 * Only the indexer's task calls this class, so its steps never overlap, and nothing else writes runs.
 * Flushes do run meanwhile, so a document can change between its read and the batch. That is harmless,
 * because that flush also writes a marker, and a step deletes only the markers that it has claimed.
 */

import { maxKey, minEnd } from '../../../api/key-range.js';
import { asBuffer, type ByteKey } from '../../../common/bytes.js';
import { RkvError } from '../../../common/errors.js';
import { NameMap } from '../../../common/map-key.js';
import { SLICE_MS, Slicer, type Steps } from '../../../common/steps.js';
import { readFirstPage } from '../../engine/ordered-store.js';
import { reportCorruption } from '../context.js';
import { DATA_KEY_HEADER_BYTES, dataKey } from '../encoding/keys.js';
import { crcOfStored, decodeKeyMeta } from '../encoding/records.js';
import type { PageView } from '../pages/page-store.js';
import type { RecordCache } from '../read/record-cache.js';
import type { KeyMeta } from '../types.js';
import { coveredRanges } from './definition.js';
import { getAll, ReadBatcher, settleAll, toDocument } from './documents.js';
import type { DocumentKey } from './encoding.js';
import type { Located } from './locator.js';
import { countDocument, hasReached, NEW_PROGRESS, type Progress } from './manifest.js';
import { setBit } from './run/bitmap.js';
import { addToFilter, hashKey, mayContain } from './run/bloom-filter.js';
import { analysisMemory, buildRun, statusOf } from './run/builder.js';
import { timeSliced } from './run/checkpoint.js';
import type { AnalysisResult, AnalyzedDocument } from './run/types.js';
import type { Mark, Segment } from './segment.js';
import { type BatchContext, SegmentBatch } from './segment-batch.js';
import { RunOutput } from './stored-run.js';
import type { Analyzer } from './types.js';

const MIB = 1024 * 1024;
/** A step takes documents until it has this much, and analyzes them until it holds the second. */
const STEP_BYTES = 2 * MIB;
const ANALYSIS_BYTES = 8 * MIB;
/** Building a run takes about as much memory again as its analyses, and so does their garbage. */
const BUILD_MEMORY_FACTOR = 3;
/** The records of one read are created and verified without yielding. */
const BACKFILL_READ_BYTES = 256 * 1024;
/**
 * A backfill step counts each range read as this many documents. On a busy node a read takes an
 * event-loop iteration even if it finds nothing, and the marked keys wait until the step has ended.
 */
const SEEK_COST_DOCUMENTS = 16;

export interface DocumentContext extends BatchContext {
  readonly records: RecordCache;
  readonly analyzer: Analyzer;
}

/** A key of the index's type, as it was read from the store. */
interface KeyVersion extends DocumentKey {
  readonly meta: KeyMeta;
  readonly stored: Buffer;
}

/** `changed`: a flush has replaced the document while its pages were read, and has marked it. */
type Loaded = Steps<AnalysisResult> | 'changed';

/** Null if the key is no document, or needs no analysis. */
type Result = AnalyzedDocument | 'changed' | null;

const SET_ASIDE_MS = 30_000;

const PAGE_MISMATCH = new Error('a page does not match its reference');

export class DocumentIndexer {
  /** Estimates what the running step holds, in bytes. */
  memoryBytes = 0;
  readonly #context: DocumentContext;
  readonly #slicer: Slicer;
  /** Reads the latest pages. A view would serve them only one at a time. */
  readonly #livePages: PageView;

  /** Marks of documents for which the disk had no room. They stay pending. */
  readonly #needSpace = new WeakSet<Mark>();

  constructor(context: DocumentContext) {
    this.#context = context;
    this.#slicer = new Slicer(context.clock, SLICE_MS.indexing);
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
   * 3. This step writes a run with `open`. If it also deleted the marker, the index would stay wrong.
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
    const versions = await this.#readKeys(segment, marks);
    for (const [i, mark] of marks.entries()) {
      if (versions[i] === null || this.#hasSpaceFor(segment, mark)) this.#needSpace.delete(mark);
      else this.#needSpace.add(mark);
    }
    const admitted = [...marks.keys()].filter((i) => !this.#needSpace.has(marks[i]!));
    if (admitted.length === 0) return true;
    const batch = new SegmentBatch(this.#context, segment);
    const results = await this.#analyze(
      segment,
      admitted.map((i) => versions[i] as KeyVersion | null),
    );
    for (const [at, result] of results.entries())
      if (result !== 'changed') batch.done.push(marks[admitted[at]!]!);
    const { indexedAhead, progress } = segment;
    for (const { bucket, key } of batch.done)
      if (indexedAhead !== null && !hasReached(progress[bucket] ?? NEW_PROGRESS, key))
        addToFilter(indexedAhead, hashKey(key));
    const old = await this.#locate(
      segment,
      batch.done.filter(({ isNew }) => !isNew),
    );
    await this.#write(segment, batch, old, results.filter(isAnalyzed));
    return true;
  }

  /**
   * Indexes the next keys of the buckets that are `filling`, and advances their cursors.
   *
   * @returns False if all of them have been set aside.
   */
  async backfill(segment: Segment): Promise<boolean> {
    const { versions, cursors } = await this.#readAhead(segment);
    if (cursors.size === 0) return false;
    // A key that was written after the index had been started may be in a run already. Looking for all
    // keys would read a cold block for 1% of them in every run, which takes longer than indexing them.
    const { indexedAhead } = segment;
    const written = versions.filter(
      ({ key }) => indexedAhead === null || mayContain(indexedAhead, hashKey(key)),
    );
    const old = new NameMap<Located>();
    for (const located of await this.#locate(segment, written)) old.set(located.key, located);
    const results = await this.#analyze(
      segment,
      versions.map((version) => (old.get(version.key)?.crc === version.meta.crc ? null : version)),
    );
    const batch = new SegmentBatch(this.#context, segment);
    const left = versions[results.length];
    for (const [bucket, next] of cursors) {
      const cursor = bucket === left?.bucket ? left.key : next;
      const progress = batch.progress(bucket);
      if (cursor === null) Object.assign(progress, { phase: 'ready', cursor: '', end: null });
      else {
        progress.cursor = cursor;
        progress.end ??= await this.#findEnd(segment, bucket);
      }
      if (bucket === left?.bucket) break;
    }
    const documents = results.filter(isAnalyzed);
    const replaced = documents.flatMap(({ key }) => old.get(key) ?? []);
    await this.#write(segment, batch, replaced, documents);
    if (segment.bucketsIn('filling').length === 0) segment.indexedAhead = null;
    return true;
  }

  /** Returns a key above all covered keys that the bucket has now. */
  async #findEnd({ definition, keys }: Segment, bucket: number): Promise<ByteKey> {
    const ranges = coveredRanges(definition, keys.storagePrefix, bucket);
    const range = { gte: ranges[0]!.gte, lt: ranges.at(-1)!.lt, reverse: true };
    const [last] = await readFirstPage(this.#context.store, range, 1);
    return last === undefined ? '' : `${userKey(last[0])}\0`;
  }

  /**
   * Clients can add no data to a full disk, but they can rewrite it. The index follows them while it
   * can, except where that would do the work of a paused backfill.
   */
  #hasSpaceFor({ progress }: Segment, { bucket, key }: DocumentKey): boolean {
    const { disk } = this.#context;
    if (disk.level === 'ok') return true;
    return disk.spareBytes >= 2 * STEP_BYTES && hasReached(progress[bucket] as Progress, key);
  }

  #claim(segment: Segment, writtenFlush: number): Mark[] {
    const isSetAside = this.#setAsideTest(segment);
    const claimed: Mark[] = [];
    let bytes = 0;
    for (const mark of segment.marks.values()) {
      if (mark.flushNumber > writtenFlush || isSetAside(mark.bucket)) continue;
      if (this.#needSpace.has(mark) && !this.#hasSpaceFor(segment, mark)) continue;
      bytes += mark.weight;
      if (claimed.push(mark) >= this.#context.limits.stepDocuments || bytes >= STEP_BYTES) break;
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

  #locate(segment: Segment, keys: readonly DocumentKey[]): Promise<Located[]> {
    return segment.locator.locate(
      segment.runs,
      keys,
      timeSliced(this.#context.clock, SLICE_MS.indexing),
    );
  }

  /** Returns a result for each version, or only for the first ones if they are too large together. */
  async #analyze(segment: Segment, versions: readonly (KeyVersion | null)[]): Promise<Result[]> {
    const loaded = await this.#load(segment, versions);
    return this.#slicer.run(this.#finishAnalyses(segment, versions, loaded));
  }

  *#finishAnalyses(
    segment: Segment,
    versions: readonly (KeyVersion | null)[],
    loaded: (Loaded | null)[],
  ): Steps<Result[]> {
    const results: Result[] = [];
    for (let i = 0, heldBytes = 0; i < loaded.length && heldBytes < ANALYSIS_BYTES; i++) {
      const steps = loaded[i] as Loaded | null;
      if (steps === null || steps === 'changed') {
        results.push(steps);
        continue;
      }
      const { bucket, key, meta } = versions[i] as KeyVersion;
      const analysis = yield* steps;
      const bytes = analysisMemory(analysis);
      segment.onAnalyzed(meta, bytes);
      heldBytes += bytes;
      this.memoryBytes = BUILD_MEMORY_FACTOR * heldBytes;
      results.push({ bucket, key, meta, analysis });
      yield;
    }
    return results;
  }

  /** Reads the pages of all documents at once. The result is shorter if they are too large together. */
  async #load(
    segment: Segment,
    versions: readonly (KeyVersion | null)[],
  ): Promise<(Loaded | null)[]> {
    const loads: (Promise<Loaded> | null)[] = [];
    const start = (version: KeyVersion): Promise<Loaded> => {
      const load = this.#loadOne(segment, version);
      // `settleAll` rethrows the error, but may be reached only in a later time slice.
      load.catch(() => undefined);
      return load;
    };
    await this.#slicer.run(
      (function* (): Steps {
        let bytes = 0;
        for (const version of versions) {
          if (bytes >= 2 * STEP_BYTES) return;
          bytes += version ? loadedBytes(version.meta) : 0;
          loads.push(version && start(version));
          yield;
        }
      })(),
    );
    return settleAll(loads.map((load) => load ?? Promise.resolve(null)));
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
          if (budget <= 0 || readBytes >= STEP_BYTES)
            return { versions, cursors: cursors.set(bucket, cursor) };
          const range = { gte: maxKey(start, next), lt, readAheadBytes: BACKFILL_READ_BYTES };
          const page = await readFirstPage(store, range, budget);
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
   * A bucket without keys need not be read, and the keys that FLUSHDB has removed need not be indexed. The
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

  /** Writes the batch, with `old` deleted and a run of `documents`. */
  async #write(
    segment: Segment,
    batch: SegmentBatch,
    old: readonly Located[],
    documents: readonly AnalyzedDocument[],
  ): Promise<void> {
    for (const located of old) {
      const { stored } = segment.runs.find((state) => state.stored.id === located.runId)!;
      setBit(batch.deleted(stored), located.doc);
      countDocument(batch.progress(located.bucket), located, -1);
    }
    for (const { bucket, meta, analysis } of documents)
      countDocument(batch.progress(bucket), { status: statusOf(analysis), crc: meta.crc }, 1);
    if (documents.length > 0) {
      const output = new RunOutput(segment.keys, segment.nextRunId++);
      const building = buildRun(documents, output.sink, this.#context.limits);
      batch.addRun(output, await this.#slicer.run(building));
    }
    await batch.write();
    segment.locator.forget(old);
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

const isAnalyzed = (result: Result): result is AnalyzedDocument =>
  result !== null && result !== 'changed';

const userKey = (storeKey: Uint8Array): ByteKey =>
  asBuffer(storeKey).toString('latin1', DATA_KEY_HEADER_BYTES);
