/**
 * The planner's input: cluster metadata plus node and shard statistics. The statistics are not
 * replicated; stale values affect only the quality of the plan.
 */

import type { Options } from '../../config/options.js';
import {
  type ClusterMetadata,
  isFinished,
  type JobRecord,
  mayVote,
  type NodeRecord,
  type ShardRecord,
} from '../metadata/cluster-metadata.js';
import { domainOverlap } from '../metadata/failure-domains.js';
import type { NodeLoadReport } from '../status/reports.js';

export interface NodeView {
  /** `unreachable`: not responding but expected back. `lost`: down too long to wait for. */
  readonly state: 'up' | 'unreachable' | 'lost';
  /** Remaining disk capacity in bytes of uncompressed shard data, or null if unknown or unlimited. */
  readonly availableBytes: number | null;
  /** The data that unfinished snapshots have sent to the node. */
  readonly incomingBytes?: number;
  /** See `NodeReport`. */
  readonly logFillPerSecond?: number | undefined;
  /** Absent if the node did not report. */
  readonly load?: NodeLoadReport;
  /** Whether the node is so much slower than its peers that it declines leadership. */
  readonly isSlow?: boolean;
}

export interface ShardStats {
  readonly bytes: number;
  /** Reads plus writes per second. */
  readonly load: number;
  /** The bucket boundary that best halves the load, and the lighter half's fraction of it. */
  readonly loadSplit: { readonly bucket: number; readonly lighterFraction: number } | null;
  /** The current leader, and the shard's share of that node's CPU usage. Null if unknown. */
  readonly leader: { readonly node: number; readonly cpuPercent: number } | null;
}

export interface ClusterView {
  readonly metadata: ClusterMetadata;
  readonly nodes: ReadonlyMap<number, NodeView>;
  readonly shards: ReadonlyMap<number, ShardStats>;
  readonly policy: Pick<
    Options,
    | 'leaderZone'
    | 'splitBytes'
    | 'splitLoad'
    | 'mergeAfterMs'
    | 'movableShardBytes'
    | 'jobBytesPerSecond'
    | 'snapshotBytesPerSecond'
  >;
  /** Boundaries that have been merge candidates for long enough. Null waives the wait. */
  readonly mergeableBoundaries: ReadonlySet<number> | null;
}

const EMPTY_STATS: ShardStats = { bytes: 0, load: 0, loadSplit: null, leader: null };

export const shardStats = (view: ClusterView, shard: number): ShardStats =>
  view.shards.get(shard) ?? EMPTY_STATS;

const BALANCER_PREFIX = 'balance-';

/** Idempotency key for a balancer job. It changes after a failure, to allow a retry. */
export function balancerRequestId({ jobs }: ClusterMetadata, shard: ShardRecord): string {
  const { id, rangeEpoch, membersEpoch } = shard;
  const name = `${BALANCER_PREFIX}${id}-${rangeEpoch}-${membersEpoch}`;
  const failed = jobs.findLast((job) => job.state === 'failed' && balancerJobShard(job) === id);
  return failed === undefined ? name : `${name}-${failed.id}`;
}

/** Whether the cluster started the job itself, as opposed to an operator. */
export const isAutomaticJob = ({ kind, request }: JobRecord): boolean =>
  kind === 'rebalance' || request.startsWith(BALANCER_PREFIX);

/** The shard that a balancer job targets, or null for other jobs. */
const balancerJobShard = ({ request }: JobRecord): number | null =>
  request.startsWith(BALANCER_PREFIX)
    ? Number.parseInt(request.slice(BALANCER_PREFIX.length), 10)
    : null;

/** A node without a report has just joined or could not be reached. */
const UNKNOWN_NODE: NodeView = { state: 'unreachable', availableBytes: null };

/** Precomputed node and shard lookups for the planner. */
export class PlannerIndex {
  /** Nodes over which voters are balanced; see `canKeepVoter`. Excludes cordoned nodes. */
  readonly eligibleNodes: readonly number[];
  readonly #nodes = new Map<number, NodeRecord & NodeView>();
  readonly #cordoned: ReadonlySet<number>;
  readonly #busyShards = new Set<number>();
  readonly #storedBytes = new Map<number, number>();

