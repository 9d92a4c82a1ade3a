/** Collects the changes that one step of the indexer makes to a segment, and writes them atomically. */

import { SLICE_MS, Slicer, type Steps } from '../../../common/steps.js';
import type { BatchBuilder } from '../../engine/ordered-store.js';
import type { GcContext } from '../gc/context.js';
import type { Reclaimer } from '../gc/reclaimer.js';
import type { BlockCache } from './block-cache.js';
import { type Progress, sealManifest } from './manifest.js';
import { countBits, newBitmap } from './run/bitmap.js';
import type { RunHeader } from './run/header.js';
import type { Bitmap } from './run/types.js';
import type { Mark, Segment } from './segment.js';
import {
  type RunOutput,
  type RunState,
  StoredRun,
  type StoreRecord,
  toEntry,
} from './stored-run.js';
import type { IndexLimits } from './types.js';

export interface BatchContext extends GcContext {
  readonly reclaimer: Reclaimer;
  readonly blockCache: BlockCache;
  readonly limits: IndexLimits;
}

type Mutable<T> = { -readonly [K in keyof T]: T[K] };

const MARKERS_PER_STEP = 128;

/** The segment changes only once the batch is in the store, and then in one synchronous step. */
export class SegmentBatch {
  readonly segment: Segment;
  /** The marks whose keys this batch brings up to date. */
  readonly done: Mark[] = [];
  readonly #context: BatchContext;
  readonly #records: StoreRecord[][] = [];
  readonly #progress = new Map<number, Mutable<Progress> | null>();
  readonly #deleted = new Map<StoredRun, Bitmap>();
  readonly #replaced = new Set<StoredRun>();
  #added: StoredRun | null = null;

  constructor(context: BatchContext, segment: Segment) {
    this.#context = context;
    this.segment = segment;
  }

  /** The bucket's progress after this batch, which the caller may change. */
  progress(bucket: number): Mutable<Progress> {
    let progress = this.#progress.get(bucket);
    if (!progress) {
      progress = { ...(this.segment.progress[bucket] ?? this.segment.fail()) };
      this.#progress.set(bucket, progress);
    }
    return progress;
  }

  forgetBucket(bucket: number): void {
    this.#progress.set(bucket, null);
  }

  /** The run's deletions after this batch, which the caller may add to. */
  deleted(stored: StoredRun): Bitmap {
    let deleted = this.#deleted.get(stored);
    if (deleted === undefined) {
      const current = this.segment.runs.find((each) => each.stored === stored);
      deleted = current?.deleted.slice() ?? newBitmap(stored.run.size);
      this.#deleted.set(stored, deleted);
    }
    return deleted;
  }

  /** Takes the blocks that a run has so far. */
  addBlocks(output: RunOutput): void {
    this.#records.push(output.take());
  }

  /** Takes the remaining blocks, and makes the run a part of the segment. At most once per batch. */
  addRun(output: RunOutput, header: RunHeader, replaced: readonly StoredRun[] = []): StoredRun {
    this.#added = new StoredRun(this.segment.source, output.id, output.finish(header), header);
    this.addBlocks(output);
    for (const stored of replaced) this.#replaced.add(stored);
    return this.#added;
  }

  /** Also deletes the replaced runs that have no readers left. */
  async write(): Promise<void> {
    const { segment } = this;
    const { writer, clock } = this.#context;
    const progress = [...segment.progress];
    for (const [bucket, changed] of this.#progress) {
      // The runs had a document that was never counted.
      if (changed !== null && Math.min(changed.documents, changed.failures) < 0) segment.fail();
      progress[bucket] = changed;
    }
    const { runs, removed } = this.#applyDeletions();
    const unread = segment.retired.filter(({ stored }) => stored.readers === 0);
    const before = segment.manifest;
    const isGone = (id: number): boolean =>
      id === this.#added?.id || unread.some(({ stored }) => stored.id === id);
    const manifest = sealManifest(segment.keys, {
      nextRunId: before.nextRunId,
      runs: runs.map(toEntry),
      garbage: [
        ...before.garbage.filter((id) => !isGone(id)),
        ...removed.map(({ stored }) => stored.id),
      ],
      progress,
    });
    const slicer = new Slicer(clock, SLICE_MS.indexing);
    await writer.write((batch) => slicer.run(this.#fill(batch, manifest, unread)));

    segment.runs = runs;
    segment.progress = progress;
    segment.retired = [...segment.retired.filter((each) => !unread.includes(each)), ...removed];
    if (this.#added !== null) segment.unfinishedRuns.delete(this.#added.id);
    for (const mark of this.done) segment.deleteMark(mark);
    segment.indexedKeys += this.done.length;
    for (const { stored } of unread) this.#onRunDeleted(stored);
  }

  /** Divides the runs into those that stay, and those that are replaced or have no document left. */
  #applyDeletions(): { runs: RunState[]; removed: RunState[] } {
    const all = [...this.segment.runs];
    const added = this.#added;
    if (added) all.push({ stored: added, deleted: newBitmap(added.run.size), deletedCount: 0 });
    const runs: RunState[] = [];
    const removed: RunState[] = [];
    for (const state of all) {
      const { stored } = state;
      const deleted = this.#deleted.get(stored);
      const next = deleted ? { stored, deleted, deletedCount: countBits(deleted) } : state;
      if (this.#replaced.has(stored) || next.deletedCount === stored.run.size) {
        removed.push(state);
        continue;
      }
      if (deleted) this.#records.push([...stored.deletionRecords(state.deleted, deleted)]);
      runs.push(next);
    }
    return { runs, removed };
  }

  /** No flush runs while the writer fills this batch, so the marks cannot change in between. */
  *#fill(batch: BatchBuilder, manifest: Buffer, unread: readonly RunState[]): Steps {
    const { segment } = this;
    for (const [storeKey, stored] of this.#records.flat()) {
      batch.put(storeKey, stored);
      yield;
    }
    for (const { stored, deletedCount } of unread) {
      for (const storeKey of stored.storeKeys(deletedCount > 0)) {
        batch.del(storeKey);
        yield;
      }
    }
    for (const [i, mark] of this.done.entries()) {
      if (segment.isLatest(mark)) batch.del(segment.keys.marker(mark.bucket, mark.key));
      if (i % MARKERS_PER_STEP === 0) yield;
    }
    batch.put(segment.keys.manifest, manifest);
  }

  #onRunDeleted({ id, run }: StoredRun): void {
    const { blockCache, reclaimer } = this.#context;
    for (const { blocks } of run.header.streams) for (const info of blocks) blockCache.delete(info);
    reclaimer.compactRange(this.segment.keys.run(id), run.bytes);
  }
}
