/**
 * Manages the WAL's files: the active segment, older read-only segments, and a preallocated spare.
 * Rotation happens after the previous segment's last frame is synced: write and sync the header,
 * rename the spare, then sync the directory. Segments are removed oldest first, with a directory
 * sync after each, so a power failure cannot leave a gap.
 */
import path from 'node:path';
import { assert, must } from '../../common/assert.js';
import { LogCorruption, LogFailure } from './errors.js';
import { FRAME_HEADER_BYTES, readFrame } from './frame.js';
import { readAll, writeAll } from './fs.js';
import { type PreallocatorOptions, SegmentPreallocator } from './preallocator.js';
import type { FrameRef, SegmentRef } from './refs.js';
import type { ScannedSegment } from './scan.js';
import {
  encodeSegmentHeader,
  type Identity,
  newHeader,
  SEGMENT_HEADER_BYTES,
  segmentKey,
  segmentName,
} from './segment.js';

export interface LiveSegment {
  readonly ref: SegmentRef;
  /** File size in bytes. */
  readonly size: number;
  /** Always open for the active segment. Opened on first read for older ones. */
  fd: number | null;
  /** A pending open, shared by concurrent readers. */
  opening: Promise<number> | null;
  /** Where the next frame goes. */
  end: number;
  readers: number;
  removed: boolean;
}

export interface SegmentsOptions extends PreallocatorOptions {
  readonly identity: Identity;
  readonly segmentBytes: number;
}

export class Segments {
  readonly #options: SegmentsOptions;
  /** Oldest first. After the first `rotate`, the last one is the active segment. */
  readonly #all: LiveSegment[] = [];
  readonly #byRef = new Map<SegmentRef, LiveSegment>();
  #spare: SegmentPreallocator;
  #bytes = 0;
  /** Syncs of headers and directories, for the statistics. */
  syncs = 0;

  constructor(options: SegmentsOptions, scanned: readonly ScannedSegment[]) {
    this.#options = options;
    for (const { ref, end } of scanned) this.#add(ref, end, end, null);
    this.#spare = new SegmentPreallocator(options, options.segmentBytes);
  }

  get count(): number {
    return this.#all.length;
  }

  get bytes(): number {
    return this.#bytes;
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
    const { files, dir, identity, segmentBytes } = this.#options;
    const size = Math.max(segmentBytes, SEGMENT_HEADER_BYTES + frameBytes);
    const spare = await this.#spare.take(size);
    if (spare === null) throw new LogFailure(dir, 'closed while creating a segment in', null);
    const number = (this.#all.at(-1)?.ref.number ?? 0) + 1;
    const header = newHeader(identity, { number, firstSequence, repeatsLastFrame });
    const file = path.join(dir, segmentName(number));
    try {
      await this.#writeSynced(spare.fd, encodeSegmentHeader(header), 0);
      await files.rename(spare.path, file);
      await this.#syncDirectory();
    } catch (thrown) {
      throw new LogFailure(file, 'creating', thrown);
    }
    this.syncs += 2;
    const ref = { number, path: file, key: segmentKey(header) };
    this.#add(ref, spare.size, SEGMENT_HEADER_BYTES, spare.fd);
    this.#spare = new SegmentPreallocator(this.#options, segmentBytes);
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
    this.#bytes -= oldest.size;
    oldest.removed = true;
    if (oldest.readers === 0) await this.#dispose(oldest);
  }

  /** Keeps the segment readable, even when it is removed, until `unpin`. */
  pin(ref: SegmentRef): void {
    must(this.#byRef.get(ref), 'the segment of a live frame').readers += 1;
  }

  async unpin(ref: SegmentRef): Promise<void> {
    const segment = must(this.#byRef.get(ref), 'a pinned segment');
    segment.readers -= 1;
    if (segment.removed && segment.readers === 0) await this.#dispose(segment);
  }

  /** Reads and verifies a frame in a pinned segment. Rejects with a `LogError`. */
  async readPayload(frame: FrameRef): Promise<Buffer> {
    const segment = must(this.#byRef.get(frame.segment), 'the segment of a pinned frame');
    const bytes = Buffer.allocUnsafeSlow(FRAME_HEADER_BYTES + frame.length);
    const bytesRead = await this.#readFrom(segment, bytes, frame.offset);
    const found = readFrame(bytes.subarray(0, bytesRead), 0, frame.segment.key, frame.offset);
    if (found === null || found.sequence !== frame.sequence) {
      throw new LogCorruption(
        frame.segment.path,
        frame.offset,
        'frame checksum or sequence mismatch on read',
      );
    }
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
    this.#bytes += size;
  }

  async #readFrom(segment: LiveSegment, into: Buffer, position: number): Promise<number> {
    try {
      const fd = await this.#ensureOpen(segment);
      return await readAll(this.#options.files, fd, into, position);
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

  #writeSynced(fd: number, bytes: Buffer, position: number): Promise<void> {
    const { files } = this.#options;
    return new Promise((resolve, reject) => {
      writeAll(files, fd, bytes, 0, bytes.length, position, (failed) => {
        if (failed) return reject(failed);
        if (files.durableWrites) return resolve();
        files.datasync(fd, (error) => (error ? reject(error) : resolve()));
      });
    });
  }
}
