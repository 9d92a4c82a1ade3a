/**
 * The in-memory index of one group's log: its hard state, its compaction point (the last compacted index and
 * term), and the location of each live entry. Writes and replay use the same methods, so they
 * always agree. During replay there may be gaps, which relocated entries fill later.
 */
import type { GroupId, LogIndex, ReplicaId, Term } from '../../common/ids.js';
import { ZERO_INDEX, ZERO_TERM } from '../../common/ids.js';
import type { EntryId } from '../../raft/types.js';
import type { EntryRef, MetaRef, SnapshotRecord } from './refs.js';

export const NOTHING_COMPACTED: EntryId = { index: ZERO_INDEX, term: ZERO_TERM };

export class GroupLog {
  readonly group: GroupId;
  readonly replica: ReplicaId;
  hardState: MetaRef | null = null;
  lastCompacted: EntryId = NOTHING_COMPACTED;
  /** The compaction point or snapshot record that set the compaction point. */
  compactionRef: MetaRef | null = null;
  /** A snapshot record that has no matching `installed` record yet. */
  snapshotRef: MetaRef | null = null;
  #released: LogIndex = ZERO_INDEX;
  #held: LogIndex | null = null;
  #discardable: LogIndex = ZERO_INDEX;
  #bytesToKeep = 0;
  /** Index of the newest entry; the compaction point's when there is none. */
  last = 0;
  /** Bytes of the entries. */
  bytes = 0;
  readonly #entries = new Map<number, EntryRef>();

  constructor(group: GroupId, replica: ReplicaId) {
    this.group = group;
    this.replica = replica;
  }

  /** The state machine is durable up to this index, so the compaction point may advance to it. */
  get released(): LogIndex {
    return this.#released;
  }

  /** Entries above this index are retained even if released. */
  get held(): LogIndex | null {
    return this.#held;
  }

  /** Entries up to this index are released and not held. */
  get discardable(): LogIndex {
    return this.#discardable;
  }

  /** Bytes of the entries above `discardable`. */
  get bytesToKeep(): number {
    return this.#bytesToKeep;
  }

  release(index: LogIndex): void {
    if (index <= this.#released) return;
    this.#released = index;
    this.#updateDiscardable();
  }

  hold(index: LogIndex | null): void {
    this.#held = index;
    this.#updateDiscardable();
  }

  get(index: number): EntryRef | undefined {
    return this.#entries.get(index);
  }

  get size(): number {
    return this.#entries.size;
  }

  /** In no particular order. */
  refs(): IterableIterator<EntryRef> {
    return this.#entries.values();
  }

  /** The first missing index between compaction point and end; null when there is none. */
  firstMissingIndex(): number | null {
    if (this.#entries.size === this.last - this.lastCompacted.index) return null;
    for (let i = this.lastCompacted.index + 1; i <= this.last; i++)
      if (!this.#entries.has(i)) return i;
    return null;
  }

  /** Appends entries, first truncating the log from the first entry's index. */
  append(refs: readonly EntryRef[]): void {
    const first = refs[0];
    if (first === undefined) return;
    this.#dropFrom(first.index);
    for (const ref of refs) this.#put(ref);
  }

  /** Inserts a relocated entry without truncating the log. */
  copy(ref: EntryRef): void {
    this.#put(ref);
  }

  /** Discards entries up to and including `lastCompacted`. A lower compaction point is ignored. */
  advanceCompactionPoint(lastCompacted: EntryId, ref: MetaRef): void {
    if (lastCompacted.index < this.lastCompacted.index) return;
    this.compactionRef = ref;
    this.#setCompactionPoint(lastCompacted);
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

  #put(ref: EntryRef): void {
    if (ref.index <= this.lastCompacted.index) return;
    this.#delete(ref.index);
    this.#entries.set(ref.index, ref);
    this.#addBytes(ref.index, ref.size);
    if (ref.index > this.last) this.last = ref.index;
  }

  #delete(index: number): void {
    const ref = this.#entries.get(index);
    if (ref === undefined) return;
    this.#addBytes(index, -ref.size);
    this.#entries.delete(index);
  }

  #addBytes(index: number, bytes: number): void {
    this.bytes += bytes;
    if (index > this.#discardable) this.#bytesToKeep += bytes;
  }

  /**
   * Visits only entries between the old and new index: this runs on every flush, and logs can be
   * long.
   */
  #updateDiscardable(): void {
    const before = this.#discardable;
    const after = Math.min(this.#released, this.#held ?? this.#released) as LogIndex;
    const top = Math.min(Math.max(before, after), this.last);
    for (let i = Math.max(Math.min(before, after), this.lastCompacted.index) + 1; i <= top; i++) {
      const bytes = this.#entries.get(i)?.size ?? 0;
      this.#bytesToKeep += after > before ? -bytes : bytes;
    }
    this.#discardable = after;
  }

  #dropFrom(index: number): void {
    const first = Math.max(index, this.lastCompacted.index + 1);
    if (first > this.last) return;
    this.#dropRange(first, this.last);
    this.last = first - 1;
  }

  #setCompactionPoint(lastCompacted: EntryId): void {
    this.#dropRange(this.lastCompacted.index + 1, Math.min(lastCompacted.index, this.last));
    this.lastCompacted = lastCompacted;
    if (this.last < lastCompacted.index) this.last = lastCompacted.index;
  }

  /** Iterates over the map when the range is sparse, as when replay has not seen the compaction point yet. */
  #dropRange(from: number, to: number): void {
    if (to - from < this.#entries.size) {
      for (let i = from; i <= to; i++) this.#delete(i);
      return;
    }
    for (const index of [...this.#entries.keys()]) {
      if (index >= from && index <= to) this.#delete(index);
    }
  }
}

/** The term at `index`, or null if it is neither a live entry nor the compaction point. */
export function termAt(log: GroupLog, index: LogIndex): Term | null {
  if (index === log.lastCompacted.index) return log.lastCompacted.term;
  return log.get(index)?.term ?? null;
}
