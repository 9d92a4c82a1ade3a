/**
 * Manages the WAL's files: the active segment, older read-only segments, and a preallocated spare.
 * Rotation happens after the previous segment's last frame is synced: write and sync the header,
 * rename the spare, then sync the directory. Segments are removed oldest first, with a directory
 * sync after each, so a power failure cannot leave a gap.
 */
import path from 'node:path';
import { assert, must } from '../../common/assert.js';
import type { Clock } from '../../common/clock.js';
import type { EntryRef, FrameRef, SegmentRef } from './entry-index.js';
import {
  encodeSegmentHeader,
  FRAME_HEADER_BYTES,
  type Identity,
  newHeader,
  readFrame,
  SEGMENT_HEADER_BYTES,
  SPARE_NAME,
  segmentKey,
  segmentName,
} from './format.js';
import { type FdRetry, type LogFs, type OpenMode, readAll, writeSynced } from './fs.js';
import { isDiskFull, LogCorruption, type LogEntry, LogFailure, systemErrorCode } from './log.js';
import type { ScannedSegment } from './scan.js';
import { bytesInMemory, fromMemory, sliceEntry, withBytes } from './state.js';

interface LiveSegment {
  readonly ref: SegmentRef;
  /** File size in bytes. */
  readonly size: number;
  /** Always open for the active segment. Opened on first read for older ones. */
  fd: number | null;
  /** A pending open, shared by concurrent readers. */
  opening: Promise<number> | null;
  /** Where the next frame goes. */
  end: number;
  /** Reads that have pinned the segment, which keeps it readable even when it is removed. */
  readers: number;
  removed: boolean;
}

interface SegmentsOptions extends Identity {
  readonly files: LogFs;
  readonly dir: string;
  readonly segmentBytes: number;
  /** Caches the frames that are read from disk. */
  readonly readCache: FrameCache;
  readonly clock: Clock;
  readonly fdRetry: FdRetry;
  readonly logger: (line: string) => void;
  /** Called when the disk is full, so that callers can stop waiting for the segment. */
  readonly onDiskFull: () => void;
}

export class Segments {
  readonly #options: SegmentsOptions;
  /** Oldest first. After the first `rotate`, the last one is the active segment. */
  readonly #all: LiveSegment[] = [];
  readonly #byRef = new Map<SegmentRef, LiveSegment>();
  #spare: SegmentPreallocator;
  /** Syncs of headers and directories, for the statistics. */
  syncs = 0;
  /** The monotonic time at which a step of a rotation last completed. */
  progressAt = 0;

  constructor(options: SegmentsOptions, scanned: readonly ScannedSegment[]) {
    this.#options = options;
    for (const { ref, end } of scanned) this.#add(ref, end, end, null);
    this.#spare = new SegmentPreallocator(options);
  }

  get count(): number {
    return this.#all.length;
  }

  get bytes(): number {
    return this.#all.reduce((sum, { size }) => sum + size, 0);
  }

