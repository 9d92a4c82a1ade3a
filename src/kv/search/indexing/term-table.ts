/**
 * Collects the distinct terms of one document, with their frequencies and positions.
 *
 * A text of 8 MiB can have over a million distinct words. As strings in a `Map`, they would take more
 * than 150 MiB. So this is a hash table with open addressing, and all its data is in typed arrays.
 */

import { type ByteKey, getLatin1 } from '../../../common/bytes.js';
import { systemRandom } from '../../../common/prng.js';
import type { Steps } from '../../../common/steps.js';
import type { DocumentTerms } from '../../../storage/store/index/run/types.js';
import { TERM_HEADER_BYTES, TERM_KINDS } from './terms.js';

/** Keeps a client from choosing words that collide. The results do not depend on it. */
const SEED = systemRandom.below(2 ** 32) | 0;
const INITIAL_ITEMS = 4096;
const INITIAL_BYTES = 64 * 1024;
const INITIAL_SLOTS = 64;
/** The slots double when three quarters are taken. */
const MAX_SLOTS_PER_TERM = 3;
/** The loops that use this take a few nanoseconds per item. */
const ITEMS_PER_YIELD = 16 * 1024;
/** More than a table that can be recycled holds. */
const MAX_COPIED_BYTES = 1024 * 1024;
/** Longer terms are compared by a native call. */
const SHORT_TERM_BYTES = 64;

/** In the sequence of words, this stands for the start of a field, and `RESTART + n` for `n` unused positions. */
const RESTART = 0x2000_0000;
/** What a term takes in the table's arrays. */
const TERM_BYTES = 20;

function withRoom(array: Uint32Array, length: number): Uint32Array {
  if (length <= array.length) return array;
  const larger = new Uint32Array(length + (length >>> 1));
  larger.set(array);
  return larger;
}

/** To add a term, call `begin`, `append` and `add`. `reserve` must have made room for it. */
export class TermTable {
  /** The number of terms. They are numbered from 0, in the order in which they were first added. */
  size = 0;
  /** The terms, and after them the current one. */
  #bytes = Buffer.allocUnsafeSlow(INITIAL_BYTES);
  #ends: Uint32Array = new Uint32Array(INITIAL_ITEMS);
  #hashes: Uint32Array = new Uint32Array(INITIAL_ITEMS);
  #frequencies: Uint32Array = new Uint32Array(INITIAL_ITEMS);
  /** A term's number plus 1, or 0 if the slot is free. Only the first `#mask + 1` are in use. */
  #slots: Uint32Array = new Uint32Array(MAX_SLOTS_PER_TERM * INITIAL_ITEMS);
  #mask = INITIAL_SLOTS - 1;
  /** The term at each position. */
  #sequence: Uint32Array = new Uint32Array(INITIAL_ITEMS);
  #sequenceLength = 0;
  #positionCount = 0;
  #skippedCount = 0;
  /** The end of the current term, and its hash so far. */
  #end = 0;
  #hash = 0;

  get #isLarge(): boolean {
    const items = Math.max(this.#sequence.length, this.#ends.length);
    return this.#bytes.length > INITIAL_BYTES || items > 4 * INITIAL_ITEMS;
  }

