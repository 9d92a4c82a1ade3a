/**
 * Unordered scans visit one partition of 16 buckets at a time, whereas each page of an ordered scan
 * must merge all 256 buckets.
 *
 * The cursor is the byte `partition` at the start of a partition, or the byte `PARTITIONS +
 * partition` followed by the last key returned.
 */
import type { Buckets } from '../common/commands/buckets.js';
import { RkvError } from '../common/errors.js';
import { BUCKETS, bucketOf } from '../common/shard/slot.js';
import type { Page, ScanOptions } from './types.js';

const PART_BUCKETS = 16;
const PARTS = BUCKETS / PART_BUCKETS;

/** Returns the cursor that resumes an unordered scan after `key`. */
export const cursorBehind = (key: Uint8Array): Buffer =>
  Buffer.concat([Buffer.of(PARTS + Math.floor(bucketOf(key) / PART_BUCKETS)), key]);

type Ask = (options: ScanOptions, part: Buckets) => Promise<Page>;

/** Fills a page from one or more partitions. Rejects with `SYNTAX` for an invalid cursor. */
export async function unorderedPage(options: ScanOptions, ask: Ask): Promise<Page> {
  const { cursor = Buffer.of(0), pageSize, ...rest } = options;
  const [place = 2 * PARTS] = cursor;
  const wrong = place >= 2 * PARTS || (place < PARTS && cursor.length > 1);
  if (wrong) throw new RkvError('SYNTAX', 'the cursor does not come from an unordered scan');
  const items: Page['items'][number][] = [];
  let behind = place < PARTS ? {} : { cursor: cursor.subarray(1) };
  for (let part = place % PARTS; part < PARTS; part++) {
    const buckets = { first: part * PART_BUCKETS, last: (part + 1) * PART_BUCKETS - 1 };
    const size = pageSize === undefined ? {} : { pageSize: pageSize - items.length };
    const page = await ask({ ...rest, ...size, ...behind }, buckets);
    items.push(...page.items);
    if (page.cursor !== null) return { items, cursor: cursorBehind(page.cursor) };
    if (items.length >= (pageSize ?? 1) && part + 1 < PARTS) {
      return { items, cursor: Buffer.of(part + 1) };
    }
    behind = {};
  }
  return { items, cursor: null };
}
