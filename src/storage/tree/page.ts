/**
 * The pages of a counted B+tree, and their encoding. Pages are immutable.
 *
 * @see docs/internals/collections.md
 */

import { ByteReader, ByteWriter, MalformedRecord, sizeOfVarint } from '../../common/byte-codec.js';
import { type ByteKey, EMPTY_BYTES, fromByteKey, toByteKey } from '../../common/bytes.js';
import { crc32 } from '../../common/checksum.js';
import { decodeUint, putUint32 } from '../../common/integers.js';
import {
  CellCursor,
  cellChecksum,
  inlineCell,
  isTruncated,
  NAME_PREFIX_BYTES,
  PAGE_ID_BYTES,
  replaceCells,
  toScratch,
  withTruncatedName,
} from './cells.js';

/** Each data type defines its own names and values. The elements of a list have empty names. */
export interface Element {
  readonly name: ByteKey;
  readonly value: Uint8Array;
}

/** Totals over the elements of a subtree. For an out-of-line value: 0, its size and its CRC-32. */
export interface Summary {
  readonly count: number;
  /** Size of the names and values. */
  readonly bytes: number;
  /** Sum of the cells' checksums, as a signed 32-bit integer. */
  readonly checksum: number;
}

/** Identifies one state of a page within its tree. The same on every replica. */
export interface PageVersion {
  /** Never reused. */
  readonly id: number;
  /** The tree's version when the page was last changed. Always 0 for an out-of-line value. */
  readonly version: number;
}

export interface PageRef extends PageVersion, Summary {
  /** Separates the subtree from its left sibling. Meaningless for a first child. */
  readonly lowerBound: ByteKey;
}

export interface TreePage {
  readonly kind: 'leaf' | 'inner';
  readonly version: number;
  /** Elements, or references to children as encoded by `childCell`. See `cells.ts`. */
  readonly cells: string;
}

export interface ValuePage {
  readonly kind: 'value';
  readonly version: 0;
  readonly value: Uint8Array;
}

export type Page = TreePage | ValuePage;

/**
 * The part of a tree that is stored in its key's record. A class, because V8 migrates each new object
 * of a literal once one of its integer fields has held a double.
 */
export class TreeRoot {
  readonly page: TreePage;
  readonly count: number;
  /** Size of the elements' names and values. */
  readonly bytes: number;
  /** Counts the writes that have changed the tree. */
  readonly version: number;
  readonly nextPageId: number;
  /** The size above which a leaf is split. Fixed, so that every replica splits alike. */
  readonly pageBytes: number;

  constructor(
    page: TreePage,
    count: number,
    bytes: number,
    version: number,
    nextPageId: number,
    pageBytes: number,
  ) {
    this.page = page;
    this.count = count;
    this.bytes = bytes;
    this.version = version;
    this.nextPageId = nextPageId;
    this.pageBytes = pageBytes;
  }
}

export const DEFAULT_PAGE_BYTES = 1024;
export const EMPTY_LEAF: TreePage = { kind: 'leaf', version: 0, cells: '' };

export const emptyRoot = (pageBytes: number): TreeRoot =>
  new TreeRoot(EMPTY_LEAF, 0, 0, 0, 0, pageBytes);

export const isValueRef = ({ count }: PageRef): boolean => count === 0;

/** The reference in a cell whose value is out of line. */
export const valueRef = (cell: CellCursor): PageRef => ({
  id: cell.valuePageId,
  version: 0,
  count: 0,
  bytes: cell.valueBytes,
  checksum: cell.valueCrc | 0,
  lowerBound: '',
});

/** The reference in a leaf's cell whose name is truncated. */
export const tailRef = (cell: CellCursor): PageRef => ({
  id: cell.tailPageId,
  version: 0,
  count: 0,
  bytes: cell.nameBytes - NAME_PREFIX_BYTES,
  checksum: cell.tailCrc | 0,
  lowerBound: '',
});

/** Joins a truncated name with the contents of the page that `tailRef` names. */
export const wholeName = (cell: CellCursor, tail: Uint8Array): ByteKey =>
  cell.name.slice(0, NAME_PREFIX_BYTES) + toByteKey(tail);

const separatorCell = (separator: ByteKey, fields: string): string =>
  isTruncated(separator)
    ? withTruncatedName(inlineCell('', fields), separator, null)
    : inlineCell(separator, fields);

// The fields of a child's cell, which is named by the child's lower bound.
const NUMBER_BYTES = 6;
const COUNT_BYTES = 5;
const BYTES_AT = COUNT_BYTES;
const VERSION_AT = BYTES_AT + NUMBER_BYTES;
const ID_AT = VERSION_AT + NUMBER_BYTES;
const CHECKSUM_AT = ID_AT + PAGE_ID_BYTES;
const CHECKSUM_BYTES = 4;

