/**
 * The one task per node that writes index records, other than markers. It works in rounds:
 *
 * 1. It reconciles the segments with the definitions and with the buckets that the node has.
 * 2. In each segment, it indexes one batch of marked keys, and takes one step in each merge.
 * 3. It takes one step of one long job: a backfill or a sweep. The jobs take turns.
 *
 * A segment is one index's records under one storage prefix. A marker is a stored record that says that
 * a key has changed since it was indexed, and a mark is its copy in memory. A bucket is maintained if
 * flushes write markers for its keys.
 *
 * Because it is a single task, a backfill, a merge, a drop and a marker can never race with each other. They
 * can race with flushes. So every change to whether a bucket is maintained happens while the batch
 * writer fills the batch that records it. Each flush is then entirely before or after that change:
 * either the backfill finds its keys in the store, or the flush marks them.
 *
 * @see docs/internals/indexes.md
 */

import { toByteKey } from '../../../common/bytes.js';
import type { Timer } from '../../../common/clock.js';
import { RkvError } from '../../../common/errors.js';
import { SLICE_MS } from '../../../common/steps.js';
import { contains, type Span } from '../../../shard/descriptor.js';
import { META_GROUP } from '../../../shard/ids.js';
import { BUCKETS } from '../../../shard/slot.js';
import {
  type BatchBuilder,
  readFirstPage,
  StoreFailed,
  type StoreRange,
} from '../../engine/ordered-store.js';
import { INDEX_RANGE } from '../encoding/keys.js';
import type { NodeStateHooks } from '../types.js';
import { encodeDefinition } from './definition.js';
import { type DocumentContext, DocumentIndexer } from './document-indexer.js';
import { decodeMarker, keyAfter, openRecord, SegmentKeys, sealRecord } from './encoding.js';
import { NEW_PROGRESS, type Progress, sealManifest } from './manifest.js';
import { Merges } from './merges.js';
import { unite } from './run/bitmap.js';
import { newFilter } from './run/bloom-filter.js';
import { timeSliced } from './run/checkpoint.js';
import { documentsIn } from './run/run-view.js';
import { listSegments, Segment, type SegmentContext } from './segment.js';
import { SegmentBatch } from './segment-batch.js';
import type { SegmentTable } from './segment-table.js';
import { Sweep } from './sweeper.js';
import type { IndexDefinition } from './types.js';

/** How long work waits after a failed read, or for disk space. */
const RETRY_MS = 500;
/**
 * How long a segment waits before it is filled again, by the number of its recent repairs. If a bug made
 * every new index look damaged, all nodes would otherwise do nothing but fill it.
 */
const REFILL_DELAYS_MS = [0, 1000, 10_000, 60_000, 600_000, 3_600_000];
const FORGET_REPAIRS_MS = 2 * 86_400_000;
const MARKER_READ_BYTES = 256 * 1024;
/** With many more writes during a backfill, `Segment.indexedAhead` rules out ever fewer keys. */
const KEYS_INDEXED_AHEAD = 32 * 1024;
const ALL_BUCKETS = Array.from({ length: BUCKETS }, (_, bucket) => bucket);

export interface IndexerContext extends DocumentContext {
  readonly segmentContext: SegmentContext;
  readonly onRepair: NodeStateHooks['onIndexRepair'];
}

/** A kind of work on one segment. Each backs off on its own after a failed read. */
interface Job {
  readonly name: 'marks' | 'merges' | 'backfill' | 'clearing' | 'orphans' | 'garbage';
  /** Null for the search for orphaned segments. */
  readonly keys: SegmentKeys | null;
  /** Returns false if there was nothing that it could do. */
  readonly step: () => Promise<boolean>;
}

const nameOf = ({ name, keys }: Pick<Job, 'name' | 'keys'>): string =>
  `${name} ${keys?.storagePrefix} ${keys?.indexId}`;

