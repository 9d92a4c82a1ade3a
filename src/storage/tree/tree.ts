/**
 * A counted B+tree: a sequence of elements that can be searched by name and by position. Each
 * reference to a page holds the element count of its subtree (Tatham, "Counted B-Trees").
 *
 * A `Tree` is one write's view. It copies the pages that it changes, and records each change as an
 * edit. Only the edits are replicated: the same edits on the same root always yield the same pages.
 * The algorithm is therefore part of the log format, and changing it needs a new entry version.
 *
 * Pages are merged only when the result fits, and never share elements with a sibling. The height
 * stays logarithmic in the number of insertions (Sen and Tarjan, "Deletion Without Rebalancing in
 * Multiway Search Trees"), and a queue's first page is not refilled at every pop.
 *
 * @see docs/internals/collections.md
 */
import { assert } from '../../common/assert.js';
import { type ByteKey, EMPTY_BYTES, fromByteKey, toByteKey } from '../../common/bytes.js';
import { CellCursor, inlineCell, outOfLineCell, replaceCells, valueFingerprint } from './cells.js';
import {
  childCells,
  childCount,
  childRef,
  type Element,
  EMPTY_LEAF,
  joinPages,
  type Page,
  type PageRef,
  type SplitPoint,
  splitPage,
  summarize,
  type TreePage,
  type TreeRoot,
  type ValuePage,
  valueRef,
} from './page.js';

/** Removes `deleteCount` elements at `index`, then inserts `element` there, like `Array.splice`. */
export interface TreeEdit {
  readonly index: number;
  readonly deleteCount: number;
  readonly element: Element | null;
}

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

/** An edit on its way down the tree. */
interface Insertion {
  readonly name: ByteKey;
  readonly cell: string;
  readonly splitPoint: SplitPoint;
}

/** The size in bytes above which each kind of page is split. */
type PageLimits = Readonly<Record<TreePage['kind'], number>>;

/** Inner pages hold from 4 to about 60 children with short names. */
const MIN_INNER_BYTES = 160;
const MAX_INNER_BYTES = 2048;
/** However large its cells are, a page with this many is not split. */
const UNSPLITTABLE_CELLS = { leaf: 1, inner: 3 };
/** A root leaf may be larger than other leaves, so that more collections are a single record. */
const MAX_ROOT_BYTES = 4096;
/** Bounds the memory of a command that reads a whole tree. Changed pages are always kept. */
const MAX_RETAINED_PAGES = 4096;

/** A page below this share of its limit is merged with a sibling if they fit together. */
const MIN_FILL = 1 / 4;

