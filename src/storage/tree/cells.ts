/**
 * The contents of a tree page: a Latin-1 string of cells, one for each element or child.
 *
 *     name length | value length × 2 + 1 if out of line | name | value
 *
 * The lengths are LEB128 varints. An out-of-line value has a page of its own, and the cell holds its
 * size (4 bytes), CRC-32 (4) and page ID (6) instead.
 *
 * A name above `MAX_INLINE_NAME_BYTES` is truncated: the cell holds its prefix, and the CRC-32 and page
 * ID of a value page with the rest, which is called its tail.
 *
 * Pages are searched and edited in this form, like Redis's listpacks. One string takes a quarter of
 * the memory of an object per cell, and is read and stored without conversion.
 */

import { ByteWriter, sizeOfVarint } from '../../common/byte-codec.js';
import { type ByteKey, getLatin1 } from '../../common/bytes.js';
import { crc32 } from '../../common/checksum.js';
import { decodeUint, encodeUint, mix32 } from '../../common/integers.js';

export const PAGE_ID_BYTES = 6;
const SIZE_BYTES = 4;
const CRC_BYTES = 4;
/** What a cell adds to a short name and value. */
export const CELL_OVERHEAD_BYTES = 2;

/** Part of the format: a longer name is truncated in its cell. */
export const MAX_INLINE_NAME_BYTES = 32 * 1024 + 64;
export const NAME_PREFIX_BYTES = 256;
const TRUNCATED_NAME_BYTES = NAME_PREFIX_BYTES + CRC_BYTES + PAGE_ID_BYTES;
/** Stands for a tail. It is above every byte, so a truncated name sorts after all with its prefix. */
const UNKNOWN_TAIL = '\u0100';

export const isTruncated = (name: ByteKey): boolean =>
  name.length === NAME_PREFIX_BYTES + 1 && name.endsWith(UNKNOWN_TAIL);

/** The name as `CellCursor.name` would show it if it were truncated. */
export const truncate = (name: ByteKey): ByteKey => name.slice(0, NAME_PREFIX_BYTES) + UNKNOWN_TAIL;

function varint(value: number): string {
  if (value < 0x80) return String.fromCharCode(value);
  return String.fromCharCode((value & 0x7f) | 0x80) + varint(value >>> 7);
}

export const inlineCell = (name: ByteKey, value: ByteKey): string =>
  varint(name.length) + varint(2 * value.length) + name + value;

interface CellContents {
  readonly name: ByteKey;
  readonly value: Uint8Array;
}

const scratch = new ByteWriter();

export const inlineCellBytes = ({ name, value }: CellContents): number =>
  sizeOfVarint(name.length) + sizeOfVarint(2 * value.length) + name.length + value.length;

/** Like `inlineCell` for each element, without the intermediate strings. */
export function inlineCells(elements: readonly CellContents[]): string {
  scratch.reset();
  for (const { name, value } of elements) {
    scratch.varint(name.length);
    scratch.varint(2 * value.length);
    scratch.latin1(name);
    const at = scratch.advance(value.length);
    if (value.length > 0) scratch.buffer.set(value, at);
  }
  return getLatin1(scratch.buffer, 0, scratch.offset);
}

/** Copies cells to the start of a reused buffer, which V8 reads several times faster than a string. */
export function toScratch(cells: string): Uint8Array {
  scratch.reset();
  scratch.latin1(cells);
  return scratch.buffer;
}

const FNV_OFFSET_BASIS = 0x811c9dc5 | 0;
const FNV_PRIME = 0x01000193;
/** Up to this size, reading a cell in place is faster than `toScratch`. */
const SHORT_CELL_BYTES = 96;

/** FNV-1a over a cell, as a signed 32-bit integer. The finalizer makes it suitable for sums. */
export function cellChecksum(cells: Uint8Array, start: number, end: number): number {
  let hash = FNV_OFFSET_BASIS;
  for (let at = start; at < end; at++) hash = Math.imul(hash ^ (cells[at] as number), FNV_PRIME);
  return mix32(hash);
}

