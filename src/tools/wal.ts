import path from 'node:path';
import { MalformedRecord } from '../common/byte-codec.js';
import type { SegmentRef } from '../storage/wal/entry-index.js';
import { type FoundFrame, segmentName, segmentNumber } from '../storage/wal/format.js';
import { type LogFs, nodeLogFs } from '../storage/wal/fs.js';
import { LogCorruption } from '../storage/wal/log.js';
import { type DecodedRecord, decodePayload } from '../storage/wal/records.js';
import {
  describeGap,
  listSegments,
  Replayer,
  type ScannedSegment,
  scanLog,
} from '../storage/wal/scan.js';
import { LogState, type MetaRecord } from '../storage/wal/state.js';

/** Whether a directory listing contains WAL segments. */
export const containsWal = (names: readonly string[]): boolean =>
  names.some((name) => segmentNumber(name) !== null);

/**
 * Scans the WAL in `dir` as startup does. Corruption is reported in `problems`; rejects on I/O
 * errors or a newer format.
 */
export async function verifyWal(dir: string, files: LogFs = nodeLogFs) {
  const state = new LogState();
  const replayer = new Replayer(state);
  const problems: string[] = [];
  let frames = 0;
  let segments: readonly ScannedSegment[] = [];
  let tornTail: { readonly segment: string; readonly offset: number } | null = null;
  try {
    const numbers = await listSegments(files, dir);
    const segmentPath = (number: number) => path.join(dir, segmentName(number));
    const scan = await scanLog(files, numbers, segmentPath, null, (segment, found, again) => {
      const { offset, sequence, payload } = found;
      const frame = { segment, offset, length: payload.length, sequence };
      replayer.frame(frame, payload, again);
      frames += 1;
    });
    segments = scan.segments;
    tornTail = scan.torn;
    for (const log of state.groups.values()) {
      const missing = log.firstMissingIndex();
      if (missing !== null) problems.push(`${dir}: ${describeGap(log, missing)}`);
    }
  } catch (thrown) {
    if (!(thrown instanceof LogCorruption)) throw thrown;
    problems.push(thrown.message);
  }
  const first = segments[0]?.header;
  return {
    clusterId: first?.clusterId ?? null,
    nodeId: first?.nodeId ?? null,
    segments: segments.map(({ ref, frames, size, end }) => ({
      file: segmentName(ref.number),
      frames,
      bytes: size,
      usedBytes: end,
    })),
    frames,
    groups: reportGroups(state),
    tombstones: [...state.tombstones].map(([group, ref]) => ({
      group,
      replica: ref.record.replica,
    })),
    /** Harmless: it was never acknowledged, and the next startup truncates it. */
    tornTail,
    /** Corruption that would prevent startup, with file and offset. */
    problems,
  };
}

function reportGroups(state: LogState) {
  const groups = [...state.groups.values()].sort((a, b) => a.group - b.group);
  return groups.map((log) => {
    const hardState = log.hardState?.record;
    const snapshot = log.snapshotRef?.record;
    return {
      group: log.group,
      replica: log.replica,
      term: hardState?.kind === 'hard-state' ? hardState.state.term : 0,
      commit: hardState?.kind === 'hard-state' ? hardState.state.commit : 0,
      /** Index up to which the log has been compacted. */
      floor: log.lastCompacted.index,
      last: log.last,
      bytes: log.bytes,
      /** Index of a snapshot record whose installation was not finished. */
      unfinishedSnapshot: snapshot?.kind === 'snapshot' ? snapshot.index : null,
    };
  });
}

export interface WalLine {
  readonly segment: string;
  /** Byte offset of the frame in the segment. */
  readonly offset: number;
  readonly sequence: number;
  /** `copy` holds entries relocated by compaction, and `seal` marks earlier frames as complete. */
  readonly kind: MetaRecord['kind'] | 'append' | 'copy' | 'seal';
  readonly group: number | null;
  readonly replica: number | null;
  /** Details, such as `entries 5..7 of term 2, 310 bytes`. */
  readonly text: string;
}

