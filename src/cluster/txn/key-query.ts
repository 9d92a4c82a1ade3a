/** Answers a handler's `KeyQuery`, once its transaction has locked the range in every bucket. */

import { prefixRange } from '../../api/key-range.js';
import type { ScanReply } from '../../api/reply.js';
import { MAX_PATTERN_BYTES } from '../../api/users.js';
import { type ByteKey, EMPTY_BYTES, fromByteKey, toByteKey } from '../../common/bytes.js';
import type { MonoMs } from '../../common/time.js';
import { mergePages, type ScanOptions, type WalkOptions } from '../../kv/commands/keyspace.js';
import { type KeyIdRange, toKeyId } from '../../kv/entry/intent.js';
import type { FlushTarget } from '../../kv/entry/mutation.js';
import type { ExpiryFilter } from '../../kv/expiry-filter.js';
import { decodePosition, type ScanPosition } from '../../kv/handler/scan-cursor.js';
import type { KeyQuery, KeyQueryResult, KeyWalk } from '../../kv/handler/source.js';
import { databaseRange } from '../../kv/locks/lock-scope.js';
import type { OperationResults } from '../../kv/operation.js';
import { BUCKETS } from '../../shard/slot.js';
import type { OperationClient, RangeOperation } from '../router/operation-client.js';

export const ALL_BUCKETS = { first: 0, last: BUCKETS - 1 };

/** Equal for queries that have the same result. */
export const queryId = (query: KeyQuery): string => JSON.stringify(query);

/** Every bucket stores the range, so longer bounds are widened, but never beyond a user's key pattern. */
const MAX_BOUND_BYTES = MAX_PATTERN_BYTES;

export const flushTarget = ({ database, flush }: KeyQuery): FlushTarget =>
  flush === 'all' ? null : database;

/** Covers the keys whose creation or deletion could change the result. */
export function lockedRange(query: KeyQuery): KeyIdRange {
  if (query.flush !== undefined) return databaseRange(flushTarget(query));
  const { database, from, to } = query;
  const isTooLong = to !== null && to.length > MAX_BOUND_BYTES;
  const end = isTooLong ? prefixRange(to.slice(0, MAX_BOUND_BYTES)).to : to;
  return [
    toKeyId({ database, key: from.slice(0, MAX_BOUND_BYTES) }),
    toKeyId(end === null ? { database: database + 1, key: '' } : { database, key: end }),
  ];
}

export const rangeId = ([from, to]: KeyIdRange): string => `${from}\u0100${to}`;

type Broadcast = <Op extends RangeOperation>(work: Op) => Promise<OperationResults[Op['kind']][]>;
type Pages = AsyncGenerator<{ readonly names: readonly Uint8Array[]; readonly hasMore: boolean }>;

/**
 * @param filter - Gives the time of the listing, and collects the expiry times that the shards report.
 * @param deadline - Returns the deadline of the next operation.
 * @param onPage - Receives each page of the result. Returns false to abandon the query.
 * @throws {RkvError} If a shard is unavailable.
 */
export async function runQuery(
  operations: OperationClient,
  query: KeyQuery,
  filter: ExpiryFilter,
  deadline: () => MonoMs,
  onPage: (keys: readonly ByteKey[]) => boolean,
): Promise<KeyQueryResult> {
  const send: Broadcast = (work) => operations.broadcast(work, deadline());
  const { database, isCount } = query;
  if (isCount) {
    const counts = await send({ kind: 'count-keys', database, buckets: ALL_BUCKETS });
    return { keys: [], count: counts.reduce((sum, count) => sum + count, 0) };
  }
  const result = { keys: [] as ByteKey[], hasMore: false };
  const walk = query.walk ?? equivalentWalk(query);
  const pages = walk ? walkKeys(send, query, walk, filter) : listKeys(send, query, filter);
  for await (const page of pages) {
    const keys = page.names.map((name) => toByteKey(name));
    if (!onPage(keys)) break;
    result.keys.push(...keys);
    result.hasMore = page.hasMore;
  }
  return result;
}

/**
 * Returns a walk that finds all keys of the query, or null if only a scan in key order can. A walk reads
 * each bucket once, whereas that scan seeks in every bucket for every page.
 */
function equivalentWalk({ from, to, includesExpired }: KeyQuery): KeyWalk | null {
  if (includesExpired || to !== prefixRange(from).to) return null;
  return { bucket: 0, after: null, hash: 0, limit: Number.MAX_SAFE_INTEGER };
}

/** Visits one shard at a time. */
async function* walkKeys(
  send: Broadcast,
  { database, from }: KeyQuery,
  walk: KeyWalk,
  filter: ExpiryFilter,
): Pages {
  const after = walk.after === null ? null : fromByteKey(walk.after);
  const prefix = fromByteKey(from);
  let position: ScanPosition | null = { bucket: walk.bucket, after };
  for (let { hash, limit: count } = walk; position !== null && count > 0; hash = 0) {
    const options: WalkOptions = { position, hash, count, prefix, type: null, slot: null };
    const buckets = { first: position.bucket, last: position.bucket };
    const [reply] = await send({
      kind: 'walk-keys',
      database,
      options,
      asOf: filter.asOf,
      buckets,
    });
    const [next, names, , expiries] = reply as OperationResults['walk-keys'];
    filter.merge(expiries);
    yield { names, hasMore: next !== null };
    position = next && decodePosition(next);
    count -= names.length;
  }
}

/** Merges the pages of all shards. */
async function* listKeys(send: Broadcast, query: KeyQuery, filter: ExpiryFilter): Pages {
  const { database, from, to, includesExpired = false } = query;
  const options: ScanOptions = {
    from: fromByteKey(from),
    to: fromByteKey(to ?? ''),
    reverse: false,
    limit: Infinity,
    output: 'KEYSONLY',
    prefix: EMPTY_BYTES,
    cursor: null,
  };
  do {
    const scan = { database, options, includesExpired, asOf: filter.asOf, buckets: ALL_BUCKETS };
    const pages: ScanReply[] = [];
    for (const [next, found, expiries] of await send({ kind: 'scan-keys', ...scan })) {
      pages.push([next, found]);
      filter.merge(expiries);
    }
    const [cursor, items] = mergePages(options, pages) as ScanReply;
    yield { names: items.map(([key]) => key), hasMore: cursor !== null };
    options.cursor = cursor;
  } while (options.cursor !== null);
}
