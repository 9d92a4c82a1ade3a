/**
 * The log behind snapshots: it stays while one is on its way, and until its receiver has caught up.
 * Otherwise a replica that is copied while its shard is written to would find the entries behind
 * its copy gone, and need the next one, for ever (DESIGN section 5).
 */
import type { GroupId, LogIndex, NodeId, ReplicaId } from '../common/ids.js';
import type { Log } from '../storage/wal/log.js';
import type { Replica } from './replica/replica.js';

/** Entries that a receiver may lack and count as one that has caught up. */
const NEAR = 64;

export interface TailParts {
  readonly log: Pick<Log, 'hold'>;
  readonly replica: (group: GroupId) => Replica | undefined;
  readonly alive: (node: NodeId) => boolean;
}

interface Tail {
  /** What is above stays. */
  index: LogIndex;
  isDelivered: boolean;
}

export class Tails {
  readonly #parts: TailParts;
  /** Several members of a group may be copied at a time. */
  readonly #tails = new Map<GroupId, Map<ReplicaId, Tail>>();

  constructor(parts: TailParts) {
    this.#parts = parts;
  }

  /** A snapshot with all up to `index` leaves. */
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

  /** Receivers have come further, or are given up: gone, silent, or another's business by now. */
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
