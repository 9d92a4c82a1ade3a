/**
 * The Raft log's metadata and cursors. Entry payloads are stored by the application. The compaction point is
 * the last compacted entry; `submitted` is the last entry passed to storage in a Ready.
 *
 * Invariants:
 * - `lastCompacted ≤ applied ≤ applying ≤ committed ≤ last` and `durable ≤ submitted ≤ last`.
 * - Committed entries are never truncated.
 * - A completed write marks entries durable only if they were not overwritten in the meantime.
 */
import { assert } from '../../common/assert.js';
import type { LogIndex, Term } from '../../common/ids.js';
import type {
  ConfState,
  EntryId,
  EntryKind,
  EntryMeta,
  InitialState,
  Range,
  SnapshotToInstall,
} from '../types.js';
import { EntrySizes } from './sizes.js';
import { TermRuns } from './terms.js';

interface ControlEntry {
  readonly index: LogIndex;
  readonly kind: 'noop' | 'config';
}

/** The entries of a Ready that is being persisted. `last` is lowered if they are overwritten. */
interface PendingWrite {
  readonly number: number;
  last: LogIndex;
}

export interface PendingSnapshot {
  readonly lastCompacted: EntryId;
  readonly members: ConfState;
}

const before = (index: LogIndex): LogIndex => (index - 1) as LogIndex;
const after = (index: LogIndex): LogIndex => (index + 1) as LogIndex;

export class RaftLog {
  #lastCompacted: EntryId;
  #runs: TermRuns;
  #sizes: EntrySizes;
  /** Config and no-op entries above the compaction point, in index order. All other entries are normal. */
  #controlEntries: ControlEntry[] = [];
  #pendingWrites: PendingWrite[] = [];
  #committed: LogIndex;
  #applying: LogIndex;
  #applied: LogIndex;
  #durable: LogIndex;
  #submitted: LogIndex;
  /** The snapshot being installed. `number` is the Ready that carries it, or null before that. */
  #snapshot: { readonly snapshot: PendingSnapshot; number: number | null } | null = null;

  constructor(initial: InitialState) {
    const { lastCompacted, hardState, applied } = initial;
    this.#lastCompacted = lastCompacted;
    this.#runs = new TermRuns(lastCompacted.index, lastCompacted.term);
    this.#sizes = new EntrySizes(lastCompacted.index);
    for (const entry of initial.entries) this.#push(entry);
    this.#applied = Math.max(applied, lastCompacted.index) as LogIndex;
    this.#applying = this.#applied;
    this.#committed = Math.max(hardState.commit, this.#applied) as LogIndex;
    this.#durable = this.last;
    this.#submitted = this.last;
    this.checkInvariants();
  }

  get lastCompacted(): EntryId {
    return this.#lastCompacted;
  }
  get last(): LogIndex {
    return this.#runs.last;
  }
  get lastTerm(): Term {
    return this.#runs.lastTerm;
  }
  get committed(): LogIndex {
    return this.#committed;
  }
  get applying(): LogIndex {
    return this.#applying;
  }
  get applied(): LogIndex {
    return this.#applied;
  }
  /** The highest index up to which local storage matches this log. */
  get durable(): LogIndex {
    return this.#durable;
  }
  get installingSnapshot(): boolean {
    return this.#snapshot !== null;
  }

  termAt(index: LogIndex): Term | null {
    return this.#runs.at(index);
  }

  matchTerm(index: LogIndex, term: Term): boolean {
    return this.#runs.at(index) === term;
  }

  findConflictByTerm(index: LogIndex, term: Term): LogIndex {
    return this.#runs.findConflictByTerm(index, term);
  }

  /**
   * Whether a log ending at (lastTerm, lastIndex) is at least as up to date as this one (Raft
   * paper, §5.4.1).
   */
  isUpToDate(lastTerm: Term, lastIndex: LogIndex): boolean {
    return lastTerm > this.lastTerm || (lastTerm === this.lastTerm && lastIndex >= this.last);
  }

  get uncommittedBytes(): number {
    return this.#sizes.between(this.#committed, this.last);
  }

