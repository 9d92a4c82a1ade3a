/**
 * The tree pages of all replicas on a node: unflushed pages and a cache, layered over the store.
 *
 * Pages are indexed by their store key, which a split or merge does not change. Every read names the
 * version that it expects, so a page that the store has lost or rolled back is noticed at once.
 */
import { LRUCache } from 'lru-cache';
import { type ByteKey, fromByteKey } from '../../../common/bytes.js';
import type { StoragePrefix } from '../../../common/ids.js';
import type { StoreBatch } from '../../engine/ordered-store.js';
import {
  childCells,
  decodePage,
  encodePage,
  type Page,
  type PageRef,
  type PageVersion,
  pageMemory,
  references,
} from '../../tree/page.js';
import type { TreeChange } from '../../tree/tree.js';
import { pageKeyPrefix, pageName } from '../encoding/pages.js';
import { decodeRecord, encodeRecord } from '../encoding/records.js';
import type { TreeRef } from '../types.js';

/** A tree on this node. */
export interface StoredTree extends TreeRef {
  readonly storagePrefix: StoragePrefix;
}

export interface DirtyPage {
  readonly tree: StoredTree;
  /** The store key. */
  readonly key: ByteKey;
  /** Null if the page was deleted. */
  readonly page: Page | null;
  /** The page was created after the last flush began, so deleting it needs no write. */
  readonly isNew: boolean;
}

const DELETED_PAGE_BYTES = 100;

const dirtyBytes = (dirty: DirtyPage | undefined): number =>
  dirty === undefined ? 0 : dirty.page === null ? DELETED_PAGE_BYTES : pageMemory(dirty.page);

export const pageKey = (tree: StoredTree, pageId: number): ByteKey =>
  pageName(pageKeyPrefix(tree.storagePrefix, tree), pageId);

/** Returns null if the record is missing or fails its checksum. */
export function decodeStoredPage(key: Uint8Array, stored: Uint8Array | undefined): Page | null {
  const payload = stored === undefined ? null : decodeRecord(key, stored);
  return payload && decodePage(payload);
}

/** The value of a GC marker. `decodeStoredPage` and `references` read it back. */
export const encodeMarker = (subtrees: readonly PageRef[]): Buffer =>
  encodePage({ kind: 'inner', version: 0, cells: childCells(subtrees) });

export const describeDamage = ({ bucket }: TreeRef, { id }: PageVersion): string =>
  `page ${id} of a tree in bucket ${bucket} is damaged, missing or stale`;

export class PageStore {
  readonly #getSync: (key: Uint8Array) => Uint8Array | undefined;
  /** Clean leaves and inner pages. Out-of-line values are not cached, as strings are not. */
  readonly #cache: LRUCache<ByteKey, Page>;
  #dirty = new Map<ByteKey, DirtyPage>();
  /** The pages of the running flush. */
  #flushing = new Map<ByteKey, DirtyPage>();

  constructor(getSync: (key: Uint8Array) => Uint8Array | undefined, cacheBytes: number) {
    this.#getSync = getSync;
    this.#cache = new LRUCache({ maxSize: Math.max(1, cacheBytes), sizeCalculation: pageMemory });
  }

  /** Memory used by the cache. */
  get cachedBytes(): number {
    return this.#cache.calculatedSize;
  }

  /** Returns a page, or null unless this version of it is here and intact. Blocks on a cache miss. */
  find(tree: StoredTree, { id, version }: PageVersion): Page | null {
    const key = pageKey(tree, id);
    const dirty = this.#dirty.get(key) ?? this.#flushing.get(key);
    const page = dirty === undefined ? (this.#cache.get(key) ?? this.#read(key)) : dirty.page;
    return page?.version === version ? page : null;
  }

  /** Applies a change's pages, but not its `unlinked`. Returns the growth of the overlay in bytes. */
  write(tree: StoredTree, { pages, firstNewPageId }: TreeChange): number {
    const prefix = pageKeyPrefix(tree.storagePrefix, tree);
    let bytes = 0;
    for (const [id, page] of pages)
      bytes += this.#put(tree, pageName(prefix, id), page, id >= firstNewPageId);
    return bytes;
  }

  /**
   * Deletes the unflushed top pages of unlinked subtrees, so that a capped stream or a short-lived
   * collection need not reach the store.
   *
   * @returns The subtrees that are left for garbage collection, and the growth of the overlay.
   */
  discard(tree: StoredTree, unlinked: readonly PageRef[]): { garbage: PageRef[]; bytes: number } {
    const garbage: PageRef[] = [];
    let bytes = 0;
    const stack = [...unlinked];
    for (let ref = stack.pop(); ref !== undefined; ref = stack.pop()) {
      const key = pageKey(tree, ref.id);
      const page = this.#dirty.get(key)?.page;
      if (page) {
        stack.push(...references(page));
        bytes += this.#put(tree, key, null, false);
      } else garbage.push(ref);
    }
    return { garbage, bytes };
  }

  /** Captures the pages that a store snapshot taken now may lack, by store key. */
  unflushed(): ReadonlyMap<ByteKey, DirtyPage> {
    return new Map([...this.#flushing, ...this.#dirty]);
  }

  /**
   * Hands the pending changes to a flush that is starting.
   *
   * @param isLive - False for a tree whose replica was dropped or replaced. The flush skips that
   *   replica's keys, and a crash must not find their pages ahead of them.
   */
  seal(isLive: (tree: StoredTree) => boolean): DirtyPage[] {
    this.#flushing = this.#dirty;
    this.#dirty = new Map();
    return [...this.#flushing.values()].filter(({ tree }) => isLive(tree));
  }

  /** Moves a page to the cache once its flush is durable. */
  release({ key, page }: DirtyPage): void {
    if (page !== null && page.kind !== 'value' && !this.#dirty.has(key)) this.#cache.set(key, page);
  }

  /** Call after releasing all sealed pages. */
  endFlush(): void {
    this.#flushing = new Map();
  }

  #read(key: ByteKey): Page | null {
    const storeKey = fromByteKey(key);
    const page = decodeStoredPage(storeKey, this.#getSync(storeKey));
    if (page !== null && page.kind !== 'value') this.#cache.set(key, page);
    return page;
  }

  #put(tree: StoredTree, key: ByteKey, page: Page | null, isCreated: boolean): number {
    const previous = this.#dirty.get(key);
    if (previous === undefined && !isCreated) this.#cache.delete(key);
    const isNew = previous?.isNew ?? isCreated;
    if (page === null && isNew) {
      this.#dirty.delete(key);
      return -dirtyBytes(previous);
    }
    const dirty = { tree, key, page, isNew };
    this.#dirty.set(key, dirty);
    return dirtyBytes(dirty) - dirtyBytes(previous);
  }
}

export function writePage(batch: StoreBatch, { key, page }: DirtyPage): void {
  const storeKey = fromByteKey(key);
  if (page === null) batch.del(storeKey);
  else batch.put(storeKey, encodeRecord(storeKey, encodePage(page)));
}
