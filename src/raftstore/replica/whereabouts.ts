/**
 * Maps a group's replica IDs to nodes, using the descriptor and then the origin of received
 * messages. The fallback lets an uninitialized or lagging replica reply to members it does not know
 * yet.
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

  memberOn(node: NodeId): ReplicaId | null {
    return this.#descriptor().members.find((member) => member.node === node)?.replica ?? null;
  }

  /** The nodes of all members and observed senders, including this node. */
  get nodes(): ReadonlySet<NodeId> {
    const named = this.#descriptor().members.map(({ node }) => node);
    return new Set([...named, ...this.#heard.values()]);
  }
}