export class Indexer {
  /** The number of times that damage has made a segment start over. */
  repairs = 0;
  /** While false, no segment is started. Those that exist are still maintained. */
  isEnabled = true;
  readonly #context: IndexerContext;
  readonly #table: SegmentTable;
  readonly #documents: DocumentIndexer;
  readonly #merges: Merges;
  readonly #onStep: () => void;
  #isRunning = false;
  #needsReconcile = false;
  #mayHaveOrphans = false;
  /** The sweeps in progress, by their range. */
  readonly #sweeps = new WeakMap<SegmentKeys, Map<string, Sweep>>();
  /** By `nameOf`, in monotonic time. */
  readonly #retryAt = new Map<string, number>();
  /** By the `nameOf` a segment's backfill: its recent repairs, and when the last one may begin. */
  readonly #refills = new Map<string, { readonly count: number; readonly at: number }>();
  #retryTimer: Timer | null = null;
  #isRefillDelayed = false;
  #turn = 0;

  /** @param onStep - Called after each step, any of which may have made an index ready. */
  constructor(context: IndexerContext, table: SegmentTable, onStep: () => void) {
    this.#context = context;
    this.#table = table;
    this.#documents = new DocumentIndexer(context);
    this.#merges = new Merges(context);
    this.#onStep = onStep;
  }

