/** Answers a handler's `KeyQuery`, once its transaction has locked the range in every bucket. */

import { type ByteKey, EMPTY_BYTES, fromByteKey, toByteKey } from '../../common/bytes.js';
import type { MonoMs } from '../../common/ids.js';
import { prefixRange } from '../../common/key-range.js';
import type { ScanReply, WalkReply } from '../../common/reply.js';
import { BUCKETS } from '../../common/shard/slot.js';
import { MAX_PATTERN_BYTES } from '../../common/users.js';
import { mergePages, type ScanOptions, type WalkOptions } from '../../kv/commands/keyspace.js';
import { type KeyIdRange, toKeyId } from '../../kv/locks/intent.js';
import { decodePosition, type ScanPosition } from '../../kv/scan-cursor.js';
import type { KeyQuery, KeyQueryResult, KeyWalk } from '../../kv/txn/source.js';
import type { OperationClient } from '../router/operation-client.js';

const ALL_BUCKETS = { first: 0, last: BUCKETS - 1 };

/** Equal for queries that have the same result. */
export const queryId = (query: KeyQuery): string => JSON.stringify(query);

/** Every bucket stores the range, so longer bounds are widened, but never beyond a user's key pattern. */
const MAX_BOUND_BYTES = MAX_PATTERN_BYTES;

/** Covers the keys whose creation or deletion could change the result. */
export function lockedRange({ database, from, to }: KeyQuery): KeyIdRange {
  const isLong = to !== null && to.length > MAX_BOUND_BYTES;
  const end = isLong ? prefixRange(to.slice(0, MAX_BOUND_BYTES)).to : to;
  return [
    toKeyId({ database, key: from.slice(0, MAX_BOUND_BYTES) }),
    toKeyId(end === null ? { database: database + 1, key: '' } : { database, key: end }),
  ];
}

export const rangeId = ([from, to]: KeyIdRange): string => `${from}\u0100${to}`;

export interface QueryOptions {
  /** The deadline of the next request to the shards. */
  deadline(): MonoMs;
  /** Called for each page of the result. Returns false to abandon the query. */
  onPage(keys: readonly ByteKey[]): boolean;
}

/** @throws {RkvError} If a shard is unavailable. */
export async function runQuery(
  operations: OperationClient,
  query: KeyQuery,
  options: QueryOptions,
): Promise<KeyQueryResult> {
  if (query.walk !== undefined) return walkKeys(operations, query, query.walk, options);
  if (!query.isCount) return listKeys(operations, query, options);
  const operation = { kind: 'count-keys', database: query.database, buckets: ALL_BUCKETS } as const;
  const counts = await operations.broadcast(operation, options.deadline());
  return { keys: [], count: counts.reduce((sum, count) => sum + count, 0) };
}

/** Visits one shard at a time. */
async function walkKeys(
  operations: OperationClient,
  { database, from }: KeyQuery,
  walk: KeyWalk,
  { deadline, onPage }: QueryOptions,
): Promise<KeyQueryResult> {
  const after = walk.after === null ? null : fromByteKey(walk.after);
  const prefix = fromByteKey(from);
  const keys: ByteKey[] = [];
  let position: ScanPosition | null = { bucket: walk.bucket, after };
  for (let { hash } = walk; position !== null && keys.length < walk.limit; hash = 0) {
    const count = walk.limit - keys.length;
    const options: WalkOptions = { position, hash, count, prefix, type: null, slot: null };
    const buckets = { first: position.bucket, last: position.bucket };
    const operation = { kind: 'walk-keys', database, options, buckets } as const;
    const [next, names] = (await operations.broadcast(operation, deadline()))[0] as WalkReply;
    const page = names.map((name) => toByteKey(name));
    if (!onPage(page)) return { keys };
    keys.push(...page);
    position = next && decodePosition(next);
  }
  return { keys, hasMore: position !== null };
}

/** Merges the pages of all shards. */
async function listKeys(
  operations: OperationClient,
  { database, from, to, includesExpired = false }: KeyQuery,
  { deadline, onPage }: QueryOptions,
): Promise<KeyQueryResult> {
  const options: ScanOptions = {
    from: fromByteKey(from),
    to: fromByteKey(to ?? ''),
    reverse: false,
    limit: Infinity,
    output: 'KEYSONLY',
    prefix: EMPTY_BYTES,
    cursor: null,
  };
  const scan = {
    kind: 'scan-keys',
    database,
    options,
    includesExpired,
    buckets: ALL_BUCKETS,
  } as const;
  const keys: ByteKey[] = [];
  for (;;) {
    const pages = await operations.broadcast(scan, deadline());
    const [cursor, items] = mergePages(options, pages) as ScanReply;
    const page = items.map(([key]) => toByteKey(key));
    if (!onPage(page)) return { keys };
    keys.push(...page);
    if (cursor === null) return { keys };
    options.cursor = cursor;
  }
}
