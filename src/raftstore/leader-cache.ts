/**
 * The last known leader of each group, learned from local replicas and node heartbeats. The highest
 * term wins.
 */
import type { GroupId, NodeId, Term } from '../shard/ids.js';
import type { Election } from './election-log.js';

export interface LeaderInfo {
  readonly node: NodeId | null;
  readonly term: Term;
}

export class LeaderCache {
  readonly #known = new Map<GroupId, LeaderInfo>();
  readonly #elections = new Map<GroupId, { readonly count: number; readonly term: Term }>();
  readonly #listeners = new Set<(group: GroupId) => void>();
  readonly #onElection: ((election: Election) => void) | undefined;

  /** @param onElection - Called once for each term in which a group's leader becomes known. */
  constructor(onElection?: (election: Election) => void) {
    this.#onElection = onElection;
  }

  get(group: GroupId): NodeId | null {
    return this.#known.get(group)?.node ?? null;
  }

  /** The number of terms in which a leader of the group was seen. */
  electionCount(group: GroupId): number {
    return this.#elections.get(group)?.count ?? 0;
  }

  /** @param node - The leader in `term`, or null if none is known. */
  update(group: GroupId, node: NodeId | null, term: Term): void {
    const known = this.#known.get(group);
    if (known !== undefined) {
      if (term < known.term) return;
      if (term === known.term && (node === known.node || node === null)) return;
    }
    this.#known.set(group, { node, term });
    if (node !== null && term !== this.#elections.get(group)?.term) {
      this.#elections.set(group, { count: this.electionCount(group) + 1, term });
      this.#onElection?.({ group, leader: node, term });
    }
    this.#notify(group);
  }

  /** Marks every group led by `node` as having no known leader. */
  invalidateNode(node: NodeId): void {
    for (const [group, leader] of this.#known) {
      if (leader.node !== node) continue;
      this.#known.set(group, { node: null, term: leader.term });
      this.#notify(group);
    }
  }

  onChange(listener: (group: GroupId) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  #notify(group: GroupId): void {
    for (const listener of this.#listeners) listener(group);
  }
}
