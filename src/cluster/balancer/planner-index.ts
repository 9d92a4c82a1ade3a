/** Precomputed node and shard lookups for the planner. */

import { isFinished, mayVote, type ShardRecord } from '../metadata/cluster-metadata.js';
import { type ClusterView, canceledBalancerShard, type NodeView } from './cluster-view.js';

interface IndexedNode extends NodeView {
  readonly zone: string | null;
  readonly isServing: boolean;
  readonly mayVote: boolean;
}

/** A node without a report has just joined or could not be reached. */
const UNKNOWN_NODE: NodeView = { state: 'unreachable', availableBytes: null };

export class PlannerIndex {
  /** Nodes over which voters are balanced; see `canKeepVoter`. */
  readonly eligibleNodes: readonly number[];
  readonly #nodes = new Map<number, IndexedNode>();
  readonly #busyShards = new Set<number>();

  constructor({ metadata: { nodes, jobs }, nodes: nodeViews }: ClusterView) {
    for (const node of nodes) {
      const { id, labels, lifecycle } = node;

      const info = {
        zone: labels.zone ?? null,
        isServing: lifecycle === 'serving',
        mayVote: mayVote(node),
      };
      this.#nodes.set(id, { ...(nodeViews.get(id) ?? UNKNOWN_NODE), ...info });
    }
    this.eligibleNodes = nodes.map(({ id }) => id).filter((id) => this.canKeepVoter(id));
    for (const job of jobs) {
      // If an operator cancels a balancer job, skip its shard while the job remains in the history.
      const shards = isFinished(job) ? [canceledBalancerShard(job) ?? 0] : job.shards;
      for (const shard of shards) this.#busyShards.add(shard);
    }
  }

  zone(node: number): string | null {
    return this.#nodes.get(node)?.zone ?? null;
  }

  isUp(node: number): boolean {
    return this.#nodes.get(node)?.state === 'up';
  }

  mayVote(node: number): boolean {
    return this.#nodes.get(node)?.mayVote === true;
  }

  /** Whether the node may vote and is neither draining nor lost. */
  canKeepVoter(node: number): boolean {
    const info = this.#nodes.get(node);
    return info?.isServing === true && info.mayVote && info.state !== 'lost';
  }

  /** Whether the node is up, serving, and has more than twice `bytes` available. */
  hasCapacity(node: number, bytes: number): boolean {
    const info = this.#nodes.get(node);
    if (info?.isServing !== true || info.state !== 'up') return false;
    return info.availableBytes === null || info.availableBytes > 2 * bytes;
  }

  canAcceptVoter(node: number, bytes: number): boolean {
    return this.mayVote(node) && this.hasCapacity(node, bytes);
  }

  /** Whether the shard has a pending change, an unfinished job or a canceled balancer job. */
  isBusy({ id, desired, pendingSplit }: ShardRecord): boolean {
    return desired !== null || pendingSplit !== null || this.#busyShards.has(id);
  }
}
