/**
 * Decides whether a set of nodes is enough to keep serving. A majority of the nodes always is. Fewer
 * can be, because the missing ones may be spares. Raft's safety depends on none of this.
 */

import { type GroupId, META_GROUP, type NodeId } from '../shard/ids.js';
import type { Replica } from './replica/replica.js';

/** A set of nodes, such as those that are alive. */
type NodeFilter = (node: NodeId) => boolean;

const isMajority = (nodes: readonly NodeId[], has: NodeFilter): boolean =>
  2 * nodes.filter(has).length > nodes.length;

export class NodeQuorums {
  /** The nodes that count toward a majority. */
  readonly voting: readonly NodeId[];
  readonly nonVoting: ReadonlySet<NodeId>;
  readonly #shardVoters: readonly (readonly NodeId[])[];
  readonly #replicas: ReadonlyMap<GroupId, Replica>;

  /**
   * @param nonVoting - Read-only and drained nodes. Ignored if it contains all of `nodes`.
   * @param shardVoters - For each shard, the nodes of its voters.
   * @param replicas - The local replicas, from which the metadata group's voters are read.
   */
  constructor(
    nodes: readonly NodeId[],
    nonVoting: ReadonlySet<NodeId>,
    shardVoters: readonly (readonly NodeId[])[],
    replicas: ReadonlyMap<GroupId, Replica>,
  ) {
    this.nonVoting = nodes.every((node) => nonVoting.has(node)) ? new Set() : nonVoting;
    this.voting = nodes.filter((node) => !this.nonVoting.has(node));
    this.#shardVoters = shardVoters;
    this.#replicas = replicas;
  }

  /**
   * Whether a node that reaches these nodes should accept clients. The metadata group alone is not
   * enough, or it would draw the clients to the side of a partition that has no data.
   */
  canServe(has: NodeFilter): boolean {
    if (isMajority(this.voting, has)) return true;
    if (this.#hasMetaQuorum(has))
      return this.#shardVoters.some((voters) => isMajority(voters, has));
    // A node that reaches no other is cut off, even if it has the only replica of every shard.
    return this.voting.filter(has).length > 1 && this.#hasAllShardQuorums(has);
  }

  /**
   * Whether these nodes can commit to the metadata group or to every shard, for which they need the
   * cluster time. The metadata group alone must suffice: `shardVoters` may be outdated after a
   * restart, and only that group can correct them.
   */
  canCommit(has: NodeFilter): boolean {
    return this.#hasMetaQuorum(has) || this.#hasAllShardQuorums(has);
  }

  #hasAllShardQuorums(has: NodeFilter): boolean {
    const shards = this.#shardVoters;
    return shards.length > 0 && shards.every((voters) => isMajority(voters, has));
  }

  #hasMetaQuorum(has: NodeFilter): boolean {
    const members = this.#replicas.get(META_GROUP)?.descriptor.members ?? [];
    const incoming = members.flatMap(({ node, role }) => (role === 'voter' ? node : []));
    const outgoing = members.flatMap(({ node, outgoing }) => (outgoing === 'voter' ? node : []));
    return isMajority(incoming, has) && (outgoing.length === 0 || isMajority(outgoing, has));
  }
}
