/**
 * The planner's input: cluster metadata plus node and shard statistics. The statistics are not
 * replicated; stale values affect only the quality of the plan.
 */

import type { JobRecord } from '../jobs/job.js';
import type { ClusterMetadata, ShardRecord } from '../metadata/cluster-metadata.js';

export interface NodeSight {
  /**
   * `unreachable`: not responding but expected back. `lost`: down long enough to be written off.
   */
  readonly state: 'up' | 'unreachable' | 'lost';
  /** Remaining disk capacity, or null if unknown or unlimited. */
  readonly roomBytes: number | null;
}

export interface ShardSight {
  readonly bytes: number;
  /** Reads plus writes per second. */
  readonly load: number;
  /** The bucket boundary that best halves the load, and the lighter half's fraction of it. */
  readonly halves: { readonly at: number; readonly part: number } | null;
}

export interface BalanceRules {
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

export interface Sight {
  readonly metadata: ClusterMetadata;
  readonly nodes: ReadonlyMap<number, NodeSight>;
  readonly shards: ReadonlyMap<number, ShardSight>;
  readonly rules: BalanceRules;
  /** Boundaries whose two shards have been small for `mergeAfterMs`. Null waives the wait. */
  readonly calm: ReadonlySet<number> | null;
}

const UNKNOWN: ShardSight = { bytes: 0, load: 0, halves: null };

export const sizeOf = (sight: Sight, shard: number): ShardSight =>
  sight.shards.get(shard) ?? UNKNOWN;

const OWN = 'balance-';

/**
 * Idempotency key for a balancer job. It changes after a failure so that the job can be retried.
 */
export function jobName({ jobs }: ClusterMetadata, shard: ShardRecord): string {
  const { id, rangeEpoch, membersEpoch } = shard;
  const name = `${OWN}${id}-${rangeEpoch}-${membersEpoch}`;
  const failed = jobs.filter((job) => job.state === 'failed' && shardOfOwn(job) === id).at(-1);
  return failed === undefined ? name : `${name}-${failed.id}`;
}

/** Whether the cluster started the job itself, as opposed to an operator. */
export const isOwn = ({ kind, request }: JobRecord): boolean =>
  kind === 'rebalance' || request.startsWith(OWN);

/** The shard that a balancer job targets, or null for other jobs. */
const shardOfOwn = ({ request }: JobRecord): number | null =>
  request.startsWith(OWN) ? Number.parseInt(request.slice(OWN.length), 10) : null;

/** The shard that a canceled balancer job targeted, or null for other jobs. */
export const refused = (job: JobRecord): number | null =>
  job.state === 'cancelled' ? shardOfOwn(job) : null;
