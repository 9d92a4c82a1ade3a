/**
 * Read-only scan of the entire WAL, for startup and offline tools.
 *
 * At most one frame is ever unsynced, so only the end of the log can be torn. The bytes after the
 * last valid frame are:
 *
 * - a clean end, if they are all zeros;
 * - a torn tail, if no valid frame follows anywhere;
 * - corruption, otherwise.
 *
 * Startup repeats the last valid frame in a new segment with the same sequence number, so it
 * survives even if the original was only in the page cache.
 */
import path from 'node:path';
import { LogCorruption } from './errors.js';
import {
  type FoundFrame,
  FRAME_HEADER_BYTES,
  isZeroFrom,
  readFrame,
  searchFrame,
} from './frame.js';
import type { LogFs } from './fs.js';
import { readFile } from './fs.js';
import type { SegmentRef } from './refs.js';
import {
  decodeSegmentHeader,
  type Identity,
  SEGMENT_HEADER_BYTES,
  type SegmentHeader,
  segmentKey,
  segmentNumber,
  verifyIdentity,
} from './segment.js';

export interface ScannedSegment {
  readonly ref: SegmentRef;
  readonly header: SegmentHeader;
  /** File size in bytes. */
  readonly size: number;
  /** Where the last good frame ends. */
  readonly end: number;
  readonly frames: number;
}

export interface Scan {
  readonly segments: readonly ScannedSegment[];
  /** Sequence for the next frame. */
  readonly nextSequence: number;
  readonly torn: { readonly segment: string; readonly offset: number } | null;
}

/** `isRepeat` is true if the same frame was visited in the previous segment. */
export type VisitFrame = (segment: SegmentRef, frame: FoundFrame, isRepeat: boolean) => void;

/** Numbers of the segments in a directory, ascending; a missing one between them is corruption. */
export async function listSegments(files: LogFs, dir: string): Promise<readonly number[]> {
  const numbers = (await files.list(dir))
    .map(segmentNumber)
    .filter((number) => number !== null)
    .sort((a, b) => a - b);
  numbers.forEach((number, i) => {
    const expected = (numbers[0] ?? 0) + i;
    if (number !== expected) throw new LogCorruption(dir, 0, `segment ${expected} is missing`);
  });
  return numbers;
}

/**
 * Visits every valid frame in order.
 *
 * @throws {LogCorruption} If the log is damaged anywhere but at its tail.
 * @throws {LogMismatch} If `identity` is given and a segment belongs to another cluster or node.
 */
export async function scanLog(
  files: LogFs,
  numbers: readonly number[],
  segmentPath: (number: number) => string,
  identity: Identity | null,
  visit: VisitFrame,
): Promise<Scan> {
  const segments: ScannedSegment[] = [];
  let torn: Scan['torn'] = null;
  let expected: number | null = null;
  for (const number of numbers) {
    const file = segmentPath(number);
    const bytes = await readFile(files, file);
    const header = decodeSegmentHeader(bytes, file);
    if (identity !== null) verifyIdentity(header, identity, file);
    const first = header.firstSequence;
    const ref: SegmentRef = { number, path: file, key: segmentKey(header) };
    if (expected !== null) verifySequence(header, expected, file);
    const walked = walkSegment(bytes, ref, first, (frame) => {
      visit(ref, frame, expected !== null && frame.sequence < expected);
    });
    const lost = first === expected && header.repeatsLastFrame && walked.frames === 0;
    if (lost || (torn !== null && !header.repeatsLastFrame)) {
      const offset = torn?.offset ?? segments.at(-1)?.end ?? 0;
      throw new LogCorruption(
        segmentPath(number - 1),
        offset,
        'invalid frame followed by another segment',
      );
    }
    torn = walked.torn ? { segment: path.basename(file), offset: walked.end } : null;
    expected = Math.max(expected ?? first, walked.next);
    segments.push({ ref, header, size: bytes.length, end: walked.end, frames: walked.frames });
  }
  return { segments, nextSequence: expected ?? 1, torn };
}

/**
 * A segment must start where the previous one ended. One created at startup repeats the last valid
 * frame, so it starts one frame earlier unless the original has since been lost.
 */
function verifySequence(header: SegmentHeader, expected: number, file: string): void {
  const first = header.firstSequence;
  if (first === expected || (header.repeatsLastFrame && first === expected - 1)) return;
  throw new LogCorruption(file, 0, `begins at frame ${first}, expected ${expected}`);
}

interface SegmentWalk {
  readonly end: number;
  readonly next: number;
  readonly frames: number;
  readonly torn: boolean;
}

function walkSegment(
  bytes: Buffer,
  ref: SegmentRef,
  first: number,
  visit: (frame: FoundFrame) => void,
): SegmentWalk {
  let offset = SEGMENT_HEADER_BYTES;
  let next = first;
  for (;;) {
    const frame = readFrame(bytes, offset, ref.key, offset);
    if (frame === null) break;
    if (frame.sequence !== next) {
      throw new LogCorruption(ref.path, offset, `found frame ${frame.sequence}, expected ${next}`);
    }
    visit(frame);
    next += 1;
    offset += FRAME_HEADER_BYTES + frame.payload.length;
  }
  const torn = !isZeroFrom(bytes, offset);
  const later = torn ? searchFrame(bytes, offset + 1, ref.key) : null;
  if (later !== null) {
    throw new LogCorruption(
      ref.path,
      offset,
      `invalid frame followed by a valid frame at byte ${later.offset}`,
    );
  }
  return { end: offset, next, frames: next - first, torn };
}
