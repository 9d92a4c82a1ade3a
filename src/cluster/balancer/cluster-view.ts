/**
 * The planner's input: cluster metadata plus node and shard statistics. The statistics are not
 * replicated; stale values affect only the quality of the plan.
 */

import type { ClusterMetadata, JobRecord, ShardRecord } from '../metadata/cluster-metadata.js';

export interface NodeView {
  /**
   * `unreachable`: not responding but expected back. `lost`: down long enough to be considered lost.
   */
  readonly state: 'up' | 'unreachable' | 'lost';
  /** Remaining disk capacity, or null if unknown or unlimited. */
  readonly availableBytes: number | null;
}

export interface ShardStats {
  readonly bytes: number;
  /** Reads plus writes per second. */
  readonly load: number;
  /** The bucket boundary that best halves the load, and the lighter half's fraction of it. */
  readonly loadSplit: { readonly bucket: number; readonly lighterFraction: number } | null;
}

export interface BalancePolicy {
  /** Preferred zone for leaders, or null for no preference. */
  readonly leaderZone: string | null;
  /** Shards above this size are split. 0 disables splitting by size. */
  readonly splitBytes: number;
  /**
   * Requests per second above which a shard that exceeds a node's fair share is split. 0 disables.
   */
  readonly splitLoad: number;
  /** How long adjacent shards must stay small before they merge. 0 disables merging. */
  readonly mergeAfterMs: number;
}

export interface ClusterView {
  readonly metadata: ClusterMetadata;
  readonly nodes: ReadonlyMap<number, NodeView>;
  readonly shards: ReadonlyMap<number, ShardStats>;
  readonly policy: BalancePolicy;
  /** Boundaries whose two shards have been small for `mergeAfterMs`. Null waives the wait. */
  readonly mergeableBoundaries: ReadonlySet<number> | null;
}

const EMPTY_STATS: ShardStats = { bytes: 0, load: 0, loadSplit: null };

export const shardStats = (view: ClusterView, shard: number): ShardStats =>
  view.shards.get(shard) ?? EMPTY_STATS;

const BALANCER_PREFIX = 'balance-';

/**
 * Idempotency key for a balancer job. It changes after a failure so that the job can be retried.
 */
export function balancerRequestId({ jobs }: ClusterMetadata, shard: ShardRecord): string {
  const { id, rangeEpoch, membersEpoch } = shard;
  const name = `${BALANCER_PREFIX}${id}-${rangeEpoch}-${membersEpoch}`;
  const failed = jobs
    .filter((job) => job.state === 'failed' && balancerJobShard(job) === id)
    .at(-1);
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

/** The shard that a canceled balancer job targeted, or null for other jobs. */
export const canceledBalancerShard = (job: JobRecord): number | null =>
  job.state === 'cancelled' ? balancerJobShard(job) : null;
