/** Serves a watcher's reads from one replica's history and keys. */

import { maxKey, prefixEnd } from '../../api/key-range.js';
import { type ByteKey, fromByteKey, toByteKey } from '../../common/bytes.js';
import { type BucketRange, contains } from '../../shard/descriptor.js';
import type { ShardState } from '../../storage/store/types.js';
import { changeBytes, putChange, type WatchHistory } from '../watch/history.js';
import { comparePositions, endOfRevision, eventBucket } from '../watch/position.js';
import type { HistoryPage, HistoryQuery, PageEvent } from '../watch/query.js';
import type { HistoryEvent } from '../watch/records.js';
import { overlaps, parseSelector, type Selector } from '../watch/selector.js';
import { nextCursor, type ScanLimits } from './scan.js';

/** Whether the query also reads a page of the initial state. */
export const readsInitialState = ({ scanFrom, maxBytes }: HistoryQuery): boolean =>
  scanFrom !== null && maxBytes > 0;

/** Bounds the time of a read that has to skip the events of other selectors. */
export const MAX_VISITED_EVENTS = 10_000;

function isSelected(
  event: HistoryEvent,
  { database, key, isPrefix }: Selector,
  scanFrom: ByteKey | null,
): boolean {
  if (event.database !== database) return false;
  if (event.type === 'flush') return true;
  if (scanFrom !== null && event.key >= scanFrom) return false;
  return isPrefix ? event.key.startsWith(key) : event.key === key;
}

const continuesFlush = (previous: PageEvent, event: HistoryEvent): boolean =>
  previous.type === 'flush' &&
  event.type === 'flush' &&
  previous.revision === event.revision &&
  eventBucket(previous) + 1 === eventBucket(event);

function toPageEvent(
  { type, key, keyRevision, valueType, value, revision, offset }: HistoryEvent,
  firstBucket: number,
): PageEvent {
  return { type, key, keyRevision, valueType, value, revision, offset, firstBucket };
}

/** Returns the events after the requested position, up to and including `revision`. */
export function readHistory(
  history: WatchHistory,
  request: HistoryQuery,
  buckets: BucketRange,
  revision: number,
): HistoryPage | null {
  const { scanFrom, maxBytes } = request;
  const end = endOfRevision(revision);
  // A watcher that has seen no key yet needs no events.
  const start = scanFrom === '' ? end : request.position;
  const registrations = history
    .registrations(request.selector)
    .filter((range) => overlaps(range, buckets));
  let missingBuckets = buckets.last - buckets.first + 1;
  for (const { first, last, compactedThrough } of registrations) {
    if (comparePositions(start, compactedThrough) < 0) return null;
    missingBuckets -= Math.min(last, buckets.last) - Math.max(first, buckets.first) + 1;
  }
  // A position can be in the future only if the shard has lost writes, as in `rkv recover`.
  if (missingBuckets > 0 || comparePositions(start, end) > 0) return null;

  const selector = parseSelector(request.selector);
  const events: PageEvent[] = [];
  let bytes = 0;
  let hasMore = false;
  let visited = 0;
  let lastVisited = start;
  history.visitAfter(history.mayHaveEventsAfter(request.selector, start) ? start : end, (event) => {
    if (event.revision > revision) return false;
    const previous = events.at(-1);
    if (!contains(buckets, eventBucket(event)) || !isSelected(event, selector, scanFrom)) {
      hasMore = ++visited > MAX_VISITED_EVENTS;
    } else if (previous !== undefined && continuesFlush(previous, event)) {
      events[events.length - 1] = toPageEvent(event, previous.firstBucket);
    } else if (bytes < maxBytes) {
      events.push(toPageEvent(event, eventBucket(event)));
      bytes += changeBytes(event);
    } else hasMore = true;
    if (!hasMore) lastVisited = event;
    return !hasMore;
  });
  const reached = hasMore ? lastVisited : end;
  return {
    ...buckets,
    position: { revision: reached.revision, offset: reached.offset },
    scanFrom,
    events,
    initial: [],
    hasMore,
    registeredAt: Math.max(...registrations.map(({ createdAt }) => createdAt)),
  };
}

/**
 * Returns the next page of the initial state, preceded by the events that bring the keys of earlier
 * pages to the same revision. One position then describes all keys that the watcher has seen.
 */
export async function readInitialState(
  state: ShardState,
  history: WatchHistory,
  request: HistoryQuery,
  buckets: BucketRange,
  limits: ScanLimits,
): Promise<HistoryPage | null> {
  const { database, key, isPrefix } = parseSelector(request.selector);
  // The caller has waited for the locks on keys that have expired by now. A key that expires while the
  // scan is queued is still listed, because a transaction may have renewed it meanwhile.
  const { clusterTime } = state.descriptor;
  let { revision } = state.descriptor;
  const scanned = await state.scan({
    database,
    buckets,
    from: maxKey(fromByteKey(key), fromByteKey(request.scanFrom ?? '')),
    to: isPrefix ? prefixEnd(fromByteKey(key)) : fromByteKey(`${key}\0`),
    reverse: false,
    count: limits.maxKeys,
    bytes: request.maxBytes,
    budgetMs: limits.budgetMs,
    keysOnly: false,
    onSnapshot() {
      ({ revision } = state.descriptor);
    },
  });
  const page = readHistory(history, request, buckets, revision);
  if (page === null || page.hasMore) return page;
  // FLUSHDB hides keys even from a scan that has already started.
  let wasFlushed = false;
  history.visitAfter(page.position, (event) => {
    wasFlushed = event.type === 'flush' && event.database === database;
    return !wasFlushed;
  });
  if (wasFlushed) return page;
  const initial = scanned.items
    .filter(({ meta }) => meta.expiresAt === null || meta.expiresAt > clusterTime)
    .map(({ key, meta, value }) => putChange(toByteKey(key), meta.revision, meta.type, value));
  const lastKey = nextCursor(scanned);
  return { ...page, initial, scanFrom: lastKey === null ? null : `${toByteKey(lastKey)}\0` };
}
