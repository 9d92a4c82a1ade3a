/** Lists. Elements have no names, and are addressed by their position in the tree. */
import { MAX_VALUE_BYTES } from '../../api/limits.js';
import { BAD_FORMAT, VALUE_TOO_LARGE } from '../handler/errors.js';
import { type Element, type Key, LIST } from '../handler/txn.js';
import type { ValueType } from './value-type.js';

export type ListEnd = 'LEFT' | 'RIGHT';

/** A search reads windows that double in size between these, so that an early match reads little. */
const MIN_WINDOW = 16;
const MAX_WINDOW = 4096;

function* toElements(values: Iterable<Uint8Array>): Iterable<Element> {
  for (const value of values) {
    if (value.length > MAX_VALUE_BYTES) throw VALUE_TOO_LARGE;
    yield { name: '', value };
  }
}

/** A view of a key as a list. A missing key is an empty list. Indexes must be in range. */
export class List {
  readonly key: Key;

  /** @throws {CommandError} `WRONG_TYPE` if the key holds another type. */
  constructor(key: Key) {
    key.holds(LIST);
    this.key = key;
  }

  get length(): number {
    return this.key.elementCount;
  }

  get(index: number): Uint8Array {
    return this.slice(index, index + 1)[0] as Uint8Array;
  }

  set(index: number, value: Uint8Array): void {
    this.key.splice(index, 1, value);
  }

  /** Returns the elements with `start <= index < end`. */
  slice(start: number, end: number): Uint8Array[] {
    return this.key.mapSlice(start, end, ({ value }) => value.toBytes());
  }

  /** Returns the indexes of up to `maxMatches` equal elements within `maxScanned` of one end. */
  find(value: Uint8Array, from: ListEnd, maxMatches: number, maxScanned = Infinity): number[] {
    const { length } = this;
    const total = Math.min(length, maxScanned);
    const matches: number[] = [];
    for (let scanned = 0; scanned < total && matches.length < maxMatches;) {
      const size = Math.min(Math.max(scanned, MIN_WINDOW), MAX_WINDOW, total - scanned);
      const start = from === 'LEFT' ? scanned : length - scanned - size;
      const found = this.key.indexesOf(value, start, start + size);
      matches.push(...(from === 'LEFT' ? found : found.reverse()));
      scanned += size;
    }
    return matches.slice(0, maxMatches);
  }

  push(end: ListEnd, value: Uint8Array): void {
    if (!this.key.exists) this.key.createCollection(LIST);
    this.insert(end === 'LEFT' ? 0 : this.length, value);
  }

  /** Like `push` for each value in turn. */
  pushAll(end: ListEnd, values: readonly Uint8Array[]): void {
    if (values.length > 0 && end === 'RIGHT') {
      if (!this.key.exists) this.key.createCollection(LIST);
      this.key.appendElements(toElements(values));
    } else for (const value of values) this.push(end, value);
  }

  /** Removes up to `count` elements and returns them, outermost first. */
  pop(end: ListEnd, count: number): Uint8Array[] {
    const { length } = this;
    const size = Math.min(count, length);
    const values =
      end === 'LEFT' ? this.slice(0, size) : this.slice(length - size, length).reverse();
    if (end === 'LEFT') this.trim(size, length);
    else this.trim(0, length - size);
    return values;
  }

  /** Keeps only the elements with `start <= index < end`. Deletes the key if none remain. */
  trim(start: number, end: number): void {
    const { key, length } = this;
    if (start >= end && length > 0) key.delete();
    else {
      key.deleteRange(end, length);
      key.deleteRange(0, start);
    }
  }

  /** Inserts before `index` in an existing list. */
  insert(index: number, value: Uint8Array): void {
    this.key.splice(index, 0, value);
  }

  /** Removes elements by distinct indexes. Deletes the key if none remain. */
  remove(indexes: readonly number[]): void {
    const descending = indexes.toSorted((a, b) => b - a);
    for (let i = 0; i < descending.length;) {
      // A run of adjacent elements takes one edit.
      const end = (descending[i++] as number) + 1;
      let start = end - 1;
      for (; descending[i] === start - 1; i++) start--;
      this.key.deleteRange(start, end);
    }
    if (indexes.length > 0 && this.length === 0) this.key.delete();
  }
}

/** Redis's default `list-max-listpack-size`. */
const MAX_LISTPACK_BYTES = 8192;

export const LIST_TYPE: ValueType<'list'> = {
  name: 'list',
  encoding: (key) => (key.elementBytes <= MAX_LISTPACK_BYTES ? 'listpack' : 'quicklist'),
  dump: (_txn, key) => new List(key).slice(0, key.elementCount),
  restore(_txn, key, values) {
    key.createCollection(LIST);
    key.appendElements(toElements(values));
    if (key.elementCount === 0) throw BAD_FORMAT;
  },
};
