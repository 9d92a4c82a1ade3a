/**
 * Removes old segments, oldest first. Live records in the oldest segment are rewritten at the end
 * of the WAL. The segment is deleted only when all earlier writes are durable, because its dead
 * records may have been superseded by a frame that is still in flight.
 *
 * Entries that are unreleased, or held for a lagging follower, are required. Released entries are
 * retained for slow followers until their group exceeds its size limit or their segment is compacted.
 */

import { must } from '../../common/assert.js';
import type { EntryRef, SegmentRef } from './entry-index.js';
import type { Segments } from './segments.js';
import type { GroupLog, LogState, MetaRecord, MetaRef } from './state.js';
import type { BatchItem, FrameWriter } from './writer.js';

/** Entry bytes relocated per step: a quarter of a frame, leaving capacity for foreground writes. */
const STEP_BYTES = 256 * 1024;
/** The active segment and its predecessor, since a write may span both. */
const MIN_SEGMENTS = 2;

export interface CompactionOptions {
  readonly state: LogState;
  readonly segments: Segments;
  readonly segmentBytes: number;
  /** Segments retained for slow followers, in addition to the required ones. */
  readonly keepSegments: number;
  /** Limits the released entries of all groups, and with them the memory of the index. */
  readonly keepEntries: number;
  readonly writer: FrameWriter;
  readonly onError: (error: unknown) => void;
}

interface LiveEntry {
  readonly log: GroupLog;
  readonly ref: EntryRef;
}

export class Compactor {
  readonly #options: CompactionOptions;
  diskLow = false;
  #running: Promise<void> | null = null;
  #stopped = false;
  #abandon: () => void = () => {};
  readonly #abandoned = new Promise<void>((resolve) => {
    this.#abandon = resolve;
  });

  constructor(options: CompactionOptions) {
    this.#options = options;
  }

  /** Starts compaction if there are too many segments. Call after a release or a rotation. */
  maybeRun(): void {
    if (this.#running !== null || this.#stopped || !this.#hasExcessSegments()) return;
    this.#running = this.#run()
      .catch((error) => this.#options.onError(error))
      .finally(() => {
        this.#running = null;
      });
  }

  /** Stops after the current step. Call before draining the writer, which the step may await. */
  stop(): void {
    this.#stopped = true;
  }

  /** Stops without waiting. After a WAL failure, the current step can never complete. */
  abandon(): void {
    this.#stopped = true;
    this.#abandon();
  }

  /** Resolves when the current step ends or is abandoned. */
  async waitForStep(): Promise<void> {
    if (this.#running !== null) await Promise.race([this.#running, this.#abandoned]);
  }

  /**
   * The segment limit is `keepSegments` plus twice the required bytes, which bounds both disk usage
   * and write amplification. A segment ends when the next frame does not fit, so segments may be only
   * half full; with a tighter limit, compaction could copy forever without reaching it.
   */
  #hasExcessSegments(): boolean {
    const { segments, state, segmentBytes, keepSegments, keepEntries } = this.#options;
    if (segments.oldest === null) return false;
    let requiredBytes = 0;
    let releasedEntries = 0;
    for (const log of state.groups.values()) {
      requiredBytes += log.bytesToKeep;
      releasedEntries += Math.max(0, log.maxCompactionIndex - log.lastCompacted.index);
    }
    const mustShrink = this.diskLow || releasedEntries > keepEntries;
    const kept = mustShrink ? Math.min(MIN_SEGMENTS, keepSegments) : keepSegments;
    return segments.count > kept + Math.ceil((2 * requiredBytes) / segmentBytes);
  }

  async #run(): Promise<void> {
    while (!this.#stopped && this.#hasExcessSegments()) {
      const oldest = this.#options.segments.oldest;
      if (oldest === null) return;
      this.#advanceCompactionPoints(oldest);
      while (!this.#stopped && (await this.#relocateLive(oldest)));
      if (this.#stopped) return;
      await this.#writeDurably([]);
      if (this.#stopped) return;
      await this.#options.segments.removeOldest();
      this.#options.state.segments.delete(oldest.number);
    }
  }

  /** Discards the released entries that are in the segment. */
  #advanceCompactionPoints(oldest: SegmentRef): void {
    for (const log of this.#options.state.groups.values()) {
      for (let index = log.maxCompactionIndex; index > log.lastCompacted.index; index--) {
        if (!log.isInSegment(index, oldest)) continue;
        this.#rewrite(log.floorAt(must(log.get(index), 'entry')));
        break;
      }
    }
  }

  /** Rewrites the segment's live records. Returns true if there were any. */
  async #relocateLive(oldest: SegmentRef): Promise<boolean> {
    const metas = this.#liveMetas(oldest);
    for (const record of metas) this.#rewrite(record);
    let hadEntries = false;
    for (const step of this.#liveEntrySteps(oldest)) {
      if (this.#stopped) return false;
      hadEntries = true;
      const entries = await this.#options.segments.readEntries(step.map(({ ref }) => ref));
      if (this.#stopped) return false;
      await this.#writeDurably(
        step.map((entry, i) => copyItem(entry, oldest, must(entries[i], 'entry').bytes)),
      );
    }
    return metas.length > 0 || hadEntries;
  }

  #liveMetas(oldest: SegmentRef): readonly MetaRecord[] {
    const { state } = this.#options;
    const found: MetaRecord[] = [];
    const collect = (ref: MetaRef | null) => {
      if (ref?.frame?.segment === oldest) found.push(ref.record);
    };
    for (const ref of state.tombstones.values()) collect(ref);
    for (const log of state.groups.values()) {
      collect(log.hardState);
      collect(log.snapshotRef);
      if (log.compactionRef !== log.snapshotRef && log.compactionRef?.frame?.segment === oldest)
        found.push(log.floorAt(log.lastCompacted));
    }
    return found;
  }

  /** Yields the segment's entries one step at a time, since a segment can hold hundreds of thousands. */
  *#liveEntrySteps(oldest: SegmentRef): Generator<readonly LiveEntry[]> {
    let step: LiveEntry[] = [];
    let bytes = 0;
    for (const log of this.#options.state.groups.values()) {
      // A snapshot can move the compaction point far ahead between steps.
      const next = (index: number): number => Math.max(index, log.lastCompacted.index) + 1;
      for (let index = next(0); index <= log.last; index = next(index)) {
        if (!log.isInSegment(index, oldest)) continue;
        const ref = must(log.get(index), 'entry');
        if (step.length > 0 && bytes + ref.size > STEP_BYTES) {
          yield step;
          step = [];
          bytes = 0;
        }
        step.push({ log, ref });
        bytes += ref.size;
      }
    }
    if (step.length > 0) yield step;
  }

  #rewrite(record: MetaRecord): void {
    const ref: MetaRef = { record, relocated: record.kind === 'snapshot', frame: null };
    this.#options.state.meta(ref);
    this.#options.writer.push([{ kind: 'meta', ref }], false);
  }

  /** Queues each item as its own batch. Resolves when they and all earlier writes are durable. */
  #writeDurably(items: readonly BatchItem[]): Promise<void> {
    for (const item of items) this.#options.writer.push([item], false);
    return new Promise((resolve) => this.#options.writer.push([], false, resolve));
  }
}

function copyItem({ log, ref }: LiveEntry, oldest: SegmentRef, bytes: Uint8Array): BatchItem {
  return {
    kind: 'copy',
    owner: log,
    refs: [ref],
    bytes,
    // An entry that has replaced this one is in a newer segment.
    live: () => log.isInSegment(ref.index, oldest),
    onPlaced: () => log.insert(ref),
  };
}