  /** Empties the table. Returns false instead if it has grown too large to be worth keeping. */
  recycle(): boolean {
    if (this.#isLarge) return false;
    this.#mask = INITIAL_SLOTS - 1;
    this.#slots.fill(0, 0, INITIAL_SLOTS);
    this.size = this.#sequenceLength = this.#positionCount = this.#skippedCount = this.#end = 0;
    return true;
  }

  /**
   * Grows the arrays as `reserve` does, but puts no more slots to use. Call it with an upper bound before a long text.
   * Pages that are never written take no memory, whereas growing in steps would leave twice the final
   * size as garbage.
   */
  expect(terms: number, bytes: number): void {
    const neededBytes = this.#end + bytes + (terms + 1) * TERM_HEADER_BYTES;
    if (neededBytes > this.#bytes.length) {
      const larger = Buffer.allocUnsafeSlow(neededBytes + (neededBytes >>> 1));
      this.#bytes.copy(larger, 0, 0, this.#end);
      this.#bytes = larger;
    }
    const size = this.size + terms;
    this.#ends = withRoom(this.#ends, size);
    this.#hashes = withRoom(this.#hashes, size);
    this.#frequencies = withRoom(this.#frequencies, size);
    this.#slots = withRoom(this.#slots, MAX_SLOTS_PER_TERM * size);
    this.#sequence = withRoom(this.#sequence, this.#sequenceLength + terms);
  }

  /** Makes room for this many more terms and positions, with this many bytes after their headers. */
  *reserve(terms: number, bytes: number): Steps {
    this.expect(terms, bytes);
    const size = this.size + terms;
    let count = this.#mask + 1;
    if (4 * size <= 3 * count) return;

    while (4 * size > 3 * count) count *= 2;
    this.#slots.fill(0, 0, count);
    this.#mask = count - 1;
    for (let term = 0; term < this.size; term++) {
      let slot = this.#hashes[term]! & this.#mask;
      while (this.#slots[slot] !== 0) slot = (slot + 1) & this.#mask;
      this.#slots[slot] = term + 1;
      if ((term + 1) % ITEMS_PER_YIELD === 0) yield;
    }
  }

  /** Starts the current term, and discards one that has not been added. */
  begin(ordinal: number, kind: number): void {
    const start = this.#startOf(this.size);
    this.#bytes[start] = ordinal;
    this.#bytes[start + 1] = kind;
    this.#end = start + TERM_HEADER_BYTES;
    this.#hash = Math.imul(SEED ^ ((ordinal << 8) | kind), 0x5bd1_e995);
  }

  append(text: ByteKey, start: number, end: number): void {
    const bytes = this.#bytes;
    let at = this.#end;
    let hash = this.#hash;
    for (let i = start; i < end; i++) {
      const byte = text.charCodeAt(i);
      bytes[at++] = byte;
      hash = Math.imul(hash ^ byte, 0x5bd1_e995);
      hash ^= hash >>> 15;
    }
    this.#end = at;
    this.#hash = hash;
  }

  /** Counts occurrences of the current term, and returns its number. */
  add(frequency: number): number {
    const hash = this.#hash >>> 0;
    let slot = hash & this.#mask;
    for (; this.#slots[slot] !== 0; slot = (slot + 1) & this.#mask) {
      const term = this.#slots[slot]! - 1;
      if (this.#hashes[term] !== hash || !this.#isCurrent(term)) continue;
      this.#frequencies[term]! += frequency;
      return term;
    }
    const term = this.size++;
    this.#slots[slot] = this.size;
    this.#ends[term] = this.#end;
    this.#hashes[term] = hash;
    this.#frequencies[term] = frequency;
    return term;
  }

  /** Adds the current term at the next position. */
  addWord(): void {
    this.#sequence[this.#sequenceLength++] = this.add(1);
    this.#positionCount++;
  }

  /** Counts a word at the next position, but adds no term. */
  skipWord(): void {
    this.#skipPosition();
    this.#skippedCount++;
  }

  /** Leaves out a position, or with `isNewField` goes back to 0. Needs the room of one term. */
  startValue(isNewField: boolean): void {
    if (isNewField) this.#sequence[this.#sequenceLength++] = RESTART;
    else this.#skipPosition();
  }

  /** The sequence is not empty, since it starts with a field. */
  #skipPosition(): void {
    if (this.#sequence[this.#sequenceLength - 1]! > RESTART)
      this.#sequence[this.#sequenceLength - 1]!++;
    else this.#sequence[this.#sequenceLength++] = RESTART + 1;
  }

  /** The memory of the contents, without the room to grow. */
  get usedBytes(): number {
    return this.#end + TERM_BYTES * this.size + 4 * this.#sequenceLength;
  }

  /** The number of calls of `addWord` and `skipWord`. */
  get wordCount(): number {
    return this.#positionCount + this.#skippedCount;
  }

  /**
   * Returns a term without its header, or null if that is longer than `maxBytes`.
   *
   * @param term - `size` stands for the current term.
   */
  textOf(term: number, maxBytes: number): ByteKey | null {
    const start = this.#startOf(term) + TERM_HEADER_BYTES;
    const end = term === this.size ? this.#end : this.#ends[term]!;
    return end - start > maxBytes ? null : getLatin1(this.#bytes, start, end);
  }

  frequencyOf(term: number): number {
    return this.#frequencies[term]!;
  }

  /** Returns the contents. Only `recycle` may follow. */
  *finish(): Steps<DocumentTerms> {
    const terms = this.usedBytes > MAX_COPIED_BYTES ? this.#giveAway() : this.#copy();
    const { termBytes, frequencies, positions, positionEnds } = terms;
    // A counting sort. `positionEnds` first holds where each term's positions start.
    for (let term = 0, start = 0; term < this.size; term++) {
      positionEnds[term] = start;
      if (termBytes[this.#startOf(term) + 1] === TERM_KINDS.word) start += frequencies[term]!;
      if ((term + 1) % ITEMS_PER_YIELD === 0) yield;
    }
    for (let i = 0, position = 0; i < this.#sequenceLength; i++) {
      const term = this.#sequence[i]!;
      if (term < RESTART) positions[positionEnds[term]!++] = position++;
      else position = term === RESTART ? 0 : position + term - RESTART;
      if ((i + 1) % ITEMS_PER_YIELD === 0) yield;
    }
    return terms;
  }

  /** Returns the terms in one allocation, with room for their positions. */
  #copy(): DocumentTerms {
    const { size } = this;
    const byteCount = this.#startOf(size);
    const numberCount = 3 * size + this.#positionCount;
    // Node's pool of small buffers is aligned, and far cheaper than an `ArrayBuffer` for each document.
    const { buffer, byteOffset } = Buffer.allocUnsafe(4 * numberCount + byteCount);
    const termEnds = new Uint32Array(buffer, byteOffset, size);
    const frequencies = new Uint32Array(buffer, byteOffset + 4 * size, size);
    const positionEnds = new Uint32Array(buffer, byteOffset + 8 * size, size);
    const positions = new Uint32Array(buffer, byteOffset + 12 * size, this.#positionCount);
    const termBytes = new Uint8Array(buffer, byteOffset + 4 * numberCount, byteCount);
    this.#bytes.copy(termBytes, 0, 0, byteCount);
    for (let term = 0; term < size; term++) {
      termEnds[term] = this.#ends[term]!;
      frequencies[term] = this.#frequencies[term]!;
    }
    return { termBytes, termEnds, frequencies, positions, positionEnds };
  }

  /** Like `#copy`, but with the table's own arrays. A table this large is not recycled. */
  #giveAway(): DocumentTerms {
    const { size } = this;
    return {
      termBytes: new Uint8Array(this.#bytes.buffer, 0, this.#startOf(size)),
      termEnds: this.#ends.subarray(0, size),
      frequencies: this.#frequencies.subarray(0, size),
      positions: new Uint32Array(this.#positionCount),
      positionEnds: this.#hashes.subarray(0, size),
    };
  }

  #startOf(term: number): number {
    return term === 0 ? 0 : this.#ends[term - 1]!;
  }

  #isCurrent(term: number): boolean {
    const bytes = this.#bytes;
    const start = this.#startOf(term);
    const current = this.#startOf(this.size);
    const length = this.#end - current;
    if (this.#ends[term]! - start !== length) return false;
    if (length > SHORT_TERM_BYTES)
      return bytes.compare(bytes, start, start + length, current, this.#end) === 0;
    for (let i = 0; i < length; i++) if (bytes[start + i] !== bytes[current + i]) return false;
    return true;
  }
}
