/**
 * The tree pages of all replicas on a node that are in memory: unflushed pages, and a cache of others
 * with CLOCK eviction. The cache shrinks as unflushed pages grow.
 *
 * Trees are indexed by their store key, which a split or merge does not change. Every read names the
 * version that it expects, so a page that the store has lost or rolled back is noticed at once.
 */
import { ByteWriter } from '../../../common/byte-codec.js';
import { type ByteKey, fromByteKey, putLatin1 } from '../../../common/bytes.js';
import type { StoragePrefix } from '../../../shard/ids.js';
import type { BatchBuilder, StoreSnapshot } from '../../engine/ordered-store.js';
import { CellCursor } from '../../tree/cells.js';
import {
  childCells,
  decodePage,
  type Element,
  encodedPageBytes,
  encodePage,
  type Page,
  type PageRef,
  type PageVersion,
  pageMemory,
  putPage,
  references,
  type TreePage,
  type TreeRoot,
  tailRef,
  type ValuePage,
  valueRef,
  wholeName,
} from '../../tree/page.js';
import type { TreeChange } from '../../tree/tree.js';
import { pageKeyPrefix, pageName } from '../encoding/keys.js';
import { decodeRecord, frameRecord, payloadOffset, recordLength } from '../encoding/records.js';
import type { ReadRecord } from '../read/point-reader.js';
import type { Cached, TreeRef } from '../types.js';

/** A tree on this node. */
export interface StoredTree extends TreeRef {
  readonly storagePrefix: StoragePrefix;
}

/** Finds a page by its store key. Null if it has been deleted. */
export interface UnflushedPages {
  get(key: ByteKey): Page | null | undefined;
}

/** A page as a flush writes it. */
export interface SealedPage {
  readonly slot: Slot;
  /** Null deletes the page. */
  readonly page: Page | null;
}

interface OpenTree extends StoredTree {
  readonly keyPrefix: ByteKey;
  /** By page ID. */
  readonly slots: Map<number, Slot>;
}

/** A page in memory. */
interface Slot {
  readonly tree: OpenTree;
  readonly id: number;
  /** Null if the page was deleted. */
  page: Page | null;
  bytes: number;
  /** `flushing` if the running flush writes its latest state, and `dirty` if the next one does. */
  state: 'clean' | 'flushing' | 'dirty' | 'gone';
  /** Created after the last flush began, so that deleting it needs no write. */
  isNew: boolean;
  isQueued: boolean;
  wasUsed: boolean;
}

/** Keeps the pages of one version of a tree when writes replace them. */
export interface Pin {
  readonly keyPrefix: ByteKey;
  readonly root: TreeRoot;
  /** By page ID. */
  readonly replaced: Map<number, Page>;
}

const DELETED_PAGE_BYTES = 100;
/** The cache keeps this share of its budget however many pages are unflushed. */
const MIN_CLEAN_SHARE = 1 / 2;
/** All pins together may take this share of the cache's budget. */
const MAX_PINNED_SHARE = 1 / 4;
/** Eviction frees this share of the cache, so that it runs rarely. */
const EVICTED_SHARE = 1 / 8;

/** Like large strings, out-of-line values are not cached. */
const isCacheable = (page: Page | null): boolean => page !== null && page.kind !== 'value';

export const pageKey = (tree: StoredTree, pageId: number): ByteKey =>
  pageName(pageKeyPrefix(tree.storagePrefix, tree.bucket, tree.id), pageId);

/** Returns null if the record is missing or fails its checksum. */
export function decodeStoredPage(key: Uint8Array, stored: Uint8Array | undefined): Page | null {
  const payload = stored === undefined ? null : decodeRecord(key, stored);
  return payload && decodePage(payload);
}

/**
 * The value of a GC marker. `decodeStoredPage` and `references` read it back. It omits the lower bounds,
 * which could make it too large for a snapshot.
 */
export function encodeMarker(subtrees: readonly PageRef[]): Buffer {
  const cells = childCells(subtrees.map((ref) => ({ ...ref, lowerBound: '' })));
  return encodePage({ kind: 'inner', version: 0, cells });
}

export const describeDamage = ({ bucket }: TreeRef, { id }: Pick<PageVersion, 'id'>): string =>
  `page ${id} of a tree in bucket ${bucket} is damaged, missing or stale`;

