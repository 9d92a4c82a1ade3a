/**
 * Quarantines replicas with a corrupt record or a divergent digest until a snapshot from the leader
 * rebuilds them. Also requests snapshots for replicas that lack the disk space to append.
 */

import { RkvError } from '../common/errors.js';
import type { GroupId, MonoMs } from '../common/ids.js';
import type { StateMachine } from '../kv/types.js';
import type { Message } from '../raft/types.js';
import type { Host } from './host.js';
import type { Replica } from './replica/replica.js';
import type { HostParts } from './types.js';

const REBUILD_EVERY_MS = 1_000;

export class Fencing {
  readonly #host: Host;
  readonly #parts: HostParts;
  /** The corruption found in each group since its last snapshot install. */
  readonly #wrong = new Map<GroupId, string>();
  /** Groups whose appends were dropped for lack of disk space since the last snapshot request. */
  readonly #untaken = new Set<GroupId>();
  #rebuildDue: MonoMs;

  constructor(host: Host, parts: HostParts) {
    this.#host = host;
    this.#parts = parts;
    this.#rebuildDue = parts.clock.monotonic();
  }

  onTick(): void {
    const now = this.#parts.clock.monotonic();
    if (now < this.#rebuildDue) return;
    this.#rebuildDue = (now + REBUILD_EVERY_MS) as MonoMs;
    this.#rebuildFenced();
    this.#askForLess();
  }

  /**
   * Opens the state machine on a received snapshot and throws `CORRUPT` if corruption is reported
   * meanwhile. Otherwise the report would be lost when the install lifts the quarantine.
   */
  async opened(group: GroupId, open: () => Promise<StateMachine>): Promise<StateMachine> {
    this.#wrong.delete(group);
    const machine = await open();
    const wrong = this.#wrong.get(group);
    if (wrong !== undefined) throw new RkvError('CORRUPT', wrong, { shard: group });
    return machine;
  }

  fence(group: GroupId, reason: string): void {
    this.#wrong.set(group, reason);
    const replica = this.#host.replicas.get(group);
    if (replica === undefined || replica.fenced) return;
    this.#parts.say('replica quarantined', { group, replica: replica.self, reason });
    replica.fence();
  }

  #rebuildFenced(): void {
    for (const [group, replica] of this.#host.replicas) {
      if (replica.fenced && !replica.stopped) this.#requestSnapshot(group, replica);
    }
  }

  /** Does nothing unless another node is known to be the leader. */
  #requestSnapshot(group: GroupId, { self }: Replica): void {
    const leader = this.#host.leaders.of(group);
    if (leader === null || leader === this.#host.node) return;
    this.#parts.peers.requestSnapshot(leader, group, self);
  }

  /** Returns false for appends while disk space is critical. Other messages are always admitted. */
  takes(group: GroupId, kind: Message['kind']): boolean {
    if (kind !== 'append' || this.#host.duties.takesAppends) return true;
    this.#untaken.add(group);
    return false;
  }

  /**
   * Deletions that would free space arrive as appends, which are being dropped. A snapshot delivers
   * their effect instead. It is rejected at the first chunk unless it is much smaller than the
   * local data.
   */
  #askForLess(): void {
    const groups = [...this.#untaken];
    this.#untaken.clear();
    for (const group of this.#host.duties.takesAppends ? [] : groups) {
      const replica = this.#host.replicas.get(group);
      if (replica === undefined || replica.stopped || replica.fenced) continue;
      const bytes = replica.machine?.state.counts().bytes ?? 0;
      if (bytes > 0) this.#requestSnapshot(group, replica);
    }
  }

  /** Corruption quarantines the replica. Any other error is fatal to the node. */
  onReplicaFatal(group: GroupId, error: unknown): void {
    if (error instanceof RkvError && error.code === 'CORRUPT') {
      this.fence(group, error.message);
      return;
    }
    this.#parts.say('replica failed', { group, error: String(error) });
    this.#parts.onFatal(error);
  }
}
