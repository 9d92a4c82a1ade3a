/**
 * The deadlines that a bucket has in the store, in order, but for those that memory knows better.
 * Read a page at a time through an iterator that serves many buckets.
 */
import { asBuffer } from '../../common/bytes.js';
import type { EpochMs } from '../../common/ids.js';
import type { StoreIterator } from '../engine/ordered-store.js';
import { reportCorruption } from './context.js';
import { decodeExpiryKey, expiryKey, TABLE_CODES, tableStart } from './keys.js';
import { decodeRecord, earliestExpiry } from './row-codec.js';
import type { ShardStore } from './shard-rows.js';
import type { KeyRef } from './types.js';

export interface DueKey {
  readonly ref: KeyRef;
  readonly expiresAt: EpochMs;
}

const PAGE_SIZE = 64;
const ZERO = Buffer.alloc(1);

export class ExpiryCursor {
  private readonly shard: ShardStore;
  private readonly iterator: StoreIterator;
  private readonly bucket: number;
  private records: DueKey[] = [];
  private index = 0;
  private next: Buffer;
  private ended = false;

  /** Begins at deadline `from`: rows before it are gone, and would only be in the way. */
  constructor(shard: ShardStore, iterator: StoreIterator, bucket: number, from: number) {
    this.shard = shard;
    this.iterator = iterator;
    this.bucket = bucket;
    this.next = expiryKey(shard.prefixForBucket(bucket), bucket, from, 0, '' as KeyRef['key']);
  }

  /** The row at hand; undefined: there are no more. */
  get current(): DueKey | undefined {
    return this.records[this.index];
  }

  /** To the next row; undefined: it is at hand already. */
  advance(): Promise<void> | undefined {
    this.index++;
    return this.index < this.records.length ? undefined : this.read(PAGE_SIZE);
  }

  /** Reads on until there is a row, `count` at a time at first. */
  async read(count: number): Promise<void> {
    this.records = [];
    this.index = 0;
    for (let size = count; this.records.length === 0 && !this.ended; size = PAGE_SIZE) {
      await this.readPage(size);
    }
  }

  private async readPage(count: number): Promise<void> {
    const { shard, bucket, iterator } = this;
    const storagePrefix = shard.prefixForBucket(bucket);
    this.ended = storagePrefix === 0;
    if (this.ended) return;
    const start = tableStart(storagePrefix, bucket, TABLE_CODES.x);
    iterator.seek(this.next);
    const pairs = await iterator.next(count);
    this.ended = pairs.length === 0;
    for (const [raw, stored] of pairs) {
      const key = asBuffer(raw);
      this.ended = start.compare(key, 0, start.length) !== 0;
      if (this.ended) return;
      this.next = Buffer.concat([key, ZERO]);
      const record = decodeExpiryRecord(shard, bucket, key, stored);
      if (this.isLive(record)) this.records.push(record);
    }
  }

  /** Dirty rows are found in the overlay; a clean one in memory is what the store holds. */
  private isLive({ ref, expiresAt }: DueKey): boolean {
    const record = this.shard.peek(ref);
    return (
      record === undefined ||
      (record.dirtyInFlush === 0 && earliestExpiry(record.meta) === expiresAt)
    );
  }
}

/** Throws CORRUPT. */
export function decodeExpiryRecord(
  { context, descriptor }: ShardStore,
  bucket: number,
  storeKey: Buffer,
  stored: Uint8Array,
): DueKey {
  if (decodeRecord(storeKey, stored) === null) {
    throw reportCorruption(
      context,
      descriptor.shard,
      `a deadline of bucket ${bucket} fails its check`,
    );
  }
  const { expiresAt, database, key } = decodeExpiryKey(storeKey);
  return { ref: { bucket, database, key }, expiresAt: expiresAt as EpochMs };
}