  /** Estimates what the running step and the merges hold, in bytes. */
  get memoryBytes(): number {
    return this.#documents.memoryBytes + this.#merges.memoryBytes;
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
    const hasJobs = this.#shortJobs().length + this.#longJobs().length > 0;
    if (hasJobs || this.#isRefillDelayed) this.#wakeLater();
  }

  /** Returns false if there was nothing to do. */
  async #round(): Promise<boolean> {
    let hasWorked = false;
    if (this.#needsReconcile || this.#table.all.some(({ state }) => state === 'damaged')) {
      this.#needsReconcile = false;
      await this.#reconcile();
      this.#onStep();
    }
    for (const job of this.#shortJobs()) if (await this.#attempt(job)) hasWorked = true;
    const jobs = this.#longJobs();
    for (let tried = 0; tried < jobs.length; tried++) {
      const job = jobs[this.#turn++ % jobs.length] as Job;
      const step = () => this.#context.pacer.run(job.step);
      if (await this.#attempt({ ...job, step })) return true;
    }
    return hasWorked || this.#deleteRetiredRuns();
  }

  /**
   * Runs a step, unless its job has just failed. A failed read changes nothing, and must not hold
   * up the other indexes. The node learns of it, and of damaged data, in the usual ways.
   */
  async #attempt(job: Job): Promise<boolean> {
    const { clock, tasks, writer } = this.#context;
    for (const [name, at] of this.#retryAt) if (at <= clock.monotonic()) this.#retryAt.delete(name);
    if (tasks.stopped || this.#retryAt.has(nameOf(job))) return false;
    try {
      const hasWorked = await job.step();
      this.#onStep();
      return hasWorked;
    } catch (error) {
      const isReadError = error instanceof StoreFailed || error instanceof RkvError;
      if (!isReadError || writer.failure !== null) throw error;
      this.#retryAt.set(nameOf(job), clock.monotonic() + RETRY_MS);
      return false;
    } finally {
      this.#documents.memoryBytes = 0;
    }
  }

  #wakeLater(): void {
    if (this.#context.tasks.stopped) return;
    this.#retryTimer ??= this.#context.clock.after(RETRY_MS, () => {
      this.#retryTimer = null;
      this.wake();
    });
  }

  /** The jobs that take a step in every round. */
  #shortJobs(): Job[] {
    const jobs: Job[] = [];
    if (this.#mayHaveOrphans)
      jobs.push({ name: 'orphans', keys: null, step: () => this.#findOrphans() });
    for (const segment of this.#table.all) {
      const { keys, marks, unloaded } = segment;
      if (marks.size > 0 || unloaded !== null)
        jobs.push({ name: 'marks', keys, step: () => this.#indexMarked(segment) });
      if (this.#merges.hasWork(segment))
        jobs.push({ name: 'merges', keys, step: () => this.#merges.step(segment) });
    }
    return jobs;
  }

  /** The jobs of which one takes a step in every round. */
  #longJobs(): Job[] {
    const jobs: Job[] = [];
    for (const keys of this.#table.garbage)
      jobs.push({ name: 'garbage', keys, step: () => this.#deleteSegment(keys) });
    for (const segment of this.#table.all) {
      const { keys, progress, orphanedRuns } = segment;
      if (orphanedRuns.size > 0)
        jobs.push({ name: 'orphans', keys, step: () => this.#deleteOrphanedRun(segment) });
      if (progress.some((each) => each?.phase === 'clearing'))
        jobs.push({ name: 'clearing', keys, step: () => this.#clearBuckets(segment) });
      if (progress.some((each) => each?.phase === 'filling'))
        jobs.push({ name: 'backfill', keys, step: () => this.#backfill(segment) });
    }
    return jobs;
  }

  /** Any batch of a segment does this too, so it needs a batch of its own only when the indexer is idle. */
  async #deleteRetiredRuns(): Promise<boolean> {
    const segment = this.#table.all.find(({ retired }) =>
      retired.some(({ stored }) => stored.readers === 0),
    );
    if (segment === undefined || this.#context.tasks.stopped) return false;
    await new SegmentBatch(this.#context, segment).write();
    return true;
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
    this.#isRefillDelayed = false;
    for (const segment of table.all) {
      const spans = liveSpans.filter((span) => span.storagePrefix === segment.keys.storagePrefix);
      const isWanted = spans.length > 0 && table.definitions.has(segment.definition.id);
      if (!isWanted || segment.state === 'damaged') {
        yield (batch) => this.#discard(batch, segment);
        continue;
      }
      const isUnwanted = (bucket: number): boolean =>
        segment.isMaintained(bucket) && !spans.some(({ range }) => contains(range, bucket));
      const unwanted = ALL_BUCKETS.filter(isUnwanted);
      if (unwanted.length > 0) yield (batch) => this.#startClearing(batch, segment, unwanted);
    }
    for (const definition of this.isEnabled ? table.definitions.values() : []) {
      for (const { descriptor } of replicas.shards.values()) {
        if (descriptor.shard === META_GROUP) continue;
        for (const span of descriptor.spans) {
          if (table.isGarbage(span.storagePrefix, definition.id)) continue;
          const segment = table.find(span.storagePrefix, definition.id);
          if (segment === undefined && this.#mustDelayRefill(span, definition)) continue;
          if (segment?.progress.slice(span.range.first, span.range.last + 1).includes(null) ?? true)
            yield (batch) => this.#startFilling(batch, definition, span);
        }
      }
    }
  }

  #discard(batch: BatchBuilder, segment: Segment): void {
    if (segment.state === 'damaged') this.#countRepair(segment);
    batch.del(segment.keys.definition);
    this.#merges.abandon(segment);
    this.#table.discard(segment);
  }

  #countRepair({ keys, definition }: Segment): void {
    const now = this.#context.clock.monotonic();
    for (const [name, { at }] of this.#refills)
      if (now - at > FORGET_REPAIRS_MS) this.#refills.delete(name);
    const name = nameOf({ name: 'backfill', keys });
    const count = this.#refills.get(name)?.count ?? 0;
    const delayMs = REFILL_DELAYS_MS[Math.min(count, REFILL_DELAYS_MS.length - 1)] as number;
    this.#refills.set(name, { count: count + 1, at: now + delayMs });
    this.repairs++;
    this.#context.onRepair?.(definition.name);
  }

  #mustDelayRefill({ storagePrefix }: Span, { id }: IndexDefinition): boolean {
    const name = nameOf({ name: 'backfill', keys: new SegmentKeys(storagePrefix, id) });
    const isDelayed = (this.#refills.get(name)?.at ?? 0) > this.#context.clock.monotonic();
    this.#isRefillDelayed ||= isDelayed;
    return isDelayed;
  }

  #startFilling(batch: BatchBuilder, definition: IndexDefinition, span: Span): void {
    let segment = this.#table.find(span.storagePrefix, definition.id);
    if (segment === undefined) {
      const keys = new SegmentKeys(span.storagePrefix, definition.id);
      segment = new Segment(keys, definition, this.#context.segmentContext);
      segment.indexedAhead = newFilter(KEYS_INDEXED_AHEAD);
      const storeKey = segment.keys.definition;
      batch.put(storeKey, sealRecord(storeKey, encodeDefinition(definition)));
      this.#table.add(segment);
      this.#table.loadedPrefixes.add(span.storagePrefix);
    }
    for (let bucket = span.range.first; bucket <= span.range.last; bucket++)
      segment.progress[bucket] ??= NEW_PROGRESS;
    batch.put(segment.keys.manifest, sealManifest(segment.keys, segment.manifest));
  }

  #startClearing(batch: BatchBuilder, segment: Segment, unwanted: readonly number[]): void {
    for (const bucket of unwanted)
      segment.progress[bucket] = { ...(segment.progress[bucket] as Progress), phase: 'clearing' };
    batch.put(segment.keys.manifest, sealManifest(segment.keys, segment.manifest));
    for (const mark of segment.marks.values())
      if (!segment.isMaintained(mark.bucket)) segment.deleteMark(mark);
  }

  async #indexMarked(segment: Segment): Promise<boolean> {
    const hasLoaded = segment.unloaded !== null && this.#table.hasRoomForMark(segment, '');
    if (hasLoaded) await this.#loadMarks(segment);
    if (!this.#admitsRuns(segment)) return hasLoaded;
    return (await this.#documents.indexMarked(segment, this.#table.writtenFlush)) || hasLoaded;
  }

  #admitsRuns(segment: Segment): boolean {
    return segment.state === 'live' && !this.#merges.isCrowded(segment);
  }

  /** Reads inside the writer's queue, so that no flush can add a marker between the read and its result. */
  #loadMarks(segment: Segment): Promise<void> {
    const { store, writer, limits } = this.#context;
    return writer.write(async () => {
      const { unloaded } = segment;
      if (unloaded === null) return;
      const { gte, lt } = segment.keys.markers();
      const range = { gte: unloaded.cursor ?? gte, lt, readAheadBytes: MARKER_READ_BYTES };
      const page = await readFirstPage(store, range, limits.stepDocuments);
      const weight = segment.weigh(undefined);
      for (const [storeKey, stored] of page) {
        const { bucket, key } = decodeMarker(storeKey);
        if (openRecord(storeKey, stored) === null) segment.reportDamage();
        else if (segment.isMaintained(bucket) && !segment.marks.has(key))
          segment.setMark({ bucket, key, flushNumber: 0, meta: undefined, isNew: false, weight });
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
    if (!this.#context.disk.hasAmpleSpace || !this.#admitsRuns(segment)) return false;
    return this.#documents.backfill(segment);
  }

  /** Deletes the markers of the first buckets that are `clearing`, and then their documents. */
  async #clearBuckets(segment: Segment): Promise<boolean> {
    const first = segment.bucketsIn('clearing')[0] as number;
    let last = first;
    while (segment.progress[last + 1]?.phase === 'clearing') last++;
    if (!(await this.#sweep(segment.keys, segment.keys.markers({ first, last })))) return true;
    const batch = new SegmentBatch(this.#context, segment);
    const checkpoint = timeSliced(this.#context.clock, SLICE_MS.indexing);
    for (const { stored } of segment.runs)
      unite(batch.deleted(stored), await documentsIn(stored.run, { first, last }, checkpoint));
    for (let bucket = first; bucket <= last; bucket++) batch.forgetBucket(bucket);
    await batch.write();
    this.#needsReconcile = true;
    return true;
  }

  async #deleteOrphanedRun(segment: Segment): Promise<boolean> {
    const [id] = segment.orphanedRuns;
    if (!(await this.#sweep(segment.keys, segment.keys.run(id as number)))) return true;
    segment.orphanedRuns.delete(id as number);
    await new SegmentBatch(this.#context, segment).write();
    return true;
  }

  /** Takes one step of the sweep of a range, and returns true once that is empty. */
  async #sweep(keys: SegmentKeys, range: StoreRange): Promise<boolean> {
    const sweeps = this.#sweeps.get(keys) ?? new Map<string, Sweep>();
    const name = `${toByteKey(range.gte)} ${toByteKey(range.lt)}`;
    const sweep = sweeps.get(name) ?? new Sweep(this.#context, range);
    this.#sweeps.set(keys, sweeps.set(name, sweep));
    return (await sweep.step()) && sweeps.delete(name);
  }

  async #deleteSegment(keys: SegmentKeys): Promise<boolean> {
    if (!(await this.#sweep(keys, keys.all))) return true;
    // A later flush must not delete the definition of the segment that takes its place.
    this.#table.unrevoked.delete(keys);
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
