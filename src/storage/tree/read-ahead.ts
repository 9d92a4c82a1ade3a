/**
 * Predicts the pages that a scan, lookups or edits will read, so that they can be loaded together.
 * A prediction is only a hint, and changes nothing.
 */

import type { ByteKey } from '../../common/bytes.js';
import { CellCursor } from './cells.js';
import {
  childCount,
  childRef,
  type Page,
  type PageRef,
  type TreeRoot,
  tailRef,
  valueRef,
} from './page.js';
import { insertedBytes, type TreeEdit } from './tree.js';

/** Is told each predicted page. Returns null if it is not available, which hides its descendants. */
export type PageVisitor = (ref: PageRef) => Page | null;

/** Visits the pages of the elements `start <= index < end` below a page, with their out-of-line data. */
export function visitRange(
  page: Page | null,
  start: number,
  end: number,
  visit: PageVisitor,
): void {
  if (page === null || page.kind === 'value') return;
  let rank = 0;
  for (const cell = new CellCursor(page.cells); rank < end && cell.next();) {
    const first = rank;
    rank += page.kind === 'inner' ? childCount(cell) : 1;
    if (rank <= start) continue;
    if (page.kind === 'inner') visitRange(visit(childRef(cell)), start - first, end - first, visit);
    else {
      if (cell.isTruncated) visit(tailRef(cell));
      if (cell.isOutOfLine) visit(valueRef(cell));
    }
  }
}

/** Visits the inner pages and leaves below a page on the paths to these sorted names. */
export function visitNames(page: Page | null, names: readonly ByteKey[], visit: PageVisitor): void {
  if (page?.kind !== 'inner') return;
  const cell = new CellCursor(page.cells);
  cell.next();
  for (let start = 0, end = 0; start < names.length; start = end) {
    const child = childRef(cell);
    // The next child's name is this child's upper bound.
    const isLast = !cell.next();
    while (end < names.length && (isLast || cell.compareName(names[end] as ByteKey) > 0)) end++;
    if (start < end) visitNames(visit(child), names.slice(start, end), visit);
  }
}

/** Somewhat above the fill at which a `Tree` tries to merge a leaf, since sizes are only estimated. */
const MERGE_FILL = 1 / 3;

/**
 * Visits the pages that `Tree.edit` would read for these edits in order, except for rare merges of
 * inner pages. It tracks only element counts, so an unavailable page does not stop it.
 */
export function visitEdits(root: TreeRoot, edits: Iterable<TreeEdit>, visit: PageVisitor): void {
  const top = new Subtree(null, root.count, root.page);
  const walk = { visit, mergeBytes: MERGE_FILL * root.pageBytes };
  for (const edit of edits) {
    // Appended cells are not counted. Later positions then fall on the last leaf, as they should.
    const index = edit.cells ? top.count : Math.min(edit.index, top.count);
    const deleteCount = Math.min(edit.deleteCount, top.count - index);
    top.edit(index, deleteCount, edit.element === null ? null : insertedBytes(edit), walk);
  }
}

interface Walk {
  readonly visit: PageVisitor;
  /** A leaf that shrinks to this size makes the tree read its siblings. */
  readonly mergeBytes: number;
}

/** A stored subtree, with its number of elements after the edits so far. It never splits or merges. */
class Subtree {
  count: number;
  /** Where the parent refers to this subtree. Null for the root. */
  readonly #cell: { readonly cells: string; readonly offset: number } | null;
  /** Undefined until it has been visited. */
  #page: Page | null | undefined;
  #children: Subtree[] | undefined;
  /** The first child that the last edit reached, and its rank. An edit further on continues from there. */
  #hintIndex = 0;
  #hintRank = 0;
  /** The estimated size of a leaf after the edits. */
  #leafBytes: number | undefined;

  constructor(cell: { cells: string; offset: number } | null, count: number, page?: Page) {
    this.#cell = cell;
    this.count = count;
    this.#page = page;
  }

  /**
   * @param addedBytes - The size of the element to insert, or null if there is none.
   * @returns Whether the subtree has shrunk so much that its siblings are read.
   */
  edit(index: number, deleteCount: number, addedBytes: number | null, walk: Walk): boolean {
    const page = this.#visit(walk);
    const keptShare = 1 - deleteCount / Math.max(this.count, 1);
    this.count += Number(addedBytes !== null) - deleteCount;
    if (page?.kind === 'inner') {
      this.#children ??= childrenOf(page.cells);
      this.#editChildren(this.#children, index, deleteCount, addedBytes, walk);
    } else if (page?.kind === 'leaf')
      this.#leafBytes = (this.#leafBytes ?? page.cells.length) * keptShare + (addedBytes ?? 0);
    return (
      deleteCount > 0 && (this.count === 0 || (this.#leafBytes ?? Infinity) <= walk.mergeBytes)
    );
  }

  #editChildren(
    children: readonly Subtree[],
    start: number,
    deleteCount: number,
    addedBytes: number | null,
    walk: Walk,
  ): void {
    const end = start + deleteCount;
    const usesHint = start > this.#hintRank;
    let isFirst = true;
    let rank = usesHint ? this.#hintRank : 0;
    for (let i = usesHint ? this.#hintIndex : 0; i < children.length && rank <= end; i++) {
      const child = children[i] as Subtree;
      const from = Math.max(start - rank, 0);
      const to = Math.min(end - rank, child.count);
      rank += child.count;
      // An insertion between two children visits both, since the element's name decides between them.
      if (deleteCount > 0 ? from >= to : from > to) continue;
      if (isFirst) {
        this.#hintIndex = i;
        this.#hintRank = rank - child.count;
      }
      const isUnlinkedUnread = !isFirst && deleteCount > 0 && rank < end;
      if (isUnlinkedUnread) child.count = 0;
      else if (child.edit(from, to - from, isFirst ? addedBytes : null, walk)) {
        Subtree.#visitSibling(children, i, -1, walk);
        Subtree.#visitSibling(children, i, 1, walk);
      }
      isFirst = false;
    }
  }

  /** Visits the nearest child in one direction that still has elements. */
  static #visitSibling(
    children: readonly Subtree[],
    index: number,
    direction: 1 | -1,
    walk: Walk,
  ): void {
    for (let i = index + direction; i >= 0 && i < children.length; i += direction) {
      const sibling = children[i] as Subtree;
      if (sibling.count === 0) continue;
      sibling.#visit(walk);
      return;
    }
  }

  #visit({ visit }: Walk): Page | null {
    if (this.#page === undefined && this.#cell !== null) {
      const cell = new CellCursor(this.#cell.cells, this.#cell.offset);
      cell.next();
      this.#page = visit(childRef(cell));
    }
    return this.#page ?? null;
  }
}

function childrenOf(cells: string): Subtree[] {
  const children: Subtree[] = [];
  for (const cell = new CellCursor(cells); cell.next();)
    children.push(new Subtree({ cells, offset: cell.start }, childCount(cell)));
  return children;
}
