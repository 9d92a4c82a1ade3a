/**
 * Retains the log after a snapshot's index until the receiver has caught up. Otherwise, on a busy
 * shard, those entries could be compacted during the transfer and the receiver would need one
 * snapshot after another.
 */
import type { GroupId, LogIndex, NodeId, ReplicaId } from '../common/ids.js';
import type { Log } from '../storage/wal/log.js';
import type { Replica } from './replica/replica.js';

/** Maximum lag, in entries, at which a receiver counts as caught up. */
const NEAR = 64;

export interface TailParts {
  readonly log: Pick<Log, 'hold'>;
  readonly replica: (group: GroupId) => Replica | undefined;
  readonly alive: (node: NodeId) => boolean;
}

interface Tail {
  /** Entries after this index are retained. */
  index: LogIndex;
  isDelivered: boolean;
}

export class Tails {
  readonly #parts: TailParts;
  /** A group may send snapshots to several members at once. */
  readonly #tails = new Map<GroupId, Map<ReplicaId, Tail>>();

  constructor(parts: TailParts) {
    this.#parts = parts;
  }

  /** Called before sending a snapshot taken at `index`. */
  begin(group: GroupId, to: ReplicaId, index: LogIndex): void {
    const tails = this.#tails.get(group) ?? new Map<ReplicaId, Tail>();
    this.#tails.set(group, tails.set(to, { index, isDelivered: false }));
    this.#hold(group, tails);
  }

  end(group: GroupId, to: ReplicaId, outcome: 'installed' | 'failed'): void {
    const tails = this.#tails.get(group);
    const tail = tails?.get(to);
    if (tails === undefined || tail === undefined) return;
    tail.isDelivered = true;
    if (outcome === 'failed') tails.delete(to);
    this.#hold(group, tails);
  }

  /**
   * Advances holds. Releases one if its receiver is caught up, removed or down, or leadership
   * moved.
   */
  onTick(): void {
    for (const [group, tails] of this.#tails) {
      const replica = this.#parts.replica(group);
      const view = replica?.view();
      for (const [to, tail] of tails) {
        if (!tail.isDelivered) continue;
        const match = view?.progress.find((one) => one.replica === to)?.match;
        const node = replica?.where.nodeOf(to) ?? null;
        const follows = match !== undefined && node !== null && this.#parts.alive(node);
        if (!follows || (view?.lastIndex ?? 0) - match <= NEAR) tails.delete(to);
        else if (match > tail.index) tail.index = match;
      }
      this.#hold(group, tails);
    }
  }

  #hold(group: GroupId, tails: ReadonlyMap<ReplicaId, Tail>): void {
    if (tails.size === 0) this.#tails.delete(group);
    const indexes = [...tails.values()].map(({ index }) => index);
    this.#parts.log.hold(group, indexes.length === 0 ? null : (Math.min(...indexes) as LogIndex));
  }
}
