/** What the doors need from the node besides the router: administration and topology. */
import type { BalanceStatus, BalanceVerb } from '../common/balance.js';
import type { JobRequest, JobStatus } from '../common/jobs.js';
import type { ClusterStatus, Topology } from '../common/status.js';

/** Splits, moves and the like: each lives in the meta group, whoever asked for it. */
export interface JobsAdmin {
  /** `request` is the caller's own word for it: sent twice it starts one job. */
  start(request: string, job: JobRequest, timeoutMs: number): Promise<JobStatus>;
  /** The job as it would be; nothing is begun. */
  preview(job: JobRequest): Promise<JobStatus>;
  /** Takes back what is begun; rejects CONFLICT when it is too late. */
  cancel(job: number, timeoutMs: number): Promise<JobStatus>;
  /** Answers when the job is over, or after `waitMs` with how far it has come. */
  watch(job: number, waitMs: number): Promise<JobStatus>;
  /** Open ones and the last that are over. */
  list(): Promise<readonly JobStatus[]>;
}

/** Administrative operations; each rejects with an RkvError. */
export interface Admin {
  status(timeoutMs: number): Promise<ClusterStatus>;
  topology(): Topology;
  /** Calls back at once and whenever the topology changes; returns the way to stop that. */
  watchTopology(onChange: (topology: Topology) => void): () => void;
  transferLeader(shard: number, toNode: number, timeoutMs: number): Promise<void>;
  /** A linearizable write and read through every shard, in the reserved database. */
  probe(timeoutMs: number): Promise<{ readonly shards: readonly number[] }>;
  readonly jobs: JobsAdmin;
  balance(verb: BalanceVerb, timeoutMs: number): Promise<BalanceStatus>;
  /** Takes back that it is drained. */
  serveNode(node: number, timeoutMs: number): Promise<void>;
  /** For good; rejects CONFLICT while it serves. */
  removeNode(node: number, timeoutMs: number): Promise<void>;
  /** Effective options of this node, for the bench's printed configuration. */
  options(): Readonly<Record<string, string | number | boolean | null>>;
  /** Reads a key from this node's own replica at its applied index (kill-loop, verification). */
  localRead(database: number, key: Uint8Array): Promise<Uint8Array | null>;
}
