/**
 * Loads cold records for one request or log entry, in the thread pool.
 *
 * A load only warms the operating system's cache. The loader remembers what it has loaded, and its
 * owner may read those records synchronously. Every load therefore makes progress, even where a read
 * cannot tell whether it would block.
 *
 * @see docs/internals/storage.md#cold-data
 */

import { NameMap, NameSet } from '../../common/map-key.js';
import type { KeyRef, PageAddress, ShardState, TreeRef } from '../../storage/store/types.js';
import { decodeTreeValue, type Page, type PageVersion } from '../../storage/tree/page.js';
import { visitEdits } from '../../storage/tree/read-ahead.js';
import type { TreeEdit } from '../../storage/tree/tree.js';
import { toKeyId } from '../entry/intent.js';

/**
 * A load cannot be canceled, and holds its request in memory. While this many have outlived their
 * requests, a shard refuses to load for new ones, or the disk's queue would grow without bound.
 */
export const MAX_ABANDONED_LOADS = 1024;

/** Returns a page, or null if it is cold or does not have this version. Never waits for the disk. */
export type PageProbe = (tree: TreeRef, page: PageVersion) => Page | null;

/** Asks for the pages that some work needs, as far as the available ones reveal them. */
export type PageWalk = (probe: PageProbe) => void;

/** Edits that are to be repeated on the tree of the key `base`. */
export interface PendingEdits {
  readonly base: KeyRef;
  readonly edits: readonly TreeEdit[];
}

/** A key's tree, and the stored value that holds its root. */
export interface StoredRoot {
  readonly tree: TreeRef;
  readonly value: Uint8Array;
}

/**
 * Returns the walk over the pages that the edits will read.
 *
 * @param findRoot - Called once for each key. Returns null unless the key's tree has pages.
 */
export function walkEdits(
  pending: readonly PendingEdits[],
  findRoot: (base: KeyRef) => StoredRoot | null,
): PageWalk {
  const byKey = new NameMap<{ root: StoredRoot | null; edits: TreeEdit[] }>();
  for (const { base, edits } of pending) {
    const id = toKeyId(base);
    const key = byKey.get(id) ?? { root: findRoot(base), edits: [] };
    byKey.set(id, key);
    if (key.root !== null) for (const edit of edits) key.edits.push(edit);
  }
  return (probe) => {
    for (const { root, edits } of byKey.values())
      if (root) visitEdits(decodeTreeValue(root.value).root, edits, (ref) => probe(root.tree, ref));
  };
}

/** Omits the version: a newer one was written recently, and is not cold. */
const pageName = ({ bucket, id }: TreeRef, pageId: number): string => `${bucket}:${pageId}:${id}`;

export class Loader {
  readonly #state: ShardState;
  readonly #keys = new NameSet();
  readonly #pages = new Set<string>();

  constructor(state: ShardState) {
    this.#state = state;
  }

  hasLoadedKey(ref: KeyRef): boolean {
    return this.#keys.has(toKeyId(ref));
  }

  hasLoadedPage(tree: TreeRef, { id }: PageVersion): boolean {
    return this.#pages.size > 0 && this.#pages.has(pageName(tree, id));
  }

  async loadKey(ref: KeyRef): Promise<void> {
    await this.#state.warmKey(ref);
    this.#keys.add(toKeyId(ref));
  }

  async loadPages(pages: readonly PageAddress[]): Promise<void> {
    await this.#state.warmPages(pages);
    for (const { tree, id } of pages) this.#pages.add(pageName(tree, id));
  }

  /**
   * Runs the walk once, and returns the cold pages that it has asked for.
   *
   * @throws {RkvError} `CORRUPT` if a page is damaged.
   */
  findColdPages(walk: PageWalk): PageAddress[] {
    const state = this.#state;
    const cold: PageAddress[] = [];
    walk((tree, page) => {
      if (this.hasLoadedPage(tree, page)) return state.findPage(tree, page);
      // A failed try starts a disk read. Many at once would delay the reads of all other requests.
      const found = cold.length === 0 ? state.tryPage(tree, page) : state.cachedPage(tree, page);
      if (found === undefined) cold.push({ tree, id: page.id });
      return found ?? null;
    });
    return cold;
  }

  /** Loads everything that a walk asks for, one level of its trees at a time. */
  async loadWalk(walk: PageWalk): Promise<void> {
    while (!this.#state.detached) {
      const cold = this.findColdPages(walk);
      if (cold.length === 0) return;
      await this.loadPages(cold);
    }
  }
}
