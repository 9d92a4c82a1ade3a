/**
 * Replicas that can no longer be believed, or go on: a wrong row or digest fences one until its
 * leader's snapshot has rebuilt it. Who has no room for entries is given a snapshot, too.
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
  /** What was found wrong with a group's rows, since its last snapshot at most. */
  readonly #wrong = new Map<GroupId, string>();
  /** Groups whose entries were not taken for want of room since it last asked for less. */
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
   * Opens the rows that a snapshot has brought. What is found wrong with them meanwhile refuses
   * them: the replica they are for is fenced, or is about to be made whole by them.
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
    this.#parts.say('replica fenced', { group, replica: replica.self, reason });
    replica.fence();
  }

  #rebuildFenced(): void {
    for (const [group, replica] of this.#host.replicas) {
      if (replica.fenced && !replica.stopped) this.#requestSnapshot(group, replica);
    }
  }

  /** From the leader, when another node is known to lead. */
  #requestSnapshot(group: GroupId, { self }: Replica): void {
    const leader = this.#host.leaders.of(group);
    if (leader === null || leader === this.#host.node) return;
    this.#parts.peers.requestSnapshot(leader, group, self);
  }

  /** Only entries need room. */
  takes(group: GroupId, kind: Message['kind']): boolean {
    if (kind !== 'append' || this.#host.duties.takesAppends) return true;
    this.#untaken.add(group);
    return false;
  }

  /**
   * What was deleted meanwhile would come with entries that find no room. A snapshot without it
   * does, and one that is not much smaller than what is here is refused at its first chunk.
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

  /** A row that fails its check fences the replica; anything else unforeseen ends the node. */
  onReplicaFatal(group: GroupId, error: unknown): void {
    if (error instanceof RkvError && error.code === 'CORRUPT') {
      this.fence(group, error.message);
      return;
    }
    this.#parts.say('replica failed', { group, error: String(error) });
    this.#parts.onFatal(error);
  }
}
