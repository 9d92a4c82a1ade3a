/**
 * With the balancer enabled and no load, leader and replica counts converge to within one across
 * nodes.
 */
import { META_GROUP } from '../../../src/common/ids.js';
import { mustHold } from './invariant.js';
import type { Survivor } from './progress.js';

export const NAME = 'the cluster is balanced';
/** Enough for several sequential jobs, including their snapshots. */
export const BALANCED_MS = 90_000;

const gapOf = (counts: readonly number[]): number => Math.max(...counts) - Math.min(...counts);

/** Describes the imbalance, or returns null if there is none. */
export function uneven(nodes: readonly Survivor[]): string | null {
  const held = nodes.map(({ host }) =>
    [...(host?.replicas.values() ?? [])].filter(({ group }) => group !== META_GROUP),
  );
  const replicas = held.map(({ length }) => length);
  const leaders = held.map((all) => all.filter(({ isLeader }) => isLeader).length);
  if (gapOf(replicas) > 1) return `nodes have ${replicas.join(', ')} replicas`;
  return gapOf(leaders) > 1 ? `nodes lead ${leaders.join(', ')} shards` : null;
}

export function mustBeBalanced(what: string | null): asserts what is null {
  mustHold(NAME, what === null, () => `${BALANCED_MS} ms after the last request ${what}`);
}
