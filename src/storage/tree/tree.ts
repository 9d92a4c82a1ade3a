/**
 * A counted B+tree: a sequence of elements that can be searched by name and by position. Each
 * reference to a page holds the element count of its subtree (Tatham, "Counted B-Trees").
 *
 * A `Tree` is one write's view. It copies the pages that it changes, and records each change as an
 * edit. Only the edits are replicated: the same edits on the same root always yield the same pages.
 * The algorithm is therefore part of the log format, and changing it needs a new entry version.
 *
 * All operations work on one open leaf, whose ancestors are open too. A page's parent is updated only
 * when the page is closed, and a leaf collects ascending edits in a `Splice`, so operations in ascending
 * order visit and rewrite each page once. Splits and merges are never put off, which keeps the result
 * independent of what was read between the edits.
 *
 * Pages are merged only when the result fits, and never share elements with a sibling. The height
 * stays logarithmic in the number of insertions (Sen and Tarjan, "Deletion Without Rebalancing in
 * Multiway Search Trees"), and a queue's first page is not refilled at every pop.
 *
 * A page is a string of cells, one per element or child. A large value is stored out of line, in a
 * page of its own, and so is the tail of a very long name (see cells.ts). An element's rank, or
 * index, is its position in the whole tree.
 *
 * @see docs/internals/collections.md
 */
import { assert } from '../../common/assert.js';
import { type ByteKey, EMPTY_BYTES, fromByteKey, toByteKey } from '../../common/bytes.js';
import {
  CELL_OVERHEAD_BYTES,
  CellCursor,
  inlineCellBytes,
  inlineCells,
  isTruncated,
  MAX_INLINE_NAME_BYTES,
  NAME_PREFIX_BYTES,
  outOfLineCell,
  replaceCells,
  truncate,
  valueFingerprint,
  withTruncatedName,
} from './cells.js';
import { ElementView } from './element-view.js';
import {
  addSummaries,
  childCells,
  childCount,
  childRef,
  type Element,
  EMPTY_LEAF,
  joinPages,
  type Page,
  type PageRef,
  references,
  type SplitPoint,
  type Summary,
  splitPage,
  summarize,
  type TreePage,
  TreeRoot,
  tailRef,
  type ValuePage,
  valueRef,
  wholeName,
} from './page.js';

/** Removes `deleteCount` elements at `index`, then inserts `element` there, like `Array.splice`. */
export interface TreeEdit {
  readonly index: number;
  readonly deleteCount: number;
  readonly element: Element | null;
  /** Instead of an element: cells from `Tree.contents` or `Tree.pack`, to append at the end. */
  readonly cells?: string;
}

/** The edit that appends an item of `Tree.contents` to a tree of `count` elements. */
export const appendEdit = (item: string | Element, count: number): TreeEdit =>
  typeof item === 'string'
    ? { index: 0, deleteCount: 0, element: null, cells: item }
    : { index: count, deleteCount: 0, element: item };

/** The size of what an edit inserts. */
export const insertedBytes = ({ element, cells }: TreeEdit): number =>
  element === null ? (cells?.length ?? 0) : element.name.length + element.value.length;

/** What a write has done to a tree. */
export interface TreeChange {
  readonly root: TreeRoot;
  /** By page ID. Null deletes the page. */
  readonly pages: ReadonlyMap<number, Page | null>;
  /** Pages from this ID on were created by the write. */
  readonly firstNewPageId: number;
  /** Subtrees that were removed without being read. Their pages are garbage. */
  readonly unlinked: readonly PageRef[];
}

/** Returns the page that a reference names, as of the root that the tree was opened with. */
export type PageReader = (ref: PageRef) => Page;

/** Where a name is, or would be inserted. `cell` is its cell if it exists. */
interface Position {
  readonly name: ByteKey;
  readonly index: number;
  readonly cell: CellCursor | null;
}

/** Where an open page is in its parent. */
interface PathStep {
  readonly parent: OpenPage;
  /** The reference to the page when it was opened. */
  readonly child: PageRef;
  /** Offsets of the child's cell, and of the cell before it. */
  readonly start: number;
  readonly end: number;
  readonly previousStart: number | null;
}

/**
 * The edits of an open leaf that its `cells` do not show yet: `text` replaces the offsets
 * `start <= offset < end`. Copying the leaf for each edit would cost more than the edit itself.
 *
 * For example, a leaf has the cells `a c e g`. Inserting `b` makes a splice of `b` in place of nothing.
 * Deleting `e` extends it to `b c` in place of `c e`. A search for `f` or `g` then needs only the cells
 * after the splice. A search for `c` first has the splice applied, as does closing the leaf.
 */
interface Splice {
  readonly start: number;
  readonly end: number;
  readonly text: string;
  /** The index, in the edited leaf, of the cell at `end`. */
  readonly endIndex: number;
  /** The last name that was inserted or deleted. No name before `end` is above it. */
  readonly lastName: ByteKey;
}

