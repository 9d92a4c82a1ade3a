/**
 * The pages of a counted B+tree, and their encoding. A page is immutable once the `Tree` that wrote
 * it has finished.
 *
 * @see docs/internals/collections.md
 */
import { ByteReader, ByteWriter, MalformedRecord } from '../../common/byte-codec.js';
import { type ByteKey, EMPTY_BYTES, fromByteKey, toByteKey } from '../../common/bytes.js';
import { crc32 } from '../../common/checksum.js';
import { CellCursor } from './cells.js';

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

export interface LeafPage {
  readonly kind: 'leaf';
  readonly version: number;
  /** See `cells.ts`. */
  readonly cells: string;
}

export interface InnerPage {
  readonly kind: 'inner';
  readonly version: number;
  readonly children: readonly PageRef[];
}

export interface ValuePage {
  readonly kind: 'value';
  readonly version: 0;
  readonly value: Uint8Array;
}

export type TreePage = LeafPage | InnerPage;
export type Page = TreePage | ValuePage;

/** The part of a tree that is stored in its key's record. */
export interface TreeRoot {
  readonly page: TreePage;
  readonly count: number;
  /** Size of the elements' names and values. */
  readonly bytes: number;
  /** Counts the writes that have changed the tree. */
  readonly version: number;
  readonly nextPageId: number;
  /** The size above which a leaf is split. Fixed, so that every replica splits alike. */
  readonly pageBytes: number;
}

export const DEFAULT_PAGE_BYTES = 1024;
export const EMPTY_LEAF: LeafPage = { kind: 'leaf', version: 0, cells: '' };

export const emptyRoot = (pageBytes: number): TreeRoot => ({
  page: EMPTY_LEAF,
  count: 0,
  bytes: 0,
  version: 0,
  nextPageId: 0,
  pageBytes,
});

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

/** An inner page's children, or a leaf's out-of-line values. */
export function references(page: Page): readonly PageRef[] {
  if (page.kind !== 'leaf') return page.kind === 'inner' ? page.children : [];
  const refs: PageRef[] = [];
  for (const cell = new CellCursor(page.cells); cell.next(); )
    if (cell.isOutOfLine) refs.push(valueRef(cell));
  return refs;
}

/** Computes what a reference to the page must say. */
export function summarize(page: Page): Summary {
  if (page.kind === 'value')
    return { count: 0, bytes: page.value.length, checksum: crc32(page.value) | 0 };
  let [count, bytes, checksum] = [0, 0, 0];
  if (page.kind === 'inner') {
    for (const child of page.children) {
      count += child.count;
      bytes += child.bytes;
      checksum = (checksum + child.checksum) | 0;
    }
  } else {
    for (const cell = new CellCursor(page.cells); cell.next(); count++) {
      bytes += cell.elementBytes;
      checksum = (checksum + cell.checksum) | 0;
    }
  }
  return { count, bytes, checksum };
}

/** Includes the page's entry in a map. */
const PAGE_MEMORY_BYTES = 200;
const REF_MEMORY_BYTES = 104;

/** Approximate memory use, in bytes. */
export function pageMemory(page: Page): number {
  if (page.kind !== 'inner')
    return PAGE_MEMORY_BYTES + (page.kind === 'leaf' ? page.cells : page.value).length;
  let bytes = PAGE_MEMORY_BYTES;
  for (const { lowerBound } of page.children) bytes += REF_MEMORY_BYTES + lowerBound.length;
  return bytes;
}

/** Where to split a page: in half, or next to a new first or last element of the tree. */
export type SplitPoint = 'middle' | 'first' | 'last';

/** Splits a page that has at least two cells or children. `separator` bounds the right half. */
export function splitPage(
  page: TreePage,
  point: SplitPoint,
): [left: TreePage, separator: ByteKey, right: TreePage] {
  if (page.kind === 'inner') {
    const { children } = page;
    const at = { first: 1, middle: children.length >>> 1, last: children.length - 1 }[point];
    return [
      { ...page, children: children.slice(0, at) },
      (children[at] as PageRef).lowerBound,
      { ...page, children: children.slice(at) },
    ];
  }
  const { cells } = page;
  const target = { first: 0, middle: cells.length / 2, last: cells.length }[point];
  const cell = new CellCursor(cells);
  let previous: ByteKey;
  cell.next();
  do {
    previous = cell.name;
    cell.next();
  } while (cell.start < target && cell.end < cells.length);
  return [
    { ...page, cells: detach(cells.slice(0, cell.start)) },
    detach(shortestSeparator(previous, cell.name)),
    { ...page, cells: detach(cells.slice(cell.start)) },
  ];
}

/** Copies a substring, which V8 would otherwise keep as a view of its whole parent. */
const detach = (text: string): string => toByteKey(fromByteKey(text));

/** The shortest prefix of `after` that is above `before` (Bayer and Unterauer, "Prefix B-trees"). */
function shortestSeparator(before: ByteKey, after: ByteKey): ByteKey {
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
  if (left.kind === 'leaf')
    return { kind: 'leaf', version, cells: left.cells + (right as LeafPage).cells };
  const [first, ...others] = (right as InnerPage).children;
  const children = [...left.children, { ...(first as PageRef), lowerBound: separator }, ...others];
  return { kind: 'inner', version, children };
}

/** Persisted kind codes. */
const LEAF = 0;
const INNER = 1;
const VALUE = 2;

const out = new ByteWriter();

function writePage(page: Page): void {
  out.byte(page.kind === 'leaf' ? LEAF : page.kind === 'inner' ? INNER : VALUE);
  out.varint(page.version);
  if (page.kind === 'leaf') out.text(page.cells);
  else if (page.kind === 'value') out.bytes(page.value);
  else {
    out.varint(page.children.length);
    for (const { id, version, count, bytes, checksum, lowerBound } of page.children) {
      out.varint(id);
      out.varint(version);
      out.varint(count);
      out.varint(bytes);
      const at = out.advance(4);
      out.buffer.writeInt32BE(checksum, at);
      out.text(lowerBound);
    }
  }
}

const readRef = (reader: ByteReader): PageRef => ({
  id: reader.varint(),
  version: reader.varint(),
  count: reader.varint(),
  bytes: reader.varint(),
  checksum: reader.buffer.readInt32BE(reader.advance(4)),
  lowerBound: reader.text(),
});

function readPage(reader: ByteReader): Page {
  const kind = reader.byte();
  const version = reader.varint();
  if (kind === LEAF) return { kind: 'leaf', version, cells: reader.text() };
  if (kind === INNER) return { kind: 'inner', version, children: reader.list(readRef) };
  if (kind === VALUE) return { kind: 'value', version: 0, value: reader.bytes() };
  throw new MalformedRecord(`page kind ${kind}`);
}

export function encodePage(page: Page): Buffer {
  out.reset();
  writePage(page);
  return out.finish();
}

/** A value page is a view into `bytes`. Throws `MalformedRecord`. */
export const decodePage = (bytes: Uint8Array): Page => readPage(new ByteReader(bytes));

/** Encodes the value of a key that has a tree: the root, followed by its data type's header. */
export function encodeTreeValue(root: TreeRoot, header: Uint8Array = EMPTY_BYTES): Buffer {
  out.reset();
  out.varint(root.count);
  out.varint(root.bytes);
  out.varint(root.version);
  out.varint(root.nextPageId);
  out.varint(root.pageBytes);
  writePage(root.page);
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
  return { root: { page, count, bytes, version, nextPageId, pageBytes }, header: reader.bytes() };
}
