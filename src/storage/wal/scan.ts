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
import { unreachable } from '../../common/assert.js';
import { MalformedRecord } from '../../common/byte-codec.js';
import type { EntryRef, FrameRef, SegmentRef } from './entry-index.js';
import {
  decodeSegmentHeader,
  type FoundFrame,
  FRAME_HEADER_BYTES,
  type Identity,
  isZeroFrom,
  readFrame,
  SEGMENT_HEADER_BYTES,
  type SegmentHeader,
  searchFrame,
  segmentKey,
  segmentNumber,
  verifyIdentity,
} from './format.js';
import { type LogFs, readFile } from './fs.js';
import { LogCorruption } from './log.js';
import { type DecodedEntry, type DecodedRecord, decodePayload, isContinuation } from './records.js';
import type { GroupLog, LogState } from './state.js';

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
    const ref: SegmentRef = { number, path: file, key: segmentKey(header), payloads: new Map() };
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

/** Visits a segment's frames. `end` and `next` are the offset and sequence after the last valid one. */
function walkSegment(
  bytes: Buffer,
  ref: SegmentRef,
  first: number,
  visit: (frame: FoundFrame) => void,
) {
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

/**
 * Rebuilds the WAL's in-memory state from frames at startup. Records are applied only when their
 * batch is complete. A batch interrupted by a crash is dropped when the next frame does not
 * continue it.
 */
export class Replayer {
  readonly #state: LogState;
  #batch: { readonly decoded: DecodedRecord; readonly frame: FrameRef }[] = [];

  constructor(state: LogState) {
    this.#state = state;
  }

  /**
   * Replays the next frame. A frame repeated by an earlier startup (`isRepeat`) continues no batch:
   * that batch was applied the first time, and reapplying the frame's records is idempotent.
   *
   * @throws {LogCorruption} If the frame contains a malformed record.
   */
  frame(frame: FrameRef, payload: Buffer, isRepeat: boolean): void {
    if (isRepeat || !isContinuation(payload)) this.#batch = [];
    try {
      decodePayload(payload, (decoded, last) => {
        this.#batch.push({ decoded, frame });
        if (last) this.#applyBatch();
      });
    } catch (thrown) {
      if (!(thrown instanceof MalformedRecord)) throw thrown;
      throw new LogCorruption(frame.segment.path, frame.offset, thrown.message);
    }
  }

  #applyBatch(): void {
    for (const { decoded, frame } of this.#batch) applyDecoded(this.#state, decoded, frame);
    this.#batch = [];
  }
}

function toRef({ index, term, kind, size, position }: DecodedEntry, frame: FrameRef): EntryRef {
  return { index, term, kind, size, frame, position, bytes: null };
}

function applyDecoded(state: LogState, decoded: DecodedRecord, frame: FrameRef): void {
  switch (decoded.kind) {
    case 'append':
      state.append(
        decoded,
        decoded.entries.map((entry) => toRef(entry, frame)),
      );
      return;
    case 'copy':
      for (const entry of decoded.entries) state.copy(decoded, toRef(entry, frame));
      return;
    case 'meta':
      state.meta({ record: decoded.record, relocated: decoded.relocated, frame });
      return;
    case 'seal':
      return;
    default:
      unreachable(decoded);
  }
}

/** Throws `LogCorruption` if any group is missing an entry between its compaction point and its last index. */
export function verifyNoGaps(state: LogState, dir: string): void {
  for (const log of state.groups.values()) {
    const missing = log.firstMissingIndex();
    if (missing !== null) throw new LogCorruption(dir, 0, describeGap(log, missing));
  }
}

export const describeGap = (log: GroupLog, missing: number): string =>
  `group ${log.group} lacks entry ${missing} of ${log.lastCompacted.index + 1} to ${log.last}`;
