/**
 * The WAL's in-memory state for all groups. Both new and replayed records are applied here, so a
 * record has the same effect in either case.
 */
import { must, unreachable } from '../../common/assert.js';
import type { EntryId, EntryMeta, HardState } from '../../raft/types.js';
import {
  type GroupId,
  type LogIndex,
  type ReplicaId,
  ZERO_INDEX,
  ZERO_TERM,
} from '../../shard/ids.js';
import { EntryIndex, type EntryRef, type FrameRef, type SegmentRef } from './entry-index.js';
import type { LogEntry, LogRecord, Owner, RestoredGroup, RestoredLog } from './log.js';

type SnapshotRecord = Extract<LogRecord, { kind: 'snapshot' }>;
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

/** A new record that is in the in-memory state. Its location is set when its frame is built. */
export type AppliedRecord =
  | {
      readonly kind: 'append';
      readonly owner: Owner;
      readonly refs: readonly EntryRef[];
      /** Must be called for each entry once its frame is built. */
      readonly onPlaced: (ref: EntryRef) => void;
    }
  | { readonly kind: 'meta'; readonly ref: MetaRef };

/** An entry not yet in a frame. */
export function pendingRef({ index, term, kind, bytes }: LogEntry): EntryRef {
  return { index, term, kind, size: bytes.length, frame: null, position: 0, bytes };
}

const EMPTY_PAYLOAD = Buffer.alloc(0);

/** The entry's bytes if they are in memory. */
export function bytesInMemory(ref: EntryRef): Uint8Array | null {
  if (ref.size === 0) return EMPTY_PAYLOAD;
  if (ref.bytes !== null) return ref.bytes;
  const payload = ref.frame?.segment.payloads.get(ref.frame.offset) ?? null;
  return payload === null ? null : sliceEntry(payload, ref);
}

export const sliceEntry = (payload: Buffer, ref: EntryRef): Buffer =>
  payload.subarray(ref.position, ref.position + ref.size);