const childFields = Buffer.alloc(CHECKSUM_AT + CHECKSUM_BYTES);

/** Writes a big-endian integer of five or six bytes. */
function putField(offset: number, width: number, value: number): void {
  const high = Math.floor(value / 2 ** 32);
  if (width === 6) childFields[offset] = high >>> 8;
  childFields[offset + width - 5] = high;
  putUint32(childFields, offset + width - 4, value >>> 0);
}

function childCell({ lowerBound, count, bytes, version, id, checksum }: PageRef): string {
  putField(0, COUNT_BYTES, count);
  putField(BYTES_AT, NUMBER_BYTES, bytes);
  putField(VERSION_AT, NUMBER_BYTES, version);
  putField(ID_AT, PAGE_ID_BYTES, id);
  putUint32(childFields, CHECKSUM_AT, checksum);
  return separatorCell(lowerBound, toByteKey(childFields));
}

/** The cells of an inner page with these children. */
export function childCells(refs: readonly PageRef[]): string {
  let cells = '';
  for (const ref of refs) cells += childCell(ref);
  return cells;
}

/** The element count in a cell of an inner page. Unrolled, since a descent reads dozens of them. */
export function childCount({ cells, valueStart: at }: CellCursor): number {
  const high = (cells.charCodeAt(at) << 8) | cells.charCodeAt(at + 1);
  const low =
    (cells.charCodeAt(at + 2) << 16) | (cells.charCodeAt(at + 3) << 8) | cells.charCodeAt(at + 4);
  return high === 0 ? low : high * 2 ** 24 + low;
}

/** The reference in a cell of an inner page. */
export function childRef(cell: CellCursor): PageRef {
  const { cells, valueStart } = cell;
  return {
    id: decodeUint(cells, valueStart + ID_AT, PAGE_ID_BYTES),
    version: decodeUint(cells, valueStart + VERSION_AT, NUMBER_BYTES),
    count: childCount(cell),
    bytes: decodeUint(cells, valueStart + BYTES_AT, NUMBER_BYTES),
    checksum: decodeUint(cells, valueStart + CHECKSUM_AT, CHECKSUM_BYTES) | 0,
    lowerBound: cell.name,
  };
}

/** An inner page's children, or a leaf's tails and out-of-line values. */
export function references(page: Page): PageRef[] {
  const refs: PageRef[] = [];
  for (const cell = new CellCursor(page.kind === 'value' ? '' : page.cells); cell.next();) {
    if (page.kind === 'inner') refs.push(childRef(cell));
    else {
      if (cell.isTruncated) refs.push(tailRef(cell));
      if (cell.isOutOfLine) refs.push(valueRef(cell));
    }
  }
  return refs;
}

const EMPTY_SUMMARY: Summary = { count: 0, bytes: 0, checksum: 0 };

export const addSummaries = (a: Summary, b: Summary, sign: 1 | -1 = 1): Summary => ({
  count: a.count + sign * b.count,
  bytes: a.bytes + sign * b.bytes,
  checksum: (a.checksum + sign * b.checksum) | 0,
});

/** Computes the totals that a reference to the page must hold. */
export function summarize(page: Page): Summary {
  if (page.kind === 'value')
    return { count: 0, bytes: page.value.length, checksum: crc32(page.value) | 0 };
  if (page.kind === 'inner')
    return references(page).reduce((sum, child) => addSummaries(sum, child), EMPTY_SUMMARY);
  let [count, bytes, checksum] = [0, 0, 0];
  const encoded = toScratch(page.cells);
  for (const cell = new CellCursor(page.cells); cell.next(); count++) {
    bytes += cell.elementBytes;
    checksum = (checksum + cellChecksum(encoded, cell.start, cell.end)) | 0;
  }
  return { count, bytes, checksum };
}

/** Memory overhead of a page, including its entry in a map. */
const PAGE_OVERHEAD_BYTES = 200;

/** Approximate memory use, in bytes. */
export const pageMemory = (page: Page): number =>
  PAGE_OVERHEAD_BYTES + (page.kind === 'value' ? page.value : page.cells).length;

/** Cells that were appended to those of the last leaf. */
interface Appended {
  readonly before: string;
  readonly cells: string;
  readonly summary: Summary;
}

/** Where to split a page: in half, next to a new first or last element of the tree, or before appended cells. */
export type SplitPoint = 'middle' | 'first' | 'last' | Appended;

