/**
 * Reads a series of key prefixes in ascending order through one iterator. Records read ahead are
 * reused for later prefixes, so a small replica with many empty buckets needs few reads.
 */
import { asBuffer } from '../../../common/bytes.js';
import type { StoreIterator } from '../../engine/ordered-store.js';

type KeyValue = readonly [Uint8Array, Uint8Array];

/** In a large replica, the records that follow a prefix belong to another table and are not needed. */
const FIRST_PAGE_SIZE = 8;
const PAGE_GROWTH = 8;

export class PrefixReader {
  readonly #iterator: StoreIterator;
  readonly #pageSize: number;
  /** The page holds every record after this key, up to the page's end. */
  #from: Buffer | null = null;
  #page: readonly KeyValue[] = [];
  #index = 0;
  #ended = false;

  /** The reader needs exclusive use of `iterator`. */
  constructor(iterator: StoreIterator, pageSize: number) {
    this.#iterator = iterator;
    this.#pageSize = pageSize;
  }

  /** Visits all records with the prefix. Seeks again if it is not above the previous prefix. */
  async read(prefix: Buffer, visit: (key: Buffer, stored: Buffer) => void): Promise<void> {
    this.#moveTo(prefix);
    while (await this.#hasPrefix(prefix)) {
      const [key, stored] = this.#page[this.#index] as KeyValue;
      this.#index++;
      visit(asBuffer(key), asBuffer(stored));
    }
  }

  /** Returns the first record with the prefix, or null. */
  async first(prefix: Buffer): Promise<readonly [Buffer, Buffer] | null> {
    this.#moveTo(prefix);
    if (!(await this.#hasPrefix(prefix))) return null;
    const [key, stored] = this.#page[this.#index] as KeyValue;
    return [asBuffer(key), asBuffer(stored)];
  }

  #moveTo(prefix: Buffer): void {
    const last = this.#page[this.#page.length - 1];
    const isBuffered =
      this.#from !== null &&
      this.#from.compare(prefix) < 0 &&
      (this.#ended || (last !== undefined && prefix.compare(last[0]) <= 0));
    this.#from = prefix;
    if (isBuffered) {
      const page = this.#page;
      while (this.#index < page.length && prefix.compare((page[this.#index] as KeyValue)[0]) > 0)
        this.#index++;
      return;
    }
    this.#iterator.seek(prefix);
    this.#page = [];
    this.#index = 0;
    this.#ended = false;
  }

  /** Whether the current record has the prefix. Reads the next page if needed. */
  async #hasPrefix(prefix: Buffer): Promise<boolean> {
    if (this.#index === this.#page.length && !this.#ended) {
      const last = this.#page[this.#page.length - 1];
      const size = Math.max(FIRST_PAGE_SIZE, PAGE_GROWTH * this.#page.length);
      const page = await this.#iterator.next(Math.min(size, this.#pageSize));
      if (last !== undefined) this.#from = asBuffer(last[0]);
      if (page.length === 0) this.#ended = true;
      else {
        this.#page = page;
        this.#index = 0;
      }
    }
    const record = this.#page[this.#index];
    return record !== undefined && prefix.compare(record[0], 0, prefix.length) === 0;
  }
}
