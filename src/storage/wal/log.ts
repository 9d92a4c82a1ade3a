import type { GroupId, LogIndex, ReplicaId, StoragePrefix, Term } from '../../common/ids.js';
import type { EntryKind, HardState } from '../../raft/types.js';

/** An entry with its payload. The bytes are owned by nobody in particular and never changed. */
export interface LogEntry {
  readonly index: LogIndex;
  readonly term: Term;
  readonly kind: EntryKind;
  readonly bytes: Uint8Array;
}

/** What the log can hold. Records of one `write` are one unit: all durable or none. */
export type LogRecord =
  /** Drops whatever the group had from the first entry's index on, then adds. */
  | {
      readonly kind: 'append';
      readonly group: GroupId;
      readonly replica: ReplicaId;
      readonly entries: readonly LogEntry[];
    }
  | {
      readonly kind: 'hard-state';
      readonly group: GroupId;
      readonly replica: ReplicaId;
      readonly state: HardState;
    }
  /** The group's log begins after this point (birth of a group: 10, term 5). */
  | {
      readonly kind: 'floor';
      readonly group: GroupId;
      readonly replica: ReplicaId;
      readonly index: LogIndex;
      readonly term: Term;
    }
  /** A snapshot was received whole into `space`: the commit point of its installation. */
  | {
      readonly kind: 'snapshot';
      readonly group: GroupId;
      readonly replica: ReplicaId;
      readonly index: LogIndex;
      readonly term: Term;
      readonly space: StoragePrefix;
      /** Whether the entries above `index` stay in the log. */
      readonly keepsAbove: boolean;
      readonly descriptor: Uint8Array;
    }
  /** The snapshot record up to this index was finished: its descriptor is durable in the store. */
  | {
      readonly kind: 'installed';
      readonly group: GroupId;
      readonly replica: ReplicaId;
      readonly index: LogIndex;
    }
  /** No replica of this group with this or a smaller ReplicaId may ever be made here again. */
  | { readonly kind: 'tombstone'; readonly group: GroupId; readonly replica: ReplicaId };

/** What the log held of a group when the node started. */
export interface RestoredGroup {
  readonly group: GroupId;
  /** The newest replica of the group that wrote here. */
  readonly replica: ReplicaId;
  readonly hardState: HardState;
  readonly floor: { readonly index: LogIndex; readonly term: Term };
  /** Metadata of the entries above the floor; their bytes are read by `entries`. */
  readonly entries: readonly {
    readonly index: LogIndex;
    readonly term: Term;
    readonly kind: EntryKind;
    readonly size: number;
  }[];
  /** A snapshot record without its `installed`. */
  readonly snapshot: Extract<LogRecord, { kind: 'snapshot' }> | null;
}

export interface RestoredLog {
  readonly groups: ReadonlyMap<GroupId, RestoredGroup>;
  readonly tombstones: ReadonlyMap<GroupId, ReplicaId>;
  /** A torn tail was cut at the last start; shown by status. */
  readonly tornTail: { readonly segment: string; readonly offset: number } | null;
}

/**
 * The node's write-ahead log. Writes called while one syncs gather into the next frame; completions
 * come in order. A failed write or sync is final: `onFatal` of the adapter's options is called
 * once, nothing after it completes.
 */
export interface Log {
  readonly restored: RestoredLog;
  /**
   * `onDurable` runs when these records, and all before them, are on disk. Records that need no
   * sync of their own (`sync` false) ride with the next frame or go within 100 ms.
   */
  write(records: readonly LogRecord[], sync: boolean, onDurable: () => void): void;
  /** True while a frame is being written: new proposals had better gather. */
  readonly busy: boolean;
  /**
   * `run` is called after every frame, also one that the log wrote for itself, when those whose
   * records it held have been told: what gathered beside it may go on. The last `run` counts.
   */
  afterFrames(run: () => void): void;
  /** Milliseconds the frame under way has taken so far, 0 when none is. */
  frameAgeMs(): number;
  /** Entries `from` … `to` cut at `maxBytes` (at least one); null when a part was released. */
  entries(
    group: GroupId,
    from: LogIndex,
    to: LogIndex,
    maxBytes: number,
  ): Promise<readonly LogEntry[] | null>;
  /**
   * As `entries`, without a disk: null when a part was released or is no longer in memory. For the
   * hot path; `entries` is the fallback.
   */
  recent(
    group: GroupId,
    from: LogIndex,
    to: LogIndex,
    maxBytes: number,
  ): readonly LogEntry[] | null;
  /**
   * The state machine holds everything up to `index` durably: the log up to there may go. It stays
   * for slow followers until it is over its bound or in the way; ask `floor` afterwards.
   */
  release(group: GroupId, index: LogIndex, term: Term): void;
  /** On a disk that is nearly full, no segment is kept for slow followers: a snapshot does, too. */
  setSpaceLow(low: boolean): void;
  /** Keeps what is above `index` although released (a snapshot is on its way); null ends it. */
  hold(group: GroupId, index: LogIndex | null): void;
  /**
   * What the log holds of a group by now, un-synced records included; null: nothing. As costly as
   * the group's log is long.
   */
  held(group: GroupId): RestoredGroup | null;
  /** Where the group's log begins now; null for a group the log does not know. */
  floor(group: GroupId): { readonly index: LogIndex; readonly term: Term } | null;
  /** Bytes of live entries above the floor. */
  liveBytes(group: GroupId): number;
  stats(): LogStats;
  /** Seals the tail and closes. */
  close(): Promise<void>;
}

export interface LogStats {
  readonly segments: number;
  readonly bytes: number;
  readonly frames: number;
  readonly syncs: number;
}
