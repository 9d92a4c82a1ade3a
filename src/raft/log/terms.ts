/**
 * Run-length encoding of entry terms, so memory grows per election rather than per entry. Runs are
 * contiguous, their terms strictly increase, and the first starts at the last compacted entry (the
 * compaction point).
 */
import { assert } from '../../common/assert.js';
import type { LogIndex, Term } from '../../common/ids.js';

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
