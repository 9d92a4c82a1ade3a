/**
 * Job records in the cluster metadata. A job has no coordinator process that could crash: it sets
 * the desired state of shards, their leaders reconcile toward it, and their reports complete the
 * job (ADR 12).
 */
import type { Placement } from '../metadata/cluster-metadata.js';

/** Arguments of each job kind. Positions are buckets, not slots. */
export interface JobArgsByKind {
  readonly split: {
    readonly shard: number;
    /** First bucket of the new shard, or null to split into `into` equal parts. */
    readonly at: number | null;
    readonly into: number;
  };
  readonly move: { readonly shard: number; readonly from: number; readonly to: number };
  /** Moves all replicas off the node and stops placing new ones on it. */
  readonly drain: { readonly node: number };
  /** Removes the replicas of a lost disk and rebuilds them when the node rejoins with a new one. */
  readonly replace: { readonly node: number };
  /**
   * Splits out a shard with exactly these buckets. If `nodes` is null, its replicas do not move.
   */
  readonly create: {
    readonly first: number;
    readonly last: number;
    readonly nodes: readonly number[] | null;
  };
  /** Merges `source` into the adjacent `target`, which keeps its ID. */
  readonly merge: { readonly target: number; readonly source: number };
  /** Moves or adds replicas of one shard. */
  readonly rebalance: { readonly shard: number; readonly desired: readonly Placement[] };
}

export type JobKind = keyof JobArgsByKind;
export type JobState = 'queued' | 'running' | 'done' | 'failed' | 'cancelled';

/** The payload of `start-job`: a job kind with its arguments. */
export type PlanForKind<K extends JobKind> = { readonly kind: K; readonly args: JobArgsByKind[K] };
export type JobPlan = { [K in JobKind]: PlanForKind<K> }[JobKind];

/**
 * A job has no coordinator process that could crash: it sets the desired state of shards, their
 * leaders reconcile toward it, and their reports complete the job (ADR 12).
 */
export type JobRecord = JobPlan & {
  readonly id: number;
  /** Idempotency key chosen by the requester. */
  readonly request: string;
  readonly state: JobState;
  /** Human-readable description of the current step. */
  readonly step: string;
  /** Shards that the job changes or has created. Later jobs on any of them are queued. */
  readonly shards: readonly number[];
  /** First buckets of the shards that a running job splits off, ascending. */
  readonly splitPoints: readonly number[];
  /** Number of aborted merge attempts. */
  readonly tries: number;
  readonly error: string | null;
  /** Position in the order in which jobs finished. Unset until the job finishes. */
  readonly finishOrder?: number;
};

export const isFinished = (job: JobRecord): boolean =>
  job.state !== 'queued' && job.state !== 'running';

/** Whether a replace job for the node is queued or running. */
export const isBeingReplaced = (jobs: readonly JobRecord[], node: number): boolean =>
  jobs.some((job) => job.kind === 'replace' && job.args.node === node && !isFinished(job));
