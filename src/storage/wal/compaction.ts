/**
 * Removes old segments, oldest first. Live records in the oldest segment are rewritten at the end
 * of the WAL. The segment is deleted only when all earlier writes are durable, because its dead
 * records may have been superseded by a frame that is still in flight.
 *
 * Entries that are unreleased, or held for a lagging follower, are required. Released entries are
 * retained for slow followers until their group exceeds its size limit or their segment is compacted.
 */

import { must } from '../../common/assert.js';
import type { Segments } from './segments.js';
import type { EntryRef, GroupLog, LogState, MetaRecord, MetaRef, SegmentRef } from './state.js';
import type { BatchItem, FrameWriter } from './writer.js';

/** Entry bytes relocated per step: a quarter of a frame, leaving capacity for foreground writes. */
const STEP_BYTES = 256 * 1024;
/** The active segment and its predecessor, since a write may span both. */
const LOW_DISK_SEGMENTS = 2;

export interface CompactionOptions {
  readonly state: LogState;
  readonly segments: Segments;
  readonly segmentBytes: number;
  /** Segments retained for slow followers, in addition to the required ones. */
  readonly keepSegments: number;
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
    const { segments, state, segmentBytes, keepSegments } = this.#options;
    const kept = this.diskLow ? Math.min(LOW_DISK_SEGMENTS, keepSegments) : keepSegments;
    if (segments.oldest === null || segments.count <= kept) return false;
    let requiredBytes = 0;
    for (const log of state.groups.values()) requiredBytes += log.bytesToKeep;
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
    }
  }

  /** Discards the released entries that are in the segment. */
  #advanceCompactionPoints(oldest: SegmentRef): void {
    for (const log of this.#options.state.groups.values()) {
      for (let index = log.maxCompactionIndex; index > log.lastCompacted.index; index--) {
        const ref = log.get(index);
        if (ref?.frame?.segment !== oldest) continue;
        this.#rewrite(log.floorAt(ref));
        break;
      }
    }
  }

  /** Rewrites the segment's live records. Returns true if there were any. */
  async #relocateLive(oldest: SegmentRef): Promise<boolean> {
    const metas = this.#liveMetas(oldest);
    for (const record of metas) this.#rewrite(record);
    const live = this.#liveEntries(oldest);
    for (let index = 0; index < live.length && !this.#stopped; ) {
      const step = takeStep(live, index);
      index += step.length;
      const entries = await this.#options.segments.readEntries(step.map(({ ref }) => ref));
      if (this.#stopped) return false;
      await this.#writeDurably(
        step.map((entry, i) => copyItem(entry, oldest, must(entries[i], 'entry').bytes)),
      );
    }
    return metas.length > 0 || live.length > 0;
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

  #liveEntries(oldest: SegmentRef): readonly LiveEntry[] {
    const found: LiveEntry[] = [];
    for (const log of this.#options.state.groups.values()) {
      for (const ref of log.refs()) if (ref.frame?.segment === oldest) found.push({ log, ref });
    }
    return found;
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

function takeStep(live: readonly LiveEntry[], from: number): readonly LiveEntry[] {
  let bytes = 0;
  let to = from;
  for (; to < live.length; to++) {
    bytes += live[to]?.ref.size ?? 0;
    if (to > from && bytes > STEP_BYTES) break;
  }
  return live.slice(from, to);
}

function copyItem({ log, ref }: LiveEntry, oldest: SegmentRef, bytes: Uint8Array): BatchItem {
  return {
    kind: 'copy',
    owner: log,
    refs: [ref],
    bytes,
    live: () => log.get(ref.index) === ref && ref.frame?.segment === oldest,
  };
}
