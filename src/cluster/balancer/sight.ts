/**
 * What the balancer decides by: the catalogue, and what nodes and shards have told of themselves.
 * The second is in no log: whoever plans gathers it, and may be wrong about it without harm.
 */

import type { JobRecord } from '../jobs/job.js';
import type { ClusterMetadata, ShardRecord } from '../metadata/cluster-metadata.js';

export interface NodeSight {
  /** `away`: silent, and expected back; `lost`: for so long that nobody counts on it. */
  readonly state: 'up' | 'away' | 'lost';
  /** What it may still store; null: nobody knows of a bound. */
  readonly roomBytes: number | null;
}

export interface ShardSight {
  readonly bytes: number;
  /** Reads and writes a second. */
  readonly load: number;
  /** The bucket border that halves its load best, and the part of the lighter half. */
  readonly halves: { readonly at: number; readonly part: number } | null;
}

export interface BalanceRules {
  /** Shards are led there where they can; null: anywhere. */
  readonly leaderZone: string | null;
  /** A larger shard is split; 0: none is. */
  readonly splitBytes: number;
  /** So is one with more requests a second, if it has more than a node's part; 0: none is. */
  readonly splitLoad: number;
  /** Neighbours must have been small for so long before they merge; 0: none do. */
  readonly mergeAfterMs: number;
}

export interface Sight {
  readonly metadata: ClusterMetadata;
  readonly nodes: ReadonlyMap<number, NodeSight>;
  readonly shards: ReadonlyMap<number, ShardSight>;
  readonly rules: BalanceRules;
  /** Borders (first buckets) beside which it has been small for long enough; null: all. */
  readonly calm: ReadonlySet<number> | null;
}

const UNKNOWN: ShardSight = { bytes: 0, load: 0, halves: null };

export const sizeOf = (sight: Sight, shard: number): ShardSight =>
  sight.shards.get(shard) ?? UNKNOWN;

const OWN = 'balance-';

/** What the balancer calls a job: sent twice it starts one. After one that failed another may. */
export function jobName({ jobs }: ClusterMetadata, shard: ShardRecord): string {
  const { id, rangeEpoch, membersEpoch } = shard;
  const name = `${OWN}${id}-${rangeEpoch}-${membersEpoch}`;
  const failed = jobs.filter((job) => job.state === 'failed' && shardOfOwn(job) === id).at(-1);
  return failed === undefined ? name : `${name}-${failed.id}`;
}

/** A job that the cluster has given itself. */
export const isOwn = ({ kind, request }: JobRecord): boolean =>
  kind === 'rebalance' || request.startsWith(OWN);

/** The shard that a job of the balancer is for. */
const shardOfOwn = ({ request }: JobRecord): number | null =>
  request.startsWith(OWN) ? Number.parseInt(request.slice(OWN.length), 10) : null;

/** The shard that a job of the balancer was for, if somebody did not want it. */
export const refused = (job: JobRecord): number | null =>
  job.state === 'cancelled' ? shardOfOwn(job) : null;
