/**
 * The cross-shard transactions and long commands that the recovered shards have not finished. The
 * shards' leaders resolve them after the restart, as after any crash, unless recovery drops them.
 */
import { fromByteKey } from '../../common/bytes.js';
import { NameSet } from '../../common/map-key.js';
import { decodeEntry } from '../../kv/entry/codec.js';
import { fromKeyId, type Intent, toKeyId, writesOf } from '../../kv/entry/intent.js';
import { lockedKeys } from '../../kv/locks/lock-scope.js';
import { type LockTable, readStagedWrites } from '../../kv/locks/lock-table.js';
import type { StateMachine } from '../../kv/state-machine.js';
import type { KeyRef } from '../../storage/store/types.js';
import type { LogEntry } from '../../storage/wal/log.js';

export interface ListedKey {
  readonly database: number;
  /** Decoded as UTF-8. */
  readonly key: string;
}

export interface InDoubtTransaction {
  readonly outcome: 'commit' | 'abort';
  /** The keys that it still has locked. */
  readonly keys: readonly ListedKey[];
}

/** A key that a dropped transaction had yet to write. */
export interface DroppedWrite extends ListedKey {
  /** Whether the key was half written and is deleted. Otherwise it keeps its old value. */
  readonly isDeleted: boolean;
}

const toListedKey = ({ database, key }: KeyRef): ListedKey => ({
  database,
  key: fromByteKey(key).toString(),
});

/**
 * Drops this shard's part of the transactions that a failing entry commits, since the new leader
 * would log the same writes and halt again. Commit markers stay, for the other participants.
 */
export function dropTransactions({ locks, state }: StateMachine, entry: LogEntry): DroppedWrite[] {
  const seen = new NameSet();
  const dropped: DroppedWrite[] = [];
  for (const id of committedBy(entry) ?? [...locks.intents.keys()]) {
    const intents = locks.intents.get(id);
    if (intents === undefined) continue;
    const chunks = [...(locks.chunks.get(id) ?? [])];
    for (const lock of [...intents, ...chunks]) {
      for (const {
        revision,
        mutation: { kind, ref },
      } of lock.state === 'chunk' ? readStagedWrites(state, lock) : writesOf(lock)) {
        if (seen.has(toKeyId(ref))) continue;
        seen.add(toKeyId(ref));
        // Only an earlier chunk can have given a locked key this revision. Its edits cannot be
        // undone, and the tree is invalid without the rest: a sorted set's two indexes would differ.
        const isDeleted = kind === 'tree' && state.meta(ref)?.revision === revision;
        if (isDeleted) state.deleteKey(ref, state.descriptor.revision);
        dropped.push({ ...toListedKey(ref), isDeleted });
      }
    }
    for (const { sequence } of chunks) locks.apply({ kind: 'end-chunk', id, sequence }, state);
    locks.apply({ kind: 'abort', id, buckets: intents.flatMap(({ buckets }) => buckets) }, state);
  }
  return dropped;
}

/** Returns the IDs of the attempts whose writes an entry applies, or null if it cannot be decoded. */
function committedBy({ kind, bytes }: LogEntry): string[] | null {
  try {
    const payload = kind === 'normal' ? decodeEntry(bytes) : null;
    if (payload?.kind !== 'writes') return [];
    return payload.batches
      .flatMap(({ extra }) => extra?.changes ?? [])
      .flatMap((change) =>
        change.kind === 'commit' || change.kind === 'end-chunk' ? change.id : [],
      );
  } catch {
    return null;
  }
}

/**
 * Lists the unfinished transactions, each with the outcome that it will have.
 *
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
        keys: Array.from(new Set(intents.flatMap(lockedKeys).concat(chunkedKeys(attempt))), (id) =>
          toListedKey(fromKeyId(0, id)),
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