export class PageStore {
  #maxBytes: number;
  /** The trees that have pages in memory, by key prefix. */
  readonly #trees = new Map<ByteKey, OpenTree>();
  /** Saves a lookup, since a command usually reads many pages of one tree. */
  #lastTree: OpenTree | null = null;
  /** Eviction order. Includes all clean slots, and some that have changed since. */
  #evictionQueue: Slot[] = [];
  /** The slots that have become dirty since the last flush began, and those that it writes. */
  #dirty: Slot[] = [];
  #flushing: readonly Slot[] = [];
  #cleanBytes = 0;
  #unflushedBytes = 0;
  /** By key prefix. */
  readonly #pins = new Map<ByteKey, Set<Pin>>();
  #pinnedBytes = 0;
  /** Size of the pages that the next flush will write. */
  dirtyBytes = 0;
  /** Lookups since the start. */
  readonly lookups = { hits: 0, misses: 0 };

  constructor(cacheBytes: number) {
    this.#maxBytes = cacheBytes;
  }

  resize(cacheBytes: number): void {
    this.#maxBytes = cacheBytes;
    this.#evict();
  }

  /** Memory used by clean and pinned pages. */
  get cachedBytes(): number {
    return this.#cleanBytes + this.#pinnedBytes;
  }

  /**
   * Returns a page, or null unless this version of it is here.
   *
   * @param read - Called on a cache miss. If it returns undefined, so does this method.
   * @throws If the stored page is unreadable or fails its checksum.
   */
  find(stored: StoredTree, { id, version }: PageVersion, read: ReadRecord): Cached<Page> {
    const tree = this.#open(stored);
    const slot = tree.slots.get(id);
    if (slot !== undefined) {
      this.lookups.hits++;
      slot.wasUsed = true;
    }
    const page = slot === undefined ? this.#read(tree, id, read) : slot.page;
    return page === undefined || page?.version === version ? page : null;
  }

  /** Applies a change's pages. Its unlinked subtrees are left to `discard`. */
  write(stored: StoredTree, { pages, firstNewPageId }: TreeChange): void {
    for (const [id, page] of pages) {
      const tree = this.#open(stored);
      this.#change(tree.slots.get(id) ?? this.#add(tree, id, id >= firstNewPageId), page);
    }
    this.#evict();
  }

  /**
   * Deletes the unflushed top pages of unlinked subtrees, so that a capped stream or a short-lived
   * collection need not reach the store.
   *
   * @returns The subtrees that are left for garbage collection.
   */
  discard(stored: StoredTree, unlinked: readonly PageRef[]): PageRef[] {
    const { slots } = this.#open(stored);
    const garbage: PageRef[] = [];
    const stack = [...unlinked];
    for (let ref = stack.pop(); ref !== undefined; ref = stack.pop()) {
      const slot = slots.get(ref.id);
      if (slot?.state === 'dirty' && slot.page !== null) {
        stack.push(...references(slot.page));
        this.#change(slot, null);
      } else garbage.push(ref);
    }
    return garbage;
  }

  /** @param root - The tree's applied root. */
  pin(stored: StoredTree, root: TreeRoot): Pin {
    const { keyPrefix } = this.#open(stored);
    const pin = { keyPrefix, root, replaced: new Map<number, Page>() };
    this.#pins.set(keyPrefix, (this.#pins.get(keyPrefix) ?? new Set<Pin>()).add(pin));
    return pin;
  }

  unpin(pin: Pin): void {
    const pins = this.#pins.get(pin.keyPrefix);
    pins?.delete(pin);
    if (pins?.size === 0) this.#pins.delete(pin.keyPrefix);
    for (const page of pin.replaced.values()) this.#pinnedBytes -= pageMemory(page);
  }

  /** Captures the pages that a store snapshot taken now may lack. Their keys are built only if needed. */
  unflushed(): UnflushedPages {
    const slots = this.#flushing.concat(this.#dirty);
    const pages = slots.map(({ page }) => page);
    let byKey: Map<ByteKey, Page | null | undefined> | undefined;
    return {
      get(key) {
        byKey ??= new Map(slots.map(({ tree, id }, i) => [pageName(tree.keyPrefix, id), pages[i]]));
        return byKey.get(key);
      },
    };
  }

