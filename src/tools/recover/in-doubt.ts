/**
 * Lists the cross-shard transactions that the recovered shards have not finished. The shards'
 * leaders resolve them after the restart, as they do after any crash.
 */
import { fromByteKey } from '../../common/bytes.js';
import { contains } from '../../common/shard/descriptor.js';
import { fromKeyId, type Intent } from '../../kv/locks/intent.js';
import { LockTable } from '../../kv/locks/lock-table.js';
import type { ShardOutcome } from './assess.js';
import { withStorage } from './data-dir.js';
import type { Survivor } from './survivor.js';

export interface InDoubtTransaction {
  /** `undecided` if it depends on a shard that kept its quorum, and may find more in its log. */
  readonly outcome: 'commit' | 'abort' | 'undecided';
  /** The keys that it still has locked, as UTF-8. */
  readonly keys: readonly { readonly database: number; readonly key: string }[];
}

/** Reads the locks of the replicas that recovery keeps. Their logs must have been replayed. */
export async function findInDoubt(
  survivors: readonly Survivor[],
  shards: readonly ShardOutcome[],
): Promise<InDoubtTransaction[]> {
  const tables: LockTable[] = [];
  for (const { dir, identity } of survivors) {
    await withStorage(dir, async ({ state }) => {
      for (const shard of shards) {
        if (shard.kind === 'gone' || shard.copy.node !== identity.nodeId) continue;
        const { descriptor } = shard.copy;
        if (descriptor.state !== 'live') continue;
        tables.push(
          LockTable.copyOf([await LockTable.load(state.shard(descriptor.shard))], shard.range),
        );
      }
    });
  }
  return listTransactions(tables, (bucket) =>
    shards.some(({ kind, range }) => kind === 'whole' && contains(range, bucket)),
  );
}

function listTransactions(
  tables: readonly LockTable[],
  hasQuorum: (bucket: number) => boolean,
): InDoubtTransaction[] {
  const byId = new Map<string, Intent[]>();
  for (const [id, intents] of tables.flatMap((table) => [...table.intents]))
    byId.set(id, [...(byId.get(id) ?? []), ...intents]);
  const chunkedKeys = (id: string) =>
    tables.flatMap(({ chunks }) => chunks.get(id) ?? []).flatMap(({ keys }) => keys);
  return [...byId]
    .map(([attempt, intents]) => ({
      outcome: predictOutcome(intents, hasQuorum),
      keys: Array.from(
        new Set(intents.flatMap(({ keys }) => keys).concat(chunkedKeys(attempt))),
        (id) => {
          const { database, key } = fromKeyId(0, id);
          return { database, key: fromByteKey(key).toString() };
        },
      ),
    }))
    .filter(({ keys }) => keys.length > 0);
}

function predictOutcome(
  intents: readonly Intent[],
  hasQuorum: (bucket: number) => boolean,
): InDoubtTransaction['outcome'] {
  if (intents.some(({ state }) => state === 'committed')) return 'commit';
  const prepared = intents.filter(({ state }) => state === 'prepared');
  const found = new Set(prepared.flatMap(({ buckets }) => buckets));
  const participants = prepared[0]?.participants ?? intents.flatMap(({ buckets }) => buckets);
  const missing = [...participants].filter((bucket) => !found.has(bucket));
  if (missing.length === 0) return 'commit';
  return missing.every(hasQuorum) ? 'undecided' : 'abort';
}
