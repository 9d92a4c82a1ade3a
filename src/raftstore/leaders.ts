/**
 * The last known leader of each group, learned from local replicas and node heartbeats. The highest
 * term wins.
 */
import type { GroupId, NodeId, Term } from '../common/ids.js';

export interface Led {
  readonly node: NodeId | null;
  readonly term: Term;
}

export class Leaders {
  readonly #known = new Map<GroupId, Led>();
  readonly #listeners = new Set<(group: GroupId) => void>();

  of(group: GroupId): NodeId | null {
    return this.#known.get(group)?.node ?? null;
  }

  term(group: GroupId): Term | null {
    return this.#known.get(group)?.term ?? null;
  }

  /** @param node - The leader in `term`, or null if none is known. */
  learn(group: GroupId, node: NodeId | null, term: Term): void {
    const known = this.#known.get(group);
    if (known !== undefined) {
      if (term < known.term) return;
      if (term === known.term && (node === known.node || node === null)) return;
    }
    this.#known.set(group, { node, term });
    this.#tell(group);
  }

  /** Marks every group led by `node` as having no known leader. */
  lose(node: NodeId): void {
    for (const [group, led] of this.#known) {
      if (led.node !== node) continue;
      this.#known.set(group, { node: null, term: led.term });
      this.#tell(group);
    }
  }

  onChange(listener: (group: GroupId) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  #tell(group: GroupId): void {
    for (const listener of this.#listeners) listener(group);
  }
}
