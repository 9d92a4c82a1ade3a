/**
 * The WAL's group commit loop. Queued writes are packed into one frame at a time, with one write
 * and one sync, and complete in order. A frame is started in a microtask, so consecutive
 * synchronous writes share it. Any failure is fatal.
 *
 * Recovery discards a damaged last frame as a torn write. An idle writer therefore seals the log
 * with a frame that has no data, so that the last acknowledged frame is no longer the last one.
 */
import { Arena } from '../../common/arena.js';
import { must, unreachable } from '../../common/assert.js';
import { ByteWriter } from '../../common/byte-codec.js';
import type { Clock, Timer } from '../../common/clock.js';
import type { LatencyHistogram } from '../../common/metrics.js';
import type { EntryRef, FrameRef } from './entry-index.js';
import { FRAME_HEADER_BYTES, writeFrameHeader } from './format.js';
import { type LogFs, writeAll } from './fs.js';
import { type LogError, LogFailure, type Owner } from './log.js';
import {
  beginEntries,
  CONTINUATION_FLAG,
  END_OF_BATCH_FLAG,
  encodeEntry,
  encodeMeta,
  encodeSeal,
  MAX_ENTRY_HEADER_BYTES,
  MAX_RECORD_HEADER_BYTES,
  maxMetaBytes,
} from './records.js';
import type { FrameCache, Segments } from './segments.js';
import type { AppliedRecord } from './state.js';

/** Maximum delay for writes that need no sync, and the idle time after which the tail is sealed. */
const LINGER_MS = 100;

/** Chunk size of the arena in which frames are built and cached. */
const CHUNK_BYTES = 1 << 20;

export interface WriterOptions {
  readonly files: LogFs;
  readonly clock: Clock;
  /** Records the time to write and sync each WAL frame. */
  readonly syncLatency?: LatencyHistogram | undefined;
  readonly segments: Segments;
  readonly cache: FrameCache;
  /** Size limit of a frame, including its header. */
  readonly maxFrameBytes: number;
  readonly nextSequence: number;
  readonly onFail: (error: LogError) => void;
  readonly onRotated: () => void;
}

export class FrameWriter {
  readonly #options: WriterOptions;
  readonly #queue: FrameQueue;
  readonly #arena = new Arena(CHUNK_BYTES);
  #nextSequence: number;
  /** When the frame write in flight began, or the segment rotation that precedes it. */
  #inFlightSince: number | null = null;
  #scheduled = false;
  /** Whether a queued write needs a frame at once, and not only after `LINGER_MS`. */
  #isSyncRequested = false;
  #stopped = false;
  #sealQueued = false;
  /** Whether no data has been written since the last seal. */
  #sealed = true;
  #lastFrameAt = 0;
  #lingerTimer: Timer | null = null;
  #sealTimer: Timer | null = null;
  readonly #drainWaiters: (() => void)[] = [];
  /** Sequence number of the latest durable frame. */
  lastFrame: number;
  frames = 0;
  /** Called after each frame's completion callbacks. */
  onFrame: () => void = () => undefined;

  constructor(options: WriterOptions) {
    this.#options = options;
    this.#queue = new FrameQueue(options.maxFrameBytes - FRAME_HEADER_BYTES);
    this.#nextSequence = options.nextSequence;
    this.lastFrame = options.nextSequence - 1;
  }

  get busy(): boolean {
    return this.#inFlightSince !== null || this.#scheduled;
  }

