/**
 * Retains the log after a snapshot's index until the receiver has caught up. Otherwise, on a busy
 * shard, those entries could be compacted during the transfer and the receiver would need one
 * snapshot after another.
 */
import type { GroupId, LogIndex, NodeId, ReplicaId } from '../common/ids.js';
import type { Log } from '../storage/wal/log.js';
import type { Replica } from './replica/replica.js';

/** Maximum lag, in entries, at which a receiver counts as caught up. */
const MAX_CAUGHT_UP_LAG = 64;

export interface LogRetentionDeps {
  readonly wal: Pick<Log, 'hold'>;
  readonly replica: (group: GroupId) => Replica | undefined;
  readonly isAlive: (node: NodeId) => boolean;
}

interface Hold {
  /** Entries after this index are retained. */
  index: LogIndex;
  isDelivered: boolean;
}

export class LogRetention {
  readonly #deps: LogRetentionDeps;
  /** A group may send snapshots to several members at once. */
  readonly #holds = new Map<GroupId, Map<ReplicaId, Hold>>();

  constructor(deps: LogRetentionDeps) {
    this.#deps = deps;
  }

  /** Called before sending a snapshot taken at `index`. */
  begin(group: GroupId, to: ReplicaId, index: LogIndex): void {
    const holds = this.#holds.get(group) ?? new Map<ReplicaId, Hold>();
    this.#holds.set(group, holds.set(to, { index, isDelivered: false }));
    this.#updateWal(group, holds);
  }

  end(group: GroupId, to: ReplicaId, outcome: 'installed' | 'failed'): void {
    const holds = this.#holds.get(group);
    const hold = holds?.get(to);
    if (holds === undefined || hold === undefined) return;
    hold.isDelivered = true;
    if (outcome === 'failed') holds.delete(to);
    this.#updateWal(group, holds);
  }

  /**
   * Advances holds. Releases one if its receiver is caught up, removed or down, or leadership
   * moved.
   */
  onTick(): void {
    for (const [group, holds] of this.#holds) {
      const replica = this.#deps.replica(group);
      const view = replica?.view();
      for (const [to, hold] of holds) {
        if (!hold.isDelivered) continue;
        const match = view?.progress.find((peer) => peer.replica === to)?.match;
        const node = replica?.locations.nodeForReplica(to) ?? null;
        const isReplicating = match !== undefined && node !== null && this.#deps.isAlive(node);
        if (!isReplicating || (view?.lastIndex ?? 0) - match <= MAX_CAUGHT_UP_LAG) holds.delete(to);
        else if (match > hold.index) hold.index = match;
      }
      this.#updateWal(group, holds);
    }
  }

  #updateWal(group: GroupId, holds: ReadonlyMap<ReplicaId, Hold>): void {
    if (holds.size === 0) this.#holds.delete(group);
    const indexes = [...holds.values()].map(({ index }) => index);
    this.#deps.wal.hold(group, indexes.length === 0 ? null : (Math.min(...indexes) as LogIndex));
  }
}
