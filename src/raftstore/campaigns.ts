/**
 * Starts elections without waiting for the election timeout, for split children on the parent
 * leader's node and, at startup, for groups that prefer this node. This is harmless if the group
 * has a leader, because the pre-vote is rejected.
 *
 * Startup campaigns require all nodes to be alive. Otherwise the normal timeout applies, which
 * gives the nodes time to agree on the cluster clock.
 */
import type { GroupId, MonoMs } from '../common/ids.js';
import type { Host } from './host.js';
import type { HostParts } from './types.js';

interface Aim {
  readonly until: MonoMs;
  readonly amongAll: boolean;
}

export class Campaigns {
  readonly #host: Host;
  readonly #parts: HostParts;
  readonly #groups = new Map<GroupId, Aim>();

  constructor(host: Host, parts: HostParts) {
    this.#host = host;
    this.#parts = parts;
  }

  /** Keeps campaigning for one election timeout, after which normal elections take over. */
  begin(group: GroupId, amongAll: boolean): void {
    const { clock, limits } = this.#parts;
    const until = (clock.monotonic() + limits.electionMs) as MonoMs;
    this.#groups.set(group, { until, amongAll });
    this.#campaign(group, amongAll);
  }

  onTick(): void {
    const now = this.#parts.clock.monotonic();
    for (const [group, { until, amongAll }] of this.#groups) {
      const view = this.#host.replicas.get(group)?.view();
      if (view === undefined || view.leader !== null || now >= until) this.#groups.delete(group);
      // Retry, since vote requests to replicas that were not open yet are lost.
      else if (view.role !== 'candidate') this.#campaign(group, amongAll);
    }
  }

  #campaign(group: GroupId, amongAll: boolean): void {
    if (amongAll && !this.#host.beats.hearsAll) return;
    this.#host.replicas.get(group)?.core.campaign();
    this.#host.wake(group);
  }
}