export const withBytes = ({ index, term, kind }: EntryRef, bytes: Uint8Array): LogEntry => ({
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

/**
 * The in-memory index of one group's log: its hard state, its compaction point (the last compacted index and
 * term), and the location of each live entry. Writes and replay use the same methods, so they
 * always agree. During replay there may be gaps, which relocated entries fill later.
 */
export class GroupLog {
  readonly group: GroupId;
  readonly replica: ReplicaId;
  hardState: MetaRef | null = null;
  lastCompacted: EntryId = { index: ZERO_INDEX, term: ZERO_TERM };
  /** The `floor` or `snapshot` record that set the compaction point. */
  compactionRef: MetaRef | null = null;
  /** A snapshot record that has no matching `installed` record yet. */
  snapshotRef: MetaRef | null = null;
  /** The state machine is durable up to this index, so the compaction point may advance to it. */
  released: LogIndex = ZERO_INDEX;
  /** Entries above this index are retained even if released. */
  held: LogIndex | null = null;
  /** Entries up to this index are released and not held. */
  discardable: LogIndex = ZERO_INDEX;
  /** Bytes of the entries above `discardable`. */
  bytesToKeep = 0;
  /** Index of the newest entry; the compaction point's when there is none. */
  last = 0;
  /** Bytes of the entries. */
  bytes = 0;
  readonly #entries: EntryIndex;

  /** @param segments - See `LogState.segments`. */
  constructor(group: GroupId, replica: ReplicaId, segments: Map<number, SegmentRef>) {
    this.#entries = new EntryIndex(segments);
    this.group = group;
    this.replica = replica;
  }

  release(index: LogIndex): void {
    if (index <= this.released) return;
    this.released = index;
    this.#updateDiscardable();
  }

  hold(index: LogIndex | null): void {
    this.held = index;
    this.#updateDiscardable();
  }

  get(index: number): EntryRef | undefined {
    return this.#entries.get(index);
  }

  isInSegment(index: number, segment: SegmentRef): boolean {
    return this.#entries.isInSegment(index, segment);
  }

  /** See `EntryIndex.onPlaced`. */
  onPlaced(ref: EntryRef): void {
    this.#entries.onPlaced(ref);
  }

  /** Approximate memory use of the index. */
  get indexBytes(): number {
    return this.#entries.bytes;
  }

  /** The first missing index between compaction point and end; null when there is none. */
  firstMissingIndex(): number | null {
    if (this.#entries.count === this.last - this.lastCompacted.index) return null;
    for (let i = this.lastCompacted.index + 1; i <= this.last; i++)
      if (!this.#entries.has(i)) return i;
    return null;
  }

  /** Appends entries, first truncating the log from the first entry's index. */
  append(refs: readonly EntryRef[]): void {
    const first = refs[0];
    if (first === undefined) return;
    this.#dropFrom(first.index);
    for (const ref of refs) this.insert(ref);
  }

  /** Inserts an entry, such as a relocated one, without truncating the log. */
  insert(ref: EntryRef): void {
    if (ref.index <= this.lastCompacted.index) return;
    this.#addBytes(ref.index, ref.size - this.#entries.sizeAt(ref.index));
    this.#entries.set(ref);
    if (ref.index > this.last) this.last = ref.index;
  }

  /** Discards entries up to and including `lastCompacted`. A lower compaction point is ignored. */
  advanceCompactionPoint(lastCompacted: EntryId, ref: MetaRef): void {
    if (lastCompacted.index < this.lastCompacted.index) return;
    this.compactionRef = ref;
    this.#retain(lastCompacted.index + 1, this.last);
    this.lastCompacted = lastCompacted;
    if (this.last < lastCompacted.index) this.last = lastCompacted.index;
  }

  /** The record that puts the compaction point at an entry. */
  floorAt({ index, term }: EntryId): MetaRecord {
    return { kind: 'floor', group: this.group, replica: this.replica, index, term };
  }

  /** The highest index that the compaction point may have. */
  get maxCompactionIndex(): number {
    return Math.min(this.discardable, this.last);
  }

  /** The record that brings the log toward both limits, or null to leave the log as it is. */
  floorForSizeLimit(maxBytes: number, maxEntries = Infinity): MetaRecord | null {
    let { bytes } = this;
    let index: number = this.lastCompacted.index;
    while (index < this.maxCompactionIndex) {
      if (bytes <= maxBytes && this.last - index <= maxEntries) break;
      index += 1;
      bytes -= this.#entries.sizeAt(index);
    }
    const lastDiscarded = this.get(index);
    return lastDiscarded === undefined ? null : this.floorAt(lastDiscarded);
  }

  /** The commit point of a snapshot's installation. */
  installSnapshot(record: SnapshotRecord, ref: MetaRef): void {
    const { index, term } = record;
    this.snapshotRef = ref;
    if (!record.keepsAbove && !ref.relocated) {
      this.#dropFrom(0);
      this.compactionRef = ref;
      this.lastCompacted = { index, term };
      this.last = index;
    } else {
      this.advanceCompactionPoint({ index, term }, ref);
    }
  }

  /** Clears the pending snapshot record if it is at or below `index`. */
  finishSnapshot(index: LogIndex): void {
    const record = this.snapshotRef?.record;
    if (record?.kind === 'snapshot' && record.index <= index) this.snapshotRef = null;
  }

  #addBytes(index: number, bytes: number): void {
    this.bytes += bytes;
    if (index > this.discardable) this.bytesToKeep += bytes;
  }

  /**
   * Visits only entries between the old and new index: this runs on every flush, and logs can be
   * long.
   */
  #updateDiscardable(): void {
    const before = this.discardable;
    const after = Math.min(this.released, this.held ?? this.released) as LogIndex;
    const top = Math.min(Math.max(before, after), this.last);
    for (let i = Math.max(Math.min(before, after), this.lastCompacted.index) + 1; i <= top; i++) {
      const bytes = this.#entries.sizeAt(i);
      this.bytesToKeep += after > before ? -bytes : bytes;
    }
    this.discardable = after;
  }

  #dropFrom(index: number): void {
    const first = Math.max(index, this.lastCompacted.index + 1);
    if (first > this.last) return;
    this.#retain(this.lastCompacted.index + 1, first - 1);
    this.last = first - 1;
  }

  #retain(from: number, to: number): void {
    this.#entries.retain(from, to, (index, size) => this.#addBytes(index, -size));
  }
}

const NO_HARD_STATE: HardState = { term: ZERO_TERM, vote: null, commit: ZERO_INDEX };

export class LogState {
  readonly groups = new Map<GroupId, GroupLog>();
  /** The newest tombstone of each group. Kept forever, because replica IDs must not be reused. */
  readonly tombstones = new Map<GroupId, MetaRef>();
  /** The segments that entries refer to, by number. Compaction deletes those that it removes. */
  readonly segments = new Map<number, SegmentRef>();

  apply(record: LogRecord): AppliedRecord {
    if (record.kind === 'append') {
      const refs = record.entries.map(pendingRef);
      const log = this.#getOrCreate(record);
      log?.append(refs);
      return { kind: 'append', owner: record, refs, onPlaced: (ref) => log?.onPlaced(ref) };
    }
    const ref: MetaRef = { record, relocated: false, frame: null };
    this.meta(ref);
    return { kind: 'meta', ref };
  }

  append(owner: Owner, refs: readonly EntryRef[]): void {
    this.#getOrCreate(owner)?.append(refs);
  }

