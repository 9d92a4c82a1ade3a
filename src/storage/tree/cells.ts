/**
 * The contents of a tree page: a Latin-1 string of cells, one for each element or child.
 *
 *     name length | value length × 2 + 1 if out of line | name | value
 *
 * The lengths are LEB128 varints. An out-of-line value has a page of its own, and the cell holds its
 * size (4 bytes), CRC-32 (4) and page ID (6) instead.
 *
 * Pages are searched and edited in this form, like Redis's listpacks. One string takes a quarter of
 * the memory of an object per cell, and is read and stored without conversion.
 */
import type { ByteKey } from '../../common/bytes.js';
import { crc32 } from '../../common/checksum.js';
import { decodeUint, encodeUint, mix32 } from '../../common/integers.js';

export const PAGE_ID_BYTES = 6;
const SIZE_BYTES = 4;
const CRC_BYTES = 4;
/** What a cell adds to a short name and value. */
export const CELL_OVERHEAD_BYTES = 2;

function varint(value: number): string {
  if (value < 0x80) return String.fromCharCode(value);
  return String.fromCharCode((value & 0x7f) | 0x80) + varint(value >>> 7);
}

export const inlineCell = (name: ByteKey, value: ByteKey): string =>
  varint(name.length) + varint(2 * value.length) + name + value;

/** The start of an out-of-line value's reference, which depends only on the value. */
export const valueFingerprint = (value: Uint8Array): string =>
  encodeUint(value.length, SIZE_BYTES) + encodeUint(crc32(value), CRC_BYTES);

export function outOfLineCell(name: ByteKey, value: Uint8Array, pageId: number): string {
  const reference = valueFingerprint(value) + encodeUint(pageId, PAGE_ID_BYTES);
  return varint(name.length) + varint(2 * reference.length + 1) + name + reference;
}

/** Replaces a part of a page's cells. */
export function replaceCells(cells: string, start: number, end: number, inserted: string): string {
  // At either end, V8 can put off the copy until the page is read.
  if (start === cells.length) return cells + inserted;
  if (end === 0) return inserted + cells;
  // Unlike `+`, this does not keep the old string alive.
  return [cells.slice(0, start), inserted, cells.slice(end)].join('');
}

/** Visits a page's cells in order. The fields are offsets of the current cell in `cells`. */
export class CellCursor {
  readonly cells: string;
  start = 0;
  nameStart = 0;
  valueStart = 0;
  /** Where `next` continues. May be set to the start of any cell. */
  end: number;
  isOutOfLine = false;

  /** The first call of `next` moves to the cell at `offset`. */
  constructor(cells: string, offset = 0) {
    this.cells = cells;
    this.end = offset;
  }

  /** Moves to the next cell, or returns false after the last. */
  next(): boolean {
    this.start = this.end;
    if (this.start >= this.cells.length) return false;
    const nameBytes = this.#readVarint();
    const valueField = this.#readVarint();
    this.nameStart = this.end;
    this.valueStart = this.end + nameBytes;
    this.end = this.valueStart + (valueField >>> 1);
    this.isOutOfLine = (valueField & 1) === 1;
    return true;
  }

  /** Moves past `count` cells, and returns the offset after them. */
  skip(count: number): number {
    for (let i = 0; i < count; i++) if (!this.next()) break;
    return this.end;
  }

  get name(): ByteKey {
    return this.cells.slice(this.nameStart, this.valueStart);
  }

  /** Only for a value that is not out of line. */
  get inlineValue(): ByteKey {
    return this.cells.slice(this.valueStart, this.end);
  }

  get valueBytes(): number {
    const { cells, valueStart } = this;
    return this.isOutOfLine ? decodeUint(cells, valueStart, SIZE_BYTES) : this.end - valueStart;
  }

  /** Only for an out-of-line value. */
  get valueCrc(): number {
    return decodeUint(this.cells, this.valueStart + SIZE_BYTES, CRC_BYTES);
  }

  /** Only for an out-of-line value. */
  get valuePageId(): number {
    return decodeUint(this.cells, this.end - PAGE_ID_BYTES, PAGE_ID_BYTES);
  }

  /** Size of the name and the value, wherever it is stored. */
  get elementBytes(): number {
    return this.valueStart - this.nameStart + this.valueBytes;
  }

  /** FNV-1a over the cell, as a signed 32-bit integer. The finalizer makes it suitable for sums. */
  get checksum(): number {
    const { cells, end } = this;
    let hash = 0x811c9dc5 | 0;
    for (let at = this.start; at < end; at++)
      hash = Math.imul(hash ^ cells.charCodeAt(at), 0x01000193);
    return mix32(hash);
  }

  /** Negative, zero or positive if the cell's name is before, equal to or after `name`. */
  compareName(name: ByteKey): number {
    const { cells, nameStart } = this;
    const length = this.valueStart - nameStart;
    const common = Math.min(length, name.length);
    for (let i = 0; i < common; i++) {
      const difference = cells.charCodeAt(nameStart + i) - name.charCodeAt(i);
      if (difference !== 0) return difference;
    }
    return length - name.length;
  }

  #readVarint(): number {
    let byte = this.cells.charCodeAt(this.end++);
    let value = byte & 0x7f;
    for (let shift = 7; byte >= 0x80; shift += 7) {
      byte = this.cells.charCodeAt(this.end++);
      value |= (byte & 0x7f) << shift;
    }
    return value;
  }
}
