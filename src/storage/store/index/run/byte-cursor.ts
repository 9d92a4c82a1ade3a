/** Reads the streams of postings and positions. */

import { EMPTY_BYTES } from '../../../../common/bytes.js';
import type { MaybePromise, Postings } from './types.js';

/** A varint of 32 bits takes at most this much. */
export const MAX_VARINT_BYTES = 5;

/** Calls `use` at once unless the value is a promise. */
export const andThen = <T, U>(
  value: MaybePromise<T>,
  use: (value: T) => MaybePromise<U>,
): MaybePromise<U> => (value instanceof Promise ? value.then(use) : use(value));

/** Moves forward through a stream, and holds only the pages that `ensure` has asked for. */
export class ByteCursor {
  buffer: Uint8Array = EMPTY_BYTES;
  offset = 0;
  readonly #page: (number: number) => MaybePromise<Uint8Array>;
  readonly #pageBytes: number;
  readonly #end: number;
  /** Where in the stream `buffer` ends. */
  #loadedEnd: number;

  constructor(
    page: (number: number) => MaybePromise<Uint8Array>,
    pageBytes: number,
    start: number,
    end: number,
  ) {
    this.#page = page;
    this.#pageBytes = pageBytes;
    this.#loadedEnd = start;
    this.#end = end;
  }

  /** Puts the next `bytes` into `buffer`, or all that are left. */
  ensure(bytes: number): MaybePromise<void> {
    const missing = bytes - (this.buffer.length - this.offset);
    if (missing <= 0 || this.#loadedEnd >= this.#end) return;
    const parts = this.offset < this.buffer.length ? [this.buffer.subarray(this.offset)] : [];
    return this.#load(parts, Math.min(this.#loadedEnd + missing, this.#end));
  }

  #load(parts: Uint8Array[], until: number): MaybePromise<void> {
    while (this.#loadedEnd < until) {
      const page = this.#page(Math.floor(this.#loadedEnd / this.#pageBytes));
      if (page instanceof Promise) {
        return page.then((loaded) => {
          this.#append(parts, loaded);
          return this.#load(parts, until);
        });
      }
      this.#append(parts, page);
    }
    this.buffer = parts.length === 1 ? parts[0]! : Buffer.concat(parts);
    this.offset = 0;
  }

  #append(parts: Uint8Array[], page: Uint8Array): void {
    const start = this.#loadedEnd % this.#pageBytes;
    const part = page.subarray(start, start + this.#end - this.#loadedEnd);
    parts.push(part);
    this.#loadedEnd += part.length;
  }

  varint(): number {
    const { buffer } = this;
    let byte = buffer[this.offset++]!;
    if (byte < 0x80) return byte;
    let value = byte & 0x7f;
    for (let shift = 7; byte >= 0x80; shift += 7) {
      byte = buffer[this.offset++]!;
      value |= (byte & 0x7f) << shift;
    }
    return value >>> 0;
  }

  skipVarints(count: number): void {
    const { buffer } = this;
    let { offset } = this;
    for (let left = count; left > 0 && offset < buffer.length;)
      if (buffer[offset++]! < 0x80) left--;
    this.offset = offset;
  }
}

/** Reads the positions of one term, one document at a time. */
export class PositionReader {
  readonly #cursor: ByteCursor;
  readonly #postings: Postings;
  /** The posting whose positions the cursor is at. */
  #next = 0;

  constructor(cursor: ByteCursor, postings: Postings) {
    this.#cursor = cursor;
    this.#postings = postings;
  }

  /** @param doc - Must have the term, and be above the one of the previous call. */
  read(doc: number): MaybePromise<Uint32Array> {
    const cursor = this.#cursor;
    const { docs, frequencies } = this.#postings;
    for (; ; this.#next++) {
      const frequency = frequencies[this.#next]!;
      const loading = cursor.ensure(MAX_VARINT_BYTES * frequency);
      if (loading instanceof Promise) return loading.then(() => this.read(doc));
      if (docs[this.#next]! < doc) {
        cursor.skipVarints(frequency);
        continue;
      }
      const positions = new Uint32Array(frequency);
      for (let i = 0, position = 0; i < frequency; i++) {
        position += cursor.varint();
        positions[i] = position;
      }
      this.#next++;
      return positions;
    }
  }
}