/** The start of an out-of-line value's reference, which depends only on the value. */
export const valueFingerprint = (value: Uint8Array): string =>
  encodeUint(value.length, SIZE_BYTES) + encodeUint(crc32(value), CRC_BYTES);

export function outOfLineCell(name: ByteKey, value: Uint8Array, pageId: number): string {
  const reference = valueFingerprint(value) + encodeUint(pageId, PAGE_ID_BYTES);
  return varint(name.length) + varint(2 * reference.length + 1) + name + reference;
}

/** Gives a cell with an empty name a truncated one. A separator has no tail, so its fields are zero. */
export function withTruncatedName(
  unnamedCell: string,
  name: ByteKey,
  tail: { readonly bytes: Uint8Array; readonly pageId: number } | null,
): string {
  const cell = new CellCursor(unnamedCell);
  cell.next();
  return [
    varint(tail === null ? MAX_INLINE_NAME_BYTES + 1 : name.length),
    unnamedCell.slice(1, cell.valueStart),
    name.slice(0, NAME_PREFIX_BYTES),
    encodeUint(tail === null ? 0 : crc32(tail.bytes), CRC_BYTES),
    encodeUint(tail?.pageId ?? 0, PAGE_ID_BYTES),
    unnamedCell.slice(cell.valueStart),
  ].join('');
}

/** Replaces a part of a page's cells. */
export function replaceCells(cells: string, start: number, end: number, inserted: string): string {
  // At either end, V8 can put off the copy until the page is read.
  if (start === cells.length) return cells + inserted;
  if (end === 0) return inserted + cells;
  // Unlike `+`, this does not keep the old string alive.
  return [cells.slice(0, start), inserted, cells.slice(end)].join('');
}

export function countCells(cells: string): number {
  let count = 0;
  for (const cell = new CellCursor(cells); cell.next();) count++;
  return count;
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
  /** The length of the whole name. */
  nameBytes = 0;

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
    this.nameBytes = nameBytes;
    this.valueStart =
      this.end + (nameBytes > MAX_INLINE_NAME_BYTES ? TRUNCATED_NAME_BYTES : nameBytes);
    this.end = this.valueStart + (valueField >>> 1);
    this.isOutOfLine = (valueField & 1) === 1;
    return true;
  }

  /** Moves past `count` cells, and returns the offset after them. */
  skip(count: number): number {
    for (let i = 0; i < count; i++) if (!this.next()) break;
    return this.end;
  }

  get isTruncated(): boolean {
    return this.nameBytes > MAX_INLINE_NAME_BYTES;
  }

  /** A truncated name is only good for comparisons. See `wholeName`. */
  get name(): ByteKey {
    const stored = this.cells.slice(this.nameStart, this.valueStart);
    return this.isTruncated ? truncate(stored) : stored;
  }

  /** Only for a truncated name. */
  get tailCrc(): number {
    return decodeUint(this.cells, this.nameStart + NAME_PREFIX_BYTES, CRC_BYTES);
  }

  /** Only for a truncated name. */
  get tailPageId(): number {
    return decodeUint(this.cells, this.valueStart - PAGE_ID_BYTES, PAGE_ID_BYTES);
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
    return this.nameBytes + this.valueBytes;
  }

  get checksum(): number {
    const { cells, start, end } = this;
    if (end - start > SHORT_CELL_BYTES)
      return cellChecksum(toScratch(cells.slice(start, end)), 0, end - start);
    let hash = FNV_OFFSET_BASIS;
    for (let at = start; at < end; at++) hash = Math.imul(hash ^ cells.charCodeAt(at), FNV_PRIME);
    return mix32(hash);
  }

  /** Negative, zero or positive if the cell's name is before, equal to or after `name`. */
  compareName(name: ByteKey): number {
    if (this.isTruncated) return this.name < name ? -1 : 1;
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
