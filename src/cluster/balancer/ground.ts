/** Precomputed node and shard lookups for the planner. */

import { isOver } from '../jobs/job.js';
import { mayVote, type ShardRecord } from '../metadata/cluster-metadata.js';
import { type NodeSight, refused, type Sight } from './sight.js';

interface Place extends NodeSight {
  readonly zone: string | null;
  readonly serves: boolean;
  readonly votes: boolean;
}

/** A node without a report has just joined or could not be reached. */
const UNSEEN: NodeSight = { state: 'unreachable', roomBytes: null };

export class Ground {
  /** Nodes over which voters are balanced; see `canKeepVoter`. */
  readonly counted: readonly number[];
  readonly #places = new Map<number, Place>();
  readonly #busy = new Set<number>();

  constructor({ metadata: { nodes, jobs }, nodes: seen }: Sight) {
    for (const node of nodes) {
      const { id, labels, duty } = node;

      const place = { zone: labels.zone ?? null, serves: duty === 'serving', votes: mayVote(node) };
      this.#places.set(id, { ...(seen.get(id) ?? UNSEEN), ...place });
    }
    this.counted = nodes.map(({ id }) => id).filter((id) => this.belongs(id));
    for (const job of jobs) {
      // If an operator cancels a balancer job, skip its shard while the job remains in the history.
      const shards = isOver(job) ? [refused(job) ?? 0] : job.shards;
      for (const shard of shards) this.#busy.add(shard);
    }
  }

  zoneOf(node: number): string | null {
    return this.#places.get(node)?.zone ?? null;
  }

  isUp(node: number): boolean {
    return this.#places.get(node)?.state === 'up';
  }

  votes(node: number): boolean {
    return this.#places.get(node)?.votes === true;
  }

  /** Whether the node may vote and is neither draining nor lost. */
  belongs(node: number): boolean {
    const place = this.#places.get(node);
    return place?.serves === true && place.votes && place.state !== 'lost';
  }

  /** Whether the node is up, serving, and has more than twice `bytes` available. */
  hasRoom(node: number, bytes: number): boolean {
    const place = this.#places.get(node);
    if (place?.serves !== true || place.state !== 'up') return false;
    return place.roomBytes === null || place.roomBytes > 2 * bytes;
  }

  takes(node: number, bytes: number): boolean {
    return this.votes(node) && this.hasRoom(node, bytes);
  }

  /** Whether the shard has a pending change, an unfinished job or a canceled balancer job. */
  isBusy({ id, wanted, cut }: ShardRecord): boolean {
    return wanted !== null || cut !== null || this.#busy.has(id);
  }
}
