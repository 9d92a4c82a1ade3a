/**
 * The deadlines that a bucket has in the store, in order, but for those that memory knows better.
 * Read a page at a time through an iterator that serves many buckets.
 */
import { asBuffer } from '../../common/bytes.js';
import type { EpochMs } from '../../common/ids.js';
import type { StoreIterator } from '../engine/ordered-store.js';
import type { ShardAccess } from './context.js';
import { reportCorruption } from './context.js';
import { decodeExpiryKey, expiryKey, TABLE_CODES, tableStart } from './keys.js';
import { decodeRecord, earliestExpiry } from './row-codec.js';
import type { ExpiredKey, KeyRef } from './types.js';

const PAGE_SIZE = 64;
const ZERO = Buffer.alloc(1);

/**
 * Reads one bucket's stored expiry index in time order, skipping records superseded by the overlay.
 * Many cursors share one iterator.
 */
class ExpiryCursor {
  private readonly shard: ShardAccess;
  private readonly iterator: StoreIterator;
  private readonly bucket: number;
  private records: ExpiredKey[] = [];
  private index = 0;
  private next: Buffer;
  private ended = false;

  /** Starts at expiry time `from`, to skip the tombstones of keys that expired earlier. */
  constructor(shard: ShardAccess, iterator: StoreIterator, bucket: number, from: number) {
    this.shard = shard;
    this.iterator = iterator;
    this.bucket = bucket;
    this.next = expiryKey(shard.prefixForBucket(bucket), bucket, from, 0, '' as KeyRef['key']);
  }

  /** The current record, or undefined at the end. */
  get current(): ExpiredKey | undefined {
    return this.records[this.index];
  }

  /** Moves to the next record. Returns a promise only if a read is needed. */
  advance(): Promise<void> | undefined {
    this.index++;
    return this.index < this.records.length ? undefined : this.read(PAGE_SIZE);
  }

  /** Reads until a live record is found. `count` is the size of the first page. */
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

  /** Dirty keys are found through the overlay. A clean cached key must still have this expiry. */
  private isLive({ ref, expiresAt }: ExpiredKey): boolean {
    const record = this.shard.peek(ref);
    return (
      record === undefined ||
      (record.dirtyInFlush === 0 && earliestExpiry(record.meta) === expiresAt)
    );
  }
}

/** @throws {RkvError} `CORRUPT` on a checksum mismatch. */
function decodeExpiryRecord(
  { context, descriptor }: ShardAccess,
  bucket: number,
  storeKey: Buffer,
  stored: Uint8Array,
): ExpiredKey {
  if (decodeRecord(storeKey, stored) === null) {
    throw reportCorruption(
      context,
      descriptor.shard,
      `checksum mismatch in the expiry index of bucket ${bucket}`,
    );
  }
  const { expiresAt, database, key } = decodeExpiryKey(storeKey);
  return { ref: { bucket, database, key }, expiresAt: expiresAt as EpochMs };
}
