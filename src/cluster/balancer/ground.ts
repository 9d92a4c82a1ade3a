/** What a plan asks of nodes and shards again and again, looked up once. */

import { isOver } from '../jobs/job.js';
import { mayVote, type ShardRecord } from '../metadata/cluster-metadata.js';
import { type NodeSight, refused, type Sight } from './sight.js';

interface Place extends NodeSight {
  readonly zone: string | null;
  readonly serves: boolean;
  readonly votes: boolean;
}

/** Who is not known is away: it has just joined, or was not reached. */
const UNSEEN: NodeSight = { state: 'away', roomBytes: null };

export class Ground {
  /** Nodes that may vote, are to stay and are counted on. */
  readonly counted: readonly number[];
  readonly #places = new Map<number, Place>();
  readonly #busy = new Set<number>();

  constructor({ metadata: { nodes, jobs }, nodes: seen }: Sight) {
    for (const node of nodes) {
      const { id, labels, duty } = node;
      const votes = mayVote(node);
      const place = { zone: labels.zone ?? null, serves: duty === 'serving', votes };
      this.#places.set(id, { ...(seen.get(id) ?? UNSEEN), ...place });
    }
    this.counted = nodes.map(({ id }) => id).filter((id) => this.belongs(id));
    for (const job of jobs) {
      // Who cancels a job of the balancer has the last word for as long as it is remembered.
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

  /** A voter may stay there. */
  belongs(node: number): boolean {
    const place = this.#places.get(node);
    return place?.serves === true && place.votes && place.state !== 'lost';
  }

  /** It is there, is to stay, and has room for so much and as much again. */
  hasRoom(node: number, bytes: number): boolean {
    const place = this.#places.get(node);
    if (place?.serves !== true || place.state !== 'up') return false;
    return place.roomBytes === null || place.roomBytes > 2 * bytes;
  }

  /** A voter may come there. */
  takes(node: number, bytes: number): boolean {
    return this.votes(node) && this.hasRoom(node, bytes);
  }

  /** Somebody is at work on it, will be, or wants it left alone. */
  isBusy({ id, wanted, cut }: ShardRecord): boolean {
    return wanted !== null || cut !== null || this.#busy.has(id);
  }
}