  /** True if nothing is queued or in flight. */
  get #idle(): boolean {
    return !this.busy && this.#queue.empty;
  }

  frameAgeMs(): number {
    if (this.#inFlightSince === null) return 0;
    const { clock, segments } = this.#options;
    return clock.monotonic() - Math.max(this.#inFlightSince, segments.progressAt);
  }

  push(items: readonly BatchItem[], sync: boolean, onDurable: (() => void) | null = null): void {
    if (this.#stopped) return;
    this.#queue.push(items, onDurable);
    if (sync) this.#scheduleFrame();
    else this.#lingerTimer ??= this.#options.clock.after(LINGER_MS, () => this.#onLingerTimeout());
  }

  /**
   * Writes a copy of the last frame that startup has found. The original may have been read from
   * the page cache without ever reaching the disk.
   */
  rewrite(payload: Buffer): Promise<FrameRef> {
    return new Promise((resolve) => {
      const frame = this.#newFrame();
      const buffer = Buffer.allocUnsafeSlow(FRAME_HEADER_BYTES + payload.length);
      payload.copy(buffer, FRAME_HEADER_BYTES);
      frame.length = payload.length;
      this.#writeFrame(buffer, frame, false, [() => resolve(frame)]);
    });
  }

  /**
   * Resolves when all queued writes are durable, or when a failure or a full disk prevents that.
   */
  #drain(): Promise<void> {
    if (!this.#queue.empty) this.#scheduleFrame();
    return new Promise((resolve) => {
      this.#drainWaiters.push(resolve);
      this.#maybeDrained();
    });
  }

  /**
   * Appends a frame with no data, so that damage to an acknowledged frame cannot be mistaken for a
   * torn tail.
   */
  async seal(): Promise<void> {
    await this.#drain();
    if (this.#stopped || this.#sealed || this.#options.segments.diskFull) return;
    this.#pushSeal();
    await this.#drain();
  }

  /** See `Log.probe`. */
  probe(): void {
    if (this.#idle) this.#pushSeal();
  }

  onDiskFull(): void {
    this.#maybeDrained();
  }

  /** Stops writing. Queued writes never complete. */
  stop(): void {
    this.#stopped = true;
    this.#lingerTimer?.cancel();
    this.#sealTimer?.cancel();
    this.#maybeDrained();
  }

  #fail(error: LogError): void {
    if (this.#stopped) return;
    this.stop();
    this.#options.onFail(error);
  }

  #onLingerTimeout(): void {
    this.#lingerTimer = null;
    if (!this.#stopped && !this.#queue.empty) this.#scheduleFrame();
  }

  #scheduleFrame(): void {
    this.#isSyncRequested = true;
    if (this.#inFlightSince !== null || this.#scheduled) return;
    this.#scheduled = true;
    queueMicrotask(() => {
      this.#scheduled = false;
      this.#startNextFrame();
    });
  }

  /** Starts the next frame, rotating the segment first if necessary. */
  #startNextFrame(): void {
    if (this.#stopped || this.#inFlightSince !== null) return;
    const capacity = this.#queue.nextCapacity();
    if (this.#queue.empty) this.#becomeIdle();
    else if (this.#options.segments.fits(FRAME_HEADER_BYTES + capacity)) this.#buildFrame(capacity);
    else this.#rotate(capacity);
  }

  #rotate(capacity: number): void {
    const { segments, clock } = this.#options;
    this.#inFlightSince = clock.monotonic();
    segments.rotate(this.#nextSequence, FRAME_HEADER_BYTES + capacity).then(
      () => {
        this.#inFlightSince = null;
        this.#startNextFrame();
        this.#options.onRotated();
      },
      (error: LogError) => this.#fail(error),
    );
  }

  #newFrame(): FrameRef {
    const { ref, end } = this.#options.segments.current;
    return { segment: ref, offset: end, length: 0, sequence: this.#nextSequence };
  }

  #buildFrame(capacity: number): void {
    const buffer = this.#arena.reserve(FRAME_HEADER_BYTES + capacity);
    const frame = this.#newFrame();
    const out = new ByteWriter(buffer, FRAME_HEADER_BYTES);
    const done: (() => void)[] = [];
    const sealOnly = this.#sealQueued && this.#queue.length === 1;
    this.#queue.fill({ out, start: FRAME_HEADER_BYTES, capacity, frame }, done);
    if (this.#queue.empty) this.#isSyncRequested = false;
    const { length } = frame;
    // Nothing needs writing if the batches were empty, or held only copies of entries that are
    // gone.
    if (length === 0) {
      this.#onFrameDone(done);
      return;
    }
    this.#arena.commit(FRAME_HEADER_BYTES + length);
    this.#writeFrame(buffer, frame, sealOnly, done);
  }

  #writeFrame(
    buffer: Buffer,
    frame: FrameRef,
    sealOnly: boolean,
    done: readonly (() => void)[],
  ): void {
    const { files, clock, segments, cache } = this.#options;
    const { current } = segments;
    const { length } = frame;
    writeFrameHeader(buffer, length, frame.segment.key, frame);
    cache.add(frame, buffer.subarray(FRAME_HEADER_BYTES, FRAME_HEADER_BYTES + length));
    this.#nextSequence += 1;
    const startedAt = clock.monotonic();
    this.#inFlightSince = startedAt;
    this.#sealQueued = false;
    const total = FRAME_HEADER_BYTES + length;
    const fd = must(current.fd, 'the file descriptor of the active segment');
    const written = (error: Error | null): void => {
      if (error) {
        this.#fail(new LogFailure(current.ref.path, 'writing', error));
        return;
      }
      current.end += total;
      this.#sealed = sealOnly;
      this.#lastFrameAt = clock.monotonic();
      this.#options.syncLatency?.observe(this.#lastFrameAt - startedAt);
      this.lastFrame = frame.sequence;
      this.frames += 1;
      this.#onFrameDone(done);
    };
    writeAll(files, fd, buffer, 0, total, frame.offset, (error) => {
      if (error || files.durableWrites) written(error);
      else files.datasync(fd, written);
    });
  }

  /** Starts the next frame before running callbacks, to keep the disk busy. */
  #onFrameDone(done: readonly (() => void)[]): void {
    if (this.#stopped) return;
    this.#inFlightSince = null;
    if (this.#queue.empty) this.#becomeIdle();
    else if (this.#isSyncRequested || this.#queue.resuming) this.#startNextFrame();
    for (const callback of done) callback();
    this.onFrame();
    this.#maybeDrained();
  }

  #becomeIdle(): void {
    this.#isSyncRequested = false;
    this.#lingerTimer?.cancel();
    this.#lingerTimer = null;
    if (!this.#sealed) this.#sealTimer ??= this.#sealAfter(LINGER_MS);
  }

  #sealAfter(ms: number): Timer {
    return this.#options.clock.after(ms, () => {
      this.#sealTimer = null;
      if (this.#stopped || this.#sealed || !this.#idle) return;
      const waited = this.#options.clock.monotonic() - this.#lastFrameAt;
      if (waited < LINGER_MS) this.#sealTimer = this.#sealAfter(Math.ceil(LINGER_MS - waited));
      else this.#pushSeal();
    });
  }

  #pushSeal(): void {
    this.#sealQueued = true;
    this.push([{ kind: 'seal' }], true);
  }

  #maybeDrained(): void {
    if (this.#drainWaiters.length === 0) return;
    if (!this.#stopped && !this.#idle && !this.#options.segments.diskFull) return;
    for (const resolve of this.#drainWaiters.splice(0)) resolve();
  }
}

export type BatchItem =
  | AppliedRecord
  /** An entry relocated by compaction. Skipped if it is no longer live when the frame is built. */
  | {
      readonly kind: 'copy';
      readonly owner: Owner;
      readonly refs: readonly [EntryRef];
      readonly bytes: Uint8Array;
      readonly live: () => boolean;
      readonly onPlaced: (ref: EntryRef) => void;
    }
  | { readonly kind: 'seal' };

interface QueuedBatch {
  readonly items: readonly BatchItem[];
  readonly onDurable: (() => void) | null;
  /** First item not yet in a frame, and its first entry not yet in a frame. */
  nextItem: number;
  nextEntry: number;
}

/** The size of the flags that start a frame's payload. */
const FLAG_BYTE = 1;
const maxEntryBytes = (ref: EntryRef): number => MAX_ENTRY_HEADER_BYTES + ref.size;

function maxItemBytes(item: BatchItem): number {
  switch (item.kind) {
    case 'append':
    case 'copy':
      return item.refs.reduce((sum, ref) => sum + maxEntryBytes(ref), MAX_RECORD_HEADER_BYTES);
    case 'meta':
      return maxMetaBytes(item.ref.record);
    case 'seal':
      return MAX_RECORD_HEADER_BYTES;
    default:
      unreachable(item);
  }
}

/** The frame under construction. */
export interface FrameBuilder {
  readonly out: ByteWriter;
  /** Where the payload begins in `out`. */
  readonly start: number;
  /** Maximum payload size in bytes. */
  readonly capacity: number;
  readonly frame: FrameRef;
}

/**
 * Queues writes and packs them into frames in order. Each `write` call is one batch. A batch may
 * span frames, but replay applies it only if it is complete. An oversized entry gets a frame of its
 * own.
 */
export class FrameQueue {
  readonly #maxPayloadBytes: number;
  #batches: QueuedBatch[] = [];
  /** Upper bound on the encoded size of the queue. */
  #queuedBytes = 0;
  /** The entries of the frame under construction. Their location includes its final length. */
  readonly #placed: Pick<Extract<BatchItem, { kind: 'append' }>, 'refs' | 'onPlaced'>[] = [];

  /** @param maxPayloadBytes - Only a single oversized entry may exceed this limit. */
  constructor(maxPayloadBytes: number) {
    this.#maxPayloadBytes = maxPayloadBytes;
  }

  get empty(): boolean {
    return this.#batches.length === 0;
  }

  /** Number of batches not yet fully packed. */
  get length(): number {
    return this.#batches.length;
  }

  /** Upper bound on the encoded size of what is queued. */
  get bytes(): number {
    return this.#queuedBytes;
  }

  /** True if an earlier frame holds part of the first batch. */
  get resuming(): boolean {
    const head = this.#batches[0];
    return head !== undefined && (head.nextItem > 0 || head.nextEntry > 0);
  }

  push(items: readonly BatchItem[], onDurable: (() => void) | null): void {
    this.#batches.push({ items, onDurable, nextItem: 0, nextEntry: 0 });
    for (const item of items) this.#queuedBytes += maxItemBytes(item);
  }

  /**
   * The payload capacity to allocate for the next frame: everything queued, up to the frame limit.
   */
  nextCapacity(): number {
    const shared = Math.min(this.#queuedBytes + FLAG_BYTE, this.#maxPayloadBytes);
    return Math.max(shared, this.#minCapacity() + FLAG_BYTE);
  }

  /** Packs as much as fits, and adds the callbacks of completed batches to `done`. */
  fill(into: FrameBuilder, done: (() => void)[]): void {
    const { out, start } = into;
    out.byte(this.resuming ? CONTINUATION_FLAG : 0);
    let taken = 0;
    for (const batch of this.#batches) {
      if (!this.#fillBatch(batch, into)) break;
      if (batch.onDurable !== null) done.push(batch.onDurable);
      taken += 1;
    }
    if (taken > 0) this.#batches = this.#batches.slice(taken);
    if (isEmpty(into)) out.offset = start;
    into.frame.length = out.offset - start;
    for (const { refs, onPlaced } of this.#placed.splice(0)) for (const ref of refs) onPlaced(ref);
  }

  /** The capacity needed to make progress: one record, or one entry with its record header. */
  #minCapacity(): number {
    const head = this.#batches.find((batch) => batch.nextItem < batch.items.length);
    const item = head?.items[head.nextItem];
    if (head === undefined || item === undefined) return 0;
    if (item.kind !== 'append' && item.kind !== 'copy') return maxItemBytes(item);
    const ref = item.refs[head.nextEntry];
    return MAX_RECORD_HEADER_BYTES + (ref === undefined ? 0 : maxEntryBytes(ref));
  }

  #fillBatch(batch: QueuedBatch, into: FrameBuilder): boolean {
    while (batch.nextItem < batch.items.length) {
      const item = must(batch.items[batch.nextItem], 'item');
      const endFlag = batch.nextItem === batch.items.length - 1 ? END_OF_BATCH_FLAG : 0;
      if (!this.#fillItem(batch, item, endFlag, into)) return false;
      batch.nextItem += 1;
      batch.nextEntry = 0;
    }
    return true;
  }

  /** Returns false if the item did not fit completely. */
  #fillItem(batch: QueuedBatch, item: BatchItem, endFlag: number, into: FrameBuilder): boolean {
    const { out, frame } = into;
    if (item.kind === 'append') return this.#fillAppend(batch, item, endFlag, into);
    const maxBytes = maxItemBytes(item);
    if (!fits(into, maxBytes)) return false;
    this.#queuedBytes -= maxBytes;
    switch (item.kind) {
      case 'copy':
        if (!item.live()) return true;
        beginEntries(out, 'copy', endFlag, item.owner, item.refs[0].index, 1);
        placeEntry(into, item.refs[0], item.bytes);
        this.#placed.push(item);
        return true;
      case 'meta':
        encodeMeta(out, item.ref, endFlag);
        item.ref.frame = frame;
        return true;
      case 'seal':
        encodeSeal(out);
        return true;
      default:
        unreachable(item);
    }
  }

  #fillAppend(
    batch: QueuedBatch,
    item: Extract<BatchItem, { kind: 'append' }>,
    endFlag: number,
    into: FrameBuilder,
  ): boolean {
    const { refs, owner } = item;
    let maxBytes = MAX_RECORD_HEADER_BYTES;
    let to = batch.nextEntry;
    for (; to < refs.length; to++) {
      const entryBytes = maxEntryBytes(must(refs[to], 'entry'));
      const alone = to === batch.nextEntry && isEmpty(into);
      if (!fits(into, maxBytes + entryBytes)) break;
      maxBytes += entryBytes;
      if (alone && entryBytes > this.#maxPayloadBytes) {
        to += 1;
        break;
      }
    }
    if (to === batch.nextEntry) return false;
    const isComplete = to === refs.length;
    const taken = refs.slice(batch.nextEntry, to);
    const flags = isComplete ? endFlag : 0;
    beginEntries(into.out, 'append', flags, owner, taken[0]!.index, taken.length);
    for (const ref of taken)
      placeEntry(into, ref, must(ref.bytes, 'the payload of a queued entry'));
    this.#placed.push({ refs: taken, onPlaced: item.onPlaced });
    // The remaining entries need a record header again in the next frame.
    this.#queuedBytes -= isComplete ? maxBytes : maxBytes - MAX_RECORD_HEADER_BYTES;
    batch.nextEntry = to;
    return isComplete;
  }
}

const isEmpty = ({ out, start }: FrameBuilder): boolean => out.offset === start + FLAG_BYTE;

/** Checked even for a frame's first entry: the capacity may have been sized for a skipped copy. */
const fits = ({ out, start, capacity }: FrameBuilder, maxBytes: number): boolean =>
  out.offset - start + maxBytes <= capacity;

/** Encodes an entry, and records its new location. */
function placeEntry({ out, start, frame }: FrameBuilder, ref: EntryRef, payload: Uint8Array): void {
  encodeEntry(out, ref, payload);
  ref.frame = frame;
  ref.position = out.offset - ref.size - start;
  ref.bytes = null;
}
