/**
 * Groups that this node means to lead as soon as they live: children of a split beside their
 * parent's leader, and at its own start those it is preferred for, once all nodes have met. Callers
 * wait, so nobody waits for an election timeout; who has a leader already refuses the pre-vote, and
 * nothing else comes of it. While a node is away the others decide by their timeouts, and by then
 * have heard whose clock is right.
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

  /** For an election timeout: after it everybody may try. `amongAll`: when every node is heard. */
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
      // What was asked of a replica that was not open yet is lost: ask again.
      else if (view.role !== 'candidate') this.#campaign(group, amongAll);
    }
  }

  #campaign(group: GroupId, amongAll: boolean): void {
    if (amongAll && !this.#host.beats.hearsAll) return;
    this.#host.replicas.get(group)?.core.campaign();
    this.#host.wake(group);
  }
}
