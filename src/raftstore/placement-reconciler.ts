/**
 * Moves each group that this node leads toward its desired placement, one membership change at a
 * time. It tracks no proposals, because the descriptor shows which changes were applied.
 */

import type { GroupId } from '../common/ids.js';
import { META_GROUP, type MonoMs } from '../common/ids.js';
import type { DesiredState } from './desired-state.js';
import { nextMembershipStep, type Placement } from './membership-planner.js';
import type { NodeHeartbeats } from './node-heartbeats.js';
import type { Replica } from './replica/replica.js';
import type { RaftStoreDeps } from './types.js';

/** Polling interval when idle. During a move, the reconciler runs on every tick. */
const IDLE_INTERVAL_MS = 200;

export interface PlacementReconcilerDeps extends Pick<RaftStoreDeps, 'clock' | 'logEvent'> {
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  readonly desired: () => DesiredState;
  readonly heartbeats: Pick<NodeHeartbeats, 'isAlive'>;
}

export class PlacementReconciler {
  readonly #deps: PlacementReconcilerDeps;
  #nextCheckAt: MonoMs;

  constructor(deps: PlacementReconcilerDeps) {
    this.#deps = deps;
    this.#nextCheckAt = deps.clock.monotonic();
  }

  /** Runs the reconciler on the next tick. */
  scheduleCheck(): void {
    this.#nextCheckAt = this.#deps.clock.monotonic();
  }

  onTick(): void {
    const now = this.#deps.clock.monotonic();
    if (now < this.#nextCheckAt) return;
    let busy = false;
    for (const replica of this.#deps.replicas.values()) {
      if (!replica.isLeader || replica.unavailable) continue;
      const desired = this.#deps.desired().members(replica.group);
      if (desired === null) continue;
      this.#reconcile(replica, desired);
      // The metadata group always has a desired placement, even when nothing is moving.
      busy ||= replica.group !== META_GROUP;
    }
    this.#nextCheckAt = (busy ? now : now + IDLE_INTERVAL_MS) as MonoMs;
  }

  #reconcile(replica: Replica, desired: readonly Placement[]): void {
    const { group, descriptor } = replica;
    const step = nextMembershipStep(desired, {
      descriptor,
      progress: replica.view().progress,
      isAlive: (node) => this.#deps.heartbeats.isAlive(node),
    });
    if (step === null) return;
    const { change, placed } = step;
    const proposal = replica.changeMembers(change, placed);
    if (proposal.ok) this.#deps.logEvent('membership change proposed', { group, change, placed });
  }
}
