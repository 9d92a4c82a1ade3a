/**
 * On which nodes the members of a group live: as the descriptor says, and for those it does not
 * name (yet) as their messages came. An empty replica knows nobody else; and one that lags behind a
 * change of members must be able to answer who was added by it.
 */
import type { NodeId, ReplicaId } from '../../common/ids.js';
import type { Descriptor } from '../../common/shard/descriptor.js';

export class Whereabouts {
  readonly #descriptor: () => Descriptor;
  readonly #heard = new Map<ReplicaId, NodeId>();

  constructor(descriptor: () => Descriptor) {
    this.#descriptor = descriptor;
  }

  hear(replica: ReplicaId, node: NodeId): void {
    if (this.#heard.get(replica) !== node) this.#heard.set(replica, node);
  }

  nodeOf(replica: ReplicaId): NodeId | null {
    const member = this.#descriptor().members.find((one) => one.replica === replica);
    return member?.node ?? this.#heard.get(replica) ?? null;
  }

  /** The member that lives on `node`, or null. */
  memberOn(node: NodeId): ReplicaId | null {
    return this.#descriptor().members.find((member) => member.node === node)?.replica ?? null;
  }

  /** Who was heard or is named, this node's own replica included. */
  get nodes(): ReadonlySet<NodeId> {
    const named = this.#descriptor().members.map(({ node }) => node);
    return new Set([...named, ...this.#heard.values()]);
  }
}
