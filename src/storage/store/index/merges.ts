/**
 * The merges of a node, which the indexer advances one step at a time. At most one runs in each tier, so
 * their memory is bounded, and small runs never wait for a large merge.
 *
 * @see docs/internals/indexes.md#the-write-path
 */

import { SLICE_MS } from '../../../common/steps.js';
import { type MergePlan, planMerges } from './merge-policy.js';
import { bitsOf, difference, fullBitmap, setBit } from './run/bitmap.js';
import { timeSliced } from './run/checkpoint.js';
import { type MergeResult, type Merging, mergeRuns } from './run/merger.js';
import type { Segment } from './segment.js';
import { type BatchContext, SegmentBatch } from './segment-batch.js';
import { RunOutput, type RunState, remainingDocuments } from './stored-run.js';

/** A merge needs this many times its output in spare disk space, so it cannot take a node to its reserve. */
const SPACE_FACTOR = 4;
/** Merges up to this size go on while backfills are paused, or tiny runs would pile up. */
const SMALL_MERGE_BYTES = 4 * 1024 * 1024;
/** Ends a step that has written little, because most of its input is deleted. */
const MAX_PAUSES_PER_STEP = 64;
/** The memory of a merge: its blocks, and its arrays for each document. */
const MERGE_BYTES = 2 * 1024 * 1024;
const BYTES_PER_DOCUMENT = 6;

class Merge {
  readonly segment: Segment;
  /** Has the inputs' deletions as of the start. */
  readonly plan: MergePlan;
  readonly #context: BatchContext;
  readonly #output: RunOutput;
  readonly #merging: Merging<MergeResult>;

  constructor(context: BatchContext, segment: Segment, plan: MergePlan) {
    this.#context = context;
    this.segment = segment;
    this.plan = plan;
    this.#output = new RunOutput(segment.keys, segment.nextRunId++);
    segment.unfinishedRuns.add(this.#output.id);
    // An input that loses its last document is retired, and must still be readable.
    for (const { stored } of plan.inputs) stored.readers++;
    this.#merging = mergeRuns(
      plan.inputs.map((state) => ({ run: state.stored.run, kept: remainingDocuments(state) })),
      this.#output.sink,
      context.limits,
    );
  }

  /** Writes one batch, and returns true if that has completed the merge. */
  async step(): Promise<boolean> {
    const { clock, limits } = this.#context;
    const checkpoint = timeSliced(clock, SLICE_MS.indexing);
    let next = await this.#merging.next();
    for (let pauses = 1; !next.done && pauses < MAX_PAUSES_PER_STEP; pauses++) {
      if (this.#output.bytes >= limits.mergeStepBytes) break;
      await checkpoint();
      next = await this.#merging.next();
    }
    const batch = new SegmentBatch(this.#context, this.segment);
    if (next.done) this.#switchTo(batch, next.value);
    else batch.addBlocks(this.#output);
    await batch.write();
    this.segment.indexedKeys++;
    return next.done === true;
  }

  /** Replaces the inputs by the output, and carries over the deletions since the start. */
  #switchTo(batch: SegmentBatch, { header, numbers }: MergeResult): void {
    const { inputs } = this.plan;
    const replaced = inputs.map(({ stored }) => stored);
    const deleted = batch.deleted(batch.addRun(this.#output, header, replaced));
    for (const [i, { stored, deleted: atStart }] of inputs.entries()) {
      const current = this.segment.runs.find((state) => state.stored === stored);
      const now = current?.deleted ?? fullBitmap(stored.run.size);
      for (const doc of bitsOf(difference(now, atStart))) setBit(deleted, numbers[i]![doc]!);
    }
  }

  /** Unless the merge is complete, its output becomes garbage. */
  end(): void {
    const { id } = this.#output;
    if (this.segment.unfinishedRuns.delete(id)) this.segment.orphanedRuns.add(id);
    for (const { stored } of this.plan.inputs) stored.readers--;
  }
}

export class Merges {
  readonly #context: BatchContext;
  readonly #byTier = new Map<number, Merge>();

  constructor(context: BatchContext) {
    this.#context = context;
  }

  get memoryBytes(): number {
    let bytes = 0;
    for (const { plan } of this.#byTier.values()) {
      bytes += MERGE_BYTES;
      for (const { stored } of plan.inputs) bytes += BYTES_PER_DOCUMENT * stored.run.size;
    }
    return bytes;
  }

  /** Whether the segment must get no further runs until its merges have caught up. */
  isCrowded(segment: Segment): boolean {
    return this.#plans(segment).some((plan) => plan.isCrowded && this.#hasSpaceFor(plan));
  }

  /** Whether the segment has a merge that is running or due. */
  hasWork(segment: Segment): boolean {
    return this.#runningIn(segment).length > 0 || this.#plans(segment).length > 0;
  }

  /** Takes one step in each of the segment's merges. Returns false if none could run. */
  async step(segment: Segment): Promise<boolean> {
    const { disk, pacer, limits } = this.#context;
    for (const plan of this.#plans(segment)) {
      if (!this.#byTier.has(plan.tier) && this.#hasSpaceFor(plan))
        this.#byTier.set(plan.tier, new Merge(this.#context, segment, plan));
    }
    const running = this.#runningIn(segment).sort((a, b) => a.plan.tier - b.plan.tier);
    for (const merge of running) {
      // A failed read ends a merge too, since it cannot be resumed.
      let hasEnded = true;
      try {
        if (disk.spareBytes >= Math.min(limits.mergeStepBytes, merge.plan.bytes))
          hasEnded = await pacer.run(() => merge.step());
      } finally {
        if (hasEnded) this.#end(merge);
      }
    }
    return running.length > 0;
  }

  abandon(segment: Segment): void {
    for (const merge of this.#runningIn(segment)) this.#end(merge);
  }

  #end(merge: Merge): void {
    merge.end();
    this.#byTier.delete(merge.plan.tier);
  }

  #runningIn(segment: Segment): Merge[] {
    return [...this.#byTier.values()].filter((merge) => merge.segment === segment);
  }

  #plans(segment: Segment): MergePlan[] {
    const inputs = this.#runningIn(segment).flatMap(({ plan }) => plan.inputs);
    const isIdle = (state: RunState) => !inputs.some(({ stored }) => stored === state.stored);
    return planMerges(segment.runs.filter(isIdle), this.#context.limits);
  }

  #hasSpaceFor({ bytes, isPurge }: MergePlan): boolean {
    const { hasAmpleSpace, spareBytes } = this.#context.disk;
    const isWanted = hasAmpleSpace || isPurge || bytes <= SMALL_MERGE_BYTES;
    return isWanted && spareBytes >= SPACE_FACTOR * bytes;
  }
}