  copy(owner: Owner, ref: EntryRef): void {
    this.#getOrCreate(owner)?.insert(ref);
  }

  meta(ref: MetaRef): void {
    const { record } = ref;
    if (record.kind === 'tombstone') {
      this.#applyTombstone(record, ref);
      return;
    }
    const log = this.#getOrCreate(record);
    if (log === null) return;
    switch (record.kind) {
      case 'hard-state':
        log.hardState = ref;
        return;
      case 'floor':
        log.advanceCompactionPoint({ index: record.index, term: record.term }, ref);
        return;
      case 'snapshot':
        log.installSnapshot(record, ref);
        return;
      case 'installed':
        log.finishSnapshot(record.index);
        return;
      default:
        unreachable(record);
    }
  }

  hold(group: GroupId, index: LogIndex | null): void {
    this.groups.get(group)?.hold(index);
  }

  /** See `LogStats.indexBytes`. */
  indexBytes(): number {
    let bytes = 0;
    for (const log of this.groups.values()) bytes += log.indexBytes;
    return bytes;
  }

  groupState(group: GroupId): RestoredGroup | null {
    const log = this.groups.get(group);
    return log === undefined ? null : restoreGroup(log);
  }

  lastCompacted(group: GroupId): EntryId | null {
    return this.groups.get(group)?.lastCompacted ?? null;
  }

  /** Selects entries as `Log.entries` does. Returns null if the group is unknown or any is compacted. */
  pick(group: GroupId, from: LogIndex, to: LogIndex, maxBytes: number): EntryRef[] | null {
    const log = this.groups.get(group);
    if (log === undefined || from <= log.lastCompacted.index) return null;
    const refs: EntryRef[] = [];
    let bytes = 0;
    for (let i: number = from; i <= Math.min(to, log.last); i++) {
      const ref = must(log.get(i), 'an entry between floor and end');
      bytes += ref.size;
      if (refs.length > 0 && bytes > maxBytes) break;
      refs.push(ref);
    }
    return refs;
  }

  cachedEntries(group: GroupId, from: LogIndex, to: LogIndex, maxBytes: number): LogEntry[] | null {
    const refs = this.pick(group, from, to, maxBytes);
    return refs === null ? null : fromMemory(refs);
  }

  toRestored(tornTail: RestoredLog['tornTail']): RestoredLog {
    const groups = new Map<GroupId, RestoredGroup>();
    for (const log of this.groups.values()) groups.set(log.group, restoreGroup(log));
    const tombstones = new Map<GroupId, ReplicaId>();
    for (const [group, ref] of this.tombstones) tombstones.set(group, ref.record.replica);
    return { groups, tombstones, tornTail };
  }

  /**
   * A newer replica ID replaces the group's log. Returns null for an older or tombstoned replica.
   */
  #getOrCreate(owner: Owner): GroupLog | null {
    const { group, replica } = owner;
    const log = this.groups.get(group);
    if (log !== undefined && log.replica === replica) return log;
    const tombstone = this.tombstones.get(group);
    if (tombstone !== undefined && replica <= tombstone.record.replica) return null;
    if (log !== undefined && replica < log.replica) return null;
    const created = new GroupLog(group, replica, this.segments);
    this.groups.set(group, created);
    return created;
  }

  #applyTombstone(owner: Owner, ref: MetaRef): void {
    const tombstone = this.tombstones.get(owner.group);
    if (tombstone !== undefined && tombstone.record.replica > owner.replica) return;
    this.tombstones.set(owner.group, ref);
    const log = this.groups.get(owner.group);
    if (log !== undefined && log.replica <= owner.replica) this.groups.delete(owner.group);
  }
}

function restoreGroup(log: GroupLog): RestoredGroup {
  const { lastCompacted } = log;
  const last = log.get(log.last) ?? lastCompacted;
  const lastIndex = last.index;
  function* entries(): Generator<EntryMeta> {
    for (let i = lastCompacted.index + 1; i <= lastIndex; i++) {
      const { index, term, kind, size } = must(log.get(i), 'a restored entry');
      yield { index, term, kind, size };
    }
  }
  const hard = log.hardState?.record;
  const snapshot = log.snapshotRef?.record;
  return {
    group: log.group,
    replica: log.replica,
    hardState: hard?.kind === 'hard-state' ? hard.state : NO_HARD_STATE,
    lastCompacted,
    last: { index: lastIndex, term: last.term },
    entries: { [Symbol.iterator]: entries },
    termAt: (index) =>
      (index === lastCompacted.index ? lastCompacted : log.get(index))?.term ?? null,
    snapshot: snapshot?.kind === 'snapshot' ? snapshot : null,
  };
}
