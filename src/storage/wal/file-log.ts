/**
 * The on-disk write-ahead log. All Raft groups on a node share it, so that one sync covers the
 * entries of every group.
 *
 * The log is a series of preallocated segment files. A segment holds frames, and a frame holds
 * records: entries, hard states, compaction points, snapshots and tombstones (`format.ts`,
 * `records.ts`). Segments have no index. `LogState` keeps the location of every live record in
 * memory (`entry-index.ts`), and is rebuilt by reading the whole log at startup.
 *
 * Writing (`writer.ts`). `write` applies its records to `LogState` at once, so they can be read
 * before they are durable, and queues them as one batch. One frame is in flight at a time, and what
 * is queued meanwhile shares the next frame. A batch may span frames, but replay applies it only if
 * it is complete. Nothing is overwritten: a later record supersedes an earlier one.
 *
 * Crashes (`scan.ts`). With one frame in flight, a crash can tear only the last frame, and that
 * frame was not acknowledged. An invalid frame that is followed by a valid one is therefore
 * corruption, and startup fails instead of dropping acknowledged writes. An idle or closing log
 * appends an empty seal frame, which extends that protection to its last real frame. Startup
 * truncates a torn tail, and rewrites the last valid frame into a new segment, because that frame
 * may have been read from the page cache without ever reaching the disk.
 *
 * Reclaiming space (`compaction.ts`). A group releases its entries once the store has flushed them.
 * An idle group would keep old segments alive forever, so compaction copies the live records of the
 * oldest segment to the end of the log, and deletes the segment once the copies are durable.
 *
 * Failures. A failed write or sync is fatal and is never retried, because the kernel may already
 * have dropped the dirty pages. A full disk or a lack of file descriptors only makes the log wait.
 */
import path from 'node:path';
import type { Clock, Timer } from '../../common/clock.js';
import type { LatencyHistogram } from '../../common/metrics.js';
import type { EntryId } from '../../raft/types.js';
import type { GroupId, LogIndex } from '../../shard/ids.js';
import { Compactor } from './compaction.js';
import {
  checkIdentity,
  FRAME_HEADER_BYTES,
  type Identity,
  SPARE_NAME,
  segmentName,
} from './format.js';
import { FdRetry, type LogFs, nodeLogFs } from './fs.js';
import {
  isLogError,
  isOutOfDescriptors,
  type Log,
  type LogEntry,
  type LogError,
  LogFailure,
  type LogRecord,
  type LogStats,
  type RestoredGroup,
  type RestoredLog,
  systemErrorCode,
} from './log.js';
import { listSegments, Replayer, type Scan, scanLog, verifyNoGaps } from './scan.js';
import { FrameCache, Segments } from './segments.js';
import { LogState } from './state.js';
import { FrameWriter } from './writer.js';

/**
 * Opens or creates the WAL. On return, everything in `restored` is durable, even if it was read
 * from the page cache.
 *
 * @throws {LogCorruption | LogMismatch | LogFailure}
 */
export async function openFileLog(options: FileLogOptions): Promise<Log> {
  checkIdentity(options);
  try {
    return await open(options, options.files ?? nodeLogFs);
  } catch (thrown) {
    if (!/^E[A-Z0-9]+$/.test(systemErrorCode(thrown))) throw thrown;
    throw new LogFailure(options.dir, 'opening', thrown);
  }
}

async function open(options: FileLogOptions, files: LogFs): Promise<Log> {
  const { dir } = options;
  if (await files.mkdir(dir)) await files.dirsync(path.dirname(dir));
  if ((await files.list(dir)).includes(SPARE_NAME)) {
    await files.unlink(path.join(dir, SPARE_NAME));
  }
  const state = new LogState();
  const replayer = new Replayer(state);
  let tail: Buffer | null = null;
  const segmentPath = (number: number) => path.join(dir, segmentName(number));
  const numbers = await listSegments(files, dir);
  const scan = await scanLog(files, numbers, segmentPath, options, (segment, found, isRepeat) => {
    const { offset, sequence, payload } = found;
    const frame = { segment, offset, length: payload.length, sequence };
    replayer.frame(frame, payload, isRepeat);
    tail = payload;
  });
  verifyNoGaps(state, dir);
  await truncateTail(files, scan, options.logger);
  const nextSequence = tail === null ? scan.nextSequence : scan.nextSequence - 1;
  const log = new FileLog(options, files, state, { ...scan, nextSequence });
  await log.begin(tail, replayer);
  return log;
}

/**
 * Truncates the last segment after its last valid frame; it is never appended to again. Always
 * syncs, because a killed process may have left data in the page cache.
 */
