/**
 * A paged cursor over the stored keys of one bucket and database. Many cursors share one iterator,
 * so each seeks before reading. Records are verified as they are read.
 */
import { asBuffer, type ByteKey } from '../../../common/bytes.js';
import type { StoragePrefix } from '../../../common/ids.js';
import type { StoreIterator } from '../../engine/ordered-store.js';
import type { ShardAccess } from '../context.js';
import { reportCorruption } from '../context.js';
import { countIndex } from '../counters.js';
import { DATA_KEY_HEADER_BYTES, dataKey, TABLE_CODES, tableStart } from '../encoding/keys.js';
import { decodeKeyMeta, keyRecordValue } from '../encoding/records.js';
import type { KeyMeta, ScanRange } from '../types.js';

export interface StoredKey {
  readonly key: ByteKey;
  readonly meta: KeyMeta;
  /** Null for a keys-only scan, or if the value is too large to buffer. */
  readonly value: Buffer | null;
  readonly bucket: number;
  readonly storagePrefix: StoragePrefix;
}

/** Every bucket of a shard may buffer a page at once, so larger values are reread when emitted. */
const MAX_BUFFERED_VALUE_BYTES = 64 * 1024;

export class BucketCursor {
  readonly bucket: number;
  private readonly shard: ShardAccess;
  private readonly range: ScanRange;
  /** Captured at construction, because the bucket may leave the shard during the scan. */
  readonly storagePrefix: StoragePrefix;
  private readonly keyPrefix: Buffer;
  private readonly from: ByteKey;
  private readonly to: ByteKey | null;
  private page: StoredKey[] = [];
  private index = 0;
  private last: ByteKey | null = null;
  private ended = false;
  /** Keys up to this revision were removed by FLUSHDB. Captured at construction. */
  private readonly clearedUpTo: number;

  constructor(shard: ShardAccess, bucket: number, range: ScanRange) {
    this.shard = shard;
    this.bucket = bucket;
    this.range = range;
    this.from = asBuffer(range.from).toString('latin1');
    this.to = range.to === null ? null : asBuffer(range.to).toString('latin1');
    this.storagePrefix = shard.prefixForBucket(bucket);
    this.keyPrefix = dataKey(this.storagePrefix, bucket, range.database, '');
    this.clearedUpTo = shard.counters.cleared.get(countIndex(bucket, range.database)) ?? -1;
  }

  /** The current key, or undefined if the cursor is done or needs a `refill`. */
  get current(): StoredKey | undefined {
    return this.page[this.index];
  }

  get done(): boolean {
    return this.ended && this.index >= this.page.length;
  }

  advance(): void {
    this.index++;
  }

  /** Reads about `count` more keys, and at least one unless the range is exhausted. */
  async refill(iterator: StoreIterator, count: number): Promise<void> {
    iterator.seek(this.seekTarget());
    this.page = [];
    this.index = 0;
    // A reverse seek may land on a key outside the range, so read one extra.
    const pageSize = this.range.reverse ? count + 1 : count;
    while (this.page.length === 0 && !this.ended) this.addPage(await iterator.next(pageSize));
  }

  private addPage(pairs: readonly (readonly [Uint8Array, Uint8Array])[]): void {
    if (pairs.length === 0) this.ended = true;
    for (const [raw, stored] of pairs) {
      const key = asBuffer(raw);
      const prefixOrder = this.keyPrefix.compare(key, 0, this.keyPrefix.length);
      if (prefixOrder !== 0) {
        // A reverse seek may land on the empty key of the next database.
        if (this.range.reverse && prefixOrder < 0) continue;
        this.ended = true;
        break;
      }
      const name = key.toString('latin1', DATA_KEY_HEADER_BYTES);
      const location = this.locate(name);
      if (location === 'before') continue;
      if (location === 'after') {
        this.ended = true;
        break;
      }
      this.last = name;
      const record = this.decode(key, name, asBuffer(stored));
      // Skip keys that FLUSHDB removed but GC has not yet deleted.
      if (record.meta.revision > this.clearedUpTo) this.page.push(record);
    }
  }

  private seekTarget(): Buffer {
    const { range, storagePrefix, bucket, last } = this;
    const encode = (key: ByteKey) => dataKey(storagePrefix, bucket, range.database, key);
    if (!range.reverse) {
      return encode(last === null ? this.from : `${last}\0`);
    }
    if (last !== null) return encode(last);
    if (this.to !== null) return encode(this.to);
    if (range.database < 255) return dataKey(storagePrefix, bucket, range.database + 1, '');
    return tableStart(storagePrefix, bucket, TABLE_CODES.keys + 1);
  }

  /** Locates a key relative to the unread part of the range, in scan direction. */
  private locate(name: ByteKey): 'before' | 'inside' | 'after' {
    const { last } = this;
    const below = name < this.from;
    const above = this.to !== null && name >= this.to;
    if (this.range.reverse) {
      if (above || (last !== null && name >= last)) return 'before';
      return below ? 'after' : 'inside';
    }
    if (below) return 'before';
    return above ? 'after' : 'inside';
  }

  private decode(key: Buffer, name: ByteKey, stored: Buffer): StoredKey {
    const meta = decodeKeyMeta(key, stored);
    if (meta === null) {
      const { shard } = this;
      const reason = `checksum mismatch in key ${JSON.stringify(name)} of bucket ${this.bucket}`;
      throw reportCorruption(shard.context, shard.descriptor.shard, reason);
    }
    const keep = !this.range.keysOnly && meta.size <= MAX_BUFFERED_VALUE_BYTES;
    return {
      key: name,
      meta,
      value: keep ? keyRecordValue(stored) : null,
      bucket: this.bucket,
      storagePrefix: this.storagePrefix,
    };
  }
}
