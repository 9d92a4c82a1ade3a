/**
 * SCAN, KEYS and RANDOMKEY, which read a shard's keys in bucket order, and in byte order within a bucket.
 * A position consists only of a bucket and a key, so cursors stay valid on any node and across
 * splits and merges.
 */

import { LRUCache } from 'lru-cache';
import { replyOf, type WalkReply } from '../../api/reply.js';
import { must } from '../../common/assert.js';
import { copyBytes, EMPTY_BYTES, toByteKey } from '../../common/bytes.js';
import { yieldToEventLoop } from '../../common/clock.js';
import type { Prng } from '../../common/prng.js';
import { TimeSlice } from '../../common/steps.js';
import type { EpochMs } from '../../common/time.js';
import { type BucketRange, contains } from '../../shard/descriptor.js';
import { BUCKETS, keyBucket, keySlot } from '../../shard/slot.js';
import type { ScanPage, ShardState } from '../../storage/store/types.js';
import type { RandomKeyReply, WalkOptions } from '../commands/keyspace.js';
import {
  complementHash,
  encodePosition,
  keyHash,
  type ScanPosition,
} from '../handler/scan-cursor.js';
import type { ReadResult, ReadTime } from '../source/shard-source.js';
import {
  MOVED,
  NEEDS_TIME,
  needsTime,
  nextCursor,
  SCAN_LIMITS,
  type ScanTime,
  toScanRange,
} from './scan.js';

/** Page size when searching for a key hash or skipping keys. */
const SEARCH_PAGE_KEYS = 1000;
/** RANDOMKEY's first page is small, because the first key is rarely expired. */
const FIRST_PAGE_KEYS = 4;
/** An expired key counts this much toward a page's size, so that a backlog takes few round trips. */
const EXPIRED_KEY_WEIGHT = 1 / 16;
/** A page ends after this long. On cold data, looking for a rare prefix in every bucket could time out. */
const MAX_PAGE_MS = 1000;
/** A read from the key lists waits for nothing, so a page lets other requests run after this long. */
const MAX_TURN_MS = 1;
/** One read covers at most this many buckets, so that a page can end on time on cold data. */
const MAX_READ_BUCKETS = 64;
/** The first read with a prefix covers about this many keys, to find out how common the prefix is. */
const SAMPLE_KEYS = 64;
/** RANDOMKEY skips fewer keys than this. */
const MAX_RANDOM_SKIP = 4096;

interface BucketScan extends Readonly<WalkOptions> {
  readonly database: number;
}

/**
 * A scan must ask again after every wait. A replica that has been merged away keeps its range, but its
 * counters have moved to the other shard, so all its buckets would appear to be empty.
 */
export const owns = (state: ShardState, bucket: number): boolean =>
  !state.detached && contains(state.descriptor.range, bucket);

const ALL_KEYS = {
  from: EMPTY_BYTES,
  to: EMPTY_BYTES,
  reverse: false,
  output: 'KEYSONLY',
} as const;

/**
 * Reads keys without values, from a position to the end of bucket `last`. Unless `needsMeta` is set, the
 * caller may use only the `expiresAt` of their metadata.
 */
export async function readPage(
  state: ShardState,
  database: number,
  { bucket, after }: ScanPosition,
  limit: number,
  { deadline }: ReadTime,
  prefix: Uint8Array = EMPTY_BYTES,
  { last = bucket, selectivity = 1, needsMeta = false } = {},
): Promise<ScanPage> {
  const options = { ...ALL_KEYS, prefix, cursor: after, limit };
  const range = toScanRange(database, options, { first: bucket, last }, deadline);
  if (range === null) return { items: [], done: true };
  return state.scan({ ...range, byBucket: true, selectivity, needsOnlyExpiry: !needsMeta });
}

/** Where a truncated page continues. Prefers the start of a bucket, whose cursor needs no search by hash. */
export function positionAfter(page: ScanPage): ScanPosition {
  const after = must(nextCursor(page), 'the last key of a truncated page');
  const bucket = keyBucket(after);
  const { nextBucket = bucket } = page;
  return nextBucket === bucket ? { bucket, after } : { bucket: nextBucket, after: null };
}

/** Estimates the fraction of keys that have a prefix. A search that found none counts as half a key. */
const estimateSelectivity = (foundKeys: number, searchedKeys: number): number =>
  searchedKeys === 0 ? 1 : Math.min(1, Math.max(foundKeys, 0.5) / searchedKeys);

/**
 * Chooses the buckets for one read, starting at `first`. The store seeks in all of them before it
 * returns a key, so they should hold no more keys than the page needs.
 *
 * @param wantedKeys - How many keys the buckets should hold, whether or not they have the prefix.
 * @returns The last of the buckets, and the number of keys in all of them.
 */