async function truncateTail(
  files: LogFs,
  scan: Scan,
  logger?: (line: string) => void,
): Promise<void> {
  const last = scan.segments.at(-1);
  if (last === undefined) return;
  await files.truncate(last.ref.path, last.end);
  if (scan.torn !== null) {
    logger?.(`write-ahead log: truncated torn tail of ${last.ref.path} at byte ${last.end}`);
  }
}

export interface FileLogOptions extends Identity {
  /** Created if missing. */
  readonly dir: string;
  readonly clock: Clock;
  /** Called once when a write, sync or checksum fails. No write completes afterwards. */
  readonly onFatal: (error: LogError) => void;
  readonly logger?: (line: string) => void;
  /** Records the time to write and sync each WAL frame. */
  readonly syncLatency?: LatencyHistogram | undefined;
  readonly files?: LogFs;
  /** Default: 16 MiB. */
  readonly segmentBytes?: number;
  /** Includes the header. A larger entry gets a frame of its own. Default: 1 MiB. */
  readonly maxFrameBytes?: number;
  /** Released entries beyond this size are discarded. Default: 16 MiB. */
  readonly maxLogBytesPerGroup?: number;
  /** Segments retained for slow followers. Default: 8. */
  readonly keepSegments?: number;
  /** Fewer segments are retained while all groups together have more released entries. Default: no limit. */
  readonly keepEntries?: number;
  /** Size of the cache of recent frames. Default: 8 MiB. */
  readonly cacheBytes?: number;
}

const MIB = 1 << 20;
/** How long startup waits for space on a full disk. */
const FIRST_SEGMENT_TIMEOUT_MS = 5_000;

/**
 * An open WAL. Connects the in-memory state, writer, reader and compactor. Any failure is fatal.
 */
class FileLog implements Log {
  restored: RestoredLog;
  syncedFrame = 0;
  readonly #state: LogState;
  readonly #fdRetry: FdRetry;
  readonly #segments: Segments;
  readonly #writer: FrameWriter;
  readonly #compactor: Compactor;
  /** Frames read from disk for slow followers, kept apart so as not to evict recent writes. */
  readonly #readCache: FrameCache;
  readonly #writeCache: FrameCache;
  readonly #options: FileLogOptions;
  #failure: LogError | null = null;
  #reportFatal: (error: LogError) => void;
  #closing: Promise<void> | null = null;

