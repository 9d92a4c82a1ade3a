/**
 * Reads pages of one shard's keys in key order. The cursor is the last key examined, so a scan
 * advances even if every key on the page has expired.
 */

import { keyRange, maxKey, minEnd } from '../../api/key-range.js';
import type { ShardScanItem } from '../../api/reply.js';
import { must } from '../../common/assert.js';
import { asBuffer, EMPTY_BYTES } from '../../common/bytes.js';
import type { EpochMs, MonoMs } from '../../common/time.js';
import type { BucketRange } from '../../shard/descriptor.js';
import type { KeyMeta, ScanPage, ScanRange, ShardState } from '../../storage/store/types.js';
import type { ScanOptions } from '../commands/keyspace.js';
import { ExpiryFilter } from '../expiry-filter.js';
import { STRING, TYPE_NAMES } from '../handler/txn.js';
import type { ReadResult, ReadTime } from '../source/shard-source.js';

/** Limits on a single page from one shard. */
export interface ScanLimits {
  readonly maxKeys: number;
  readonly maxBytes: number;
  readonly budgetMs: number;
}

/** Keeps a scan page within one peer message and one event-loop time slice. */
export const SCAN_LIMITS: ScanLimits = { maxKeys: 1000, maxBytes: 1024 * 1024, budgetMs: 5 };

export const MOVED: ReadResult = { kind: 'moved' };
export const NEEDS_TIME: ReadResult = { kind: 'needs-time' };

/** Returns null if the requested range is empty. */
export function toScanRange(
  database: number,
  options: ScanOptions,
  buckets: BucketRange,
  deadline?: MonoMs,
): ScanRange | null {
  const { prefix, reverse, cursor } = options;
  let { from, to } = keyRange(prefix, options.from, options.to);
  if (cursor !== null && reverse) to = minEnd(to, cursor);
  if (cursor !== null && !reverse) {
    from = maxKey(from, Buffer.concat([asBuffer(cursor), Buffer.of(0)]));
  }
  if (to !== null && Buffer.compare(from, to) >= 0) return null;
  return {
    database,
    buckets,
    from,
    to,
    reverse,
    count: Math.min(options.limit, SCAN_LIMITS.maxKeys),
    bytes: SCAN_LIMITS.maxBytes,
    budgetMs: SCAN_LIMITS.budgetMs,
    keysOnly: options.output !== 'ITEMS',
    ...(deadline === undefined ? {} : { deadline }),
  };
}

/** The last key examined, or null at the end of the range. */
export function nextCursor(page: ScanPage): Uint8Array | null {
  if (page.done) return null;
  return must(page.items[page.items.length - 1], 'last key of a truncated page').key;
}

export interface ScanTime extends ReadTime {
  readonly filter: ExpiryFilter;
}

/**
 * Fixes the time of a scan. Log time advances while the scan reads, and could pass the expiry of a key
 * whose staged lock the scan has not waited for.
 *
 * @param asOf - A transaction's time. Default: the current log time.
 */
export const toScanTime = (state: ShardState, time: ReadTime, asOf?: EpochMs): ScanTime =>
  asOf === undefined
    ? { ...time, filter: new ExpiryFilter(state.descriptor.clusterTime) }
    : { ...time, filter: new ExpiryFilter(asOf), logTimeSynced: true };

/** Whether a key has expired on the clock, so that log time must advance before the read decides. */
export const needsTime = ({ logTimeSynced, now }: ReadTime, { expiresAt }: KeyMeta): boolean =>
  !logTimeSynced && expiresAt !== null && expiresAt <= now;

/** Reads a page. By default, omits keys that have expired. See `StateMachine.read`. */
export async function scan(
  state: ShardState,
  range: ScanRange | null,
  time: ScanTime,
  includesExpired = false,
): Promise<ReadResult> {
  if (range === null) return { kind: 'reply', reply: [null, []] };
  const page = await state.scan(range);
  const items: ShardScanItem[] = [];
  for (const { key, meta, value } of page.items) {
    if (!includesExpired && time.filter.omits(meta.expiresAt)) continue;
    if (!includesExpired && needsTime(time, meta)) return NEEDS_TIME;
    const { expiresAt, revision, type } = meta;
    const found = type === STRING && !range.keysOnly ? value : EMPTY_BYTES;
    const wallExpiry =
      expiresAt === null ? null : Math.min(expiresAt + time.wallOffsetMs, Number.MAX_SAFE_INTEGER);
    items.push([key, found, revision, wallExpiry, TYPE_NAMES[type] as string]);
  }
  return { kind: 'reply', reply: [nextCursor(page), items] };
}
