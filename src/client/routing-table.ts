/**
 * Maps buckets to leader addresses, using the topology pushed by the nodes. The table is only a
 * hint: any node forwards requests to the right leader.
 */

import { READ_ONLY_TXN, TXN } from '../api/conditional-txn.js';
import type { Command } from '../api/request.js';
import type { Topology } from '../api/status.js';
import { BUCKETS, keyBucket } from '../shard/slot.js';

export class RoutingTable {
  topology: Topology | null = null;
  /** Addresses of all nodes that serve gRPC. */
  addresses: readonly string[] = [];
  #leaders = new Array<string | null>(BUCKETS).fill(null);
  /** The latest topology from each connected node, most recent last. */
  readonly #reports = new Map<string, Topology>();

  /** Whether a connected node is in touch with the cluster, and so will report its changes. */
  get isCurrent(): boolean {
    return [...this.#reports.values()].some(({ version }) => version > 0);
  }

  leaderOf(bucket: number): string | null {
    return this.#leaders[bucket] ?? null;
  }

  addressOf(node: number): string | null {
    return this.topology?.nodes.find((candidate) => candidate.id === node)?.grpc ?? null;
  }

  /**
   * Records a node's topology. Versions are local to each node, so the most recent report wins. A
   * partitioned node reports version 0, which is used only if there is no other report.
   *
   * @returns Whether the table changed.
   */
  update(topology: Topology, from: string): boolean {
    this.#reports.delete(from);
    if (topology.version > 0 || this.#reports.size === 0) this.#reports.set(from, topology);
    return this.#rebuild();
  }

  /** Discards the report of a node that returned `NO_LEADER`, if there is another to use. */
  markStale(address: string): void {
    if (this.#reports.size > 1) this.removeSource(address);
  }

  removeSource(address: string): void {
    if (this.#reports.delete(address)) this.#rebuild();
  }

  #rebuild(): boolean {
    const topology = [...this.#reports.values()].at(-1);
    if (topology === undefined || topology === this.topology) return false;
    this.topology = topology;
    this.addresses = topology.nodes.flatMap((node) => (node.grpc === null ? [] : [node.grpc]));
    const leaders = new Array<string | null>(BUCKETS).fill(null);
    for (const shard of topology.shards) {
      const address = shard.leader === null ? null : this.addressOf(shard.leader);
      leaders.fill(address, shard.firstBucket, shard.lastBucket + 1);
    }
    this.#leaders = leaders;
    return true;
  }
}

/**
 * Returns the bucket to route a command by, or -1 for any node. The first argument is nearly always
 * a key, and a wrong guess only costs a forwarding hop.
 */
export function routingBucket({ name, args }: Command): number {
  const key = args[name === TXN || name === READ_ONLY_TXN ? 1 : 0];
  return key === undefined || name === 'rkv.scan' ? -1 : keyBucket(key);
}
