/**
 * Maps a group's replica IDs to nodes, using the descriptor and then the origin of received
 * messages. The fallback lets an uninitialized or lagging replica reply to members it does not know
 * yet.
 */
import type { NodeId, ReplicaId } from '../../common/ids.js';
import type { Descriptor } from '../../common/shard/descriptor.js';

export class ReplicaLocations {
  readonly #descriptor: () => Descriptor;
  readonly #observed = new Map<ReplicaId, NodeId>();

  constructor(descriptor: () => Descriptor) {
    this.#descriptor = descriptor;
  }

  observe(replica: ReplicaId, node: NodeId): void {
    if (this.#observed.get(replica) !== node) this.#observed.set(replica, node);
  }

  nodeForReplica(replica: ReplicaId): NodeId | null {
    const member = this.#descriptor().members.find((peer) => peer.replica === replica);
    return member?.node ?? this.#observed.get(replica) ?? null;
  }

  replicaOnNode(node: NodeId): ReplicaId | null {
    return this.#descriptor().members.find((member) => member.node === node)?.replica ?? null;
  }

  /** The nodes of all members and observed senders, including this node. */
  get nodes(): ReadonlySet<NodeId> {
    const memberNodes = this.#descriptor().members.map(({ node }) => node);
    return new Set([...memberNodes, ...this.#observed.values()]);
  }
}
