/** Keeps the rows that queries have computed for pending keys, for later queries and for the indexer. */

import { LRUCache } from 'lru-cache';
import type { KeyMeta } from '../types.js';
import type { Row } from './encoding.js';
import type { IndexId } from './types.js';

export const PENDING_ROW_CACHE_BYTES = 24 * 1024 * 1024;
const ROW_OVERHEAD_BYTES = 400;
const TERM_BYTES = 40;

type Entry = readonly { readonly indexId: IndexId; readonly row: Row }[];

/** Estimates the heap that a computed row takes, in bytes. */
export const rowMemory = ({ key, data, terms }: Row): number =>
  ROW_OVERHEAD_BYTES + key.length + data.length + TERM_BYTES * terms.length;

const memoryOf = (entry: Entry): number => entry.reduce((sum, { row }) => sum + rowMemory(row), 0);

/** Every write creates a new metadata object, which therefore identifies one version of one key. */
export class PendingRowCache {
  readonly #rows = new LRUCache<KeyMeta, Entry>({
    maxSize: PENDING_ROW_CACHE_BYTES,
    sizeCalculation: memoryOf,
  });

  get(indexId: IndexId, version: KeyMeta): Row | undefined {
    return this.#rows.get(version)?.find((each) => each.indexId === indexId)?.row;
  }

  set(indexId: IndexId, version: KeyMeta, row: Row): void {
    this.#rows.set(version, [...this.#others(indexId, version), { indexId, row }]);
  }

  delete(indexId: IndexId, version: KeyMeta): void {
    const others = this.#others(indexId, version);
    if (others.length === 0) this.#rows.delete(version);
    else this.#rows.set(version, others);
  }

  #others(indexId: IndexId, version: KeyMeta): Entry {
    return this.#rows.peek(version)?.filter((each) => each.indexId !== indexId) ?? [];
  }
}
