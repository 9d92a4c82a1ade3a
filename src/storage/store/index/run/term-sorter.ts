/**
 * Sorts the terms of many documents without making a string or an object for any of them. One text can
 * have over a million, which would take more than 100 MiB as the keys of a `Map`.
 */

import { type ByteKey, getLatin1 } from '../../../../common/bytes.js';
import type { Steps } from '../../../../common/steps.js';
import type { DocumentTerms } from './types.js';

/** Fewer entries are sorted by insertion. */
const MIN_RADIX_ENTRIES = 24;
const ENTRIES_PER_STEP = 16 * 1024;
/** One for each byte, after one for the end of a term. */
const DIGITS = 257;

/** An entry is a position in `termEnds`. The same term may have many. */
export class TermSorter {
  /** After `sort`, the entries in the order of their terms. */
  readonly order: Uint32Array;
  readonly #bytes: Uint8Array;
  readonly #ends: Uint32Array;

  constructor({ termBytes, termEnds }: DocumentTerms) {
    this.#bytes = termBytes;
    this.#ends = termEnds;
    this.order = new Uint32Array(termEnds.length);
    for (let entry = 0; entry < termEnds.length; entry++) this.order[entry] = entry;
  }

  term(entry: number): ByteKey {
    return getLatin1(this.#bytes, this.#start(entry), this.#ends[entry]!);
  }

  /** Compares two entries' terms, whose first `depth` bytes are equal. */
  compare(a: number, b: number, depth = 0): number {
    const bytes = this.#bytes;
    const aEnd = this.#ends[a]!;
    const bEnd = this.#ends[b]!;
    let i = this.#start(a) + depth;
    let j = this.#start(b) + depth;
    for (; i < aEnd && j < bEnd; i++, j++) if (bytes[i] !== bytes[j]) return bytes[i]! - bytes[j]!;
    return aEnd - i - (bEnd - j);
  }

  /** An MSD radix sort. It is stable, so the documents of each term stay in order. */
  *sort(): Steps {
    const { order } = this;
    const spare = new Uint32Array(order.length);
    const offsets = new Uint32Array(DIGITS);
    const stack = [0, order.length, 0];
    for (let work = 0; stack.length > 0;) {
      const depth = stack.pop()!;
      const end = stack.pop()!;
      const start = stack.pop()!;
      work += end - start + MIN_RADIX_ENTRIES;
      if (work >= ENTRIES_PER_STEP) {
        work = 0;
        yield;
      }
      if (end - start < MIN_RADIX_ENTRIES) {
        this.#sortByInsertion(start, end, depth);
        continue;
      }
      offsets.fill(0);
      for (let from = start; from < end; from += ENTRIES_PER_STEP) {
        if (from > start) yield;
        this.#count(from, Math.min(from + ENTRIES_PER_STEP, end), depth, offsets);
      }
      for (let digit = 0, at = start; digit < DIGITS; digit++) {
        const count = offsets[digit]!;
        if (digit > 0 && count > 1) stack.push(at, at + count, depth + 1);
        offsets[digit] = at;
        at += count;
      }
      for (let from = start; from < end; from += ENTRIES_PER_STEP) {
        if (from > start) yield;
        this.#distribute(from, Math.min(from + ENTRIES_PER_STEP, end), depth, offsets, spare);
      }
      order.set(spare.subarray(start, end), start);
    }
  }

  #start(entry: number): number {
    return entry === 0 ? 0 : this.#ends[entry - 1]!;
  }

  #digit(entry: number, depth: number): number {
    const at = this.#start(entry) + depth;
    return at < this.#ends[entry]! ? this.#bytes[at]! + 1 : 0;
  }

  #count(from: number, to: number, depth: number, counts: Uint32Array): void {
    for (let i = from; i < to; i++) counts[this.#digit(this.order[i]!, depth)]!++;
  }

  #distribute(from: number, to: number, depth: number, offsets: Uint32Array, target: Uint32Array) {
    for (let i = from; i < to; i++) {
      const entry = this.order[i]!;
      target[offsets[this.#digit(entry, depth)]!++] = entry;
    }
  }

  #sortByInsertion(start: number, end: number, depth: number): void {
    const { order } = this;
    for (let i = start + 1; i < end; i++) {
      const entry = order[i]!;
      let at = i;
      for (; at > start && this.compare(order[at - 1]!, entry, depth) > 0; at--)
        order[at] = order[at - 1]!;
      order[at] = entry;
    }
  }
}