/**
 * Yields the WAL records in `dir` in write order, up to a torn tail, holding one segment in memory
 * at a time. User values are shown only as sizes. On corruption that would prevent startup, yields
 * the preceding records and then throws.
 */
export async function* dumpWal(dir: string, files: LogFs = nodeLogFs): AsyncGenerator<WalLine> {
  const segmentPath = (number: number) => path.join(dir, segmentName(number));
  const numbers = await listSegments(files, dir);
  // Telling a torn tail from corruption requires the later segments, so scan the whole WAL first.
  // Records may not fit in memory, so they are read in a second pass, where other errors recur.
  const corruption = await scanLog(files, numbers, segmentPath, null, () => undefined).then(
    () => null,
    (thrown) => (thrown instanceof LogCorruption ? thrown : null),
  );
  for (const number of numbers) {
    const isCorruptSegment = corruption?.file === segmentPath(number);
    const lines: WalLine[] = [];
    let failure: unknown = isCorruptSegment ? corruption : null;
    try {
      await scanLog(files, [number], segmentPath, null, (segment, frame) => {
        if (!isCorruptSegment || frame.offset < corruption.offset)
          lines.push(...frameLines(segment, frame));
      });
    } catch (thrown) {
      failure = thrown;
    }
    yield* lines;
    if (failure !== null) throw failure;
  }
}

function frameLines(ref: SegmentRef, frame: FoundFrame): WalLine[] {
  const { offset, sequence } = frame;
  const segment = segmentName(ref.number);
  const lines: WalLine[] = [];
  try {
    decodePayload(frame.payload, (decoded) => {
      lines.push({ segment, offset, sequence, ...describe(decoded) });
    });
  } catch (thrown) {
    if (!(thrown instanceof MalformedRecord)) throw thrown;
    throw new LogCorruption(ref.path, offset, thrown.message);
  }
  return lines;
}

type RecordDescription = Pick<WalLine, 'kind' | 'group' | 'replica' | 'text'>;

function describe(decoded: DecodedRecord): RecordDescription {
  switch (decoded.kind) {
    case 'append':
    case 'copy': {
      const { kind, group, replica, entries } = decoded;
      return { kind, group, replica, text: describeEntries(entries) };
    }
    case 'meta': {
      const { kind, group, replica } = decoded.record;
      return { kind, group, replica, text: describeMeta(decoded.record) };
    }
    case 'seal':
      return { kind: 'seal', group: null, replica: null, text: '' };
  }
}

function describeEntries(
  entries: Extract<DecodedRecord, { kind: 'append' | 'copy' }>['entries'],
): string {
  const first = entries[0];
  const last = entries.at(-1);
  if (first === undefined || last === undefined) return 'no entries';
  const bytes = entries.reduce((sum, entry) => sum + entry.size, 0);
  const range = first === last ? `entry ${first.index}` : `entries ${first.index}..${last.index}`;
  const terms = first.term === last.term ? `${first.term}` : `${first.term}..${last.term}`;
  const kinds = [...new Set(entries.map((entry) => entry.kind))].join('+');
  return `${range} of term ${terms}, ${kinds}, ${bytes} bytes`;
}

function describeMeta(record: MetaRecord): string {
  switch (record.kind) {
    case 'hard-state': {
      const { term, vote, commit } = record.state;
      return `term ${term}, vote ${vote ?? 'none'}, commit ${commit}`;
    }
    case 'floor':
      return `index ${record.index}, term ${record.term}`;
    case 'snapshot': {
      const retention = record.keepsAbove ? 'keeps later entries' : 'discards all entries';
      const { index, term, storagePrefix, descriptor } = record;
      return (
        `index ${index}, term ${term}, storage prefix ${storagePrefix}, ${retention}, ${descriptor.length} ` +
        'bytes'
      );
    }
    case 'installed':
      return `up to index ${record.index}`;
    case 'tombstone':
      return `replica IDs up to ${record.replica} are removed`;
  }
}
