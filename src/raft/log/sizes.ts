/**
 * Prefix sums of entry sizes: the size of a range is a subtraction, and a size limit is a binary
 * search.
 */
import { assert } from '../../common/assert.js';
import type { LogIndex } from '../../common/ids.js';

/** Compacted sums are removed in bulk, once they reach this count and half of the array. */
const TRIM_THRESHOLD = 1024;

export class EntrySizes {
  /** `sums[i]` is the cumulative size of all entries up to and including index `base + i`. */
  #sums: number[] = [0];
  #base: LogIndex;

  constructor(lastCompacted: LogIndex) {
    this.#base = lastCompacted;
  }

  append(size: number): void {
    assert(size >= 0, 'entry size must not be negative');
    this.#sums.push(this.#sums[this.#sums.length - 1]! + size);
  }

  truncate(last: LogIndex): void {
    this.#sums.length = last - this.#base + 1;
  }

  compact(index: LogIndex): void {
    const compacted = index - this.#base;
    if (compacted < TRIM_THRESHOLD || compacted * 2 < this.#sums.length) return;
    this.#sums.splice(0, compacted);
    this.#base = index;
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
    const sum = this.#sums[index - this.#base];
    assert(sum !== undefined, 'index is out of the log bounds');
    return sum;
  }
}
