/**
 * Locations within the WAL: an entry or record refers to its frame, and a frame to its segment.
 * Each entry has one `EntryRef`, which compaction updates in place when it relocates the entry.
 */
import type { GroupId, LogIndex, ReplicaId, Term } from '../../common/ids.js';
import type { EntryKind } from '../../raft/types.js';
import type { LogRecord } from './log.js';
import type { SegmentKey } from './segment.js';

export interface SegmentRef {
  readonly number: number;
  readonly path: string;
  readonly key: SegmentKey;
}

export interface FrameRef {
  readonly segment: SegmentRef;
  /** Offset of the frame header in the segment. */
  readonly offset: number;
  /** Payload length, set once the frame is built. */
  length: number;
  readonly sequence: number;
  /** The payload while a cache holds it. */
  payload: Buffer | null;
}

export interface EntryRef {
  readonly index: LogIndex;
  readonly term: Term;
  readonly kind: EntryKind;
  readonly size: number;
  /** Null until the entry was put into a frame. */
  frame: FrameRef | null;
  /** Offset of the entry's bytes in the frame payload. */
  position: number;
  /** The caller's bytes until the entry is in a frame. */
  bytes: Uint8Array | null;
}

export type AppendRecord = Extract<LogRecord, { kind: 'append' }>;
export type SnapshotRecord = Extract<LogRecord, { kind: 'snapshot' }>;
export type MetaRecord = Exclude<LogRecord, { kind: 'append' }>;

/** A record other than a log entry, and the frame that holds its latest copy. */
export interface MetaRef {
  readonly record: MetaRecord;
  /**
   * True for a snapshot record rewritten by compaction, which must not truncate the log on replay.
   */
  readonly relocated: boolean;
  frame: FrameRef | null;
}

/** The replica that a record belongs to. */
export interface Owner {
  readonly group: GroupId;
  readonly replica: ReplicaId;
}

/** An entry not yet in a frame. */
export function pendingRef(entry: AppendRecord['entries'][number]): EntryRef {
  const { index, term, kind, bytes } = entry;
  return { index, term, kind, size: bytes.length, frame: null, position: 0, bytes };
}
