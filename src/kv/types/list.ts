/**
 * Lists. Elements are named by consecutive positions, and the header holds the position of the
 * first one. Any index is therefore a point read, and no read passes over popped elements.
 */
import { type ByteKey, toByteKey } from '../../common/bytes.js';
import { getUint56, putUint56, UINT56_BYTES } from '../../common/integers.js';
import { BAD_FORMAT, checkWriteCount } from '../txn/errors.js';
import { type Key, LIST, type Txn } from '../txn/txn.js';
import { encodeLength, encodeString, type RdbReader } from '../values/rdb-strings.js';
import { readListpack, readSequence, wellFormed } from './rdb-items.js';
import type { ValueType } from './value-type.js';

export type ListEnd = 'LEFT' | 'RIGHT';

/** The middle of the safe integers, so that a list can grow in both directions. */
const INITIAL_HEAD = 2 ** 52;
/** Up to this many point reads are cheaper than a range read, which may rerun the command. */
const MAX_POINT_READS = 16;

function encodePosition(position: number): Buffer {
  const bytes = Buffer.allocUnsafe(UINT56_BYTES);
  putUint56(bytes, 0, position);
  return bytes;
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
    return this.key.element(this.#name(index)) as Uint8Array;
  }

  set(index: number, value: Uint8Array): void {
    this.key.putElement(this.#name(index), value);
  }

  /** Returns the elements with `start <= index < end`. */
  slice(start: number, end: number): Uint8Array[] {
    const limit = end - start;
    if (limit <= MAX_POINT_READS)
      return Array.from({ length: limit }, (_, i) => this.get(start + i));
    return this.key
      .range({ from: this.#name(start), to: this.#name(end), limit })
      .map(({ value }) => value);
  }

  /** Returns the indexes of up to `maxMatches` equal elements within `maxScanned` of one end. */
  find(value: Uint8Array, from: ListEnd, maxMatches: number, maxScanned = Infinity): number[] {
    const { length } = this;
    const total = Math.min(length, maxScanned);
    const matches: number[] = [];
    // Chunks double in size, so that an early match reads little.
    for (let scanned = 0; scanned < total; ) {
      const size = Math.min(Math.max(scanned, MAX_POINT_READS), total - scanned);
      const start = from === 'LEFT' ? scanned : length - scanned - size;
      const chunk = this.slice(start, start + size);
      for (let i = 0; i < size; i++) {
        const offset = from === 'LEFT' ? i : size - 1 - i;
        if (Buffer.compare(chunk[offset] as Uint8Array, value) !== 0) continue;
        if (matches.push(start + offset) === maxMatches) return matches;
      }
      scanned += size;
    }
    return matches;
  }

  push(end: ListEnd, value: Uint8Array): void {
    if (!this.key.exists) this.key.createCollection(LIST, encodePosition(INITIAL_HEAD));
    if (end === 'LEFT') this.#moveHead(-1);
    this.set(end === 'LEFT' ? 0 : this.length, value);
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
    const { length } = this;
    if (end - start === length) return;
    checkWriteCount(Math.min(end - start, length - (end - start)));
    if (2 * (end - start) < length) {
      // Rewriting the smaller part leaves the rest to background garbage collection.
      const kept = this.slice(start, end);
      const { expiresAt } = this.key;
      this.key.delete();
      for (const value of kept) this.push('RIGHT', value);
      if (kept.length > 0) this.key.setExpiry(expiresAt);
      return;
    }
    for (let index = 0; index < start; index++) this.key.deleteElement(this.#name(index));
    for (let index = end; index < length; index++) this.key.deleteElement(this.#name(index));
    if (start > 0) this.#moveHead(start);
  }

  /** Inserts before `index` in a non-empty list, shifting the shorter side. */
  insert(index: number, value: Uint8Array): void {
    checkWriteCount(Math.min(index, this.length - index));
    if (2 * index < this.length) {
      const before = this.slice(0, index);
      this.#moveHead(-1);
      this.#overwrite(0, [...before, value]);
    } else this.#overwrite(index, [value, ...this.slice(index, this.length)]);
  }

  /** Removes elements by distinct indexes. The longest run between them stays in place. */
  remove(indexes: readonly number[]): void {
    const { length } = this;
    let [runStart, runEnd, start] = [0, 0, 0];
    for (const end of [...indexes, length].sort((a, b) => a - b)) {
      if (end - start > runEnd - runStart) [runStart, runEnd] = [start, end];
      start = end + 1;
    }
    checkWriteCount(length - (runEnd - runStart) - indexes.length);
    const removed = new Set(indexes);
    const before = this.slice(0, runStart).filter((_, i) => !removed.has(i));
    const after = this.slice(runEnd, length).filter((_, i) => !removed.has(runEnd + i));
    this.#overwrite(runStart - before.length, before);
    this.#overwrite(runEnd, after);
    this.trim(runStart - before.length, runEnd + after.length);
  }

  #overwrite(start: number, values: readonly Uint8Array[]): void {
    for (const [offset, value] of values.entries()) this.set(start + offset, value);
  }

  #position(index: number): Buffer {
    return encodePosition(getUint56(this.key.value(), 0) + index);
  }

  #name(index: number): ByteKey {
    return toByteKey(this.#position(index));
  }

  #moveHead(offset: number): void {
    this.key.setHeader(this.#position(offset));
  }
}

const RDB_LIST = 1;
const RDB_QUICKLIST_2 = 18;
const PLAIN_NODE = 1;
const PACKED_NODE = 2;
/** Redis's default `list-max-listpack-size`. */
const MAX_LISTPACK_BYTES = 8192;

function readNode(txn: Txn, rdbType: number, reader: RdbReader): Buffer[] | null {
  const container = rdbType === RDB_LIST ? PLAIN_NODE : reader.number();
  if (container === PLAIN_NODE) return [wellFormed(reader.string())];
  return container === PACKED_NODE ? readListpack(txn, reader) : null;
}

export const LIST_TYPE: ValueType = {
  code: LIST,
  rdbTypes: [RDB_LIST, RDB_QUICKLIST_2],
  encoding: (key) => (key.elementBytes <= MAX_LISTPACK_BYTES ? 'listpack' : 'quicklist'),
  dump(_txn, key) {
    const values = new List(key).slice(0, key.elementCount);
    return {
      chunks: [Buffer.of(RDB_LIST), encodeLength(values.length), ...values.flatMap(encodeString)],
    };
  },
  restore(txn, key, rdbType, reader) {
    const list = new List(key);
    for (const node of readSequence(reader, () => readNode(txn, rdbType, reader))) {
      for (const value of node) list.push('RIGHT', value);
    }
    if (!key.exists) throw BAD_FORMAT;
  },
};
