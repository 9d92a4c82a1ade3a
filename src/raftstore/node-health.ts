/** Tracks whether this node can lead and accept data: disk stalls, free disk space, slowness and shutdown. */

import type { Slowness } from '../api/status.js';
import type { DiskSpaceLevel } from '../storage/disk-space.js';
import type { RaftStoreOptions } from './types.js';

export class NodeHealth {
  /** Set during a persistent read error. Leaders and reads then avoid this node, as if it were slow. */
  isStoreUnreadable = false;
  readonly #options: RaftStoreOptions;
  /** Set during shutdown, so that the node accepts no new leadership. */
  shuttingDown = false;
  #diskStalled = false;
  #frameWaitMs = 0;
  #diskSpace: DiskSpaceLevel = 'ok';
  #slowness: Slowness | null = null;

  constructor(options: RaftStoreOptions) {
    this.#options = options;
  }

  setDiskSpace(level: DiskSpaceLevel): void {
    this.#diskSpace = level;
    const low = this.diskSpaceLow;
    if (low) this.#options.store.releaseSpace();
    this.#options.wal.setDiskLow(low);
  }

  setSlowness(slowness: Slowness | null): void {
    if (slowness?.cause !== this.#slowness?.cause) {
      if (slowness === null) this.#options.logEvent('this node is no longer slow');
      else this.#options.logEvent('this node is slow; transferring leadership', { ...slowness });
    }
    this.#slowness = slowness;
  }

  /** Whether leaders should avoid this node. It still campaigns, as it may have the longest log. */
  get isSlow(): boolean {
    return this.slowness !== null || this.isStoreUnreadable;
  }

  /** The delay that makes this node slow, or null. */
  get slowness(): Slowness | null {
    return this.#slowness;
  }

  /** Whether this node could accept writes as a leader, however slowly. */
  get isEligible(): boolean {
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
   * Detects a WAL write that takes longer than an election timeout. Raft would not notice on its
   * own, because heartbeats continue while writes are stuck.
   *
   * @param elapsedMs - The time since the last check, without stalls of the process itself.
   * @returns Whether a stall began or ended, which changes `mayLead`.
   */
  checkDiskStall(elapsedMs: number): boolean {
    this.#frameWaitMs = Math.min(this.#options.wal.frameAgeMs(), this.#frameWaitMs + elapsedMs);
    const stalled = this.#frameWaitMs > this.#options.limits.electionMs;
    if (stalled === this.#diskStalled) return false;
    this.#diskStalled = stalled;
    this.#options.logEvent(
      stalled ? 'disk write stalled; transferring leadership' : 'disk writes resumed',
    );
    return true;
  }
}