interface OpenPage {
  readonly kind: TreePage['kind'];
  /** Null for the root. */
  readonly step: PathStep | null;
  /** The rank of the page's first element. */
  readonly rank: number;
  /** The page covers the names with `lowerBound <= name < upperBound`. */
  readonly lowerBound: ByteKey;
  readonly upperBound: ByteKey | null;
  /** The tree's totals when the page was opened. All changes since then are in its subtree. */
  readonly totals: Summary;
  /** Like `count`, does not reflect the changes of an open child. */
  cells: string;
  splice: Splice | null;
  count: number;
  isChanged: boolean;
  /**
   * The most recently used cell, from which a search can continue: the number of the page's elements
   * before it, and its offset in `cells`. It is never before the end of `splice`.
   */
  hintIndex: number;
  hintOffset: number;
  /** In an inner page, the offset of the cell before the hint. */
  hintPreviousStart: number | null;
}

/** An iteration over the positions `start <= index < end`. */
interface Scan {
  readonly start: number;
  readonly end: number;
  readonly reverse: boolean;
  /** The number of elements that have been read. */
  readCount: number;
}

/** The state of a tree after some of its edits. */
interface Checkpoint {
  readonly editCount: number;
  readonly unlinkedCount: number;
  readonly root: TreePage;
  readonly nextPageId: number;
  readonly totals: Summary;
  readonly open: OpenPage | null;
  /** Undo log: the earlier value of each changed entry of `#written`, or undefined for a new one. */
  readonly overwritten: Map<number, Page | null | undefined>;
}

const coversName = ({ lowerBound, upperBound }: OpenPage, name: ByteKey): boolean =>
  lowerBound <= name && (upperBound === null || name < upperBound);

/** Whether a search for `name` has stopped at a name or separator only because that is truncated. */
const needsTail = (stop: ByteKey | null, name: ByteKey): boolean =>
  stop !== null && isTruncated(stop) && stop === truncate(name);

/** Whether a descent from the root, as described for `Tree.#seek`, would reach the page. */
function covers(page: OpenPage, index: number | null, name: ByteKey | null): boolean {
  if (index === null) return coversName(page, name as ByteKey);
  const end = page.rank + page.count;
  if (index < page.rank) return false;
  if (name === null) return index < end;
  // An insertion at either edge of the page could also go to its neighbor, so the name decides.
  if (index === page.rank && name < page.lowerBound) return false;
  return index < end || (index === end && coversName(page, name));
}

const copyPath = (page: OpenPage): OpenPage => ({
  ...page,
  step: page.step && { ...page.step, parent: copyPath(page.step.parent) },
});

function applySplice(leaf: OpenPage): void {
  if (leaf.splice === null) return;
  const { start, end, text } = leaf.splice;
  leaf.cells = replaceCells(leaf.cells, start, end, text);
  leaf.hintOffset += text.length - (end - start);
  leaf.splice = null;
}

/** Returns a cursor whose next cell is the leaf's element at `index`, and moves the hint there. */
function cursorBefore(leaf: OpenPage, index: number): CellCursor {
  if (index < (leaf.splice?.endIndex ?? 0)) applySplice(leaf);
  if (index < leaf.hintIndex) rewindHint(leaf);
  const { cells, count, hintIndex, hintOffset } = leaf;
  const cell = new CellCursor(cells, index === count ? cells.length : hintOffset);
  leaf.hintOffset = cell.skip(index - hintIndex);
  leaf.hintIndex = index;
  return cell;
}

/** Moves the hint to the first cell that can be searched. */
function rewindHint(leaf: OpenPage): void {
  leaf.hintIndex = leaf.splice?.endIndex ?? 0;
  leaf.hintOffset = leaf.splice?.end ?? 0;
}

/** The size in bytes above which each kind of page is split. */
type PageLimits = Readonly<Record<TreePage['kind'], number>>;

/** Inner pages hold from 4 to about 30 children with short names. */
const MIN_INNER_BYTES = 160;
const MAX_INNER_BYTES = 1024;
/** However large its cells are, a page with this many is not split. */
const UNSPLITTABLE_CELLS = { leaf: 1, inner: 3 };
/** A root leaf may be larger than other leaves, so that more collections are a single record. */
const MAX_ROOT_BYTES = 4096;
/** Larger leaves are filled by several edits. */
const MAX_PACKED_BYTES = 4096;
/** Up to this length, V8 searches for a string without building tables first. */
const SEARCHED_SUFFIX_BYTES = 6;
/** Bounds the memory of a command that reads a whole tree. Changed pages are always kept. */
const MAX_RETAINED_PAGES = 4096;

/** A scan reads ahead this multiple of what it has read, since its caller may stop at any time. */
const READ_AHEAD_GROWTH = 8;
const MAX_READ_AHEAD_BYTES = 256 * 1024;

/** A page below this share of its limit is merged with a sibling if they fit together. */
const MIN_FILL = 1 / 4;

const isOverfull = ({ kind, cells }: Omit<TreePage, 'version'>, limits: PageLimits): boolean =>
  cells.length > limits[kind] &&
  new CellCursor(cells).skip(UNSPLITTABLE_CELLS[kind]) < cells.length;

/** Returns a cursor on the cell that starts at an offset. */
function cellAt(cells: string, offset: number): CellCursor {
  const cell = new CellCursor(cells, offset);
  cell.next();
  return cell;
}

