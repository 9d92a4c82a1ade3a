/**
 * Compares the number of documents in each search index with the source's. Equal keys and definitions do
 * not imply equal indexes: valkey-search, for example, keeps a document with an invalid field, and rkv
 * leaves it out as Redis does.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import type { Client } from '../../client/client.js';
import { fromByteKey } from '../../common/bytes.js';
import { clusterDatabase } from './export.js';
import { type RedisMaster, unlessRefused, withRedis } from './redis-source.js';
import { displayName, type IndexArgs } from './source-indexes.js';
import { type Call, toProperties } from './source-key.js';

/** Writes make the counts differ briefly, so a mismatch counts only if this many reads in a row show it. */
const CONFIRMATIONS = 3;
/** If the counts have changed this often without matching, the index is written too often to be verified. */
const MAX_CHANGES = 10;
const POLL_MS = 200;

export interface CountDifference {
  readonly index: string;
  /** `num_docs` of FT.INFO, for each master of the source. */
  readonly expected: readonly number[];
  readonly actual: number;
  /** How many keys rkv could not index. */
  readonly failures: number;
}

export interface CountOptions {
  /** How long to wait for each index to be filled, on either side. */
  readonly waitTimeoutMs: number;
  /** Resolves once rkv has applied the source's earlier writes. */
  readonly catchUp: () => Promise<void>;
}

/** Returns null if the server refuses FT.INFO. */
async function readCounts(call: Call, name: Buffer) {
  const reply = await unlessRefused(call<unknown[]>('FT.INFO', name));
  if (reply === null) return null;
  const info = toProperties(reply);
  const number = (property: string): number => Number(`${info[property] ?? 0}`);
  return {
    documents: number('num_docs'),
    failures: number('hash_indexing_failures'),
    // The second is valkey-search's name for the first.
    isFilling: number('indexing') + number('backfill_in_progress') > 0,
  };
}

/** Each master of a Redis Cluster counts its own documents, unless a coordinator makes it count them all. */
const matches = (expected: readonly number[], actual: number): boolean =>
  expected.reduce((sum, count) => sum + count, 0) === actual ||
  expected.every((count) => count === actual);

export async function compareCounts(
  client: Client,
  masters: readonly RedisMaster[],
  index: Pick<IndexArgs, 'name'>,
  { waitTimeoutMs, catchUp }: CountOptions,
): Promise<'equal' | 'unverified' | CountDifference> {
  const name = fromByteKey(index.name);
  const deadline = performance.now() + waitTimeoutMs;
  let last: CountDifference | undefined;
  for (let [repeats, changes] = [0, 0]; changes < MAX_CHANGES; await sleep(POLL_MS)) {
    const replies = await Promise.all(
      masters.map((master) => withRedis(master, ({ call }) => readCounts(call, name))),
    );
    // A master without the index has none of its documents.
    const theirs = replies.filter((counts) => counts !== null);
    await catchUp();
    const ours = await readCounts(clusterDatabase(client, 0).call, name);
    if (ours === null || theirs.length === 0) break;
    if ([ours, ...theirs].some(({ isFilling }) => isFilling)) {
      if (performance.now() > deadline) break;
      continue;
    }
    const expected = theirs.map(({ documents }) => documents);
    const { documents: actual, failures } = ours;
    if (matches(expected, actual)) return 'equal';
    const difference = { index: displayName(index), expected, actual, failures };
    if (isDeepStrictEqual(difference, last)) repeats++;
    else [last, repeats, changes] = [difference, 1, changes + 1];
    if (repeats === CONFIRMATIONS) return difference;
  }
  return 'unverified';
}