  /**
   * Hands the pending changes to a flush that is starting.
   *
   * @param isLive - False for a tree whose replica was dropped or replaced. The flush skips that
   *   replica's keys, and a crash must not find their pages ahead of them.
   */
  seal(isLive: (tree: StoredTree) => boolean): SealedPage[] {
    const sealed: SealedPage[] = [];
    for (const slot of this.#dirty) {
      if (slot.state === 'gone') continue;
      slot.state = 'flushing';
      slot.isNew = false;
      if (isLive(slot.tree)) sealed.push({ slot, page: slot.page });
      else this.#remove(slot);
    }
    this.dirtyBytes = 0;
    this.#flushing = this.#dirty;
    this.#dirty = [];
    return sealed;
  }

  /** Marks the sealed pages clean once their flush is durable, unless they have changed again. */
  release(): void {
    for (const slot of this.#flushing) {
      if (slot.state !== 'flushing') continue;
      if (isCacheable(slot.page)) this.#cache(slot);
      else this.#remove(slot);
    }
    this.#flushing = [];
    // Deleted pages would otherwise stay in the eviction queue for as long as the cache has room.
    if (this.#evictionQueue.length * DELETED_PAGE_BYTES > this.#cleanBytes)
      this.#evictionQueue = this.#evictionQueue.filter(({ state }) => state !== 'gone');
    this.#evict();
  }

  #open({ storagePrefix, bucket, id }: StoredTree): OpenTree {
    const last = this.#lastTree;
    if (last?.id === id && last.bucket === bucket && last.storagePrefix === storagePrefix)
      return last;
    const keyPrefix = pageKeyPrefix(storagePrefix, bucket, id);
    const tree = this.#trees.get(keyPrefix);
    this.#lastTree = tree ?? { storagePrefix, bucket, id, keyPrefix, slots: new Map() };
    return this.#lastTree;
  }

