/**
 * Jobs as the catalogue keeps them. A job has no process that could die: it sets wishes on shards,
 * their leaders work towards these, and their reports show when it is done (docs/adr/0012).
 */
import type { Placement } from '../metadata/cluster-metadata.js';

/** What is asked for, by kind. Buckets, never slots. */
export interface JobArgsOf {
  readonly split: {
    readonly shard: number;
    /** First bucket of the new shard; null: `into` equal parts. */
    readonly at: number | null;
    readonly into: number;
  };
  readonly move: { readonly shard: number; readonly from: number; readonly to: number };
  /** All replicas leave the node; it is given no new ones. */
  readonly drain: { readonly node: number };
  /** The node's disk is lost: what it held is forgotten, and given to the disk it comes with. */
  readonly replace: { readonly node: number };
  /** A shard of exactly these buckets; `nodes` null: its replicas stay where they are. */
  readonly create: {
    readonly first: number;
    readonly last: number;
    readonly nodes: readonly number[] | null;
  };
  /** The buckets of `source` go to its neighbour `target`, which keeps its name. */
  readonly merge: { readonly target: number; readonly source: number };
  /** One shard's replicas to other places, or to more of them. */
  readonly rebalance: { readonly shard: number; readonly wanted: readonly Placement[] };
}

export type JobKind = keyof JobArgsOf;
export type JobState = 'queued' | 'running' | 'done' | 'failed' | 'cancelled';

/** A kind with what it needs: what `start-job` carries. */
export type PlanOf<K extends JobKind> = { readonly kind: K; readonly args: JobArgsOf[K] };
export type JobPlan = { [K in JobKind]: PlanOf<K> }[JobKind];

export type JobRecord = JobPlan & {
  readonly id: number;
  /** Chosen by who asked: a command that was sent twice starts one job. */
  readonly request: string;
  readonly state: JobState;
  /** What it does or waits for now, for people. */
  readonly step: string;
  /** Those it works on and those it has made; later jobs on any of them wait. */
  readonly shards: readonly number[];
  /** First buckets of the shards that a running job cuts off, ascending. */
  readonly cuts: readonly number[];
  /** Attempts to merge that were given up. */
  readonly tries: number;
  readonly error: string | null;
  /** Counted over all jobs in the order of their ends; unset: it is not over. */
  readonly ended?: number;
};

export const isOver = (job: JobRecord): boolean =>
  job.state !== 'queued' && job.state !== 'running';

/** Somebody has said that its disk is lost. */
export const isBeingReplaced = (jobs: readonly JobRecord[], node: number): boolean =>
  jobs.some((job) => job.kind === 'replace' && job.args.node === node && !isOver(job));
