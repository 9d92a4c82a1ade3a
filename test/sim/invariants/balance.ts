/**
 * With the balancer enabled and no load, leader and replica counts converge to within one across
 * nodes.
 */
import { META_GROUP } from '../../../src/common/ids.js';
import { assertInvariant } from './invariant.js';
import type { Survivor } from './progress.js';

export const NAME = 'the cluster is balanced';
/** Enough for several sequential jobs, including their snapshots. */
export const BALANCE_TIMEOUT_MS = 90_000;

const spread = (counts: readonly number[]): number => Math.max(...counts) - Math.min(...counts);

/** Describes the imbalance, or returns null if there is none. */
export function findImbalance(nodes: readonly Survivor[]): string | null {
  const replicasByNode = nodes.map(({ raftStore }) =>
    [...(raftStore?.replicas.values() ?? [])].filter(({ group }) => group !== META_GROUP),
  );
  const replicas = replicasByNode.map(({ length }) => length);
  const leaders = replicasByNode.map((all) => all.filter(({ isLeader }) => isLeader).length);
  if (spread(replicas) > 1) return `nodes have ${replicas.join(', ')} replicas`;
  return spread(leaders) > 1 ? `nodes lead ${leaders.join(', ')} shards` : null;
}

export function assertBalanced(problem: string | null): asserts problem is null {
  assertInvariant(
    NAME,
    problem === null,
    () => `${BALANCE_TIMEOUT_MS} ms after the last request ${problem}`,
  );
}
