/**
 * The deadlines that a bucket has in the store, in order, but for those that memory knows better.
 * Read a page at a time through an iterator that serves many buckets.
 */
import { asBuffer } from '../../common/bytes.js';
import type { EpochMs } from '../../common/ids.js';
import type { StoreIterator } from '../engine/ordered-store.js';
import { corrupt } from './context.js';
import { deadlineKey, decodeDeadlineKey, TABLE_CODES, tableStart } from './keys.js';
import { decodeRow, dueOf } from './row-codec.js';
import type { ShardRows } from './shard-rows.js';
import type { Place } from './types.js';

export interface DueKey {
  readonly place: Place;
  readonly deadline: EpochMs;
}

const PAGE = 64;
const ZERO = Buffer.alloc(1);

export class DeadlineStream {
  private readonly shard: ShardRows;
  private readonly iterator: StoreIterator;
  private readonly bucket: number;
  private rows: DueKey[] = [];
  private at = 0;
  private next: Buffer;
  private ended = false;

  /** Begins at deadline `from`: rows before it are gone, and would only be in the way. */
  constructor(shard: ShardRows, iterator: StoreIterator, bucket: number, from: number) {
    this.shard = shard;
    this.iterator = iterator;
    this.bucket = bucket;
    this.next = deadlineKey(shard.spaceOf(bucket), bucket, from, 0, '' as Place['key']);
  }

  /** The row at hand; undefined: there are no more. */
  get head(): DueKey | undefined {
    return this.rows[this.at];
  }

  /** To the next row; undefined: it is at hand already. */
  advance(): Promise<void> | undefined {
    this.at++;
    return this.at < this.rows.length ? undefined : this.read(PAGE);
  }

  /** Reads on until there is a row, `count` at a time at first. */
  async read(count: number): Promise<void> {
    this.rows = [];
    this.at = 0;
    for (let size = count; this.rows.length === 0 && !this.ended; size = PAGE) {
      await this.page(size);
    }
  }

  private async page(count: number): Promise<void> {
    const { shard, bucket, iterator } = this;
    const space = shard.spaceOf(bucket);
    this.ended = space === 0;
    if (this.ended) return;
    const start = tableStart(space, bucket, TABLE_CODES.x);
    iterator.seek(this.next);
    const pairs = await iterator.next(count);
    this.ended = pairs.length === 0;
    for (const [raw, stored] of pairs) {
      const key = asBuffer(raw);
      this.ended = start.compare(key, 0, start.length) !== 0;
      if (this.ended) return;
      this.next = Buffer.concat([key, ZERO]);
      const row = checkedDeadline(shard, bucket, key, stored);
      if (this.isLive(row)) this.rows.push(row);
    }
  }

  /** Dirty rows are found in the overlay; a clean one in memory is what the store holds. */
  private isLive({ place, deadline }: DueKey): boolean {
    const row = this.shard.rowInMemory(place);
    return row === undefined || (row.dirtyIn === 0 && dueOf(row.header) === deadline);
  }
}

/** Throws CORRUPT. */
export function checkedDeadline(
  { context, descriptor }: ShardRows,
  bucket: number,
  at: Buffer,
  stored: Uint8Array,
): DueKey {
  if (decodeRow(at, stored) === null) {
    throw corrupt(context, descriptor.shard, `a deadline of bucket ${bucket} fails its check`);
  }
  const { deadline, database, key } = decodeDeadlineKey(at);
  return { place: { bucket, database, key }, deadline: deadline as EpochMs };
}