  constructor(options: FileLogOptions, files: LogFs, state: LogState, scan: Scan) {
    const { clock, logger = () => {}, segmentBytes = 16 * MIB } = options;
    const cacheBytes = options.cacheBytes ?? 8 * MIB;
    this.#state = state;
    this.restored = state.toRestored(scan.torn);
    this.#options = options;
    this.#reportFatal = options.onFatal;
    const fail = (error: unknown) => this.#fail(error);
    const fdRetry = new FdRetry(clock, logger);
    const readCache = new FrameCache(cacheBytes / 2);
    this.#fdRetry = fdRetry;
    this.#readCache = readCache;
    this.#writeCache = new FrameCache(cacheBytes);
    const onDiskFull = () => this.#writer.onDiskFull();
    this.#segments = new Segments(
      { ...options, files, logger, segmentBytes, fdRetry, readCache, onDiskFull },
      scan.segments,
    );
    this.#writer = new FrameWriter({
      files,
      clock,
      segments: this.#segments,
      cache: this.#writeCache,
      maxFrameBytes: options.maxFrameBytes ?? MIB,
      nextSequence: scan.nextSequence,
      syncLatency: options.syncLatency,
      onFail: fail,
      onRotated: () => this.#compactor.maybeRun(),
    });
    this.#compactor = new Compactor({
      state,
      segments: this.#segments,
      segmentBytes,
      keepSegments: options.keepSegments ?? 8,
      keepEntries: options.keepEntries ?? Infinity,
      writer: this.#writer,
      onError: fail,
    });
  }

  /** Creates a segment and durably rewrites the last frame into it, before any other write. */
  async begin(tail: Buffer | null, replayer: Replayer): Promise<void> {
    const { onFatal } = this.#options;
    try {
      const bytes = FRAME_HEADER_BYTES + (tail?.length ?? 0);
      await this.#withDiskFullTimeout(
        this.#segments.rotate(this.lastFrame + 1, bytes, tail !== null),
      );
      if (tail === null) return;
      const failed = new Promise<never>((_, reject) => {
        this.#reportFatal = reject;
      });
      replayer.frame(await Promise.race([this.#writer.rewrite(tail), failed]), tail, true);
      this.restored = this.#state.toRestored(this.restored.tornTail);
    } catch (thrown) {
      this.#writer.stop();
      this.#fdRetry.close();
      await this.#segments.close().catch(() => {});
      throw thrown;
    } finally {
      this.#reportFatal = onFatal;
    }
  }

  /** Fails startup on a full disk: waiting forever would block a later start from freeing space. */
  async #withDiskFullTimeout(rotation: Promise<void>): Promise<void> {
    const { clock, dir } = this.#options;
    let timer: Timer | null = null;
    const timeout = new Promise<never>((_, reject) => {
      timer = clock.after(FIRST_SEGMENT_TIMEOUT_MS, () => {
        if (!this.#segments.diskFull) return;
        const full = Object.assign(new Error('no space left'), { code: 'ENOSPC' });
        reject(new LogFailure(dir, 'creating the first segment in', full));
      });
    });
    rotation.catch(() => undefined);
    await Promise.race([rotation, timeout]).finally(() => timer?.cancel());
  }

  get lastFrame(): number {
    return this.#writer.lastFrame;
  }

  get busy(): boolean {
    return this.#writer.busy;
  }

  setFrameListener(listener: () => void): void {
    this.#writer.onFrame = listener;
  }

  frameAgeMs(): number {
    return this.#writer.frameAgeMs();
  }

  probe(): void {
    if (this.#closing === null) this.#writer.probe();
  }

  write(records: readonly LogRecord[], sync: boolean, onDurable: () => void): void {
    if (this.#closing !== null || this.#failure !== null) return;
    const items = records.map((record) => this.#state.apply(copyDescriptor(record)));
    const onSynced = (): void => {
      this.syncedFrame = this.lastFrame;
      onDurable();
    };
    this.#writer.push(items, sync, sync ? onSynced : onDurable);
  }

  cachedEntries(group: GroupId, from: LogIndex, to: LogIndex, maxBytes: number): LogEntry[] | null {
    return this.#state.cachedEntries(group, from, to, maxBytes);
  }

  async entries(
    group: GroupId,
    from: LogIndex,
    to: LogIndex,
    maxBytes: number,
  ): Promise<readonly LogEntry[] | null> {
    const refs = this.#state.pick(group, from, to, maxBytes);
    if (refs === null) return null;
    try {
      return await this.#segments.readEntries(refs);
    } catch (thrown) {
      this.#fail(thrown);
      throw thrown;
    }
  }

  release(group: GroupId, index: LogIndex): void {
    const log = this.#state.groups.get(group);
    if (log === undefined || this.#closing !== null) return;
    log.release(index);
    const floor = log.floorForSizeLimit(this.#options.maxLogBytesPerGroup ?? 16 * MIB);
    if (floor !== null) this.#writer.push([this.#state.apply(floor)], false);
    this.#compactor.maybeRun();
  }

  setDiskLow(low: boolean): void {
    this.#compactor.diskLow = low;
    if (this.#closing === null) this.#compactor.maybeRun();
  }

  hold(group: GroupId, index: LogIndex | null): void {
    const wasHeld = this.#state.groups.get(group)?.held != null;
    this.#state.hold(group, index);
    // On an idle node, no release or rotation would free the segments.
    if (wasHeld && index === null) this.#compactor.maybeRun();
  }

  groupState(group: GroupId): RestoredGroup | null {
    return this.#state.groupState(group);
  }

  lastCompacted(group: GroupId): EntryId | null {
    return this.#state.lastCompacted(group);
  }

  stats(): LogStats {
    const { count, bytes, syncs } = this.#segments;
    return {
      segments: count,
      bytes,
      cachedBytes: this.#readCache.bytes + this.#writeCache.bytes,
      indexBytes: this.#state.indexBytes(),
      frames: this.#writer.frames,
      syncs: this.#writer.frames + syncs,
    };
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  #fail(thrown: unknown): void {
    if (this.#failure !== null) return;
    const { dir } = this.#options;
    const error = isLogError(thrown) ? thrown : new LogFailure(dir, 'accessing', thrown);
    this.#failure = error;
    this.#writer.stop();
    this.#compactor.abandon();
    // Running out of file descriptors during shutdown loses no acknowledged write.
    const isHarmless =
      this.#closing !== null && error instanceof LogFailure && isOutOfDescriptors(error.systemCode);
    if (!isHarmless) this.#reportFatal(error);
  }

  async #close(): Promise<void> {
    this.#compactor.stop();
    this.#fdRetry.close();
    await this.#writer.seal();
    if (this.#failure === null && !this.#segments.diskFull) await this.#compactor.waitForStep();
    this.#writer.stop();
    await this.#segments.close();
  }
}

/** Copies a snapshot descriptor, which outlives the frame and may be a view of a receive buffer. */
const copyDescriptor = (record: LogRecord): LogRecord =>
  record.kind === 'snapshot' ? { ...record, descriptor: Buffer.from(record.descriptor) } : record;
