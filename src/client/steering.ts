/**
 * Bucket → address of the node that leads its shard, as the nodes push it. It is a hint: whoever is
 * asked finds the right node by itself.
 */

import { BUCKETS } from '../common/shard/slot.js';
import type { Topology } from '../common/status.js';

export class Steering {
  #leaders = new Array<string | null>(BUCKETS).fill(null);
  #addresses: readonly string[] = [];
  #topology: Topology | null = null;
  /** The last word of each node there is a link to, the newest at the end. */
  readonly #told = new Map<string, Topology>();

  get topology(): Topology | null {
    return this.#topology;
  }

  /** Addresses of all nodes whose door is open. */
  get addresses(): readonly string[] {
    return this.#addresses;
  }

  leaderOf(bucket: number): string | null {
    return this.#leaders[bucket] ?? null;
  }

  addressOf(node: number): string | null {
    return this.#topology?.nodes.find((one) => one.id === node)?.grpc ?? null;
  }

  /**
   * Each node counts its own versions, so the last word counts, whoever says it: all who are in
   * touch with the cluster soon say the same. One that is not says so by version 0, and is believed
   * only while there is nobody else. False: nothing is new.
   */
  adopt(topology: Topology, from: string): boolean {
    this.#told.delete(from);
    if (topology.version > 0 || this.#told.size === 0) this.#told.set(from, topology);
    return this.#follow();
  }

  /** It knew no leader for a request: others may. */
  doubt(address: string): void {
    if (this.#told.size > 1) this.onGone(address);
  }

  onGone(address: string): void {
    if (this.#told.delete(address)) this.#follow();
  }

  #follow(): boolean {
    const topology = [...this.#told.values()].at(-1);
    if (topology === undefined || topology === this.#topology) return false;
    this.#topology = topology;
    this.#addresses = topology.nodes.flatMap((node) => (node.grpc === null ? [] : [node.grpc]));
    const leaders = new Array<string | null>(BUCKETS).fill(null);
    for (const shard of topology.shards) {
      const address = shard.leader === null ? null : this.addressOf(shard.leader);
      const last = Math.min(shard.lastBucket, BUCKETS - 1);
      for (let bucket = shard.firstBucket; bucket <= last; bucket++) leaders[bucket] = address;
    }
    this.#leaders = leaders;
    return true;
  }
}
