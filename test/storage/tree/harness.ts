/** Stores a tree as encoded records, and checks its invariants after every write. */
import assert from 'node:assert/strict';
import { CellCursor, isTruncated } from '../../../src/storage/tree/cells.js';
import {
  decodePage,
  decodeTreeValue,
  emptyRoot,
  encodePage,
  encodeTreeValue,
  type Page,
  type PageRef,
  references,
  summarize,
  type TreePage,
  type TreeRoot,
  tailRef,
  type ValuePage,
  wholeName,
} from '../../../src/storage/tree/page.js';
import { Tree, type TreeChange } from '../../../src/storage/tree/tree.js';

/** Makes any change to a stored page throw. */
function freeze<T extends Page>(page: T): T {
  return Object.freeze(page);
}

/** Everything that a change makes a replica store. */
const serialize = ({ root, pages, unlinked }: TreeChange) => ({
  root: encodeTreeValue(root),
  pages: new Map([...pages].map(([id, page]) => [id, page && encodePage(page)])),
  unlinked,
});

export class StoredTree {
  root: TreeRoot;
  readonly pages = new Map<number, Page>();
  /** Page reads by the trees that `open` returned. */
  reads = 0;
  /** Levels of pages below the root. */
  depth = 0;
  /** Sizes in bytes, in order. */
  leafSizes: number[] = [];

  constructor(pageBytes: number) {
    this.root = emptyRoot(pageBytes);
  }

  open(): Tree {
    return new Tree(this.root, (ref) => {
      this.reads++;
      return this.#page(ref);
    });
  }

  countReads(use: (tree: Tree) => unknown): number {
    this.reads = 0;
    use(this.open());
    return this.reads;
  }

  /** Runs one write as a leader and as a follower, stores it, and collects its garbage. */
  write(edit: (tree: Tree) => void): TreeChange {
    const [leader, follower] = [this.open(), this.open()];
    edit(leader);
    for (const logged of leader.edits) follower.edit(logged);
    const change = leader.finish();
    const stored = serialize(change);
    assert.deepEqual(serialize(follower.finish()), stored);
    assert.equal(change.firstNewPageId, this.root.nextPageId);
    assert.equal(change.root.version, this.root.version + Math.min(leader.edits.length, 1));
    assert(change.root.nextPageId >= this.root.nextPageId);
    for (const [id, bytes] of stored.pages) {
      const isNew = id >= change.firstNewPageId && id < change.root.nextPageId;
      assert(this.pages.has(id) || (isNew && bytes !== null), `page ${id} is neither live nor new`);
      if (bytes === null) this.pages.delete(id);
      else {
        const page = freeze(decodePage(bytes));
        assert.equal(page.version, page.kind === 'value' ? 0 : change.root.version);
        this.pages.set(id, page);
      }
    }
    for (const ref of change.unlinked) this.#collect(ref);
    this.root = decodeTreeValue(stored.root).root;
    freeze(this.root.page);
    this.#check();
    return change;
  }

  #page({ id, version }: PageRef): Page {
    const page = this.pages.get(id);
    assert(page?.version === version, `page ${id} is missing or stale`);
    return page;
  }

  #follow(ref: PageRef): Page {
    const page = this.#page(ref);
    assert.deepEqual(summarize(page), {
      count: ref.count,
      bytes: ref.bytes,
      checksum: ref.checksum,
    });
    return page;
  }

  #collect(ref: PageRef): void {
    for (const child of references(this.#follow(ref))) this.#collect(child);
    this.pages.delete(ref.id);
  }

  #check(): void {
    const { count, bytes } = summarize(this.root.page);
    assert.deepEqual([this.root.count, this.root.bytes], [count, bytes]);
    const unvisited = new Set(this.pages.keys());
    const depths = new Set<number>();
    this.leafSizes = [];
    const visit = (page: TreePage, depth: number, low: string, high: string | null): void => {
      if (page.kind === 'leaf') {
        depths.add(depth);
        this.#checkLeaf(page.cells, depth === 0, low, high);
      }
      const refs = references(page);
      for (const [i, ref] of refs.entries()) {
        assert(unvisited.delete(ref.id), `page ${ref.id} is missing or has two references`);
        const child = this.#follow(ref);
        assert.equal(child.kind === 'value', page.kind === 'leaf');
        if (child.kind === 'value') continue;
        assert(ref.count > 0 && child.version <= page.version);
        visit(child, depth + 1, i === 0 ? low : ref.lowerBound, refs[i + 1]?.lowerBound ?? high);
      }
    };
    visit(this.root.page, 0, '', null);
    assert.deepEqual([...unvisited], [], 'leaked pages');
    assert.equal(depths.size, 1, 'leaves are at different depths');
    this.depth = Math.max(...depths);
  }

  #checkLeaf(cells: string, isRoot: boolean, low: string, high: string | null): void {
    let count = 0;
    for (const cell = new CellCursor(cells); cell.next(); count++) {
      const name = cell.isTruncated
        ? wholeName(cell, (this.#page(tailRef(cell)) as ValuePage).value)
        : cell.name;
      const isAbove = isTruncated(low) ? low.slice(0, -1) < name : low <= name;
      // In a list, every name and separator is empty.
      const isBelow = high === null || name < high || (name === '' && high === '');
      assert(isAbove && isBelow, 'a name is outside its separators');
    }
    assert(isRoot || count === 1 || cells.length <= this.root.pageBytes, 'a leaf is overfull');
    this.leafSizes.push(cells.length);
  }
}
