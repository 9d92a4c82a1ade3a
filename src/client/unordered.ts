/**
 * Scans whose order is free go through the buckets part by part: a page looks into the few of its
 * part, where one in byte order has to look into all. The cursor is the number of the part, and
 * that of its other half with the last key when some of the part have come.
 */
import type { Buckets } from '../common/commands/buckets.js';
import { RkvError } from '../common/errors.js';
import { BUCKETS, bucketOf } from '../common/shard/slot.js';
import type { Page, ScanOptions } from './types.js';

const PART_BUCKETS = 16;
const PARTS = BUCKETS / PART_BUCKETS;

/** Where a scan in any order goes on that has come to this key, which may be empty. */
export const cursorBehind = (key: Uint8Array): Buffer =>
  Buffer.concat([Buffer.of(PARTS + Math.floor(bucketOf(key) / PART_BUCKETS)), key]);

type Ask = (options: ScanOptions, part: Buckets) => Promise<Page>;

/** As many keys as asked for, of one part or more. Rejects SYNTAX when the cursor is another's. */
export async function unorderedPage(options: ScanOptions, ask: Ask): Promise<Page> {
  const { cursor = Buffer.of(0), pageSize, ...rest } = options;
  const [place = 2 * PARTS] = cursor;
  const wrong = place >= 2 * PARTS || (place < PARTS && cursor.length > 1);
  if (wrong) throw new RkvError('SYNTAX', 'this is no cursor of a scan in any order');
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
