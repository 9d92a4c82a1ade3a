/**
 * The Raft log's metadata and cursors. Entry payloads are stored by the application. The compaction point is
 * the last compacted entry; `submitted` is the last entry passed to storage in a Ready.
 *
 * Invariants:
 * - `lastCompacted ≤ applied ≤ applying ≤ committed ≤ last` and `durable ≤ submitted ≤ last`.
 * - Committed entries are never truncated.
 * - A completed write marks entries durable only if they were not overwritten in the meantime.
 */
import { assert } from '../common/assert.js';
import { PackedArray } from '../common/packed-array.js';
import type { LogIndex, Term } from '../shard/ids.js';
import type {
  EntryId,
  EntryKind,
  EntryMeta,
  InitialState,
  Range,
  SnapshotToInstall,
} from './types.js';

interface ControlEntry {
  readonly index: LogIndex;
  readonly kind: 'noop' | 'config';
}

/** The entries of a Ready that is being persisted. `last` is lowered if they are overwritten. */
interface PendingWrite {
  readonly number: number;
  last: LogIndex;
}

type PendingSnapshot = Pick<SnapshotToInstall, 'lastCompacted' | 'members'>;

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

  /** Whether a log that contains this entry must lack one of the committed entries. */
  contradictsCommitted(index: LogIndex, term: Term, size?: number): boolean {
    // Terms never decrease along a log, which bounds those outside the retained, committed range.
    if (index > this.#committed) return term < this.termAt(this.#committed)!;
    if (index < this.#lastCompacted.index) return term > this.#lastCompacted.term;
    if (!this.matchTerm(index, term)) return true;
    // After a forgotten vote, two leaders can write different entries in the same term.
    return (
      size !== undefined && index > this.#lastCompacted.index && size !== this.#sizes.sizeAt(index)
    );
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

  /** Bytes of the entries in (`after`, `to`], either of which may be outside the log. */
  retainedBytes(after: LogIndex, to: LogIndex): number {
    const start = Math.max(after, this.#lastCompacted.index) as LogIndex;
    const end = Math.min(to, this.last) as LogIndex;
    return start < end ? this.#sizes.between(start, end) : 0;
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

  hasConfChange({ from, to }: Range): boolean {
    return this.#controlEntries.some(
      ({ kind, index }) => kind === 'config' && index >= from && index <= to,
    );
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
    const install = this.#snapshot;
    if (install?.number != null && install.number <= number) {
      const { index } = install.snapshot.lastCompacted;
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
    this.#controlEntries = this.#controlEntries.filter(({ index }) => index <= last);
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
    this.#controlEntries = this.#controlEntries.filter(({ index }) => index > lastCompacted.index);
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

/**
 * Run-length encoding of entry terms, so memory grows per election rather than per entry. Runs are
 * contiguous, their terms strictly increase, and the first starts at the last compacted entry (the
 * compaction point).
 */
export class TermRuns {
  /** First index of each run; the first is the compaction point itself. */
  readonly #starts: LogIndex[];
  readonly #terms: Term[];
  #last: LogIndex;

  constructor(index: LogIndex, term: Term) {
    this.#starts = [index];
    this.#terms = [term];
    this.#last = index;
  }

  get last(): LogIndex {
    return this.#last;
  }

  get lastTerm(): Term {
    return this.#terms[this.#terms.length - 1]!;
  }

  /** The term at `index`, or null if it is below the compaction point or beyond the last index. */
  at(index: LogIndex): Term | null {
    if (index > this.#last || index < this.#starts[0]!) return null;
    return this.#terms[this.#findRun(index)]!;
  }

  append(term: Term): LogIndex {
    assert(term >= this.lastTerm, 'entry terms must not decrease');
    this.#last = (this.#last + 1) as LogIndex;
    if (term !== this.lastTerm) {
      this.#starts.push(this.#last);
      this.#terms.push(term);
    }
    return this.#last;
  }

  /** Discards the entries after `last`. */
  truncate(last: LogIndex): void {
    assert(last >= this.#starts[0]!, 'cannot truncate below the compacted index');
    while (this.#starts.length > 1 && this.#starts[this.#starts.length - 1]! > last) {
      this.#starts.pop();
      this.#terms.pop();
    }
    this.#last = last;
  }

  /** Advances the compaction point to `index`, which must be in the log. */
  compact(index: LogIndex): void {
    const run = this.#findRun(index);
    this.#starts.splice(0, run);
    this.#terms.splice(0, run);
    this.#starts[0] = index;
  }

  /**
   * Returns the largest index ≤ `index` whose term is ≤ `term`: the last point at which the other
   * log could match (Raft paper, §5.3). The result is clamped to the bounds of this log.
   */
  findConflictByTerm(index: LogIndex, term: Term): LogIndex {
    let candidate = index > this.#last ? this.#last : index;
    if (candidate <= this.#starts[0]!) return this.#starts[0]!;
    for (let run = this.#findRun(candidate); run > 0; run--) {
      if (this.#terms[run]! <= term) return candidate;
      candidate = (this.#starts[run]! - 1) as LogIndex;
    }
    return this.#terms[0]! <= term ? candidate : this.#starts[0]!;
  }

  #findRun(index: LogIndex): number {
    let low = 0;
    let high = this.#starts.length - 1;
    if (index >= this.#starts[high]!) return high;
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      if (this.#starts[middle]! <= index) low = middle;
      else high = middle - 1;
    }
    return low;
  }
}

/**
 * Prefix sums of entry sizes: the size of a range is a subtraction, and a size limit is a binary
 * search.
 */
export class EntrySizes {
  /** By index, the cumulative size of all entries up to and including it. */
  readonly #sums = new PackedArray();
  #lastCompacted: LogIndex;
  #last: LogIndex;

  constructor(lastCompacted: LogIndex) {
    this.#lastCompacted = lastCompacted;
    this.#last = lastCompacted;
    this.#sums.set(lastCompacted, 0);
  }

  append(size: number): void {
    assert(size >= 0, 'entry size must not be negative');
    const sum = this.#sums.get(this.#last) + size;
    this.#last = after(this.#last);
    this.#sums.set(this.#last, sum);
  }

  truncate(last: LogIndex): void {
    this.#last = last;
  }

  compact(index: LogIndex): void {
    this.#lastCompacted = index;
    this.#sums.retain(index, this.#last);
  }

  /** Total bytes of the entries in (after, to]. */
  between(after: LogIndex, to: LogIndex): number {
    return this.#at(to) - this.#at(after);
  }

  sizeAt(index: LogIndex): number {
    return this.#at(index) - this.#at((index - 1) as LogIndex);
  }

  /**
   * The last index in [from, to] such that the range fits in `maxBytes`; always at least `from`.
   */
  lastIndexWithin(from: LogIndex, to: LogIndex, maxBytes: number): LogIndex {
    const limit = this.#at((from - 1) as LogIndex) + maxBytes;
    if (this.#at(to) <= limit) return to;
    let low: number = from;
    let high: number = to;
    while (low < high) {
      // Avoid bit shifts: indexes can exceed 32 bits.
      const middle = low + Math.ceil((high - low) / 2);
      if (this.#at(middle as LogIndex) <= limit) low = middle;
      else high = middle - 1;
    }
    return low as LogIndex;
  }

  #at(index: LogIndex): number {
    assert(index >= this.#lastCompacted && index <= this.#last, 'index is out of the log bounds');
    return this.#sums.get(index);
  }
}
