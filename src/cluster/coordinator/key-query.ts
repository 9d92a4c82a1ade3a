/** Answers a handler's `KeyQuery`, once its transaction has locked the range in every bucket. */

import { type ByteKey, EMPTY_BYTES, fromByteKey, toByteKey } from '../../common/bytes.js';
import type { MonoMs } from '../../common/ids.js';
import type { ScanReply } from '../../common/reply.js';
import { BUCKETS } from '../../common/shard/slot.js';
import { mergePages, type ScanOptions } from '../../kv/commands/keyspace.js';
import { type KeyIdRange, toKeyId } from '../../kv/locks/intent.js';
import type { KeyQuery, KeyQueryResult } from '../../kv/txn/source.js';
import type { OperationClient } from '../router/operation-client.js';

/** Equal for queries that have the same result. */
export const queryId = (query: KeyQuery): string => JSON.stringify(query);

/** The keys whose creation or deletion could change the result. */
export const lockedRange = ({ database, from, to }: KeyQuery): KeyIdRange => [
  toKeyId({ database, key: from }),
  toKeyId(to === null ? { database: database + 1, key: '' } : { database, key: to }),
];

export const rangeId = ([from, to]: KeyIdRange): string => `${from}\u0100${to}`;

export interface QueryOptions {
  /** The deadline of the next request to the shards. */
  deadline(): MonoMs;
  /** Called for each page of the result. May throw to end the query. */
  onPage(keys: readonly ByteKey[]): void;
}

/** @throws {RkvError} If a shard is unavailable. */
export async function runQuery(
  operations: OperationClient,
  { database, from, to }: KeyQuery,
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
  const buckets = { first: 0, last: BUCKETS - 1 };
  const scan = { kind: 'scan-keys', database, options, buckets } as const;
  const keys: ByteKey[] = [];
  for (;;) {
    const pages = await operations.broadcast(scan, deadline());
    const [cursor, items] = mergePages(options, pages) as ScanReply;
    const page = items.map(([key]) => toByteKey(key));
    onPage(page);
    keys.push(...page);
    if (cursor === null) return { keys };
    options.cursor = cursor;
  }
}
