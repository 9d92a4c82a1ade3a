/**
 * Chooses the replica for each try of one read.
 *
 * | Read mode                          | Replica                                              |
 * |------------------------------------|------------------------------------------------------|
 * | linearizable, lease, `UNCONFIRMED` | The local one for one try, and then the leader       |
 * | follower                           | A healthy follower, preferably local, or the leader  |
 * | stale                              | The local one and the others in turn                 |
 *
 * An answer can change that: see `switchToLeader` and `fallBackToLocal`. Tries are numbered from 1.
 */

import type { ReadMode } from '../../api/request.js';
import type { NodeId } from '../../shard/ids.js';
import type { Routing, ShardRoute } from './routing-table.js';
import type { Routed } from './types.js';

/** For a read that is validated later. It is routed like a linearizable one, but waits for no quorum. */
export const UNCONFIRMED: ReadMode = { kind: 'stale', maxStalenessMs: 2 ** 31 - 1 };

type ReadPreference = Pick<Routed, 'read' | 'prefersLeader' | 'firstReplica'>;

export class ReplicaSelector {
  readonly #routing: Routing;
  readonly #preference: ReadPreference;
  #needsLeader = false;
  /** The one try on which a linearizable read prefers the local replica to the leader. */
  #localTry = 1;

  constructor(routing: Routing, preference: ReadPreference) {
    this.#routing = routing;
    this.#preference = preference;
  }

  /** Returns null if this node knows no suitable replica, so that another node must relay the read. */
  pick(route: ShardRoute, tryNumber: number): NodeId | null {
    const { firstReplica } = this.#preference;
    if (tryNumber === 1 && firstReplica !== undefined) return firstReplica;
    const leader = this.#routing.leader(route.group);
    const node = this.#needsLeader ? leader : this.#pickByMode(route, leader, tryNumber);
    // Retrying on the local replica is pointless while it has no leader to ask for a read index.
    return node === this.#routing.node && tryNumber > 1 && leader === null ? null : node;
  }

  /** Whether the try that prefers the local replica is over. */
  isPastLocalTry(tryNumber: number): boolean {
    return tryNumber > this.#localTry;
  }

  /**
   * Sends all further tries to the leader, which is the first to learn that a lock or a restore has ended.
   *
   * @returns False if the tries went to the leader already.
   */
  switchToLeader(): boolean {
    if (this.#needsLeader) return false;
    this.#needsLeader = true;
    return true;
  }

  /**
   * Prefers the local replica for the try after one that was refused as overloaded.
   *
   * @returns False if there is no readable local replica, or the refused try has preferred it already.
   */
  fallBackToLocal({ group }: ShardRoute, refusedTry: number): boolean {
    const wasForwarded = this.isPastLocalTry(refusedTry) || this.#skipsLocalReplica(refusedTry);
    if (!wasForwarded || !this.#routing.isReadable(group)) return false;
    this.#localTry = refusedTry + 1;
    return true;
  }

  #pickByMode(route: ShardRoute, leader: NodeId | null, tryNumber: number): NodeId | null {
    const { read } = this.#preference;
    const localNode = this.#routing.isReadable(route.group) ? this.#routing.node : null;
    if (read.kind === 'follower')
      return this.#pickFollower(route, localNode, tryNumber) ?? leader ?? localNode;
    if (read.kind === 'stale' && read !== UNCONFIRMED)
      return this.#pickAnyReplica(route, localNode, tryNumber);
    const isLocalTry = tryNumber === this.#localTry && !this.#skipsLocalReplica(tryNumber);
    return isLocalTry ? (localNode ?? leader) : (leader ?? localNode);
  }

  /** Picks a healthy follower: the local one, or else a different remote one on each try. */
  #pickFollower(route: ShardRoute, localNode: NodeId | null, tryNumber: number): NodeId | null {
    const routing = this.#routing;
    const isHealthy = (node: NodeId): boolean => routing.alive(node) && !routing.isSlow(node);
    if (localNode !== null && !routing.local(route.group)?.isLeader && isHealthy(localNode))
      return localNode;
    const leader = routing.leader(route.group);
    const followers = route.nodes.filter((node) => node !== leader && isHealthy(node));
    return followers[tryNumber % Math.max(1, followers.length)] ?? null;
  }

  /** Stale reads need no leader. Odd tries use the local replica, and even ones rotate through the others. */
  #pickAnyReplica(route: ShardRoute, localNode: NodeId | null, tryNumber: number): NodeId | null {
    const routing = this.#routing;
    if (localNode !== null && tryNumber % 2 === 1) return localNode;
    const others = route.nodes.filter((node) => node !== routing.node && routing.alive(node));
    others.sort((a, b) => Number(routing.isSlow(a)) - Number(routing.isSlow(b)));
    return others[(tryNumber >> 1) % Math.max(1, others.length)] ?? localNode;
  }

  /**
   * Whether a read's first try goes to the leader although this node has a replica. Only the leader
   * serves a lease read without a round trip to a quorum, and a slow node's replica applies late.
   */
  #skipsLocalReplica(tryNumber: number): boolean {
    const routing = this.#routing;
    const { prefersLeader, read } = this.#preference;
    if (tryNumber !== 1) return false;
    return (prefersLeader === true && read.kind === 'lease') || routing.isSlow(routing.node);
  }
}