/** Splits a page that has at least two cells. `separator` bounds the right half. */
export function splitPage(
  { kind, version, cells }: TreePage,
  point: SplitPoint,
): { left: TreePage; separator: ByteKey; right: TreePage; rightSummary: Summary } {
  const offsets = { first: 0, middle: cells.length / 2, last: cells.length };
  const appended = typeof point === 'object' && kind === 'leaf' ? point : null;
  const target = typeof point === 'string' ? offsets[point] : (appended?.before ?? cells).length;
  const cell = new CellCursor(cells);
  const previous = new CellCursor(cells);
  cell.next();
  do {
    previous.end = cell.start;
    cell.next();
  } while (cell.start < target && cell.end < cells.length);
  previous.next();
  const halves = cell.start === target ? appended : null;
  const right = { kind, version, cells: halves?.cells ?? copyString(cells.slice(cell.start)) };
  return {
    left: { kind, version, cells: halves?.before ?? copyString(cells.slice(0, cell.start)) },
    separator: kind === 'leaf' ? shortestSeparator(previous.name, cell.name) : cell.name,
    right,
    rightSummary: halves?.summary ?? summarize(right),
  };
}

/** Copies a substring, which V8 would otherwise keep as a view of its whole parent. */
const copyString = (text: string): string => toByteKey(fromByteKey(text));

/** The shortest prefix of `after` that is above `before` (Bayer and Unterauer, "Prefix B-trees"). */
function shortestSeparator(before: ByteKey, after: ByteKey): ByteKey {
  // Only the tail of `before` would tell the two apart, so the separator is truncated too.
  if (isTruncated(before) && before >= after) return before;
  let length = 0;
  while (length < before.length && before[length] === after[length]) length++;
  return after.slice(0, length + 1);
}

/** Joins two adjacent pages of the same kind. `separator` is the right page's lower bound. */
export function joinPages(
  left: TreePage,
  separator: ByteKey,
  right: TreePage,
  version: number,
): TreePage {
  const { kind } = left;
  let { cells } = right;
  if (kind === 'inner') {
    const first = new CellCursor(cells);
    first.next();
    cells = replaceCells(cells, 0, first.end, separatorCell(separator, first.inlineValue));
  }
  return { kind, version, cells: left.cells + cells };
}

/** The array index is the persisted code. */
const KINDS: readonly Page['kind'][] = ['leaf', 'inner', 'value'];

/** Writes `encodedPageBytes` bytes. */
export function putPage(out: ByteWriter, page: Page): void {
  out.byte(KINDS.indexOf(page.kind));
  out.varint(page.version);
  if (page.kind === 'value') out.bytes(page.value);
  else out.text(page.cells);
}

function readPage(reader: ByteReader): Page {
  const kind = KINDS[reader.byte()];
  if (kind === undefined) throw new MalformedRecord('unknown page kind');
  const version = reader.varint();
  return kind === 'value'
    ? { kind, version: 0, value: reader.bytes() }
    : { kind, version, cells: reader.text() };
}

export const encodedPageBytes = (page: Page): number => {
  const { length } = page.kind === 'value' ? page.value : page.cells;
  return 1 + sizeOfVarint(page.version) + sizeOfVarint(length) + length;
};

export function encodePage(page: Page): Buffer {
  const bytes = Buffer.allocUnsafe(encodedPageBytes(page));
  putPage(new ByteWriter(bytes), page);
  return bytes;
}

/** A value page is a view into `bytes`. Throws `MalformedRecord`. */
export const decodePage = (bytes: Uint8Array): Page => readPage(new ByteReader(bytes));

const out = new ByteWriter();

/** Encodes the value of a key that has a tree: the root, followed by its data type's header. */
export function encodeTreeValue(root: TreeRoot, header: Uint8Array = EMPTY_BYTES): Buffer {
  out.reset();
  out.varint(root.count);
  out.varint(root.bytes);
  out.varint(root.version);
  out.varint(root.nextPageId);
  out.varint(root.pageBytes);
  putPage(out, root.page);
  out.bytes(header);
  return out.finish();
}

/** The header is a view into `value`. Throws `MalformedRecord`. */
export function decodeTreeValue(value: Uint8Array): { root: TreeRoot; header: Uint8Array } {
  const reader = new ByteReader(value);
  const count = reader.varint();
  const bytes = reader.varint();
  const version = reader.varint();
  const nextPageId = reader.varint();
  const pageBytes = reader.varint();
  const page = readPage(reader) as TreePage;
  const root = new TreeRoot(page, count, bytes, version, nextPageId, pageBytes);
  return { root, header: reader.bytes() };
}