export function chooseBuckets(
  state: ShardState,
  database: number,
  first: number,
  wantedKeys: number,
  asOf: EpochMs,
): { last: number; keyCount: number } {
  let last = first;
  let keyCount = state.keyCount(first, database);
  while (keyCount < wantedKeys && last - first + 1 < MAX_READ_BUCKETS && owns(state, last + 1)) {
    const nextKeys = state.keyCount(last + 1, database);
    const hasOnlyExpiredKeys = nextKeys > 0 && !state.mayHaveLiveKeys(last + 1, database, asOf);
    if (hasOnlyExpiredKeys) break;
    keyCount += nextKeys;
    last++;
  }
  return { last, keyCount };
}

/**
 * Returns the position that a cursor's hash names, or the bucket's start if its key was deleted. Keys
 * outside the prefix are ignored, or a forged cursor would reveal whether an unreadable key exists.
 */
async function seekToHash(
  state: ShardState,
  request: BucketScan,
  time: ScanTime,
): Promise<ScanPosition> {
  const { database, prefix } = request;
  const { bucket } = request.position;
  let cursor = request.position;
  while (owns(state, bucket) && state.keyCount(bucket, database) > 0) {
    const page = await readPage(state, database, cursor, SEARCH_PAGE_KEYS, time, prefix);
    for (const { key } of page.items) {
      const hash = keyHash(key);
      if (hash === complementHash(request.hash)) return cursor;
      cursor = { bucket, after: key };
      if (hash === request.hash) return cursor;
    }
    if (page.done) break;
  }
  return request.position;
}

/**
 * Reads one page. Its `next` is an encoded position, or null at the end of the keyspace.
 *
 * Each read covers as many buckets as are likely to fill the page. With a prefix, the first read is
 * a sample that shows how common it is. For example, a page wants 100 keys, and each bucket has 80.
 * If 10 keys of the first bucket have the prefix, the second read covers about 9 buckets.
 */
export async function scanBuckets(
  state: ShardState,
  request: BucketScan,
  time: ScanTime,
): Promise<ReadResult> {
  const { database, hash, position, prefix, type, slot } = request;
  const { asOf } = time.filter;
  const count = Math.min(request.count, SCAN_LIMITS.maxKeys);
  if (!owns(state, position.bucket)) return MOVED;
  let cursor: ScanPosition =
    hash !== 0 && position.after === null ? await seekToHash(state, request, time) : position;
  const items: Uint8Array[] = [];
  let remaining = count;
  // Each read has the same limit, so a page stays below twice that.
  let remainingBytes = SCAN_LIMITS.maxBytes;
  // The keys in the buckets that were read from their start, and those of them that had the prefix.
  let searchedKeys = 0;
  let foundKeys = 0;
  const slice = new TimeSlice(state.clock, MAX_PAGE_MS);
  const turn = new TimeSlice(state.clock, MAX_TURN_MS);
  while (remaining > 0 && remainingBytes > 0 && cursor.bucket < BUCKETS && !slice.isSpent) {
    if (turn.isSpent) {
      await yieldToEventLoop(state.clock);
      turn.restart();
    }
    const { bucket } = cursor;
    if (!owns(state, bucket)) {
      // The bucket belongs to another shard. Return the keys found so far.
      if (bucket === position.bucket) return MOVED;
      break;
    }
    let last = bucket;
    if (state.mayHaveLiveKeys(bucket, database, asOf)) {
      // The rest of a bucket is read alone, because `after` does not apply to the next ones.
      const canReadOn = cursor.after === null && slot === null;
      const selectivity = estimateSelectivity(foundKeys, searchedKeys);
      if (canReadOn) {
        const isSample = prefix.length > 0 && searchedKeys === 0;
        const wantedKeys = isSample ? Math.min(remaining, SAMPLE_KEYS) : remaining / selectivity;
        const chosen = chooseBuckets(state, database, bucket, wantedKeys, asOf);
        last = chosen.last;
        searchedKeys += chosen.keyCount;
      }
      const page = await readPage(state, database, cursor, remaining, time, prefix, {
        last,
        selectivity,
        needsMeta: type !== null,
      });
      if (canReadOn) foundKeys += page.items.length;
      const expired = page.items.filter(({ meta }) => time.filter.omits(meta.expiresAt)).length;
      remaining -= page.items.length - expired + Math.ceil(expired * EXPIRED_KEY_WEIGHT);
      for (const { key, meta } of page.items) {
        if (time.filter.omits(meta.expiresAt)) continue;
        if (needsTime(time, meta)) return NEEDS_TIME;
        if (type !== null && meta.type !== type) continue;
        if (slot !== null && keySlot(key) !== slot) continue;
        items.push(key);
        remainingBytes -= key.length;
      }
      if (!page.done) {
        cursor = positionAfter(page);
        break;
      }
    }
    cursor = { bucket: last + 1, after: null };
    if (slot !== null) return { kind: 'reply', reply: [null, items, count - remaining] };
  }
  const next = cursor.bucket < BUCKETS ? encodePosition(cursor) : null;
  return { kind: 'reply', reply: [next, items, count - remaining] };
}

/** Remembers the keys at which recent reads of a shard can be continued. */
export type ResumeCache = LRUCache<string, Uint8Array>;

export const newResumeCache = (): ResumeCache =>
  new LRUCache({
    max: 256,
    maxSize: 256 * 1024,
    sizeCalculation: (key, id) => key.length + id.length,
  });

