/**
 * The balancer's policy, most urgent rule first. Writes are cheapest in large batches, so a cluster
 * has as few shards, led by as few nodes, as its data and load allow
 * (docs/internals/sharding.md#when-to-split).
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
 * Each rule is a pure function from a `ClusterView` to steps. balancer.ts collects the view, decides
 * when to act, and starts the steps. Rule 6 waits for rules 7 to 9, since moving a leader may be enough.
 */
import type { BalanceStep } from '../../api/balance.js';
import type { ClusterView } from './cluster-view.js';
import { nextLeaderTransfers } from './leaders.js';
import { nextMerges } from './merges.js';
import { addReadReplica, replaceLostVoter, spreadReplicas } from './placement.js';
import { simulateSteps } from './simulate.js';
import { splitForDiskSpace, splitForLoad, splitForSize } from './splits.js';

/** Returns the steps to take next, or none if the rule is satisfied. */
type Rule = (view: ClusterView) => readonly BalanceStep[];

/** Ends a preview even if the rules never settle. */
const MAX_PLANNING_ROUNDS = 1_000;

/** Rules 1 to 6, which split shards and place replicas. Each of their steps runs as a job. */
export const nextPlacementSteps: Rule = (view) =>
  mostUrgentSteps(view, [
    replaceLostVoter,
    splitForSize,
    spreadReplicas,
    splitForDiskSpace,
    addReadReplica,
    splitForLoad,
  ]);

/** Placement (rules 1 to 6), leaders (7 to 9), then merges (10). A balanced cluster has no steps. */
export const nextSteps: Rule = (view) =>
  mostUrgentSteps(view, [nextPlacementSteps, nextLeaderTransfers, nextMerges]);

/** Returns the steps of the first rule that is not satisfied. */
function mostUrgentSteps(view: ClusterView, rules: readonly Rule[]): readonly BalanceStep[] {
  for (const rule of rules) {
    const steps = rule(view);
    if (steps.length > 0) return steps;
  }
  return [];
}

/**
 * Previews all remaining steps for `rkv balance --dry-run`, by planning again from the predicted result
 * of each round. It is a generator so that the caller can serve requests between steps.
 */
export function* planAll(view: ClusterView): Generator<BalanceStep> {
  let current = view;
  for (let i = 0; i < MAX_PLANNING_ROUNDS; i++) {
    const steps = nextSteps(current);
    if (steps.length === 0) return;
    yield* steps;
    current = simulateSteps(current, steps);
  }
}
