/** Reports on the local copies of secondary indexes, and combines the reports of all nodes. */

import type { IndexStats } from '../../api/search.js';
import type { IndexStatus } from '../../api/status.js';
import { fromByteKey } from '../../common/bytes.js';
import type { Clock } from '../../common/clock.js';
import { escapeBytes } from '../../common/escape.js';
import type { RaftStore } from '../../raftstore/raft-store.js';
import { META_GROUP } from '../../shard/ids.js';
import type { IndexDefinition, IndexId } from '../../storage/store/index/types.js';
import type { NodeState } from '../../storage/store/node-state.js';

export type LocalIndexes = Pick<
  NodeState['indexes'],
  'definitions' | 'stats' | 'repairs' | 'isWaitingForSpace'
>;

/** One replica's copy of one index. */
export interface IndexReport extends IndexStats {
  readonly id: IndexId;
  readonly shard: number;
  readonly isLeader: boolean;
}

/** Leaves out quarantined replicas, which answer no queries and are about to be replaced. */
export function indexReports(raftStore: RaftStore, indexes: LocalIndexes): IndexReport[] {
  const replicas = [...raftStore.replicas.values()].filter(
    ({ group, stateMachine, quarantined }) =>
      group !== META_GROUP && stateMachine !== null && !quarantined,
  );
  return [...indexes.definitions.keys()].flatMap((id) =>
    replicas.map(({ group, descriptor, isLeader }) => ({
      id,
      shard: group,
      isLeader,
      ...indexes.stats(descriptor, id),
    })),
  );
}

export interface NodeIndexReport {
  readonly copies: readonly IndexReport[];
  /** Whether the node has found damage in an index in the last hour. */
  readonly hasRecentRepair: boolean;
  /** Whether a copy is incomplete, and the disk is too full to continue. */
  readonly isBackfillPaused: boolean;
}

const REPAIR_NOTICE_MS = 3_600_000;

/**
 * Returns a function that builds this node's report, or gives undefined if it has no index. The store
 * only counts repairs, so a repair is dated by the first report after it.
 */
export function indexReporter(
  clock: Clock,
  raftStore: RaftStore,
  indexes: LocalIndexes,
): () => NodeIndexReport | undefined {
  let repairs = 0;
  let repairedAt = -Infinity;
  return () => {
    if (indexes.repairs > repairs) repairedAt = clock.monotonic();
    repairs = indexes.repairs;
    if (indexes.definitions.size === 0) return undefined;
    const copies = indexReports(raftStore, indexes);
    return {
      copies,
      hasRecentRepair: clock.monotonic() - repairedAt < REPAIR_NOTICE_MS,
      isBackfillPaused: indexes.isWaitingForSpace && copies.some((copy) => readyFraction(copy) < 1),
    };
  };
}

/** An index's name as text. See `IndexStatus.name`. */
export const displayName = ({ name }: IndexDefinition): string =>
  escapeBytes(fromByteKey(name), { backslashes: true });

const readyFraction = ({ readyBuckets, buckets }: IndexStats): number => readyBuckets / buckets;

/**
 * Every replica has its own copy of an index, so a shard is represented by the copy that has filled
 * furthest, and by the leader's among equals.
 *
 * @param reports - By node ID.
 * @returns The indexes, sorted by name.
 */
export function indexStatuses(
  definitions: Iterable<IndexDefinition>,
  shards: readonly { readonly id: number }[],
  reports: ReadonlyMap<number, { readonly indexes?: NodeIndexReport | undefined }>,
): IndexStatus[] {
  const copiesByIndex = new Map<IndexId, (IndexReport & { node: number })[]>();
  for (const [node, { indexes }] of reports) {
    for (const report of indexes?.copies ?? []) {
      if (!copiesByIndex.has(report.id)) copiesByIndex.set(report.id, []);
      copiesByIndex.get(report.id)?.push({ ...report, node });
    }
  }
  return [...definitions]
    .map((definition) => indexStatus(definition, shards, copiesByIndex.get(definition.id) ?? []))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}

function indexStatus(
  definition: IndexDefinition,
  shards: readonly { readonly id: number }[],
  copies: readonly (IndexReport & { node: number })[],
): IndexStatus {
  const worstFirst = copies.toSorted(
    (a, b) => readyFraction(a) - readyFraction(b) || Number(a.isLeader) - Number(b.isLeader),
  );
  const bestByShard = new Map(worstFirst.map((copy) => [copy.shard, copy]));
  const best = shards.flatMap(({ id }) => bestByShard.get(id) ?? []);
  const total = (field: keyof IndexStats) => best.reduce((sum, copy) => sum + copy[field], 0);
  const progress = total('readyBuckets') / Math.max(1, total('buckets'));
  const filling = copies.filter((copy) => readyFraction(copy) < 1).map(({ node }) => node);
  return {
    id: definition.id,
    name: displayName(definition),
    state: best.length < shards.length ? 'unknown' : progress < 1 ? 'filling' : 'ready',
    progress,
    fillingNodes: [...new Set(filling)].sort((a, b) => a - b),
    documents: total('documents'),
    failures: total('failures'),
    bytes: total('bytes'),
    pendingKeys: total('pendingKeys'),
  };
}
