/**
 * Runs of rows, each named by the prefix of its keys, read in ascending order through one iterator.
 * What a page brought along of later runs is used and not read again, so that a small replica with
 * its many empty buckets costs few reads.
 */
import { asBuffer } from '../../common/bytes.js';
import type { StoreIterator } from '../engine/ordered-store.js';

type KeyValue = readonly [Uint8Array, Uint8Array];

export class PrefixReader {
  private readonly iterator: StoreIterator;
  private readonly pageSize: number;
  /** Behind this everything up to the end of the page is known and not used yet. */
  private from: Buffer | null = null;
  private page: readonly KeyValue[] = [];
  private index = 0;
  private ended = false;

  /** `count`: rows of a page. The iterator is this reader's alone. */
  constructor(iterator: StoreIterator, pageSize: number) {
    this.iterator = iterator;
    this.pageSize = pageSize;
  }

  /** All rows of the run. One that is not above the last one is read anew. */
  async read(prefix: Buffer, visit: (key: Buffer, stored: Buffer) => void): Promise<void> {
    this.moveTo(prefix);
    while (await this.hasPrefix(prefix)) {
      const [key, stored] = this.page[this.index] as KeyValue;
      this.index++;
      visit(asBuffer(key), asBuffer(stored));
    }
  }

  /** The first row of the run; null when it has none. */
  async first(prefix: Buffer): Promise<readonly [Buffer, Buffer] | null> {
    this.moveTo(prefix);
    if (!(await this.hasPrefix(prefix))) return null;
    const [key, stored] = this.page[this.index] as KeyValue;
    return [asBuffer(key), asBuffer(stored)];
  }

  private moveTo(prefix: Buffer): void {
    const last = this.page[this.page.length - 1];
    const isBuffered =
      this.from !== null &&
      this.from.compare(prefix) < 0 &&
      (this.ended || (last !== undefined && prefix.compare(last[0]) <= 0));
    this.from = prefix;
    if (isBuffered) {
      const { page } = this;
      while (this.index < page.length && prefix.compare((page[this.index] as KeyValue)[0]) > 0)
        this.index++;
      return;
    }
    this.iterator.seek(prefix);
    this.page = [];
    this.index = 0;
    this.ended = false;
  }

  /** Whether the row at hand is of the run; reads on when the page is used up. */
  private async hasPrefix(prefix: Buffer): Promise<boolean> {
    if (this.index === this.page.length && !this.ended) {
      const last = this.page[this.page.length - 1];
      const page = await this.iterator.next(this.pageSize);
      if (last !== undefined) this.from = asBuffer(last[0]);
      if (page.length === 0) this.ended = true;
      else {
        this.page = page;
        this.index = 0;
      }
    }
    const record = this.page[this.index];
    return record !== undefined && prefix.compare(record[0], 0, prefix.length) === 0;
  }
}
