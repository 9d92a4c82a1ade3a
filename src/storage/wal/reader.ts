/**
 * Reads entries from the WAL: from the frame cache if possible, otherwise from disk (for slow
 * followers and at startup), verifying each frame's CRC.
 */
import { must } from '../../common/assert.js';
import type { LogIndex } from '../../common/ids.js';
import type { FrameCache } from './cache.js';
import type { GroupLog } from './group-log.js';
import type { LogEntry } from './log.js';
import type { EntryRef, FrameRef, SegmentRef } from './refs.js';
import type { Segments } from './segments.js';

const EMPTY_PAYLOAD = Buffer.alloc(0);

export interface EntryRange {
  readonly from: LogIndex;
  readonly to: LogIndex;
  /** At least one entry is returned regardless of size. */
  readonly maxBytes: number;
}

/** Selects the entries of a range, up to its byte limit. Returns null if any has been compacted. */
export function pickRefs(log: GroupLog, range: EntryRange): EntryRef[] | null {
  if (range.from <= log.lastCompacted.index) return null;
  const refs: EntryRef[] = [];
  const to = Math.min(range.to, log.last);
  let bytes = 0;
  for (let i: number = range.from; i <= to; i++) {
    const ref = must(log.get(i), 'an entry between floor and end');
    bytes += ref.size;
    if (refs.length > 0 && bytes > range.maxBytes) break;
    refs.push(ref);
  }
  return refs;
}

/** The entry's bytes if they are in memory. */
function bytesInMemory(ref: EntryRef): Uint8Array | null {
  if (ref.size === 0) return EMPTY_PAYLOAD;
  if (ref.bytes !== null) return ref.bytes;
  const payload = ref.frame?.payload ?? null;
  return payload === null ? null : sliceEntry(payload, ref);
}

const sliceEntry = (payload: Buffer, ref: EntryRef): Buffer =>
  payload.subarray(ref.position, ref.position + ref.size);

const withBytes = ({ index, term, kind }: EntryRef, bytes: Uint8Array): LogEntry => ({
  index,
  term,
  kind,
  bytes,
});

/** Returns null unless all the entries are in memory. */
export function fromMemory(refs: readonly EntryRef[]): LogEntry[] | null {
  const entries: LogEntry[] = [];
  for (const ref of refs) {
    const bytes = bytesInMemory(ref);
    if (bytes === null) return null;
    entries.push(withBytes(ref, bytes));
  }
  return entries;
}

interface EntryLocation {
  readonly ref: EntryRef;
  readonly frame: FrameRef;
  readonly position: number;
}

/**
 * Reads entries, from disk where necessary. Locations are captured and segments pinned before the
 * first await, so concurrent truncation or compaction cannot affect the result.
 */
export async function fromDisk(
  refs: readonly EntryRef[],
  segments: Segments,
  cache: FrameCache,
): Promise<LogEntry[]> {
  const locations: (EntryLocation | LogEntry)[] = refs.map((ref) => {
    const bytes = bytesInMemory(ref);
    if (bytes !== null) return withBytes(ref, bytes);
    return { ref, frame: must(ref.frame, 'a frame'), position: ref.position };
  });
  const pinned = new Set<SegmentRef>();
  for (const location of locations) if ('frame' in location) pinned.add(location.frame.segment);
  for (const segment of pinned) segments.pin(segment);
  try {
    const entries: LogEntry[] = [];
    for (const location of locations) {
      if (!('frame' in location)) {
        entries.push(location);
        continue;
      }
      const { ref, frame, position } = location;
      let payload = frame.payload;
      if (payload === null) {
        payload = await segments.readPayload(frame);
        if (frame.payload === null) cache.add(frame, payload);
      }
      entries.push(withBytes(ref, payload.subarray(position, position + ref.size)));
    }
    return entries;
  } finally {
    for (const segment of pinned) await segments.unpin(segment);
  }
}