const isOverfull = ({ kind, cells }: TreePage, limits: PageLimits): boolean =>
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
  readonly #read = new Map<number, Page>();
  readonly #written = new Map<number, Page | null>();
  readonly #unlinked: PageRef[] = [];
  /** Most writes look their element up first. */
  #lastPosition: Position | null = null;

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

  /** Returns the value of a name, or null. */
  get(name: ByteKey): Uint8Array | null {
    const { cell } = this.#locate(name);
    return cell === null ? null : this.#value(cell);
  }

  /** Counts the elements whose names are below `name`. */
  rank(name: ByteKey): number {
    return this.#locate(name).index;
  }

  /** Iterates over the positions `start <= index < end`. The tree must not change meanwhile. */
  *select(start: number, end: number, reverse = false): Generator<Element, void> {
    for (const { cell, count } of this.#leaves(start, end, reverse)) {
      const offsets: number[] = [];
      while (offsets.length < count && cell.next()) offsets.push(cell.start);
      for (const offset of reverse ? offsets.reverse() : offsets) {
        cell.end = offset;
        cell.next();
        yield { name: cell.name, value: this.#value(cell) };
      }
    }
  }

  /** Returns the ascending positions in `start <= index < end` that have this value. */
  indexesOf(value: Uint8Array, start: number, end: number): number[] {
    const isOutOfLine = this.#isOutOfLine(value);
    const text = isOutOfLine ? valueFingerprint(value) : toByteKey(value);
    const indexes: number[] = [];
    for (const { cell, index, count } of this.#leaves(start, end, false)) {
      if (!cell.cells.includes(text)) continue;
      for (let i = 0; i < count && cell.next(); i++) {
        if (cell.valueBytes !== value.length || !cell.cells.startsWith(text, cell.valueStart))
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
    const { index, deleteCount, element } = edit;
    if (deleteCount === 0 && element === null) return;
    assert(index >= 0 && index + deleteCount <= this.#count, 'an edit must lie within the tree');
    this.edits.push(edit);
    this.#lastPosition = null;
    // Splitting next to a new end of the tree leaves full pages behind a growing list or stream.
    const splitPoint = index === this.#count ? 'last' : index === 0 ? 'first' : 'middle';
    const insertion: Insertion | null = element && {
      name: element.name,
      cell: this.#toCell(element),
      splitPoint,
    };
    let root = this.#splice(this.#root, this.#count, index, deleteCount, insertion);
    while (isOverfull(root, this.#rootLimits)) {
      const children = this.#store(root, '', this.#nextPageId++, splitPoint);
      root = { kind: 'inner', version: this.#version, cells: childCells(children) };
    }
    this.#root = deleteCount === 0 ? root : this.#collapse(root);
  }

  /** Undoes all but the first `editCount` edits, by starting over and repeating those. */
  rollBack(editCount: number): void {
    const kept = this.edits.splice(0).slice(0, editCount);
    this.#root = this.#base.page;
    this.#nextPageId = this.#base.nextPageId;
    this.#count = this.#base.count;
    this.#bytes = this.#base.bytes;
    this.#written.clear();
    this.#unlinked.length = 0;
    this.#lastPosition = null;
    for (const edit of kept) this.edit(edit);
  }

  /** Returns the result of the edits. The tree must not be edited afterwards. */
  finish(): TreeChange {
    const base = this.#base;
    const root: TreeRoot = {
      page: this.#root,
      count: this.#count,
      bytes: this.#bytes,
      version: this.edits.length === 0 ? base.version : this.#version,
      nextPageId: this.#nextPageId,
      pageBytes: base.pageBytes,
    };
    return {
      root,
      pages: this.#written,
      firstNewPageId: base.nextPageId,
      unlinked: this.#unlinked,
    };
  }

  #load(ref: PageRef): Page {
    const known = this.#written.get(ref.id) ?? this.#read.get(ref.id);
    if (known !== undefined) return known;
    const page = this.#readPage(ref);
    if (page.kind === 'inner' || (page.kind === 'leaf' && this.#read.size < MAX_RETAINED_PAGES))
      this.#read.set(ref.id, page);
    return page;
  }

  #loadChild(cell: CellCursor): TreePage {
    return this.#load(childRef(cell)) as TreePage;
  }

  #value(cell: CellCursor): Uint8Array {
    if (cell.isOutOfLine) return (this.#load(valueRef(cell)) as ValuePage).value;
    return cell.valueStart === cell.end ? EMPTY_BYTES : fromByteKey(cell.inlineValue);
  }

  #locate(name: ByteKey): Position {
    if (this.#lastPosition?.name === name) return this.#lastPosition;
    let page = this.#root;
    let index = 0;
    while (page.kind === 'inner') {
      const cell = cellAt(page.cells, 0);
      let { start } = cell;
      for (let count = childCount(cell); cell.next() && cell.compareName(name) <= 0; ) {
        index += count;
        count = childCount(cell);
        start = cell.start;
      }
      page = this.#loadChild(cellAt(page.cells, start));
    }
    const cell = new CellCursor(page.cells);
    let order = -1;
    while (order < 0 && cell.next()) {
      order = cell.compareName(name);
      if (order < 0) index++;
    }
    this.#lastPosition = { name, index, cell: order === 0 ? cell : null };
    return this.#lastPosition;
  }

  /**
   * Yields each leaf's share of a range of positions: `count` cells that follow `cell`, of which the
   * first is at `index`.
   */
  *#leaves(rangeStart: number, rangeEnd: number, reverse: boolean) {
    let [start, end] = [Math.max(rangeStart, 0), Math.min(rangeEnd, this.#count)];
    while (start < end) {
      const target = reverse ? end - 1 : start;
      let [page, leafStart, leafCount] = [this.#root, 0, this.#count];
      while (page.kind === 'inner') {
        const child = cellAt(page.cells, 0);
        for (leafCount = childCount(child); leafStart + leafCount <= target; ) {
          assert(child.next(), 'the counts of a page must add up');
          leafStart += leafCount;
          leafCount = childCount(child);
        }
        page = this.#loadChild(child);
      }
      const index = Math.max(start, leafStart);
      const count = Math.min(end, leafStart + leafCount) - index;
      const cell = new CellCursor(page.cells);
      cell.skip(index - leafStart);
      yield { cell, index, count };
      if (reverse) end -= count;
      else start += count;
    }
  }

  #isOutOfLine(value: Uint8Array): boolean {
    return 2 * value.length > this.#rootLimits.leaf;
  }

  #toCell({ name, value }: Element): string {
    if (!this.#isOutOfLine(value))
      return inlineCell(name, value.length === 0 ? '' : toByteKey(value));
    const id = this.#nextPageId++;
    this.#written.set(id, { kind: 'value', version: 0, value });
    return outOfLineCell(name, value, id);
  }

  /** Edits a subtree of `count` elements. Its new top page may be empty or overfull. */
  #splice(
    page: TreePage,
    count: number,
    index: number,
    deleteCount: number,
    insertion: Insertion | null,
  ): TreePage {
    const cells =
      page.kind === 'leaf'
        ? this.#spliceLeaf(page.cells, count, index, deleteCount, insertion?.cell ?? '')
        : this.#spliceInner(page.cells, index, deleteCount, insertion);
    return { kind: page.kind, version: this.#version, cells };
  }

  #spliceLeaf(
    cells: string,
    count: number,
    index: number,
    deleteCount: number,
    inserted: string,
  ): string {
    const cell = new CellCursor(cells, index === count ? cells.length : 0);
    const start = cell.skip(index);
    for (let i = 0; i < deleteCount && cell.next(); i++) {
      this.#addToTotals(-1, -cell.elementBytes, -cell.checksum);
      if (cell.isOutOfLine) this.#free(cell.valuePageId);
    }
    const added = new CellCursor(inserted);
    if (added.next()) this.#addToTotals(1, added.elementBytes, added.checksum);
    return replaceCells(cells, start, cell.end, inserted);
  }

  #spliceInner(
    cells: string,
    index: number,
    deleteCount: number,
    insertion: Insertion | null,
  ): string {
    const cell = cellAt(cells, 0);
    let offset = index;
    let previousStart: number | null = null;
    for (; cell.end < cells.length; cell.next()) {
      const count = childCount(cell);
      if (offset < count) break;
      // A new element between two children goes where a search for its name will look.
      const isBetween = offset === count && deleteCount === 0;
      if (isBetween && cellAt(cells, cell.end).compareName(insertion?.name ?? '') > 0) break;
      offset -= count;
      previousStart = cell.start;
    }
    const { start } = cell;
    let [remaining, pending, replacement] = [deleteCount, insertion, ''];
    do {
      const child = childRef(cell);
      const removed = Math.min(remaining, child.count - offset);
      // Reading the pages above a single element is cheaper than collecting them later.
      if (removed === child.count && removed > 1 && pending === null) {
        this.#unlinked.push(child);
        this.#addToTotals(-child.count, -child.bytes, -child.checksum);
      } else replacement += childCells(this.#spliceChild(child, offset, removed, pending));
      remaining -= removed;
      offset = 0;
      pending = null;
    } while (remaining > 0 && cell.next());
    const edited = replaceCells(cells, start, cell.end, replacement);
    return deleteCount === 0 ? edited : this.#mergeIfUnderfull(edited, start, previousStart);
  }

  /** Edits one child, and returns the children that replace it. */
  #spliceChild(
    child: PageRef,
    index: number,
    deleteCount: number,
    insertion: Insertion | null,
  ): PageRef[] {
    const { id, lowerBound } = child;
    const [count, bytes, checksum] = [this.#count, this.#bytes, this.#checksum];
    const old = this.#load(child) as TreePage;
    const page = this.#splice(old, child.count, index, deleteCount, insertion);
    if (page.cells === '') {
      this.#free(id);
      return [];
    }
    if (isOverfull(page, this.#limits))
      return this.#store(page, lowerBound, id, insertion?.splitPoint);
    this.#written.set(id, page);
    return [
      {
        id,
        version: this.#version,
        count: child.count + this.#count - count,
        bytes: child.bytes + this.#bytes - bytes,
        checksum: (child.checksum + this.#checksum - checksum) | 0,
        lowerBound,
      },
    ];
  }

  /** Writes a page, split into as many as its size requires. The first of them gets `id`. */
  #store(
    page: TreePage,
    lowerBound: ByteKey,
    id = this.#nextPageId++,
    splitPoint: SplitPoint = 'middle',
  ): PageRef[] {
    if (isOverfull(page, this.#limits)) {
      const [left, separator, right] = splitPage(page, splitPoint);
      return [...this.#store(left, lowerBound, id), ...this.#store(right, separator)];
    }
    this.#written.set(id, page);
    const { count, bytes, checksum } = summarize(page);
    return [{ id, version: this.#version, count, bytes, checksum, lowerBound }];
  }

  /** Merges the child whose cell is at `start` with the next or previous one, if it is underfull. */
  #mergeIfUnderfull(cells: string, start: number, previousStart: number | null): string {
    if (start === cells.length) return cells;
    const child = this.#loadChild(cellAt(cells, start));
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
    if (leftPage.cells.length + rightPage.cells.length > this.#limits[leftPage.kind]) return null;
    let joined = joinPages(leftPage, right.lowerBound, rightPage, this.#version);
    this.#free(right.id);
    if (joined.kind === 'inner') {
      // The two edges of a removed range may only now have become siblings.
      const last = new CellCursor(leftPage.cells);
      while (last.end < leftPage.cells.length) last.next();
      joined = { ...joined, cells: this.#mergeWithNext(joined.cells, last.start) ?? joined.cells };
    }
    const merged = this.#store(joined, left.lowerBound, left.id);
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
    if (id < this.#base.nextPageId) this.#written.set(id, null);
    else this.#written.delete(id);
  }

  #addToTotals(count: number, bytes: number, checksum: number): void {
    this.#count += count;
    this.#bytes += bytes;
    this.#checksum = (this.#checksum + checksum) | 0;
  }
}