export class Tree {
  /** The changes so far, in order. */
  readonly edits: TreeEdit[] = [];
  /** A hint for `lookupsAhead`: the elements that the caller is looking up, in name order. */
  expectedLookups: readonly Pick<Element, 'name'>[] | null = null;
  readonly #base: TreeRoot;
  readonly #readPage: PageReader;
  /** The version of the pages that this tree writes. */
  readonly #version: number;
  readonly #limits: PageLimits;
  readonly #rootLimits: PageLimits;
  #root: TreePage;
  #nextPageId: number;
  /** Running totals. The checksum starts at 0, since only its differences are used. */
  #count: number;
  #bytes: number;
  #checksum = 0;
  #oversizeBytes = 0;
  /** A cache of the pages that have been read, by ID. */
  readonly #retained = new Map<number, Page>();
  /** See `TreeChange.pages`. */
  readonly #written = new Map<number, Page | null>();
  readonly #unlinked: PageRef[] = [];
  /** The lowest open page. */
  #open: OpenPage | null = null;
  /** The result of the last `#locate`, cached because most writes look their element up first. */
  #lastPosition: Position | null = null;
  #checkpoint: Checkpoint | null = null;
  /** The latest scan, until a lookup or an edit follows it. */
  #scan: Scan | null = null;

  constructor(root: TreeRoot, readPage: PageReader) {
    this.#base = root;
    this.#readPage = readPage;
    this.#version = root.version + 1;
    this.#root = root.page;
    this.#nextPageId = root.nextPageId;
    this.#count = root.count;
    this.#bytes = root.bytes;
    const leaf = root.pageBytes;
    const inner = Math.min(Math.max(2 * leaf, MIN_INNER_BYTES), MAX_INNER_BYTES);
    this.#limits = { leaf, inner };
    this.#rootLimits = { leaf: Math.max(leaf, Math.min(4 * leaf, MAX_ROOT_BYTES)), inner };
  }

  get count(): number {
    return this.#count;
  }

  /** Size of the elements' names and values. */
  get bytes(): number {
    return this.#bytes;
  }

