/**
 * Starts elections without waiting for the election timeout, for split children on the parent
 * leader's node and, at startup, for groups that prefer this node. This is harmless if the group
 * has a leader, because the pre-vote is rejected.
 *
 * Startup campaigns require all nodes to be alive. Otherwise the normal timeout applies, which
 * gives the nodes time to agree on the cluster clock.
 */

import type { GroupId, MonoMs } from '../common/ids.js';
import type { NodeHeartbeats } from './node-heartbeats.js';
import type { Replica } from './replica/replica.js';
import type { Scheduler } from './scheduler.js';
import type { RaftStoreDeps } from './types.js';

interface Campaign {
  readonly until: MonoMs;
  readonly requireAllNodes: boolean;
}

export interface EagerCampaignsDeps extends Pick<RaftStoreDeps, 'clock' | 'limits'> {
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  readonly scheduler: Pick<Scheduler, 'wake'>;
  readonly heartbeats: Pick<NodeHeartbeats, 'allAlive'>;
}

export class EagerCampaigns {
  readonly #deps: EagerCampaignsDeps;
  readonly #groups = new Map<GroupId, Campaign>();

  constructor(deps: EagerCampaignsDeps) {
    this.#deps = deps;
  }

  /** Keeps campaigning for one election timeout, after which normal elections take over. */
  start(group: GroupId, requireAllNodes: boolean): void {
    const { clock, limits } = this.#deps;
    const until = (clock.monotonic() + limits.electionMs) as MonoMs;
    this.#groups.set(group, { until, requireAllNodes });
    this.#campaign(group, requireAllNodes);
  }

  onTick(): void {
    const now = this.#deps.clock.monotonic();
    for (const [group, { until, requireAllNodes }] of this.#groups) {
      const view = this.#deps.replicas.get(group)?.view();
      if (view === undefined || view.leader !== null || now >= until) this.#groups.delete(group);
      // Retry, since vote requests to replicas that were not open yet are lost.
      else if (view.role !== 'candidate') this.#campaign(group, requireAllNodes);
    }
  }

  #campaign(group: GroupId, requireAllNodes: boolean): void {
    if (requireAllNodes && !this.#deps.heartbeats.allAlive) return;
    this.#deps.replicas.get(group)?.raft.campaign();
    this.#deps.scheduler.wake(group);
  }
}
