/**
 * Turns the edits of a `TreeWrite` into a key's new record and pages. The leader usually has the
 * result from evaluating the command. Followers, and the participants of a cross-shard transaction,
 * repeat the edits.
 */
import { must } from '../../common/assert.js';
import { TREE_STATS_BYTES } from '../../storage/store/encoding/records.js';
import type { KeyRef, TreeRef } from '../../storage/store/types.js';
import { CELL_OVERHEAD_BYTES } from '../../storage/tree/cells.js';
import { decodeTreeValue, emptyRoot, encodeTreeValue, type Page } from '../../storage/tree/page.js';
import { Tree, type TreeChange } from '../../storage/tree/tree.js';
import type { TreeResult, TreeWrite } from '../entry/types.js';
import type { TreeSource } from './source.js';
import { LIST, STREAM } from './txn.js';

/** Lists and streams are mostly written and read in order, which larger pages make cheaper. */
const SEQUENTIAL_PAGE_FACTOR = 4;

/** The leaf size of a new tree of a data type, given the `pageBytes` option. */
export const leafBytesFor = (type: number, pageBytes: number): number =>
  type === LIST || type === STREAM ? SEQUENTIAL_PAGE_FACTOR * pageBytes : pageBytes;

export const newTree = (leafBytes: number): Tree =>
  new Tree(emptyRoot(leafBytes), () => must<Page>(undefined, 'a stored page of a new tree'));

const treeIdOf = (source: TreeSource, ref: KeyRef): string =>
  must(source.meta(ref)?.tree, 'the tree of a key').id;

/**
 * Opens the tree of an existing key.
 *
 * @param onRead - Called for each page that the tree reads from the source.
 */
export function openTree(
  source: TreeSource,
  ref: KeyRef,
  onRead?: (page: Page) => void,
): { readonly tree: Tree; readonly header: Uint8Array } {
  const treeRef = { bucket: ref.bucket, id: treeIdOf(source, ref) };
  const { root, header } = decodeTreeValue(source.value(ref));
  const tree: Tree = new Tree(root, (pageRef) => {
    const page = source.page(treeRef, pageRef, tree);
    onRead?.(page);
    return page;
  });
  return { tree, header };
}

/** See `TreeStats.bytes`. */
export const treeBytes = (header: Uint8Array, { root }: TreeChange): number =>
  TREE_STATS_BYTES + header.length + root.bytes + CELL_OVERHEAD_BYTES * root.count;

/**
 * @param source - Must show the state before the write's batch.
 * @param known - The outcome of the edits, if they have been made on this state already.
 */
export function toTreeResult(
  source: TreeSource,
  write: TreeWrite,
  header: Uint8Array,
  known?: TreeChange,
): TreeResult {
  const { base, nextElementExpiry, stringLength } = write;
  const change = known ?? repeatEdits(source, write);
  const { root } = change;
  const stats = {
    id: base.kind === 'new' ? base.id : treeIdOf(source, base.ref),
    bytes: treeBytes(header, change),
    nextElementExpiry,
    stringLength,
    hasPages: root.nextPageId > 0,
  };
  return { stats, value: encodeTreeValue(root, header), change };
}

function repeatEdits(source: TreeSource, { base, edits }: TreeWrite): TreeChange {
  const tree = base.kind === 'new' ? newTree(base.leafBytes) : openTree(source, base.ref).tree;
  for (const edit of edits) tree.edit(edit);
  return tree.finish();
}

const treeKey = (bucket: number, id: string): string => String.fromCharCode(bucket) + id;

/** The pages of writes that the store does not have yet. */
export class PendingPages {
  /** By `treeKey` and page ID. A deleted page needs no entry, since no pending root leads to it. */
  readonly #pages = new Map<string, Map<number, Page>>();

  get({ bucket, id }: TreeRef, pageId: number): Page | undefined {
    if (this.#pages.size === 0) return undefined;
    return this.#pages.get(treeKey(bucket, id))?.get(pageId);
  }

  add(bucket: number, { stats, change }: TreeResult): void {
    if (change.pages.size === 0) return;
    const key = treeKey(bucket, stats.id);
    const pages = this.#pages.get(key) ?? new Map<number, Page>();
    for (const [id, page] of change.pages) if (page !== null) pages.set(id, page);
    if (pages.size > 0) this.#pages.set(key, pages);
  }

  /** Keeps the pages that a later write has replaced. */
  remove(bucket: number, { stats, change }: TreeResult): void {
    if (change.pages.size === 0) return;
    const key = treeKey(bucket, stats.id);
    const pages = this.#pages.get(key);
    for (const [id, page] of change.pages) if (pages?.get(id) === page) pages.delete(id);
    if (pages?.size === 0) this.#pages.delete(key);
  }
}
