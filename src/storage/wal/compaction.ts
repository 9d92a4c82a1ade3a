/**
 * Removes old segments, oldest first. Live records in the oldest segment are rewritten at the end
 * of the WAL. The segment is deleted only when all earlier writes are durable, because its dead
 * records may have been superseded by a frame that is still in flight.
 */
import type { GroupLog } from './group-log.js';
import type { BatchItem, RecordBatch } from './queue.js';
import type { EntryRef, MetaRecord, MetaRef, SegmentRef } from './refs.js';
import type { Retention } from './retention.js';
import type { Segments } from './segments.js';
import type { LogState } from './state.js';

/** Entry bytes relocated per step: a quarter of a frame, leaving capacity for foreground writes. */
const STEP_BYTES = 256 * 1024;

export interface CompactionOptions {
  readonly state: LogState;
  readonly segments: Segments;
  readonly retention: Retention;
  /** Queues a batch for the next frame without forcing a sync. */
  readonly push: (batch: RecordBatch) => void;
  /** Bytes of live entries, from memory or disk. */
  readonly load: (refs: readonly EntryRef[]) => Promise<readonly Uint8Array[]>;
  readonly onError: (error: unknown) => void;
}

interface LiveEntry {
  readonly log: GroupLog;
  readonly ref: EntryRef;
}

export class Compactor {
  readonly #options: CompactionOptions;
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

  /**
   * Stops after the current step. Call before draining the writer, which the step may be waiting
   * for.
   */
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

  #hasExcessSegments(): boolean {
    const { segments, retention, state } = this.#options;
    if (segments.oldest === null || segments.count <= retention.keepSegments) return false;
    return segments.count > retention.maxSegments(state.groups.values());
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

  #advanceCompactionPoints(oldest: SegmentRef): void {
    const { state, retention } = this.#options;
    for (const log of state.groups.values()) {
      const lastCompacted = retention.compactionPointToFreeSegment(log, oldest);
      const { group, replica } = log;
      if (lastCompacted !== null)
        this.#rewrite({ kind: 'floor', group, replica, ...lastCompacted }, false);
    }
  }

  /** Rewrites the segment's live records. Returns true if there were any. */
  async #relocateLive(oldest: SegmentRef): Promise<boolean> {
    const metas = this.#liveMetas(oldest);
    for (const ref of metas) this.#rewrite(ref.record, ref.record.kind === 'snapshot');
    const live = this.#liveEntries(oldest);
    for (let index = 0; index < live.length && !this.#stopped; ) {
      const step = takeStep(live, index);
      index += step.length;
      const bytes = await this.#options.load(step.map(({ ref }) => ref));
      if (this.#stopped) return false;
      await this.#writeDurably(step.map((entry, i) => copyItem(entry, oldest, bytes[i] ?? null)));
    }
    return metas.length > 0 || live.length > 0;
  }

  #liveMetas(oldest: SegmentRef): readonly MetaRef[] {
    const { state } = this.#options;
    const found = new Set<MetaRef>();
    const collect = (ref: MetaRef | null) => {
      if (ref?.frame?.segment === oldest) found.add(ref);
    };
    for (const ref of state.tombstones.values()) collect(ref);
    for (const log of state.groups.values()) {
      collect(log.hardState);
      collect(log.snapshotRef);
      if (log.compactionRef !== log.snapshotRef && log.compactionRef?.frame?.segment === oldest) {
        const { group, replica, lastCompacted } = log;
        found.add({
          record: {
            kind: 'floor',
            group,
            replica,
            index: lastCompacted.index,
            term: lastCompacted.term,
          },
          relocated: false,
          frame: null,
        });
      }
    }
    return [...found];
  }

  #liveEntries(oldest: SegmentRef): readonly LiveEntry[] {
    const found: LiveEntry[] = [];
    for (const log of this.#options.state.groups.values()) {
      for (const ref of log.refs()) if (ref.frame?.segment === oldest) found.push({ log, ref });
    }
    return found;
  }

  #rewrite(record: MetaRecord, relocated: boolean): void {
    const ref: MetaRef = { record, relocated, frame: null };
    this.#options.state.meta(ref);
    this.#options.push({ items: [{ kind: 'meta', ref }], onDurable: null });
  }

  /** Queues each item as its own batch. Resolves when they and all earlier writes are durable. */
  #writeDurably(items: readonly (BatchItem | null)[]): Promise<void> {
    for (const item of items) {
      if (item !== null) this.#options.push({ items: [item], onDurable: null });
    }
    return new Promise((resolve) => this.#options.push({ items: [], onDurable: resolve }));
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

function copyItem(
  { log, ref }: LiveEntry,
  oldest: SegmentRef,
  bytes: Uint8Array | null,
): BatchItem {
  return {
    kind: 'copy',
    owner: log,
    refs: [ref],
    bytes: bytes ?? Buffer.alloc(0),
    live: () => log.get(ref.index) === ref && ref.frame?.segment === oldest,
  };
}
