/**
 * Unordered scans visit one partition of 16 buckets at a time, whereas each page of an ordered scan
 * must merge all 256 buckets.
 *
 * The cursor is the byte `partition` at the start of a partition, or the byte `PARTITIONS +
 * partition` followed by the last key returned.
 */

import { RkvError } from '../common/errors.js';
import type { BucketRange } from '../common/shard/descriptor.js';
import { BUCKETS, keyBucket } from '../common/shard/slot.js';
import type { Page, ScanOptions } from './types.js';

const BUCKETS_PER_PARTITION = 16;
const PARTITIONS = BUCKETS / BUCKETS_PER_PARTITION;

/** Returns the cursor that resumes an unordered scan after `key`. */
export const cursorAfter = (key: Uint8Array): Buffer =>
  Buffer.concat([Buffer.of(PARTITIONS + Math.floor(keyBucket(key) / BUCKETS_PER_PARTITION)), key]);

type FetchPage = (options: ScanOptions, buckets: BucketRange) => Promise<Page>;

/** Fills a page from one or more partitions. Rejects with `SYNTAX` for an invalid cursor. */
export async function unorderedPage(options: ScanOptions, fetchPage: FetchPage): Promise<Page> {
  const { cursor = Buffer.of(0), pageSize, ...rest } = options;
  const [tag = 2 * PARTITIONS] = cursor;
  const invalid = tag >= 2 * PARTITIONS || (tag < PARTITIONS && cursor.length > 1);
  if (invalid) throw new RkvError('SYNTAX', 'the cursor does not come from an unordered scan');
  const items: Page['items'][number][] = [];
  let resume = tag < PARTITIONS ? {} : { cursor: cursor.subarray(1) };
  for (let partition = tag % PARTITIONS; partition < PARTITIONS; partition++) {
    const buckets = {
      first: partition * BUCKETS_PER_PARTITION,
      last: (partition + 1) * BUCKETS_PER_PARTITION - 1,
    };
    const size = pageSize === undefined ? {} : { pageSize: pageSize - items.length };
    const page = await fetchPage({ ...rest, ...size, ...resume }, buckets);
    items.push(...page.items);
    if (page.cursor !== null) return { items, cursor: cursorAfter(page.cursor) };
    if (items.length >= (pageSize ?? 1) && partition + 1 < PARTITIONS) {
      return { items, cursor: Buffer.of(partition + 1) };
    }
    resume = {};
  }
  return { items, cursor: null };
}