  /**
   * The positions below `root` that a scan is likely to read next, ignoring this tree's edits. Null
   * unless a scan has read something and continues.
   */
  get readAhead(): { root: TreePage; start: number; end: number } | null {
    if (this.#scan === null || this.#scan.readCount === 0) return null;
    const { start, end, reverse, readCount } = this.#scan;
    const elementBytes = CELL_OVERHEAD_BYTES + this.#bytes / this.#count;
    const maxCount = Math.ceil(MAX_READ_AHEAD_BYTES / elementBytes);
    const count = Math.min(READ_AHEAD_GROWTH * readCount, maxCount, end - start - readCount);
    const first = reverse ? end - readCount - count : start + readCount;
    return { root: this.#base.page, start: first, end: first + count };
  }

  /** The sorted names of `expectedLookups`, and the root before this tree's edits. */
  get lookupsAhead(): { root: TreePage; names: ByteKey[] } {
    return { root: this.#base.page, names: this.expectedLookups?.map(({ name }) => name) ?? [] };
  }

  /** Returns the value of a name, or null. */
  get(name: ByteKey): Uint8Array | null {
    const { cell } = this.#locate(name);
    return cell === null ? null : this.#value(cell);
  }

  /** Unlike `get`, reads no out-of-line value. */
  has(name: ByteKey): boolean {
    return this.#locate(name).cell !== null;
  }

  /** Counts the elements whose names are below `name`. */
  rank(name: ByteKey): number {
    return this.#locate(name).index;
  }

  /** Returns the first `length` bytes of the name at a position. Reads its tail only if they need it. */
  namePrefix(index: number, length: number): ByteKey {
    const cell = this.#cellAtIndex(index);
    if (!cell.isTruncated || length <= NAME_PREFIX_BYTES) return cell.name.slice(0, length);
    return wholeName(cell, this.#tail(cell).subarray(0, length - NAME_PREFIX_BYTES));
  }

  /** Iterates over the positions `start <= index < end`. The tree must not change meanwhile. */
  *select(start: number, end: number, reverse = false): Generator<Element, void> {
    for (const { cell, count, scan } of this.#leaves(start, end, reverse)) {
      const offsets: number[] = [];
      while (offsets.length < count && cell.next()) offsets.push(cell.start);
      for (const offset of reverse ? offsets.reverse() : offsets) {
        // A cursor reads its next cell at `end`.
        cell.end = offset;
        cell.next();
        yield { name: this.#name(cell), value: this.#value(cell) };
        scan.readCount++;
      }
    }
  }

  /**
   * Like `select`, but copies each leaf once instead of each name and value. Reuses the view.
   *
   * @param visit - Returns false to end the iteration.
   */
  forEach(
    start: number,
    end: number,
    visit: (element: ElementView) => unknown,
    reverse = false,
  ): void {
    const view = new ElementView();
    const offsets: number[] = [];
    for (const { cell, count, scan } of this.#leaves(start, end, reverse)) {
      const offset = cell.end;
      let found = 0;
      while (found < count && cell.next()) offsets[found++] = cell.start;
      const bytes = fromByteKey(cell.cells.slice(offset, cell.end));
      for (let i = 0; i < found; i++, scan.readCount++) {
        cell.end = offsets[reverse ? found - 1 - i : i] as number;
        cell.next();
        if (cell.isTruncated) view.name.set(fromByteKey(this.#name(cell)));
        else view.name.set(bytes, cell.nameStart - offset, cell.valueStart - offset);
        if (cell.isOutOfLine) view.value.set(this.#value(cell));
        else view.value.set(bytes, cell.valueStart - offset, cell.end - offset);
        if (visit(view) === false) return;
      }
    }
  }

  /**
   * Iterates over the whole tree, for copying it. Yields each leaf as one string of cells, or
   * element by element if the leaf refers to other pages.
   */
  *contents(): Generator<string | Element, void> {
    for (const { cell, scan } of this.#leaves(0, this.#count, false)) {
      const { cells } = cell;
      if (references({ kind: 'leaf', version: 0, cells }).length === 0) yield cells;
      else
        for (; cell.next(); scan.readCount++)
          yield { name: this.#name(cell), value: this.#value(cell) };
    }
  }

  /** Returns the ascending positions in `start <= index < end` that have this value. */
  indexesOf(value: Uint8Array, start: number, end: number): number[] {
    const isOutOfLine = this.#isOutOfLine(value);
    const text = isOutOfLine ? valueFingerprint(value) : toByteKey(value);
    // Searching for the whole text is slow if the values share a prefix, as JSON documents do.
    const ending = text.slice(-SEARCHED_SUFFIX_BYTES);
    const indexes: number[] = [];
    for (const { cell, index, count } of this.#leaves(start, end, false)) {
      if (!cell.cells.includes(ending)) continue;
      for (let i = 0; i < count && cell.next(); i++) {
        if (
          cell.valueBytes !== value.length ||
          cell.cells.slice(cell.valueStart, cell.valueStart + text.length) !== text
        )
          continue;
        if (!isOutOfLine || Buffer.compare(this.#value(cell), value) === 0) indexes.push(index + i);
      }
    }
    return indexes;
  }

  /** Inserts, replaces or (null) deletes the element with this name. */
  set(name: ByteKey, value: Uint8Array | null): void {
    const { index, cell } = this.#locate(name);
    this.edit({ index, deleteCount: cell === null ? 0 : 1, element: value && { name, value } });
  }

  /**
   * Takes O(log n) page reads, however many elements it removes. The edit must keep the names in
   * ascending order, unless they are all empty. An element that replaces others must have the name
   * of the first, since another name could lie beyond the separators of its leaf.
   */
  edit(edit: TreeEdit): void {
    const { index, deleteCount, element, cells = '' } = edit;
    if (deleteCount === 0 && element === null && cells === '') return;
    assert(index >= 0 && index + deleteCount <= this.#count, 'an edit must lie within the tree');
    this.edits.push(edit);
    this.#scan = null;
    this.#lastPosition = null;
    const replaced = element === null ? 0 : Math.min(deleteCount, 1);
    if (deleteCount > replaced) this.#deleteRange(index + replaced, deleteCount - replaced);
    if (element !== null) this.#editLeaf(index, replaced, element);
    if (cells !== '') this.#append(cells);
  }

  /**
   * Groups elements into leaves, for `appendEdit`. That is much cheaper than an edit for each, here
   * and on every replica. Large elements, and those that do not fill a leaf, are passed through.
   */
  *pack(elements: Iterable<Element>): Generator<string | Element, void> {
    const maxBytes = Math.min(this.#limits.leaf, MAX_PACKED_BYTES);
    const pending: Element[] = [];
    let pendingBytes = 0;
    for (const element of elements) {
      const bytes = inlineCellBytes(element);
      if (bytes > maxBytes || this.#isOutOfLine(element.value)) {
        yield* pending.splice(0);
        yield element;
        pendingBytes = 0;
        continue;
      }
      if (pendingBytes + bytes > maxBytes) {
        yield inlineCells(pending.splice(0));
        pendingBytes = 0;
      }
      pending.push(element);
      pendingBytes += bytes;
    }
    yield* pending;
  }

  /**
   * Returns the bytes that edits have copied beyond the usual size of a page since the last call.
   * Long separators can make every page on a path that large, however short the edit is.
   */
  takeOversizeBytes(): number {
    const bytes = this.#oversizeBytes;
    this.#oversizeBytes = 0;
    return bytes;
  }

  /** Lets `rollBack` return to the current state without repeating edits, until the next call. */
  checkpoint(): void {
    if (this.edits.length === 0) return;
    this.#checkpoint = {
      editCount: this.edits.length,
      unlinkedCount: this.#unlinked.length,
      root: this.#root,
      nextPageId: this.#nextPageId,
      totals: { count: this.#count, bytes: this.#bytes, checksum: this.#checksum },
      open: this.#open && copyPath(this.#open),
      overwritten: new Map(),
    };
  }

  /**
   * Undoes all but the first `editCount` edits, by returning to the checkpoint or to the start.
   *
   * @returns The edits that had to be repeated from there.
   */
  rollBack(editCount: number): readonly TreeEdit[] {
    if (editCount < (this.#checkpoint?.editCount ?? 0)) this.#checkpoint = null;
    const checkpoint = this.#checkpoint;
    const start = checkpoint?.editCount ?? 0;
    const repeated = this.edits.splice(start).slice(0, editCount - start);
    if (checkpoint === null) this.#written.clear();
    for (const [id, page] of checkpoint?.overwritten ?? []) {
      if (page === undefined) this.#written.delete(id);
      else this.#written.set(id, page);
    }
    checkpoint?.overwritten.clear();
    const { count, bytes } = checkpoint?.totals ?? this.#base;
    this.#count = count;
    this.#bytes = bytes;
    this.#checksum = checkpoint?.totals.checksum ?? 0;
    this.#open = checkpoint?.open ? copyPath(checkpoint.open) : null;
    this.#root = checkpoint?.root ?? this.#base.page;
    this.#nextPageId = (checkpoint ?? this.#base).nextPageId;
    this.#unlinked.length = checkpoint?.unlinkedCount ?? 0;
    this.#lastPosition = null;
    for (const edit of repeated) this.edit(edit);
    return repeated;
  }

  /** Returns the result of the edits. The tree must not be edited afterwards. */
  finish(): TreeChange {
    this.#closeAll();
    const base = this.#base;
    const version = this.edits.length === 0 ? base.version : this.#version;
    return {
      root: new TreeRoot(
        this.#root,
        this.#count,
        this.#bytes,
        version,
        this.#nextPageId,
        base.pageBytes,
      ),
      pages: this.#written,
      firstNewPageId: base.nextPageId,
      unlinked: this.#unlinked,
    };
  }

  #load(ref: PageRef): Page {
    const known = this.#written.get(ref.id) ?? this.#retained.get(ref.id);
    if (known !== undefined) return known;
    const page = this.#readPage(ref);
    if (page.kind === 'inner' || (page.kind === 'leaf' && this.#retained.size < MAX_RETAINED_PAGES))
      this.#retained.set(ref.id, page);
    return page;
  }

  #tail(cell: CellCursor): Uint8Array {
    return (this.#load(tailRef(cell)) as ValuePage).value;
  }

  #name(cell: CellCursor): ByteKey {
    return cell.isTruncated ? wholeName(cell, this.#tail(cell)) : cell.name;
  }

  #value(cell: CellCursor): Uint8Array {
    if (cell.isOutOfLine) return (this.#load(valueRef(cell)) as ValuePage).value;
    return cell.valueStart === cell.end ? EMPTY_BYTES : fromByteKey(cell.inlineValue);
  }

  /** Finds a name. The scan of its leaf starts at the hint, unless that is already past the name. */
  #locate(name: ByteKey): Position {
    if (this.#lastPosition?.name === name) return this.#lastPosition;
    this.#scan = null;
    const leaf = this.#seek(null, name);
    if (leaf.splice !== null && name <= leaf.splice.lastName) applySplice(leaf);
    const cell = new CellCursor(leaf.cells, leaf.hintOffset);
    const hasAdvanced = leaf.hintOffset > (leaf.splice?.end ?? 0);
    if (hasAdvanced && !(cell.next() && cell.compareName(name) <= 0)) rewindHint(leaf);
    let index = leaf.hintIndex;
    cell.end = leaf.hintOffset;
    let order = -1;
    while (order < 0 && cell.next()) {
      order = cell.compareName(name);
      if (order < 0) index++;
    }
    leaf.hintIndex = index;
    leaf.hintOffset = cell.start;
    const position = { name, index: leaf.rank + index, cell: order === 0 ? cell : null };
    const isUndecided =
      name.length > NAME_PREFIX_BYTES && needsTail(order < 0 ? leaf.upperBound : cell.name, name);
    this.#lastPosition = isUndecided ? this.#locateByTail(name, position.index) : position;
    return this.#lastPosition;
  }

  /** Finds a name among those with the same prefix. All elements before `start` are below it. */
  #locateByTail(name: ByteKey, start: number): Position {
    const tail = fromByteKey(name.slice(NAME_PREFIX_BYTES));
    // This bound sorts just after every name with the prefix, so finding its rank reads no tail.
    let [low, high] = [start, this.rank(`${truncate(name)}\0`)];
    while (low < high) {
      const index = Math.floor((low + high) / 2);
      const cell = this.#cellAtIndex(index);
      const order = cell.isTruncated
        ? Buffer.compare(this.#tail(cell), tail)
        : cell.compareName(name);
      if (order === 0) return { name, index, cell };
      if (order < 0) low = index + 1;
      else high = index;
    }
    return { name, index: low, cell: null };
  }

  #cellAtIndex(index: number): CellCursor {
    const leaf = this.#seek(index, null);
    const cell = cursorBefore(leaf, index - leaf.rank);
    cell.next();
    return cell;
  }

  /**
   * Opens the leaf that has the element at `index`. With a name, opens the leaf where that name is
   * inserted at `index` instead: between two leaves, the one where a search will look for it.
   * Descends by name alone if `index` is null.
   */
  #seek(index: number | null, name: ByteKey | null): OpenPage {
    while (this.#open !== null && !covers(this.#open, index, name)) this.#closePage();
    return this.#descend(index, name);
  }

  /**
   * Continues a `#seek` from the lowest open page, or from the root.
   *
   * @param maxUnlinkCount - For `#unlinkAt`: stops at a subtree of up to this many elements that starts
   *   at `index`. The subtree is not read, and an empty leaf stands in for it.
   */
  #descend(index: number | null, name: ByteKey | null, maxUnlinkCount = 0): OpenPage {
    let page = this.#open ?? this.#openPage(this.#root, null, 0, '', null);
    while (page.kind === 'inner') {
      let { rank, count, lowerBound, upperBound } = page;
      const { cells } = page;
      let start = page.hintOffset;
      let previousStart = page.hintPreviousStart;
      let cell = cellAt(cells, start);
      if (index === null ? cell.compareName(name as ByteKey) <= 0 : index > rank + page.hintIndex)
        rank += page.hintIndex;
      else if (start > 0) {
        start = 0;
        previousStart = null;
        cell = cellAt(cells, start);
      }
      // `start`, `rank` and `count` describe the candidate child. `cell` is one child ahead, since
      // that child's name is the candidate's upper bound.
      for (count = childCount(cell); cell.next(); count = childCount(cell)) {
        const isByName = name !== null && (index === null || index === rank + count);
        if (isByName ? cell.compareName(name) > 0 : (index as number) < rank + count) {
          upperBound = cell.name;
          break;
        }
        rank += count;
        previousStart = start;
        start = cell.start;
      }
      const child = childRef(cellAt(cells, start));
      if (start > 0) lowerBound = child.lowerBound;
      const step = { parent: page, child, start, end: cell.start, previousStart };
      page.hintIndex = rank - page.rank;
      page.hintOffset = start;
      page.hintPreviousStart = previousStart;
      const loaded = rank === index && count <= maxUnlinkCount ? EMPTY_LEAF : this.#load(child);
      page = this.#openPage(loaded as TreePage, step, rank, lowerBound, upperBound);
    }
    return page;
  }

  #openPage(
    { kind, cells }: TreePage,
    step: PathStep | null,
    rank: number,
    lowerBound: ByteKey,
    upperBound: ByteKey | null,
  ): OpenPage {
    this.#open = {
      kind,
      step,
      rank,
      lowerBound,
      upperBound,
      totals: { count: this.#count, bytes: this.#bytes, checksum: this.#checksum },
      cells,
      splice: null,
      count: step?.child.count ?? this.#count,
      isChanged: false,
      hintIndex: 0,
      hintOffset: 0,
      hintPreviousStart: null,
    };
    return this.#open;
  }

  #closeLeaf(hasShrunk: boolean, splitPoint?: SplitPoint): void {
    if (this.#open?.kind === 'leaf') this.#closePage(hasShrunk, splitPoint);
  }

  #closeAll(): void {
    while (this.#open !== null) this.#closePage();
  }

  /**
   * Yields each leaf's share of a range of positions: `count` cells that follow `cell`, of which the
   * first is at `index`.
   */
  *#leaves(rangeStart: number, rangeEnd: number, reverse: boolean) {
    let [start, end] = [Math.max(rangeStart, 0), Math.min(rangeEnd, this.#count)];
    const scan: Scan = { start, end, reverse, readCount: 0 };
    while (start < end) {
      scan.readCount = scan.end - scan.start - (end - start);
      this.#scan = scan;
      const leaf = this.#seek(reverse ? end - 1 : start, null);
      applySplice(leaf);
      const index = Math.max(start, leaf.rank);
      const count = Math.min(end, leaf.rank + leaf.count) - index;
      assert(count > 0, 'the counts of a tree must add up');
      yield { cell: cursorBefore(leaf, index - leaf.rank), index, count, scan };
      if (reverse) end -= count;
      else start += count;
    }
  }

  #isOutOfLine(value: { readonly length: number }): boolean {
    return 2 * value.length > this.#rootLimits.leaf;
  }

  /** Encodes an element, and writes the pages for its name's tail and its value if it needs them. */
  #toCell(element: Element): string {
    const { name, value } = element;
    if (name.length > MAX_INLINE_NAME_BYTES) {
      const tail = {
        bytes: fromByteKey(name.slice(NAME_PREFIX_BYTES)),
        pageId: this.#nextPageId++,
      };
      this.#write(tail.pageId, { kind: 'value', version: 0, value: tail.bytes });
      return withTruncatedName(this.#toCell({ name: '', value }), name, tail);
    }
    if (!this.#isOutOfLine(value)) return inlineCells([element]);
    const id = this.#nextPageId++;
    this.#write(id, { kind: 'value', version: 0, value });
    return outOfLineCell(name, value, id);
  }

  #newPage(kind: TreePage['kind'], cells: string): TreePage {
    this.#countOversizeBytes(cells);
    return { kind, version: this.#version, cells };
  }

  #countOversizeBytes(cells: string): void {
    this.#oversizeBytes += Math.max(cells.length - 2 * this.#rootLimits.leaf, 0);
  }

  /** Makes an edit that lies within one leaf. */
  #editLeaf(index: number, deleteCount: number, element: Element | null): void {
    // Splitting next to a new end of the tree leaves full pages behind a growing list or stream.
    const splitPoint = index === this.#count ? 'last' : index === 0 ? 'first' : 'middle';
    const leaf = this.#seek(index, deleteCount === 0 ? (element as Element).name : null);
    const cell = cursorBefore(leaf, index - leaf.rank);
    const start = cell.end;
    for (let i = 0; i < deleteCount && cell.next(); i++) {
      this.#addToTotals(-1, -cell.elementBytes, -cell.checksum);
      if (cell.isTruncated) this.#free(cell.tailPageId);
      if (cell.isOutOfLine) this.#free(cell.valuePageId);
    }
    const added = new CellCursor(element === null ? '' : this.#toCell(element));
    if (added.next()) this.#addToTotals(1, added.elementBytes, added.checksum);
    const { cells, splice } = leaf;
    const text = splice ? splice.text + cells.slice(splice.end, start) + added.cells : added.cells;
    leaf.splice = {
      start: splice?.start ?? start,
      end: cell.end,
      text,
      endIndex: index - leaf.rank + Number(element !== null),
      lastName: element === null ? cell.name : element.name,
    };
    rewindHint(leaf);
    leaf.count += Number(element !== null) - deleteCount;
    leaf.isChanged = true;
    const size = cells.length + text.length - (cell.end - leaf.splice.start);
    const hasShrunk = added.cells.length < cell.end - start;
    const limit = (leaf.step === null ? this.#rootLimits : this.#limits).leaf;
    if (size > limit || (hasShrunk && size <= MIN_FILL * limit))
      this.#closeLeaf(hasShrunk, splitPoint);
  }

  #append(cells: string): void {
    const cell = new CellCursor(cells);
    let maxValueBytes = 0;
    while (cell.next()) maxValueBytes = Math.max(maxValueBytes, cell.valueBytes);
    if (this.#isOutOfLine({ length: maxValueBytes })) {
      // The cells come from a tree with larger pages.
      for (cell.end = 0; cell.next();)
        this.#editLeaf(this.#count, 0, { name: cell.name, value: this.#value(cell) });
      return;
    }
    const leaf = this.#seek(this.#count, cellAt(cells, 0).name);
    applySplice(leaf);
    const appended = summarize({ kind: 'leaf', version: 0, cells });
    const splitPoint = { before: leaf.cells, cells, summary: appended };
    this.#addToTotals(appended.count, appended.bytes, appended.checksum);
    leaf.cells += cells;
    leaf.isChanged = true;
    this.#closeLeaf(false, splitPoint);
  }

  /** Unlinks the subtrees that lie within the range, and edits only the leaves at its two ends. */
  #deleteRange(index: number, count: number): void {
    const { rank, count: leafCount } = this.#seek(index, null);
    const inFirstLeaf = Math.min(count, rank + leafCount - index);
    // Edit the first leaf last. Otherwise it could merge with the rest of the range, leaf by leaf.
    let remaining = count - inFirstLeaf;
    while (remaining > 0) {
      const unlinked = this.#unlinkAt(index + inFirstLeaf, remaining);
      if (unlinked === 0) {
        this.#editLeaf(index + inFirstLeaf, remaining, null);
        this.#closeLeaf(true);
        break;
      }
      remaining -= unlinked;
    }
    this.#editLeaf(index, inFirstLeaf, null);
    if (count > inFirstLeaf) this.#closeLeaf(true);
  }

  /** Unlinks the largest whole subtrees from `index` on. Returns their number of elements. */
  #unlinkAt(index: number, maxCount: number): number {
    this.#closeAll();
    const { step, count: firstCount } = this.#descend(index, null, maxCount);
    if (step === null || firstCount > maxCount) return 0;
    const { parent } = step;
    const cell = new CellCursor(parent.cells, step.start);
    let count = 0;
    while (cell.next() && count + childCount(cell) <= maxCount) {
      const child = childRef(cell);
      this.#unlinked.push(child);
      this.#addToTotals(-child.count, -child.bytes, -child.checksum);
      count += child.count;
    }
    parent.cells = replaceCells(parent.cells, step.start, cell.start, '');
    parent.isChanged = true;
    this.#closeAll();
    return count;
  }

  /**
   * Stores the lowest open page if it has changed, splitting, merging or freeing it as needed. Also
   * closes the ancestors that may then have to split or merge.
   *
   * @param hasShrunk - Whether to try merging the page with a sibling, and likewise its ancestors.
   */
  #closePage(hasShrunk = false, splitPoint: SplitPoint = 'middle'): void {
    const open = this.#open as OpenPage;
    const { kind, step, totals } = open;
    this.#open = step?.parent ?? null;
    if (!open.isChanged) return;
    applySplice(open);
    let page = this.#newPage(kind, open.cells);
    if (step === null) {
      while (isOverfull(page, this.#rootLimits))
        page = this.#newPage(
          'inner',
          childCells(this.#writeSplitting(page, summarize(page), '', undefined, splitPoint)),
        );
      this.#root = hasShrunk ? this.#collapse(page) : page;
      return;
    }
    const { parent } = step;
    const children = this.#replaceChild(step.child, page, totals, splitPoint);
    parent.cells = replaceCells(parent.cells, step.start, step.end, childCells(children));
    this.#countOversizeBytes(parent.cells);
    parent.count += this.#count - totals.count;
    parent.isChanged = true;
    // The hint is at the child's cell. If that is gone, another cell must be found from the start.
    if (children.length === 0) {
      rewindHint(parent);
      parent.hintPreviousStart = null;
    }
    if (hasShrunk) parent.cells = this.#mergeIfUnderfull(parent.cells, step);
    if (hasShrunk || isOverfull(parent, this.#limits)) this.#closePage(hasShrunk, splitPoint);
  }

  /**
   * Returns the children that take the place of a changed one.
   *
   * @param before - The tree's totals before the page was changed.
   */
  #replaceChild(
    { id, count, bytes, checksum, lowerBound }: PageRef,
    page: TreePage,
    before: Summary,
    splitPoint: SplitPoint,
  ): PageRef[] {
    if (page.cells === '') {
      this.#free(id);
      return [];
    }
    const summary = {
      count: count + this.#count - before.count,
      bytes: bytes + this.#bytes - before.bytes,
      checksum: (checksum + this.#checksum - before.checksum) | 0,
    };
    return this.#writeSplitting(page, summary, lowerBound, id, splitPoint);
  }

  /** Writes a page, split into as many as its size requires. The first of them gets `id`. */
  #writeSplitting(
    page: TreePage,
    summary: Summary,
    lowerBound: ByteKey,
    id = this.#nextPageId++,
    splitPoint: SplitPoint = 'middle',
  ): PageRef[] {
    if (isOverfull(page, this.#limits)) {
      const { left, separator, right, rightSummary } = splitPage(page, splitPoint);
      return [
        ...this.#writeSplitting(left, addSummaries(summary, rightSummary, -1), lowerBound, id),
        ...this.#writeSplitting(right, rightSummary, separator),
      ];
    }
    this.#write(id, page);
    const { count, bytes, checksum } = summary;
    return [{ id, version: this.#version, count, bytes, checksum, lowerBound }];
  }

  /** Merges the child that is now in a step's place with the next or previous one, if it is underfull. */
  #mergeIfUnderfull(cells: string, { start, previousStart }: PathStep): string {
    if (start === cells.length) return cells;
    const child = this.#load(childRef(cellAt(cells, start))) as TreePage;
    if (child.cells.length > MIN_FILL * this.#limits[child.kind]) return cells;
    return (
      this.#mergeWithNext(cells, start) ??
      (previousStart === null ? null : this.#mergeWithNext(cells, previousStart)) ??
      cells
    );
  }

  /** Returns null if the child is the last, or the two do not fit in one page. */
  #mergeWithNext(cells: string, start: number): string | null {
    const cell = cellAt(cells, start);
    const left = childRef(cell);
    if (!cell.next()) return null;
    const right = childRef(cell);
    const [leftPage, rightPage] = [this.#load(left) as TreePage, this.#load(right) as TreePage];
    // A transaction coordinator sees an unfetched page as an empty leaf, so the kinds may differ.
    if (leftPage.kind !== rightPage.kind) return null;
    if (leftPage.cells.length + rightPage.cells.length > this.#limits[leftPage.kind]) return null;
    let joined = joinPages(leftPage, right.lowerBound, rightPage, this.#version);
    this.#free(right.id);
    if (joined.kind === 'inner') {
      // The two edges of a removed range may only now have become siblings.
      const last = new CellCursor(leftPage.cells);
      while (last.end < leftPage.cells.length) last.next();
      joined = { ...joined, cells: this.#mergeWithNext(joined.cells, last.start) ?? joined.cells };
    }
    const merged = this.#writeSplitting(
      joined,
      addSummaries(left, right),
      left.lowerBound,
      left.id,
    );
    return replaceCells(cells, start, cell.end, childCells(merged));
  }

  /** Replaces a root that has a single child with that child, as often as possible. */
  #collapse(root: TreePage): TreePage {
    if (root.cells === '') return EMPTY_LEAF;
    const first = cellAt(root.cells, 0);
    if (root.kind === 'leaf' || first.end < root.cells.length) return root;
    const child = childRef(first);
    const page = this.#load(child) as TreePage;
    this.#free(child.id);
    return this.#collapse(page);
  }

  #free(id: number): void {
    this.#write(id, null);
    // A page that this write created was never stored, so it needs no tombstone.
    if (id >= this.#base.nextPageId) this.#written.delete(id);
  }

  #write(id: number, page: Page | null): void {
    const overwritten = this.#checkpoint?.overwritten;
    if (overwritten?.has(id) === false) overwritten.set(id, this.#written.get(id));
    this.#written.set(id, page);
  }

  #addToTotals(count: number, bytes: number, checksum: number): void {
    this.#count += count;
    this.#bytes += bytes;
    this.#checksum = (this.#checksum + checksum) | 0;
  }
}
