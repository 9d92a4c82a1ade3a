/** The interface of the write-ahead log, its records and its errors. See `file-log.ts` for an overview. */

import type { EntryId, EntryKind, EntryMeta, HardState } from '../../raft/types.js';
import type { GroupId, LogIndex, ReplicaId, StoragePrefix, Term } from '../../shard/ids.js';

/** A log entry with its payload. The bytes are shared and must not be modified. */
export interface LogEntry extends EntryId {
  readonly kind: EntryKind;
  readonly bytes: Uint8Array;
}

/** The replica that a record belongs to. */
export interface Owner {
  readonly group: GroupId;
  readonly replica: ReplicaId;
}

/** A WAL record. The records of one `write` call become durable atomically. */
export type LogRecord = Owner & RecordBody;

type RecordBody =
  /** Appends entries, first truncating the group's log from the first entry's index. */
  | { readonly kind: 'append'; readonly entries: readonly LogEntry[] }
  | { readonly kind: 'hard-state'; readonly state: HardState }
  /**
   * The compaction point: the group's log starts after it. A new group starts at index 10, term 5.
   */
  | { readonly kind: 'floor'; readonly index: LogIndex; readonly term: Term }
  /** A snapshot has been fully received. This record is the commit point of its installation. */
  | {
      readonly kind: 'snapshot';
      readonly index: LogIndex;
      readonly term: Term;
      readonly storagePrefix: StoragePrefix;
      /** Whether the entries above `index` stay in the log. */
      readonly keepsAbove: boolean;
      readonly descriptor: Uint8Array;
    }
  /** The snapshot at this index is installed: its descriptor is durable in the store. */
  | { readonly kind: 'installed'; readonly index: LogIndex }
  /** Prevents this node from recreating a replica of the group with this or a lower ID. */
  | { readonly kind: 'tombstone' };

/** A group's state in the WAL. */
export interface RestoredGroup {
  readonly group: GroupId;
  /** The newest replica of the group that wrote here. */
  readonly replica: ReplicaId;
  readonly hardState: HardState;
  readonly lastCompacted: EntryId;
  /** The newest entry, or `lastCompacted` if there is none. */
  readonly last: EntryId;
  /**
   * Metadata of the entries above the compaction point; their bytes are read by `Log.entries`. This
   * is a view of the WAL's index, and is valid only until the group's log is truncated or compacted.
   */
  readonly entries: Iterable<EntryMeta>;
  /** The term of an entry or of the compaction point, or else null. A view, like `entries`. */
  readonly termAt: (index: LogIndex) => Term | null;
  /** A snapshot record that has no matching `installed` record yet. */
  readonly snapshot: Extract<LogRecord, { kind: 'snapshot' }> | null;
}

export interface RestoredLog {
  readonly groups: ReadonlyMap<GroupId, RestoredGroup>;
  readonly tombstones: ReadonlyMap<GroupId, ReplicaId>;
  /** Where a torn tail was truncated at startup, if any. Shown in the node status. */
  readonly tornTail: { readonly segment: string; readonly offset: number } | null;
}

/**
 * The node's write-ahead log, with group commit: writes made during a sync are batched into the
 * next frame, and complete in order. A failed write or sync is fatal: `onFatal` is called once and
 * no later write completes.
 */
