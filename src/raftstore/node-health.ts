/** Tracks whether this node can lead and accept data: disk stalls, free disk space and shutdown. */

import type { GroupId } from '../common/ids.js';
import type { Replica } from './replica/replica.js';
import type { Scheduler } from './scheduler.js';
import type { DiskSpaceLevel, RaftStoreDeps } from './types.js';

export interface NodeHealthDeps
  extends Pick<RaftStoreDeps, 'wal' | 'store' | 'limits' | 'logEvent'> {
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  readonly scheduler: Pick<Scheduler, 'wake'>;
}

export class NodeHealth {
  readonly #deps: NodeHealthDeps;
  /** Set during shutdown, so that the node accepts no new leadership. */
  shuttingDown = false;
  #diskStalled = false;
  #diskSpace: DiskSpaceLevel = 'ok';

  constructor(deps: NodeHealthDeps) {
    this.#deps = deps;
  }

  setDiskSpace(level: DiskSpaceLevel): void {
    this.#diskSpace = level;
    const low = this.diskSpaceLow;
    this.#deps.store.setDiskLow(low);
    this.#deps.wal.setDiskLow(low);
  }

  /** Whether leadership may be transferred to this node. */
  get acceptsLeadership(): boolean {
    return this.mayLead && !this.diskSpaceLow;
  }

  /** Whether replicas may campaign. A node low on disk space leads until another can take over. */
  get mayLead(): boolean {
    return !this.#diskStalled && !this.shuttingDown;
  }

  get diskStalled(): boolean {
    return this.#diskStalled;
  }

  get diskSpaceLow(): boolean {
    return this.#diskSpace !== 'ok';
  }

  get acceptsAppends(): boolean {
    return this.#diskSpace !== 'critical';
  }

  /**
   * Gives up leadership if a WAL write takes longer than an election timeout. Raft would not notice
   * on its own, because heartbeats continue while writes are stuck.
   */
  onTick(): void {
    const stalled = this.#deps.wal.frameAgeMs() > this.#deps.limits.electionMs;
    if (stalled === this.#diskStalled) return;
    this.#diskStalled = stalled;
    this.#deps.logEvent(
      stalled ? 'disk write stalled; transferring leadership' : 'disk writes resumed',
    );
    this.#updateMayLead();
  }

  #updateMayLead(): void {
    for (const [group, replica] of this.#deps.replicas) {
      if (replica.stopped || replica.quarantined) continue;
      replica.raft.setMayLead(this.mayLead);
      this.#deps.scheduler.wake(group);
    }
  }
}