  constructor(view: ClusterView) {
    const { nodes, shards, jobs, cordonedNodes } = view.metadata;
    this.#cordoned = new Set(cordonedNodes);
    for (const { id, members } of shards) {
      for (const { node } of members)
        this.#storedBytes.set(node, this.storedBytes(node) + shardStats(view, id).bytes);
    }
    for (const node of nodes)
      this.#nodes.set(node.id, { ...node, ...(view.nodes.get(node.id) ?? UNKNOWN_NODE) });
    this.eligibleNodes = nodes
      .map(({ id }) => id)
      .filter((id) => this.canKeepVoter(id) && !this.isCordoned(id));
    for (const job of jobs) {
      if (!isFinished(job)) for (const shard of job.shards) this.#busyShards.add(shard);
      // If an operator cancels a balancer job, skip its shard while the job remains in the history.
      if (job.state === 'cancelled') this.#busyShards.add(balancerJobShard(job) ?? 0);
    }
  }

  zone(node: number): string | null {
    return this.#nodes.get(node)?.labels.zone ?? null;
  }

  /** The `domainOverlap` of a node with a shard's other voters. */
  overlap(node: number, voters: readonly { readonly node: number }[]): number {
    const labels = (id: number) => this.#nodes.get(id)?.labels ?? {};
    return domainOverlap(
      labels(node),
      voters.map((voter) => labels(voter.node)),
    );
  }

  isUp(node: number): boolean {
    return this.#nodes.get(node)?.state === 'up';
  }

  isSlow(node: number): boolean {
    return this.#nodes.get(node)?.isSlow === true;
  }

  isCordoned(node: number): boolean {
    return this.#cordoned.has(node);
  }

  /** Whether the node is up, and would not hand a leadership over again. */
  acceptsLeadership(node: number): boolean {
    return this.isUp(node) && !this.isSlow(node) && !this.isCordoned(node);
  }

  hasQuorum({ members }: ShardRecord): boolean {
    const voters = members.filter(({ role }) => role === 'voter');
    return 2 * voters.filter(({ node }) => this.isUp(node)).length > voters.length;
  }

  /** Whether the node has been down for too long to wait for it. A cordoned node is always expected back. */
  isDead(node: number): boolean {
    return this.#nodes.get(node)?.state === 'lost' && !this.isCordoned(node);
  }

  /** False while a node is unreachable: the cluster is already degraded, and the node may soon return. */
  get mayRebalance(): boolean {
    return this.eligibleNodes.every((id) => this.isUp(id));
  }

  /** The total size of the node's replicas. */
  storedBytes(node: number): number {
    return this.#storedBytes.get(node) ?? 0;
  }

  availableBytes(node: number): number {
    return this.#nodes.get(node)?.availableBytes ?? Infinity;
  }

  mayVote(node: number): boolean {
    const info = this.#nodes.get(node);
    return info !== undefined && mayVote(info);
  }

  /** Whether the node may vote and is neither draining nor lost. */
  canKeepVoter(node: number): boolean {
    const info = this.#nodes.get(node);
    return info?.lifecycle === 'serving' && mayVote(info) && !this.isDead(node);
  }

  /** Whether the node is up, serving, not cordoned, and has more than twice `bytes` available. */
  hasCapacity(node: number, bytes: number): boolean {
    const info = this.#nodes.get(node);
    if (info?.lifecycle !== 'serving' || info.state !== 'up' || this.isCordoned(node)) return false;
    return info.availableBytes === null || info.availableBytes > 2 * bytes;
  }

  canAcceptVoter(node: number, bytes: number): boolean {
    return this.mayVote(node) && this.hasCapacity(node, bytes);
  }

  /** Whether the shard has a pending change, an unfinished job or a canceled balancer job. */
  isHeldByJob({ id, desired, pendingSplit }: ShardRecord): boolean {
    return desired !== null || pendingSplit !== null || this.#busyShards.has(id);
  }

  /** Whether the shard can be split or merged now. */
  isAvailable(shard: ShardRecord): boolean {
    return !this.isHeldByJob(shard) && shard.members.every(({ node }) => this.isUp(node));
  }
}
