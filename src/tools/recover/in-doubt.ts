/**
 * Lists the cross-shard transactions that the recovered shards have not finished. The shards'
 * leaders resolve them after the restart, as they do after any crash.
 */
import { fromByteKey } from '../../common/bytes.js';
import { fromKeyId, type Intent } from '../../kv/locks/intent.js';
import type { LockTable } from '../../kv/locks/lock-table.js';

export interface InDoubtTransaction {
  readonly outcome: 'commit' | 'abort';
  /** The keys that it still has locked, as UTF-8. */
  readonly keys: readonly { readonly database: number; readonly key: string }[];
}

/**
 * @param tables - The locks of all recovered ranges.
 * @param isComplete - Whether a bucket has all of its committed entries.
 * @returns Also the buckets that will abort their part of a transaction that may have been
 *   acknowledged, because the other parts were lost.
 */
export function findInDoubt(
  tables: readonly LockTable[],
  isComplete: (bucket: number) => boolean,
): { transactions: InDoubtTransaction[]; undoneBuckets: number[] } {
  const byId = new Map<string, Intent[]>();
  for (const [id, intents] of tables.flatMap((table) => [...table.intents]))
    byId.set(id, [...(byId.get(id) ?? []), ...intents]);
  const chunkedKeys = (id: string) =>
    tables.flatMap(({ chunks }) => chunks.get(id) ?? []).flatMap(({ keys }) => keys);
  const transactions = [...byId]
    .map(
      ([attempt, intents]): InDoubtTransaction => ({
        outcome: missingBuckets(intents).length === 0 ? 'commit' : 'abort',
        keys: Array.from(
          new Set(intents.flatMap(({ keys }) => keys).concat(chunkedKeys(attempt))),
          (id) => {
            const { database, key } = fromKeyId(0, id);
            return { database, key: fromByteKey(key).toString() };
          },
        ),
      }),
    )
    .filter(({ keys }) => keys.length > 0);
  const undoneBuckets = [...byId.values()].flatMap((intents) => {
    const missing = missingBuckets(intents);
    return missing.length === 0 || missing.some(isComplete)
      ? []
      : intents.flatMap(({ buckets }) => buckets);
  });
  return { transactions, undoneBuckets };
}

/** The participants that keep a transaction from committing. */
function missingBuckets(intents: readonly Intent[]): number[] {
  if (intents.some(({ state }) => state === 'committed')) return [];
  const prepared = intents.filter(({ state }) => state === 'prepared');
  const found = new Set(prepared.flatMap(({ buckets }) => buckets));
  const participants = prepared[0]?.participants ?? intents.flatMap(({ buckets }) => buckets);
  return [...participants].filter((bucket) => !found.has(bucket));
}
