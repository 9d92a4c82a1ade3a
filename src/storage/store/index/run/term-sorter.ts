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

/** An entry is one term of one document. Entries are numbered by document, and then as given. */
export class TermSorter {
  /** The entries. After `sort`, by term and then by document. */
  readonly order: Uint32Array;
  /** The document of each entry, and the first entry of each document. */
  readonly docs: Uint32Array;
  readonly firstEntries: Uint32Array;
  readonly #documents: readonly (DocumentTerms | null)[];
  readonly #bytes: Buffer;
  readonly #starts: Uint32Array;

  constructor(documents: readonly (DocumentTerms | null)[]) {
    let entries = 0;
    let bytes = 0;
    for (const document of documents) {
      entries += document?.termEnds.length ?? 0;
      bytes += document?.termEnds.at(-1) ?? 0;
    }
    this.#documents = documents;
    this.order = new Uint32Array(entries);
    this.docs = new Uint32Array(entries);
    this.firstEntries = new Uint32Array(documents.length);
    this.#bytes = Buffer.allocUnsafe(bytes);
    this.#starts = new Uint32Array(entries + 1);
  }

  term(entry: number): ByteKey {
    return getLatin1(this.#bytes, this.#starts[entry]!, this.#starts[entry + 1]!);
  }

  /** Compares two entries' terms, whose first `depth` bytes are equal. */
  compare(a: number, b: number, depth = 0): number {
    const bytes = this.#bytes;
    const starts = this.#starts;
    const aEnd = starts[a + 1]!;
    const bEnd = starts[b + 1]!;
    let i = starts[a]! + depth;
    let j = starts[b]! + depth;
    for (; i < aEnd && j < bEnd; i++, j++) if (bytes[i] !== bytes[j]) return bytes[i]! - bytes[j]!;
    return aEnd - i - (bEnd - j);
  }

  /** An MSD radix sort. It is stable, so the documents of each term stay in order. */
  *sort(): Steps {
    yield* this.#gather();
    const { order } = this;
    const spare = new Uint32Array(order.length);
    const offsets = new Uint32Array(DIGITS);
    const stack = [0, order.length, 0];
    for (let work = 0; stack.length > 0; ) {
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

  *#gather(): Steps {
    let entry = 0;
    for (const [doc, document] of this.#documents.entries()) {
      this.firstEntries[doc] = entry;
      if (document === null) continue;
      const { termBytes, termEnds } = document;
      const base = this.#starts[entry]!;
      this.#bytes.set(termBytes.subarray(0, termEnds.at(-1) ?? 0), base);
      for (let i = 0; i < termEnds.length; i++) {
        this.order[entry] = entry;
        this.docs[entry] = doc;
        this.#starts[++entry] = base + termEnds[i]!;
        if (entry % ENTRIES_PER_STEP === 0) yield;
      }
    }
  }

  #digit(entry: number, depth: number): number {
    const at = this.#starts[entry]! + depth;
    return at < this.#starts[entry + 1]! ? this.#bytes[at]! + 1 : 0;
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
