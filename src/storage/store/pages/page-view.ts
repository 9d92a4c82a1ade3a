/** Reads whole trees from a point-in-time view of the store, without blocking the event loop. */
import { type ByteKey, fromByteKey } from '../../../common/bytes.js';
import type { StoreSnapshot } from '../../engine/ordered-store.js';
import { CellCursor } from '../../tree/cells.js';
import {
  type Element,
  type Page,
  type PageRef,
  references,
  type TreePage,
  type ValuePage,
  valueRef,
} from '../../tree/page.js';
import { decodeStoredPage, describeDamage, pageKey, type StoredTree } from './page-store.js';

export interface PageView {
  readonly snapshot: StoreSnapshot;
  /** From `PageStore.unflushed`, at the instant of the snapshot. */
  readonly unflushed?: ReadonlyMap<ByteKey, Page | null> | undefined;
  /** Reports corruption and throws. */
  readonly fail: (reason: string) => never;
}

async function readPages(
  view: PageView,
  tree: StoredTree,
  refs: readonly PageRef[],
): Promise<Page[]> {
  const keys = refs.map(({ id }) => pageKey(tree, id));
  const storeKeys = keys.map(fromByteKey);
  const stored = await view.snapshot.getMany(storeKeys);
  return refs.map((ref, i) => {
    const page =
      view.unflushed?.get(keys[i] as ByteKey) ??
      decodeStoredPage(storeKeys[i] as Buffer, stored[i]);
    return page?.version === ref.version ? page : view.fail(describeDamage(tree, ref));
  });
}

/** Yields the elements under a page in order, at most a leaf or one large value at a time. */
export async function* readElements(
  view: PageView,
  tree: StoredTree,
  page: TreePage,
): AsyncGenerator<Element[], void> {
  if (page.kind === 'inner') {
    for (const child of await readPages(view, tree, references(page)))
      yield* readElements(view, tree, child as TreePage);
    return;
  }
  const elements: Element[] = [];
  for (const cell = new CellCursor(page.cells); cell.next(); ) {
    if (cell.isOutOfLine) {
      const [stored] = await readPages(view, tree, [valueRef(cell)]);
      yield [...elements.splice(0), { name: cell.name, value: (stored as ValuePage).value }];
    } else elements.push({ name: cell.name, value: fromByteKey(cell.inlineValue) });
  }
  if (elements.length > 0) yield elements;
}
