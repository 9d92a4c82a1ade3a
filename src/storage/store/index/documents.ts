/** Reads the trees of indexed documents without blocking the event loop on the disk. */

import type { ByteKey } from '../../../common/bytes.js';
import type { StoragePrefix } from '../../../shard/ids.js';
import type { OrderedStore } from '../../engine/ordered-store.js';
import { decodeTreeValue, type Page, type PageRef } from '../../tree/page.js';
import { Tree } from '../../tree/tree.js';
import { keyRecordValue } from '../encoding/records.js';
import { type PageView, readTreePages } from '../pages/page-store.js';
import type { KeyMeta } from '../types.js';
import type { DocumentKey } from './encoding.js';
import type { StoredDocument } from './types.js';

/** @param stored - The value of the key's record, which must have a tree. */
export function toDocument(
  storagePrefix: StoragePrefix,
  { bucket, key }: DocumentKey,
  meta: KeyMeta,
  stored: Buffer,
  view: PageView,
): StoredDocument {
  const { root } = decodeTreeValue(keyRecordValue(stored));
  return { key, meta, tree: { storagePrefix, bucket, id: meta.tree?.id as ByteKey }, root, view };
}

/** Unwinds a lookup that needs a page. */
const PAGE_MISSING = new Error('the page has not been read yet');

/** Runs lookups on a document's tree, and reads only the pages that they visit. */
export class DocumentTree {
  readonly #document: StoredDocument;
  readonly #pages = new Map<number, Page>();
  #missing: PageRef | null = null;

  constructor(document: StoredDocument) {
    this.#document = document;
  }

  /** Repeats `lookUp`, with one more page each time, until it has all that it needs. */
  async read<T>(lookUp: (tree: Tree) => T): Promise<T> {
    const { root, tree, view } = this.#document;
    for (;;) {
      try {
        return lookUp(new Tree(root, this.#readPage));
      } catch (error) {
        if (error !== PAGE_MISSING) throw error;
      }
      const ref = this.#missing as PageRef;
      this.#pages.set(ref.id, (await readTreePages(view, tree, [ref]))[0] as Page);
    }
  }

  readonly #readPage = (ref: PageRef): Page => {
    const page = this.#pages.get(ref.id);
    if (page !== undefined) return page;
    this.#missing = ref;
    throw PAGE_MISSING;
  };
}

type Values = readonly (Uint8Array | undefined)[];

/** One call reads its keys in turn, and holds a thread meanwhile. */
const MAX_KEYS_PER_CALL = 256;

/**
 * Combines the reads that many documents request at once. A busy node completes one call per
 * event-loop iteration, so one call per page would index only a few hundred documents per second.
 */
export class ReadBatcher implements Pick<OrderedStore, 'getMany'> {
  readonly #store: Pick<OrderedStore, 'getMany'>;
  #next: { readonly keys: Uint8Array[]; readonly values: Promise<Values> } | null = null;

  constructor(store: Pick<OrderedStore, 'getMany'>) {
    this.#store = store;
  }

  async getMany(keys: readonly Uint8Array[]): Promise<Values> {
    if (this.#next === null || this.#next.keys.length >= MAX_KEYS_PER_CALL) {
      const batched: Uint8Array[] = [];
      const values = Promise.resolve().then(() => {
        if (this.#next?.keys === batched) this.#next = null;
        return this.#store.getMany(batched);
      });
      this.#next = { keys: batched, values };
    }
    const start = this.#next.keys.push(...keys) - keys.length;
    return (await this.#next.values).slice(start, start + keys.length);
  }
}

/** Reads any number of keys from the live store, in a few threads at once. */
export async function getAll(
  store: Pick<OrderedStore, 'getMany'>,
  keys: readonly Uint8Array[],
): Promise<Values> {
  const values: (Uint8Array | undefined)[] = [];
  for (let start = 0; start < keys.length; start += 2 * MAX_KEYS_PER_CALL) {
    const middle = start + MAX_KEYS_PER_CALL;
    const parts = [keys.slice(start, middle), keys.slice(middle, middle + MAX_KEYS_PER_CALL)];
    const reads = parts.filter((part) => part.length > 0).map((part) => store.getMany(part));
    for (const part of await Promise.all(reads)) values.push(...part);
  }
  return values;
}

/** Like `Promise.all`, but rejects only once no read is running, so that its view can be closed. */
export async function settleAll<T>(reads: readonly Promise<T>[]): Promise<T[]> {
  await Promise.allSettled(reads);
  return Promise.all(reads);
}