  bytes(range: Range): number {
    return this.#sizes.between(before(range.from), range.to);
  }

  lastIndexWithin(from: LogIndex, maxBytes: number): LogIndex {
    return this.#sizes.lastIndexWithin(from, this.last, maxBytes);
  }

  slice(from: LogIndex, to: LogIndex): EntryMeta[] {
    const entries: EntryMeta[] = [];
    for (let i = from; i <= to; i++) {
      const term = this.#runs.at(i);
      assert(term !== null && i > this.#lastCompacted.index, 'slice is out of the log bounds');
      entries.push({ index: i, term, kind: this.#kindAt(i), size: this.#sizes.sizeAt(i) });
    }
    return entries;
  }

  hasConfChange(range: Range): boolean {
    for (let i = this.#controlEntries.length - 1; i >= 0; i--) {
      const entry = this.#controlEntries[i]!;
      if (entry.index < range.from) return false;
      if (entry.kind === 'config' && entry.index <= range.to) return true;
    }
    return false;
  }

  append(term: Term, kind: EntryKind, size: number): LogIndex {
    const index = after(this.last);
    this.#push({ index, term, kind, size });
    return index;
  }

  /** Appends the leader's entries, first truncating any existing entries at the same indexes. */
  truncateAndAppend(entries: readonly EntryMeta[]): void {
    const first = entries[0];
    if (first === undefined) return;
    assert(first.index > this.#committed, 'cannot overwrite a committed entry');
    if (first.index <= this.last) this.#truncate(before(first.index));
    for (const entry of entries) this.#push(entry);
  }

  commitTo(index: LogIndex): boolean {
    if (index <= this.#committed) return false;
    assert(index <= this.last, 'commit index is beyond the last index');
    this.#committed = index;
    return true;
  }

  appliedTo(index: LogIndex): void {
    assert(
      index <= this.#applying,
      'applied index is beyond the committed entries returned by ready()',
    );
    if (index > this.#applied) this.#applied = index;
  }

  /**
   * The next entries to apply: committed and locally durable. Null while a snapshot is being
   * installed.
   */
  get nextCommitted(): Range | null {
    if (this.#snapshot !== null) return null;
    const to = Math.min(this.#committed, this.#durable) as LogIndex;
    return to > this.#applying ? { from: after(this.#applying), to } : null;
  }

  takeCommitted(): Range | null {
    const range = this.nextCommitted;
    if (range !== null) this.#applying = range.to;
    return range;
  }

  get hasUnstableEntries(): boolean {
    return this.#submitted < this.last;
  }

  /** Returns the entries not yet submitted to storage and assigns them to Ready `number`. */
  takeUnstableEntries(number: number): EntryMeta[] {
    if (!this.hasUnstableEntries) return [];
    const entries = this.slice(after(this.#submitted), this.last);
    this.#submitted = this.last;
    this.#pendingWrites.push({ number, last: this.last });
    return entries;
  }

  get hasSnapshot(): boolean {
    return this.#snapshot !== null && this.#snapshot.number === null;
  }

  /** Call before `takeUnstableEntries`: `keepsAbove` refers only to entries of earlier Readys. */
  takeSnapshot(number: number): SnapshotToInstall | null {
    if (this.#snapshot === null || this.#snapshot.number !== null) return null;
    this.#snapshot.number = number;
    const { lastCompacted, members } = this.#snapshot.snapshot;
    return { lastCompacted, members, keepsAbove: this.#submitted > lastCompacted.index };
  }

  /** Records that all Readys up to `number` have been persisted. */
  stableTo(number: number): void {
    while (this.#pendingWrites.length > 0 && this.#pendingWrites[0]!.number <= number) {
      const { last } = this.#pendingWrites.shift()!;
      if (last > this.#durable) this.#durable = last;
    }
    const installingSnapshot = this.#snapshot;
    if (installingSnapshot?.number != null && installingSnapshot.number <= number) {
      const { index } = installingSnapshot.snapshot.lastCompacted;
      if (index > this.#applied) this.#applied = index;
      this.#snapshot = null;
    }
  }

  /** Discards entries up to and including `index`. */
  compact(index: LogIndex): void {
    if (index <= this.#lastCompacted.index) return;
    assert(index <= this.#applied, 'cannot compact beyond the applied index');
    const term = this.#runs.at(index);
    assert(term !== null, 'compaction index is out of the log bounds');
    this.#compactTo({ index, term });
  }

  /**
   * Replaces the log up to the snapshot's index. Later entries are retained only if the log
   * contains the snapshot's (index, term).
   */
  restore(snapshot: PendingSnapshot): void {
    const { lastCompacted } = snapshot;
    assert(lastCompacted.index > this.#applied, 'snapshot must be ahead of the applied index');
    if (this.matchTerm(lastCompacted.index, lastCompacted.term)) this.#compactTo(lastCompacted);
    else this.#clear(lastCompacted);
    this.#committed = Math.max(this.#committed, lastCompacted.index) as LogIndex;
    this.#applying = lastCompacted.index;
    this.#applied = lastCompacted.index;
    this.#snapshot = { snapshot, number: null };
  }

  checkInvariants(): void {
    assert(this.#lastCompacted.index <= this.#applied, 'floor ≤ applied');
    assert(this.#applied <= this.#applying, 'applied ≤ applying');
    assert(this.#applying <= this.#committed, 'applying ≤ committed');
    assert(this.#committed <= this.last, 'committed ≤ last');
    assert(this.#durable <= this.#submitted, 'durable ≤ submitted');
    assert(this.#submitted <= this.last, 'submitted ≤ last');
  }

  #push(entry: EntryMeta): void {
    assert(entry.index === after(this.last), 'log entries must be contiguous');
    this.#runs.append(entry.term);
    this.#sizes.append(entry.size);
    if (entry.kind !== 'normal')
      this.#controlEntries.push({ index: entry.index, kind: entry.kind });
  }

  #truncate(last: LogIndex): void {
    this.#runs.truncate(last);
    this.#sizes.truncate(last);
    while (
      this.#controlEntries.length > 0 &&
      this.#controlEntries[this.#controlEntries.length - 1]!.index > last
    ) {
      this.#controlEntries.pop();
    }
    this.#durable = Math.min(this.#durable, last) as LogIndex;
    this.#submitted = Math.min(this.#submitted, last) as LogIndex;
    // An in-flight write can complete after its entries were overwritten and then restored by a
    // third write (the ABA problem). It only proves durability of the prefix that was never
    // truncated.
    for (const write of this.#pendingWrites) write.last = Math.min(write.last, last) as LogIndex;
  }

  #compactTo(lastCompacted: EntryId): void {
    this.#runs.compact(lastCompacted.index);
    this.#sizes.compact(lastCompacted.index);
    const firstRetained = this.#controlEntries.findIndex(
      (entry) => entry.index > lastCompacted.index,
    );
    this.#controlEntries.splice(0, firstRetained < 0 ? this.#controlEntries.length : firstRetained);
    this.#lastCompacted = lastCompacted;
    // Entries covered by a snapshot count as durable: acks and apply wait for the snapshot's Ready.
    this.#durable = Math.max(this.#durable, lastCompacted.index) as LogIndex;
    this.#submitted = Math.max(this.#submitted, lastCompacted.index) as LogIndex;
  }

  #clear(lastCompacted: EntryId): void {
    this.#lastCompacted = lastCompacted;
    this.#runs = new TermRuns(lastCompacted.index, lastCompacted.term);
    this.#sizes = new EntrySizes(lastCompacted.index);
    this.#controlEntries = [];
    this.#durable = lastCompacted.index;
    this.#submitted = lastCompacted.index;
    for (const write of this.#pendingWrites)
      write.last = Math.min(write.last, lastCompacted.index) as LogIndex;
  }

  #kindAt(index: LogIndex): EntryKind {
    for (let i = this.#controlEntries.length - 1; i >= 0; i--) {
      const entry = this.#controlEntries[i]!;
      if (entry.index < index) break;
      if (entry.index === index) return entry.kind;
    }
    return 'normal';
  }
}
