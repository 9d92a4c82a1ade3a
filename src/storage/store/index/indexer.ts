/**
 * The one task per node that writes index records, other than markers. It works in rounds:
 *
 * 1. It reconciles the segments with the definitions and with the buckets that the node has.
 * 2. It indexes one batch of marked keys in each segment.
 * 3. It takes one step of one long job: a backfill or a sweep. The jobs take turns.
 *
 * A segment is one index's records under one storage prefix. A marker is a stored record that says that
 * a key has changed since it was indexed, and a mark is its copy in memory. A bucket is maintained if
 * flushes write markers for its keys.
 *
 * Because it is a single task, a backfill, a drop and a marker can never race with each other. They
 * can race with flushes. So every change to whether a bucket is maintained happens while the batch
 * writer fills the batch that records it. Each flush is then entirely before or after that change:
 * either the backfill finds its keys in the store, or the flush marks them.
 *
 * @see docs/internals/indexes.md
 */

import type { Timer } from '../../../common/clock.js';
import { RkvError } from '../../../common/errors.js';
import { SLICE_MS } from '../../../common/steps.js';
import { contains, type Span } from '../../../shard/descriptor.js';
import { META_GROUP } from '../../../shard/ids.js';
import { BUCKETS } from '../../../shard/slot.js';
import { type BatchBuilder, readFirstPage, StoreFailed } from '../../engine/ordered-store.js';
import { INDEX_RANGE } from '../encoding/keys.js';
import type { NodeStateHooks } from '../types.js';
import { encodeDefinition } from './definition.js';
import {
  CLEARING,
  decodeDocumentKey,
  keyAfter,
  NEW_PROGRESS,
  openRecord,
  SegmentKeys,
  sealRecord,
} from './encoding.js';
import { RowWriter, type RowWriterContext } from './row-writer.js';
import { listSegments, putProgress, Segment } from './segment.js';
import type { SegmentTable } from './segment-table.js';
import { Sweep, type SweepContext } from './sweeper.js';
import type { IndexDefinition } from './types.js';

/** How long work waits after a failed read, or for disk space. */
const RETRY_MS = 500;
const MARKER_READ_BYTES = 256 * 1024;
const ALL_BUCKETS = Array.from({ length: BUCKETS }, (_, bucket) => bucket);

export interface IndexerContext extends RowWriterContext, SweepContext {
  readonly onRepair: NodeStateHooks['onIndexRepair'];
}

/**
 * The key under which a failed step backs off. Only its identity matters. A segment has three, so that
 * its jobs back off independently: `segment.marks` for indexing marked keys, `segment.progress` for the
 * backfill, and the segment itself for clearing buckets.
 */
type Subject = object;

export class Indexer {
  /** The number of times that damage has made a bucket's index start over. */
  repairs = 0;
  readonly #context: IndexerContext;
  readonly #table: SegmentTable;
  readonly #markerWriter: RowWriter;
  readonly #backfillWriter: RowWriter;
  readonly #onStep: () => void;
  #isRunning = false;
  #needsReconcile = false;
  #mayHaveOrphans = false;
  /** The passes in progress, by garbage segment or by live segment with `clearing` buckets. */
  readonly #sweeps = new WeakMap<Subject, { readonly sweep: Sweep; readonly buckets: number[] }>();
  readonly #retryAt = new WeakMap<Subject, number>();
  #retryTimer: Timer | null = null;
  #turn = 0;

  /** @param onStep - Called after each step, any of which may have made an index ready. */
  constructor(context: IndexerContext, table: SegmentTable, onStep: () => void) {
    this.#context = context;
    this.#table = table;
    this.#markerWriter = new RowWriter(context, SLICE_MS.indexing);
    this.#backfillWriter = new RowWriter(context, SLICE_MS.backfill);
    this.#onStep = onStep;
  }