export interface Log {
  readonly restored: RestoredLog;
  /**
   * Calls `onDurable` when these and all earlier records are on disk. With `sync` false, the
   * records wait up to 100 ms to share a frame with another write.
   */
  write(records: readonly LogRecord[], sync: boolean, onDurable: () => void): void;
  /** Sequence number of the latest durable frame. Numbering continues across restarts. */
  readonly lastFrame: number;
  /** The frame that completed the latest `sync` write of this process, or 0. No crash can lose it. */
  readonly syncedFrame: number;
  /** True while a frame is being written, which is a hint to keep batching proposals. */
  readonly busy: boolean;
  /**
   * Sets the single listener that runs after each frame's `onDurable` callbacks. It also runs for
   * frames that the WAL writes internally, so callers waiting on `busy` always resume.
   */
  setFrameListener(listener: () => void): void;
  /**
   * Age of the in-flight frame in milliseconds, or 0 if there is none. A segment rotation takes several
   * syncs, and each restarts the count, so that a busy disk does not look stalled.
   */
  frameAgeMs(): number;
  /** Syncs a frame with no data if the log is idle, so that the disk's latency is measured. */
  probe(): void;
  /** Reads entries `from` to `to` inclusive, up to `maxBytes` (at least one). Null if compacted. */
  entries(
    group: GroupId,
    from: LogIndex,
    to: LogIndex,
    maxBytes: number,
  ): Promise<readonly LogEntry[] | null>;
  /**
   * Like `entries`, but from memory only, for the hot path. Null if any entry is compacted or
   * uncached.
   */
  cachedEntries(
    group: GroupId,
    from: LogIndex,
    to: LogIndex,
    maxBytes: number,
  ): readonly LogEntry[] | null;
  /**
   * Allows compaction up to `index`, which must be durable in the state machine. Entries are
   * retained for slow followers until a size limit is reached; `lastCompacted` reports what was discarded.
   */
  release(group: GroupId, index: LogIndex): void;
  /**
   * While disk space is low, segments are not retained for slow followers, which get a snapshot.
   */
  setDiskLow(low: boolean): void;
  /** Retains released entries above `index` for a lagging follower. Null ends the hold. */
  hold(group: GroupId, index: LogIndex | null): void;
  /** The group's current state, including unsynced records, or null if unknown. */
  groupState(group: GroupId): RestoredGroup | null;
  /** The last compacted index and term, or null if the group is unknown. */
  lastCompacted(group: GroupId): EntryId | null;
  stats(): LogStats;
  /**
   * Completes pending writes, appends a seal frame (see `FrameWriter.seal`), and closes the files.
   */
  close(): Promise<void>;
}

export interface LogStats {
  readonly segments: number;
  readonly bytes: number;
  readonly cachedBytes: number;
  /** Approximate memory use of the index of all groups' entries. */
  readonly indexBytes: number;
  readonly frames: number;
  readonly syncs: number;
}

// WAL errors. The server maps them to exit codes: 8 for corruption or I/O failure (5 if the disk is
// full), and 7 for a mismatch. A torn tail is not an error: it is truncated and reported in
// `restored.tornTail`.

/** Stored data fails verification, or a segment or entry is missing. */
export class LogCorruption extends Error {
  override readonly name = 'LogCorruption';
  /** Path of the segment (or of the directory, when no single file is to blame). */
  readonly file: string;
  /** Byte offset in the file. */
  readonly offset: number;

  constructor(file: string, offset: number, reason: string) {
    super(`write-ahead log corrupted: ${file} at byte ${offset}: ${reason}`);
    this.file = file;
    this.offset = offset;
  }
}

/** A write or sync failed. This is fatal: neither that frame nor any later one is acknowledged. */
export class LogFailure extends Error {
  override readonly name = 'LogFailure';
  readonly file: string;
  /** The system's code (`EIO` …), empty when there is none. */
  readonly systemCode: string;

  constructor(file: string, operation: string, cause: unknown) {
    super(`write-ahead log failed: ${operation} ${file}: ${errorMessage(cause)}`, { cause });
    this.file = file;
    this.systemCode = systemErrorCode(cause);
  }
}

/** The files are intact but belong to another cluster or node, or use another format version. */
export class LogMismatch extends Error {
  override readonly name = 'LogMismatch';
  readonly file: string;

  constructor(file: string, reason: string) {
    super(`write-ahead log ${file}: ${reason}`);
    this.file = file;
  }
}

export type LogError = LogCorruption | LogFailure | LogMismatch;

export const isLogError = (thrown: unknown): thrown is LogError =>
  thrown instanceof LogCorruption || thrown instanceof LogFailure || thrown instanceof LogMismatch;

/** `ENOSPC`, `EIO` … of a system error; empty for anything else. */
export function systemErrorCode(thrown: unknown): string {
  const code = (thrown as { readonly code?: unknown } | null)?.code;
  return typeof code === 'string' ? code : '';
}

/** The disk or the user's quota is full, which may be temporary. */
export const isDiskFull = (code: string): boolean => code === 'ENOSPC' || code === 'EDQUOT';

/** The process or the system has run out of file descriptors. */
export const isOutOfDescriptors = (code: string): boolean => code === 'EMFILE' || code === 'ENFILE';

const errorMessage = (thrown: unknown): string =>
  thrown instanceof Error ? thrown.message : String(thrown);