  #read(tree: OpenTree, id: number, read: ReadRecord): Cached<Page> {
    const key = fromByteKey(pageName(tree.keyPrefix, id));
    const stored = read(key);
    if (stored === undefined) return undefined;
    this.lookups.misses++;
    if (stored === null) return null;
    const page = decodeStoredPage(key, stored);
    if (page === null) throw new Error(describeDamage(tree, { id }));
    if (isCacheable(page)) {
      const slot = this.#add(tree, id, false);
      this.#setPage(slot, page);
      this.#cache(slot);
      this.#evict();
    }
    return page;
  }

  /** Adds an empty slot, which counts as unflushed. */
  #add(tree: OpenTree, id: number, isNew: boolean): Slot {
    const slot: Slot = {
      tree,
      id,
      page: null,
      bytes: 0,
      state: 'flushing',
      isNew,
      isQueued: false,
      wasUsed: false,
    };
    if (tree.slots.size === 0) this.#trees.set(tree.keyPrefix, tree);
    tree.slots.set(id, slot);
    return slot;
  }

  /** The slot must not be clean. */
  #setPage(slot: Slot, page: Page | null): void {
    const bytes = page === null ? DELETED_PAGE_BYTES : pageMemory(page);
    this.#unflushedBytes += bytes - slot.bytes;
    slot.bytes = bytes;
    slot.page = page;
  }

  /** Hands a page that is about to be replaced to the pins whose version of the tree has it. */
  #keepForPins({ tree, id, page, bytes }: Slot): void {
    if (page === null) return;
    for (const { root, replaced } of this.#pins.get(tree.keyPrefix) ?? []) {
      const isInVersion = id < root.nextPageId && page.version <= root.version;
      if (!isInVersion || this.#pinnedBytes + bytes > MAX_PINNED_SHARE * this.#maxBytes) continue;
      replaced.set(id, page);
      this.#pinnedBytes += bytes;
    }
  }

  #change(slot: Slot, page: Page | null): void {
    if (this.#pins.size > 0) this.#keepForPins(slot);
    const pending = slot.state === 'dirty' ? slot.bytes : 0;
    if (page === null && slot.isNew) {
      this.#remove(slot);
      this.dirtyBytes -= pending;
      return;
    }
    if (slot.state === 'clean') {
      this.#cleanBytes -= slot.bytes;
      this.#unflushedBytes += slot.bytes;
    }
    if (slot.state !== 'dirty') this.#dirty.push(slot);
    slot.state = 'dirty';
    this.#setPage(slot, page);
    this.dirtyBytes += slot.bytes - pending;
  }

  #cache(slot: Slot): void {
    slot.state = 'clean';
    this.#unflushedBytes -= slot.bytes;
    this.#cleanBytes += slot.bytes;
    if (!slot.isQueued) this.#evictionQueue.push(slot);
    slot.isQueued = true;
  }

  #remove(slot: Slot): void {
    const { slots, keyPrefix } = slot.tree;
    if (slot.state === 'clean') this.#cleanBytes -= slot.bytes;
    else this.#unflushedBytes -= slot.bytes;
    slot.state = 'gone';
    slot.page = null;
    slots.delete(slot.id);
    if (slots.size === 0) this.#trees.delete(keyPrefix);
  }

  #evict(): void {
    const room = Math.max(this.#maxBytes - this.#unflushedBytes, MIN_CLEAN_SHARE * this.#maxBytes);
    const limit = Math.max(room - this.#pinnedBytes, 0);
    if (this.#cleanBytes <= limit) return;
    const queue = this.#evictionQueue;
    let hand = 0;
    for (; this.#cleanBytes > (1 - EVICTED_SHARE) * limit; hand++) {
      const slot = queue[hand] as Slot;
      if (slot.state !== 'clean') slot.isQueued = false;
      else if (slot.wasUsed) queue.push(slot);
      else this.#remove(slot);
      slot.wasUsed = false;
    }
    this.#evictionQueue = queue.slice(hand);
  }
}

export function writePage(batch: BatchBuilder, { slot: { tree, id }, page }: SealedPage): void {
  const key = pageName(tree.keyPrefix, id);
  if (page === null) {
    batch.del(fromByteKey(key));
    return;
  }
  const record = Buffer.allocUnsafe(key.length + recordLength(encodedPageBytes(page)));
  putLatin1(record, 0, key);
  putPage(new ByteWriter(record, payloadOffset(key.length)), page);
  frameRecord(record, key.length);
  batch.put(record.subarray(0, key.length), record.subarray(key.length));
}

/** A point-in-time view of the store, to read whole trees without blocking the event loop. */
export interface PageView {
  readonly snapshot: Pick<StoreSnapshot, 'getMany'>;
  /** The live store, which is tried first because it can serve many reads at once. */
  readonly latest?: Pick<StoreSnapshot, 'getMany'>;
  /** From `PageStore.unflushed`, at the instant of the snapshot. */
  readonly unflushed?: UnflushedPages | undefined;
  /** Reports corruption and throws. */
  readonly fail: (reason: string) => never;
}

export async function readTreePages(
  view: PageView,
  tree: StoredTree,
  refs: readonly PageRef[],
): Promise<Page[]> {
  const keys = refs.map(({ id }) => pageKey(tree, id));
  const pages = keys.map((key) => view.unflushed?.get(key));
  const isMissing = (i: number): boolean => pages[i]?.version !== refs[i]?.version;
  for (const source of [view.latest, view.snapshot]) {
    const missing = [...refs.keys()].filter(isMissing);
    if (source === undefined || missing.length === 0) continue;
    const storeKeys = missing.map((i) => fromByteKey(keys[i] as ByteKey));
    const stored = await source.getMany(storeKeys);
    for (const [at, i] of missing.entries())
      pages[i] = decodeStoredPage(storeKeys[at] as Buffer, stored[at]);
  }
  return refs.map((ref, i) =>
    isMissing(i) ? view.fail(describeDamage(tree, ref)) : (pages[i] as Page),
  );
}

/** Yields the elements under a page in order, at most a leaf or one large element at a time. */
export async function* readElements(
  view: PageView,
  tree: StoredTree,
  page: TreePage,
): AsyncGenerator<Element[], void> {
  if (page.kind === 'inner') {
    for (const child of await readTreePages(view, tree, references(page)))
      yield* readElements(view, tree, child as TreePage);
    return;
  }
  const elements: Element[] = [];
  const read = async (ref: PageRef) =>
    ((await readTreePages(view, tree, [ref]))[0] as ValuePage).value;
  for (const cell = new CellCursor(page.cells); cell.next();) {
    const { isTruncated, isOutOfLine } = cell;
    elements.push({
      name: isTruncated ? wholeName(cell, await read(tailRef(cell))) : cell.name,
      value: isOutOfLine ? await read(valueRef(cell)) : fromByteKey(cell.inlineValue),
    });
    if (isTruncated || isOutOfLine) yield elements.splice(0);
  }
  if (elements.length > 0) yield elements;
}