  /** Call after any change to the definitions, the replicas or the marks. */
  wake(): void {
    const { definitions, all, garbage } = this.#table;
    if (definitions.size + all.length + garbage.length === 0 && !this.#mayHaveOrphans) return;
    this.#needsReconcile = true;
    if (this.#isRunning || this.#context.tasks.stopped) return;
    this.#isRunning = true;
    this.#context.tasks.run(() => this.#run());
  }

  /** Deletes the segments of storage prefixes that no replica has had, such as an aborted snapshot's. */
  deleteOrphans(): void {
    this.#mayHaveOrphans = true;
    this.wake();
  }

  stop(): void {
    this.#retryTimer?.cancel();
  }

  async #run(): Promise<void> {
    try {
      let hasWorked = true;
      while ((hasWorked || this.#needsReconcile) && !this.#context.tasks.stopped)
        hasWorked = await this.#round();
    } finally {
      this.#isRunning = false;
    }
    // What is left waits for disk space, or for a retry.
    const hasMarks = this.#table.all.some(
      ({ marks, unloaded }) => marks.size > 0 || unloaded !== null,
    );
    if (hasMarks || this.#mayHaveOrphans || this.#longJobs().length > 0) this.#wakeLater();
  }

  /** Returns false if there was nothing to do. */
  async #round(): Promise<boolean> {
    let hasWorked = false;
    if (this.#needsReconcile || this.#table.all.some(({ damaged }) => damaged.size > 0)) {
      this.#needsReconcile = false;
      await this.#reconcile();
      this.#onStep();
    }
    if (this.#mayHaveOrphans) hasWorked = await this.#attempt(this, () => this.#findOrphans());
    for (const segment of this.#table.all) {
      if (segment.marks.size === 0 && segment.unloaded === null) continue;
      if (await this.#attempt(segment.marks, () => this.#indexMarked(segment))) hasWorked = true;
    }
    const jobs = this.#longJobs();
    for (let tried = 0; tried < jobs.length; tried++) {
      const [subject, step] = jobs[this.#turn++ % jobs.length] as (typeof jobs)[number];
      if (await this.#attempt(subject, () => this.#context.pacer.run(step))) return true;
    }
    return hasWorked;
  }

  /**
   * Runs a step, unless its subject has just failed. A failed read changes nothing, and must not hold
   * up the other indexes. The node learns of it, and of damaged data, in the usual ways.
   */
  async #attempt(subject: Subject, step: () => Promise<boolean>): Promise<boolean> {
    const { clock, tasks, writer } = this.#context;
    if (tasks.stopped) return false;
    if (clock.monotonic() >= (this.#retryAt.get(subject) ?? 0)) {
      try {
        const hasWorked = await step();
        this.#onStep();
        return hasWorked;
      } catch (error) {
        const isReadError = error instanceof StoreFailed || error instanceof RkvError;
        if (!isReadError || writer.failure !== null) throw error;
        this.#retryAt.set(subject, clock.monotonic() + RETRY_MS);
      }
    }
    return false;
  }

  #wakeLater(): void {
    if (this.#context.tasks.stopped) return;
    this.#retryTimer ??= this.#context.clock.after(RETRY_MS, () => {
      this.#retryTimer = null;
      this.wake();
    });
  }

  #longJobs(): (readonly [Subject, () => Promise<boolean>])[] {
    const jobs: (readonly [Subject, () => Promise<boolean>])[] = [];
    for (const keys of this.#table.garbage) jobs.push([keys, () => this.#deleteSegment(keys)]);
    for (const segment of this.#table.all) {
      const phases = new Set(segment.progress.map((progress) => progress?.phase));
      if (phases.has('clearing')) jobs.push([segment, () => this.#clearBuckets(segment)]);
      if (phases.has('filling')) jobs.push([segment.progress, () => this.#backfill(segment)]);
    }
    return jobs;
  }

  /** Starts the missing parts of each index, and stops those that are unwanted or damaged. */
  async #reconcile(): Promise<void> {
    // Most rounds follow a flush and change nothing. They need not wait for the writer to find that out.
    if (this.#plan().next().done) return;
    await this.#context.writer.write((batch) => {
      for (const change of this.#plan()) change(batch);
    });
  }

  /** Yields the changes that are due. Each must be made before the next is requested. */
  *#plan(): Generator<(batch: BatchBuilder) => void> {
    const { replicas } = this.#context;
    const table = this.#table;
    const { liveSpans } = replicas;
    for (const segment of table.all) {
      const spans = liveSpans.filter((span) => span.storagePrefix === segment.keys.storagePrefix);
      if (spans.length === 0 || !table.definitions.has(segment.definition.id)) {
        yield (batch) => {
          batch.del(segment.keys.definition);
          table.discard(segment);
        };
        continue;
      }
      const isUnwanted = (bucket: number): boolean =>
        segment.isMaintained(bucket) && !spans.some(({ range }) => contains(range, bucket));
      const unwanted = ALL_BUCKETS.filter(isUnwanted);
      if (unwanted.length + segment.damaged.size > 0)
        yield (batch) => this.#startClearing(batch, segment, unwanted);
    }
    for (const definition of table.definitions.values()) {
      for (const { descriptor } of replicas.shards.values()) {
        if (descriptor.shard === META_GROUP) continue;
        for (const span of descriptor.spans) {
          if (table.isGarbage(span.storagePrefix, definition.id)) continue;
          const segment = table.find(span.storagePrefix, definition.id);
          if (
            segment?.progress.slice(span.range.first, span.range.last + 1).includes(undefined) ??
            true
          )
            yield (batch) => this.#startFilling(batch, definition, span);
        }
      }
    }
  }

  #startFilling(batch: BatchBuilder, definition: IndexDefinition, span: Span): void {
    let segment = this.#table.find(span.storagePrefix, definition.id);
    if (segment === undefined) {
      segment = new Segment(new SegmentKeys(span.storagePrefix, definition.id), definition);
      const storeKey = segment.keys.definition;
      batch.put(storeKey, sealRecord(storeKey, encodeDefinition(definition)));
      this.#table.add(segment);
      this.#table.loadedPrefixes.add(span.storagePrefix);
    }
    for (let bucket = span.range.first; bucket <= span.range.last; bucket++) {
      if (segment.progress[bucket] !== undefined) continue;
      segment.progress[bucket] = NEW_PROGRESS;
      putProgress(batch, segment.keys, bucket, NEW_PROGRESS);
    }
  }

  #startClearing(batch: BatchBuilder, segment: Segment, unwanted: readonly number[]): void {
    const damaged = [...segment.damaged].filter(
      (bucket) => segment.progress[bucket]?.phase !== 'clearing',
    );
    this.repairs += damaged.length;
    if (damaged.length > 0) this.#context.onRepair?.(segment.definition.name, damaged);
    segment.generation++;
    segment.damaged.clear();
    for (const bucket of [...unwanted, ...damaged]) {
      segment.progress[bucket] = CLEARING;
      putProgress(batch, segment.keys, bucket, CLEARING);
    }
    for (const mark of segment.marks.values())
      if (!segment.isMaintained(mark.bucket)) segment.deleteMark(mark);
  }

  async #indexMarked(segment: Segment): Promise<boolean> {
    const hasLoaded = segment.unloaded !== null && this.#table.hasRoomForMark(segment, '');
    if (hasLoaded) await this.#loadMarks(segment);
    return (await this.#markerWriter.indexMarked(segment, this.#table.writtenFlush)) || hasLoaded;
  }

  /** Reads inside the writer's queue, so that no flush can add a marker between the read and its result. */
  #loadMarks(segment: Segment): Promise<void> {
    const { store, writer, limits } = this.#context;
    return writer.write(async () => {
      const { unloaded } = segment;
      if (unloaded === null) return;
      const { gte, lt } = segment.keys.tables('markers');
      const range = { gte: unloaded.cursor ?? gte, lt, readAheadBytes: MARKER_READ_BYTES };
      const page = await readFirstPage(store, range, limits.stepDocuments);
      for (const [storeKey, stored] of page) {
        const { bucket, key } = decodeDocumentKey(storeKey);
        if (openRecord(storeKey, stored) === null) segment.damaged.add(bucket);
        else if (segment.isMaintained(bucket) && !segment.marks.has(key))
          segment.setMark({ bucket, key, flushNumber: 0, meta: undefined });
      }
      const last = page.at(-1);
      if (last !== undefined) unloaded.cursor = keyAfter(last[0]);
      else if (unloaded.needsAnotherPass)
        segment.unloaded = { ...unloaded, cursor: null, needsAnotherPass: false };
      else segment.unloaded = null;
    });
  }

  /**
   * All replicas fill a new index at once. If they went on until the disk reserve, the whole cluster
   * would refuse writes. So a backfill pauses well before that.
   */
  async #backfill(segment: Segment): Promise<boolean> {
    return this.#context.disk.hasAmpleSpace && this.#backfillWriter.backfill(segment);
  }

  async #clearBuckets(segment: Segment): Promise<boolean> {
    // A bucket that starts `clearing` during this pass needs the next one, which sees all its records.
    const pass = this.#sweeps.get(segment) ?? {
      sweep: Sweep.unmaintainedBuckets(this.#context, segment),
      buckets: segment.bucketsIn('clearing'),
    };
    this.#sweeps.set(segment, pass);
    if (!(await pass.sweep.step())) return true;
    await this.#context.writer.write((batch) => {
      for (const bucket of pass.buckets) batch.del(segment.keys.record('progress', bucket));
    });
    for (const bucket of pass.buckets) segment.progress[bucket] = undefined;
    this.#sweeps.delete(segment);
    this.#needsReconcile = true;
    return true;
  }

  async #deleteSegment(keys: SegmentKeys): Promise<boolean> {
    const pass = this.#sweeps.get(keys) ?? {
      sweep: Sweep.wholeSegment(this.#context, keys),
      buckets: [],
    };
    this.#sweeps.set(keys, pass);
    if (!(await pass.sweep.step())) return true;
    const { garbage } = this.#table;
    garbage.splice(garbage.indexOf(keys), 1);
    this.#needsReconcile = true;
    return true;
  }

  async #findOrphans(): Promise<boolean> {
    const { store, replicas } = this.#context;
    const table = this.#table;
    this.#mayHaveOrphans = false;
    try {
      for await (const keys of listSegments(store, INDEX_RANGE)) {
        const { storagePrefix, indexId } = keys;
        const isLive = replicas.liveSpans.some((span) => span.storagePrefix === storagePrefix);
        if (isLive || table.loadedPrefixes.has(storagePrefix)) continue;
        if (!table.isGarbage(storagePrefix, indexId)) table.garbage.push(keys);
      }
    } catch (error) {
      this.#mayHaveOrphans = true;
      throw error;
    }
    return true;
  }
}