  get current(): LiveSegment {
    return must(this.#all.at(-1), 'an active segment');
  }

  /** The oldest segment that is no longer written; null when there is none. */
  get oldest(): SegmentRef | null {
    return this.#all.length > 1 ? (this.#all[0]?.ref ?? null) : null;
  }

  /** True while preallocation of the next segment is blocked by a full disk. */
  get diskFull(): boolean {
    return this.#spare.diskFull;
  }

  /** Whether a frame of `bytes`, including its header, fits in the active segment. */
  fits(bytes: number): boolean {
    const { end, size } = this.current;
    return end + bytes <= size;
  }

  /** Switches to a new active segment that can hold a frame of at least `frameBytes`. */
  async rotate(firstSequence: number, frameBytes: number, repeatsLastFrame = false): Promise<void> {
    const { files, dir, segmentBytes } = this.#options;
    const size = Math.max(segmentBytes, SEGMENT_HEADER_BYTES + frameBytes);
    const onProgress = (): void => {
      this.progressAt = this.#options.clock.monotonic();
    };
    const spare = await this.#spare.take(size, onProgress);
    onProgress();
    if (spare === null) throw new LogFailure(dir, 'closed while creating a segment in', null);
    const number = (this.#all.at(-1)?.ref.number ?? 0) + 1;
    const header = newHeader(this.#options, { number, firstSequence, repeatsLastFrame });
    const file = path.join(dir, segmentName(number));
    try {
      await writeSynced(files, spare.fd, encodeSegmentHeader(header), 0, 'durable');
      onProgress();
      await files.rename(spare.path, file);
      await this.#syncDirectory();
    } catch (thrown) {
      throw new LogFailure(file, 'creating', thrown);
    }
    this.syncs += 2;
    const ref = { number, path: file, key: segmentKey(header), payloads: new Map() };
    this.#add(ref, spare.size, SEGMENT_HEADER_BYTES, spare.fd);
    this.#spare = new SegmentPreallocator(this.#options);
  }

  /** Deletes the oldest segment, which must contain no live records. */
  async removeOldest(): Promise<void> {
    const { files } = this.#options;
    assert(this.#all.length > 1, 'the active segment must not be removed');
    const oldest = must(this.#all[0], 'the oldest segment');
    try {
      // Open the file before unlinking it, for readers that have pinned it but not opened it yet.
      if (oldest.readers > 0) await this.#ensureOpen(oldest);
      await files.unlink(oldest.ref.path);
      await this.#syncDirectory();
    } catch (thrown) {
      throw new LogFailure(oldest.ref.path, 'removing', thrown);
    }
    this.syncs += 1;
    this.#all.shift();
    oldest.removed = true;
    if (oldest.readers === 0) await this.#dispose(oldest);
  }

  /**
   * Reads entries, from disk where necessary. Locations are captured and segments pinned before the
   * first await, so concurrent truncation or compaction cannot affect the result.
   */
  async readEntries(refs: readonly EntryRef[]): Promise<LogEntry[]> {
    const cached = fromMemory(refs);
    if (cached !== null) return cached;
    // Copies, because the writer updates a pending reference in place.
    const locations = refs.map((ref) => ({ ...ref, bytes: bytesInMemory(ref) }));
    const pinned = new Set<LiveSegment>();
    for (const { bytes, frame } of locations) if (!bytes) pinned.add(this.#segmentOf(frame));
    for (const segment of pinned) segment.readers += 1;
    try {
      const entries: LogEntry[] = [];
      for (const ref of locations)
        entries.push(withBytes(ref, ref.bytes ?? sliceEntry(await this.#payload(ref.frame!), ref)));
      return entries;
    } finally {
      for (const segment of pinned) {
        segment.readers -= 1;
        if (segment.removed && segment.readers === 0) await this.#dispose(segment);
      }
    }
  }

  #segmentOf(frame: FrameRef | null): LiveSegment {
    return must(frame && this.#byRef.get(frame.segment), 'the segment of a live frame');
  }

  /** Reads and verifies a frame in a pinned segment, unless it is cached. Rejects with a `LogError`. */
  async #payload(frame: FrameRef): Promise<Buffer> {
    const { payloads } = frame.segment;
    const cached = payloads.get(frame.offset);
    if (cached !== undefined) return cached;
    const bytes = Buffer.allocUnsafeSlow(FRAME_HEADER_BYTES + frame.length);
    const bytesRead = await this.#readFrom(this.#segmentOf(frame), bytes, frame.offset);
    const found = readFrame(bytes.subarray(0, bytesRead), 0, frame.segment.key, frame.offset);
    if (found === null || found.sequence !== frame.sequence) {
      throw new LogCorruption(
        frame.segment.path,
        frame.offset,
        'frame checksum or sequence mismatch on read',
      );
    }
    if (!payloads.has(frame.offset)) this.#options.readCache.add(frame, found.payload);
    return found.payload;
  }

  async close(): Promise<void> {
    await this.#spare.cancel();
    for (const segment of this.#byRef.values()) await this.#closeFd(segment);
  }

  #add(ref: SegmentRef, size: number, end: number, fd: number | null): void {
    const segment = { ref, size, fd, opening: null, end, readers: 0, removed: false };
    this.#all.push(segment);
    this.#byRef.set(ref, segment);
  }

  async #readFrom(segment: LiveSegment, into: Buffer, position: number): Promise<number> {
    try {
      const { fdRetry, files } = this.#options;
      return await fdRetry.read(async () =>
        readAll(files, await this.#ensureOpen(segment), into, position),
      );
    } catch (thrown) {
      throw new LogFailure(segment.ref.path, 'reading', thrown);
    }
  }

  async #ensureOpen(segment: LiveSegment): Promise<number> {
    if (segment.fd !== null) return segment.fd;
    segment.opening ??= this.#open(segment);
    return segment.opening;
  }

  async #open(segment: LiveSegment): Promise<number> {
    const { fdRetry, files } = this.#options;
    try {
      segment.fd = await fdRetry.run(() => files.open(segment.ref.path, 'read'));
      return segment.fd;
    } finally {
      segment.opening = null;
    }
  }

  async #dispose(segment: LiveSegment): Promise<void> {
    this.#byRef.delete(segment.ref);
    await this.#closeFd(segment);
  }

  async #closeFd(segment: LiveSegment): Promise<void> {
    const fd = segment.fd;
    segment.fd = null;
    if (fd !== null) await this.#options.files.close(fd);
  }

  #syncDirectory(): Promise<void> {
    const { fdRetry, files, dir } = this.#options;
    return fdRetry.run(() => files.dirsync(dir));
  }
}

/** The objects of a cached frame, and the garbage that V8 allows in proportion to them. */
const CACHED_FRAME_BYTES = 512;

/**
 * A size-limited FIFO cache of frame payloads. Frames are built in arena chunks that are never
 * overwritten, so one copy of an entry serves both the disk write and replication.
 */
export class FrameCache {
  readonly #maxBytes: number;
  #frames: FrameRef[] = [];
  #head = 0;
  bytes = 0;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  /** Keeps `payload` readable in `SegmentRef.payloads`; the newest frame stays whatever its size. */
  add(frame: FrameRef, payload: Buffer): void {
    frame.segment.payloads.set(frame.offset, payload);
    this.#frames.push(frame);
    this.bytes += frame.length + CACHED_FRAME_BYTES;
    while (this.bytes > this.#maxBytes && this.#head < this.#frames.length - 1) {
      const oldest = this.#frames[this.#head++] as FrameRef;
      this.bytes -= oldest.length + CACHED_FRAME_BYTES;
      oldest.segment.payloads.delete(oldest.offset);
    }
    if (this.#head > 1024 && this.#head * 2 > this.#frames.length) {
      this.#frames = this.#frames.slice(this.#head);
      this.#head = 0;
    }
  }
}

const CHUNK_BYTES = 1 << 20;
/** Never written to, so the kernel backs it with its shared zero page. */
const ZEROS = Buffer.alloc(16 * CHUNK_BYTES);
/** Pause between chunks to leave disk bandwidth for frames. Skipped once the segment is needed. */
const PAUSE_MS = 2;
const RETRY_MS = 200;

interface SpareFile {
  readonly path: string;
  /** Opened with O_DSYNC where the platform supports it; see `LogFs.durableWrites`. */
  readonly fd: number;
  readonly size: number;
}

/**
 * Preallocates the next segment by writing and syncing zeros under a temporary name, so that frame
 * writes never wait for block allocation. On a full disk it retries until space is available. Old
 * segments are never recycled.
 */
class SegmentPreallocator {
  readonly #options: SegmentsOptions;
  readonly #path: string;
  #size: number;
  /** True while blocked by a full disk. */
  diskFull = false;
  /**
   * Whether frames are waiting for this segment. Small chunks would then only delay them, since each
   * takes a sync and two iterations of a busy event loop.
   */
  #isNeeded = false;
  #onProgress: (() => void) | null = null;
  #canceled = false;
  #wake: (() => void) | null = null;
  #ready: Promise<SpareFile | null>;

  /** Starts preallocating immediately. */
  constructor(options: SegmentsOptions) {
    this.#options = options;
    this.#path = path.join(options.dir, SPARE_NAME);
    this.#size = options.segmentBytes;
    this.#ready = this.#prepare();
    this.#ready.catch(() => {}); // `take` rethrows the error.
  }

  /**
   * Returns a file of at least `size` bytes, or null if canceled. Rejects with `LogFailure`.
   *
   * @param onProgress - Called after each chunk that remained to be written.
   */
  async take(size: number, onProgress: () => void): Promise<SpareFile | null> {
    this.#onProgress = onProgress;
    this.#isNeeded = true;
    this.#wake?.();
    const file = await this.#ready;
    if (file === null || file.size >= size) return file;
    this.#size = size;
    // Replace the promise before awaiting the close, or `cancel` could close the descriptor twice.
    this.#ready = this.#options.files.close(file.fd).then(() => this.#prepare());
    return this.#ready;
  }

  /** Stops preallocating and deletes the spare file. */
  async cancel(): Promise<void> {
    this.#canceled = true;
    this.#wake?.();
    const file = await this.#ready.catch(() => null);
    if (file !== null) await this.#options.files.close(file.fd);
    await this.#options.files.unlink(this.#path).catch(() => {});
  }

  async #prepare(): Promise<SpareFile | null> {
    try {
      if (!(await this.#fill())) return null;
      return { path: this.#path, fd: await this.#open('durable'), size: this.#size };
    } catch (thrown) {
      throw new LogFailure(this.#path, 'preparing', thrown);
    }
  }

  #open(mode: OpenMode): Promise<number> {
    const { fdRetry, files } = this.#options;
    return fdRetry.run(() => files.open(this.#path, mode));
  }

  async #fill(): Promise<boolean> {
    const { files, logger } = this.#options;
    const fd = await this.#retryWhileDiskFull(() => this.#open('fill'));
    if (fd === null) return false;
    try {
      for (let offset = 0; offset < this.#size && !this.#canceled;) {
        const length = Math.min(this.#isNeeded ? ZEROS.length : CHUNK_BYTES, this.#size - offset);
        // Sync each chunk separately, because one large sync would stall frame syncs.
        const zeros = ZEROS.subarray(0, length);
        await this.#retryWhileDiskFull(() => writeSynced(files, fd, zeros, offset, 'fill'));
        offset += length;
        this.#onProgress?.();
        if (!this.#isNeeded) await this.#pause(PAUSE_MS);
      }
    } finally {
      await files.close(fd).catch((error) => logger(`cannot close ${this.#path}: ${error}`));
    }
    return !this.#canceled;
  }

  /** Returns null if canceled while waiting. */
  async #retryWhileDiskFull<T>(run: () => Promise<T>): Promise<T | null> {
    for (let logged = false; !this.#canceled; logged = true) {
      try {
        const result = await run();
        this.diskFull = false;
        return result;
      } catch (thrown) {
        if (!isDiskFull(systemErrorCode(thrown))) throw thrown;
        if (!logged)
          this.#options.logger(
            `no space for the next segment ${this.#path}; waiting for disk space to be freed`,
          );
        this.diskFull = true;
        this.#options.onDiskFull();
      }
      await this.#pause(RETRY_MS);
    }
    return null;
  }

  #pause(ms: number): Promise<void> {
    return new Promise((resolve) => {
      const wake = () => {
        timer.cancel();
        this.#wake = null;
        resolve();
      };
      const timer = this.#options.clock.after(ms, wake);
      this.#wake = wake;
    });
  }
}
