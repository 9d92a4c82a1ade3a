/**
 * Where the balancer is on, and nobody asks for anything any more, leaders and replicas come to be
 * spread evenly: no node has two more than another.
 * Source: issue 5, "Balancer"; the plan itself is tested in test/meta/balance.
 */
import { META_GROUP } from '../../../src/common/ids.js';
import { mustHold } from './invariant.js';
import type { Survivor } from './progress.js';

export const NAME = 'the cluster is balanced';
/** Some jobs, one after the other, each with its copies. */
export const BALANCED_MS = 90_000;

const gapOf = (counts: readonly number[]): number => Math.max(...counts) - Math.min(...counts);

/** Who has too much beside others; null: nobody. */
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
