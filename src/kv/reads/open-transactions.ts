/**
 * Makes a query's view account for the cross-shard transactions that are in progress.
 *
 * A transaction is acknowledged once all its intents are logged, and its writes are applied later. So
 * the applied state alone is neither current nor a snapshot:
 *
 * 1. A cross-shard transaction writes `order:1`, and is acknowledged.
 * 2. Its client then writes `order:2`, in the same shard.
 * 3. A query opens its view before the intent is resolved. It sees the second write without the first.
 *
 * Waiting for a moment without intents could take forever, since every pipeline that spans shards is a
 * transaction. Instead the query opens its view at once, and then waits for the outcome of the intents
 * that existed at that instant. It adds the writes of those that commit, and nothing else that is
 * applied meanwhile.
 *
 * That is a consistent cut. An attempt prepares only once it has all its locks, so whatever it depends on
 * had been applied or prepared here before the view was opened. An attempt that prepares later had not
 * committed then, so nothing in the view can depend on it.
 */

import { hasIndexedPrefix } from '../../storage/store/index/definition.js';
import type { IndexView } from '../../storage/store/index/index-view.js';
import type { IndexDefinition } from '../../storage/store/index/types.js';
import type { AppliedState, CommitListener } from '../apply.js';
import { type KeyId, keyIdName, toKeyId } from '../entry/intent.js';
import type { Lock, LockTable } from '../locks/lock-table.js';

/** A query holds its view while it waits. After this long it gives that up, and waits in the read queue. */
const OUTCOME_WAIT_MS = 500;

const DATABASE_0 = toKeyId({ database: 0, key: '' });

export interface OpenTransactions {
  /** The query must start over once these are released. */
  readonly blocking: readonly Lock[];
  /** The intents that may write a key of the index. */
  readonly awaited: readonly Lock[];
}

/** @param now - Cluster time. */
export function findOpenTransactions(
  locks: LockTable,
  index: IndexDefinition,
  now: number,
): OpenTransactions {
  if (locks.isEmpty) return { blocking: [], awaited: [] };
  const isCovered = (id: KeyId): boolean =>
    id.startsWith(DATABASE_0) && hasIndexedPrefix(index, keyIdName(id));
  const locksCoveredKey = ({ keys }: Lock): boolean => keys.some(isCovered);
  return {
    blocking: [
      // A large HSET is applied in chunks. It may have written `status`, but not yet `total`.
      ...locks.chunkedIntents(),
      // A flush names no keys, so its outcome cannot be added to a view.
      ...locks.flushesOf(0),
      // A transaction may have locked a key before its expiry, and may still commit a PERSIST. If the
      // query omitted that key as expired, the key would seem to come back to life.
      ...locks.locksOnExpiredKeys(now).filter(locksCoveredKey),
    ],
    awaited: locks.all().filter((lock) => lock.state === 'prepared' && locksCoveredKey(lock)),
  };
}

/**
 * Adds the writes of the awaited attempts to a view that has just been opened.
 *
 * @returns False if some attempt is still unresolved after a while.
 */
export function includeOutcomes(
  shard: AppliedState,
  view: IndexView,
  awaited: readonly Lock[],
): Promise<boolean> {
  const attempts = new Set(awaited.map(({ id }) => id));
  const isPrepared = (id: string): boolean =>
    shard.locks.intents.get(id)?.some(({ state }) => state === 'prepared') ?? false;
  return new Promise((resolve) => {
    const finish = (isComplete: boolean): void => {
      timer.cancel();
      shard.commitListeners.delete(listener);
      resolve(isComplete);
    };
    const listener: CommitListener = {
      onCommitted(id, keys) {
        if (attempts.has(id)) view.include(keys);
      },
      onEntryApplied() {
        for (const id of attempts) if (!isPrepared(id)) attempts.delete(id);
        if (attempts.size === 0) finish(true);
      },
    };
    const timer = shard.state.clock.after(OUTCOME_WAIT_MS, () => finish(false));
    shard.commitListeners.add(listener);
  });
}