/**
 * Like `scanBuckets`, for a transaction. A script that reads one page returns a cursor at the last key
 * it has fetched. Remembering the key before that one spares the next call the search by hash. With
 * ten million keys, a script's page of 100 takes 19 ms of CPU time instead of 161 ms.
 */
export async function scanBucketsInTxn(
  state: ShardState,
  request: BucketScan,
  time: ScanTime,
  resumeAfter: ResumeCache,
): Promise<ReadResult> {
  // With the prefix in the ID, a forged cursor reveals nothing about keys outside it.
  const cursorId = (bucket: number, hash: number): string =>
    `${request.database}:${bucket}:${hash}:${toByteKey(request.prefix)}`;
  const { bucket } = request.position;
  const after = request.position.after ?? resumeAfter.get(cursorId(bucket, request.hash));
  const position = { bucket, after: after ?? null };
  const result = await scanBuckets(state, { ...request, position }, time);
  if (result.kind !== 'reply') return result;
  const [previous, last] = (replyOf(result) as WalkReply)[1].slice(-2);
  if (previous !== undefined && last !== undefined && keyBucket(previous) === keyBucket(last)) {
    const id = cursorId(keyBucket(last), complementHash(keyHash(last)));
    resumeAfter.set(id, copyBytes(previous));
  }
  return result;
}

interface RandomKeyRequest {
  readonly database: number;
  readonly random: Prng;
  readonly buckets: BucketRange;
  /** The last key picked from each large bucket, which this read updates. */
  readonly lastPicks: ResumeCache;
}

/** Turns a draw among the buckets' keys into a bucket and a number of keys to skip in it. */
function pick(
  state: ShardState,
  database: number,
  { first, last }: BucketRange,
  draw: number,
): { bucket: number; skip: number } {
  let index = draw;
  for (let bucket = first; bucket <= last; bucket++) {
    const bucketKeys = state.keyCount(bucket, database);
    if (index < bucketKeys) return { bucket, skip: index % MAX_RANDOM_SKIP };
    index -= bucketKeys;
  }
  return { bucket: first, skip: 0 };
}

/**
 * Replies with the buckets' key count and a random key (null if there is none). Chooses a bucket
 * weighted by key count, then skips a random number of its keys, and any expired ones. Skipping takes
 * linear time, so in a large bucket it is limited and starts at the last pick. Over many calls, that
 * also reaches every key equally often.
 */
export async function randomKey(
  state: ShardState,
  { database, random, buckets, lastPicks }: RandomKeyRequest,
  time: ScanTime,
): Promise<ReadResult> {
  const { keys } = state.counts(database, buckets);
  const toResult = (key: Uint8Array | null): ReadResult => ({
    kind: 'reply',
    reply: [keys, key, random.below(2 ** 32)] satisfies RandomKeyReply,
  });
  if (keys === 0) return toResult(null);
  const { bucket, skip } = pick(state, database, buckets, random.below(keys));
  const pickId = `${database}:${bucket}`;
  let cursor: ScanPosition = { bucket, after: lastPicks.get(pickId) ?? null };
  let remaining = state.mayHaveLiveKeys(bucket, database, time.filter.asOf) ? skip : 0;
  // The read that skips the last keys also fetches the one after them, which is usually the result.
  let candidate: ScanPage['items'][number] | undefined;
  while (remaining > 0) {
    const limit = Math.min(remaining + 1, SEARCH_PAGE_KEYS);
    const page = await readPage(state, database, cursor, limit, time);
    candidate = page.items[remaining];
    if (candidate !== undefined) {
      cursor = { bucket, after: must(page.items[remaining - 1], 'the last skipped key').key };
      break;
    }
    if (page.done && cursor.after === null) break;
    remaining -= page.items.length;
    cursor = { bucket, after: nextCursor(page) };
  }
  if (cursor.after !== null && state.keyCount(bucket, database) > MAX_RANDOM_SKIP)
    lastPicks.set(pickId, copyBytes(cursor.after));
  else lastPicks.delete(pickId);
  if (candidate !== undefined && !time.filter.omits(candidate.meta.expiresAt))
    return needsTime(time, candidate.meta) ? NEEDS_TIME : toResult(candidate.key);
  const { first, last } = buckets;
  const count = last - first + 1;
  let pageKeys = FIRST_PAGE_KEYS;
  for (let i = 0; i <= count; i++) {
    while (state.mayHaveLiveKeys(cursor.bucket, database, time.filter.asOf)) {
      const page = await readPage(state, database, cursor, pageKeys, time);
      for (const { key, meta } of page.items) {
        if (time.filter.omits(meta.expiresAt)) continue;
        if (needsTime(time, meta)) return NEEDS_TIME;
        return toResult(key);
      }
      if (page.done) break;
      cursor = { bucket: cursor.bucket, after: nextCursor(page) };
      pageKeys = SEARCH_PAGE_KEYS;
    }
    cursor = { bucket: first + ((cursor.bucket - first + 1) % count), after: null };
  }
  return owns(state, first) && owns(state, last) ? toResult(null) : MOVED;
}
