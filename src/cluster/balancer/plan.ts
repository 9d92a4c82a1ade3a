/**
 * The balancer's policy, most urgent rule first. Shards and scattered leaders make batches smaller,
 * so a cluster has as few of both as its data and load allow (ADR 27 and 35).
 *
 *  1. Replace the voters of a lost node.
 *  2. Halve a shard that is too large to copy.
 *  3. Spread replicas over zones and hosts, and then evenly by count, size and load.
 *  4. Halve a shard that fills a disk, if another node has room for one half.
 *  5. Give each shard a read replica in every zone that has non-voting nodes.
 *  6. Split a saturated leader's shard, if the parts can get their own nodes or a follower is idle.
 *  7. Move leaders off draining nodes, and into the leader zone.
 *  8. Move leaders off a saturated node.
 *  9. Otherwise keep leaders together, on the node that receives the most requests.
 * 10. Undo an automatic split once its reason has gone.
 *
 * Each rule is a pure function of a `ClusterView`, so `--dry-run` shows what the balancer would do.
 */
import type { BalanceStep } from '../../api/balance.js';
import type { ClusterView } from './cluster-view.js';
import { nextLeaderTransfers } from './leaders.js';
import { nextMerges } from './merges.js';
import { nextReadReplica, replaceLostVoter, spreadReplicas } from './placement.js';
import { simulateSteps } from './simulate.js';
import { splitForDiskSpace, splitForLoad, splitForSize } from './splits.js';

/** Returns the steps to take next, or none if the rule is satisfied. */
type Rule = (view: ClusterView) => readonly BalanceStep[];

const MAX_PLANNING_ROUNDS = 1_000;

/** Rules 1 to 6. Their steps run as jobs, whereas leaders can also move while a job runs. */
export const nextMoves: Rule = (view) =>
  applyFirstRule(view, [
    replaceLostVoter,
    splitForSize,
    spreadReplicas,
    splitForDiskSpace,
    nextReadReplica,
    splitForLoad,
  ]);

/** All ten rules. Returns no steps if the cluster is balanced. */
export const nextSteps: Rule = (view) =>
  applyFirstRule(view, [nextMoves, nextLeaderTransfers, nextMerges]);

function applyFirstRule(view: ClusterView, rules: readonly Rule[]): readonly BalanceStep[] {
  for (const rule of rules) {
    const steps = rule(view);
    if (steps.length > 0) return steps;
  }
  return [];
}

/** Generates the complete plan lazily, because each step is expensive to compute. */
export function* planAll(view: ClusterView): Generator<BalanceStep> {
  let current = view;
  for (let i = 0; i < MAX_PLANNING_ROUNDS; i++) {
    const steps = nextSteps(current);
    if (steps.length === 0) return;
    yield* steps;
    current = simulateSteps(current, steps);
  }
}
