/** Options, events and results of a chaos run. */
import type { Fault, FaultKind } from '../../launcher/fault-types.js';
import type { HistoryOp, HistoryResult } from '../verify/history.js';
import type { Reshards } from './resharder.js';
import type { Via } from './workload-client.js';

export interface ChaosOptions {
  /** The API that the workload uses. */
  readonly via: Via;
  readonly seed: number;
  readonly durationMs: number;
  /** Faults per minute for each enabled kind. */
  readonly rates: Rates;
  /** Also runs splits, merges, moves and leader transfers. */
  readonly reshard: boolean;
  /** Number of clients, each with one request in flight. */
  readonly clients: number;
  /** Target rate across all clients. */
  readonly opsPerSecond: number;
  readonly keys: number;
  readonly timeoutMs: number;
  /** Checks the history, transactions, watches and replicas after the run. */
  readonly verify: boolean;
  /** Path of the history file, or null to not record. */
  readonly record: string | null;
  /** Skips deleting the keys afterward. */
  readonly keep: boolean;
}

export type Rates = ReadonlyMap<FaultKind, number>;

/** Times are microseconds on the run's clock. */
export interface CompletedFault {
  readonly fault: Fault;
  readonly description: string;
  readonly nodes: readonly number[];
  readonly callUs: number;
  readonly returnUs: number;
  /** How many times the fault took effect. */
  readonly hits: number;
}

export interface OperationCounts extends Readonly<Record<HistoryResult, number>> {
  /** Rejected and unknown operations, by error code. */
  readonly codes: Readonly<Record<string, number>>;
  /** Longest interval without a successful operation. */
  readonly longestGapMs: number;
}

export interface FaultCounts {
  injected: number;
  effective: number;
  hits: number;
  /** How often each node was targeted. */
  readonly nodes: Record<string, number>;
}

/** Measurements of a finished run; input to `computeVerdict`. */
export interface Findings {
  readonly durationMs: number;
  readonly operations: OperationCounts;
  readonly faults: ReadonlyMap<FaultKind, FaultCounts>;
  readonly leaderChanges: number;
  /** Null unless resharding was enabled. */
  readonly reshards: Reshards | null;
  /**
   * The last error if some shard was still unavailable at the recovery deadline, otherwise null.
   */
  readonly notServing: string | null;
}

/** Results of the `--verify` checks. */
export interface Verification {
  readonly history: HistoryFinding;
  readonly transactions: TransactionFinding;
  /** Null if the cluster has no Redis port. */
  readonly ordering: OrderingFinding | null;
  readonly watches: WatchFinding;
  readonly replicas: ReplicaFinding;
}

/** The numbers of successful pipelines and of reads that checked their order. */
export interface OrderingFinding {
  readonly pipelines: number;
  readonly reads: number;
  readonly anomalies: readonly string[];
}

export interface WatchFinding {
  readonly events: number;
  readonly anomalies: readonly string[];
  /** Why watchers ended early or could not be checked. */
  readonly errors: readonly string[];
}

/** The numbers of successful transactions of each kind, and descriptions of any anomalies. */
export interface TransactionFinding {
  readonly transfers: number;
  readonly audits: number;
  readonly appends: number;
  readonly anomalies: readonly string[];
}

export type HistoryFinding =
  | { readonly kind: 'linearizable'; readonly operations: number; readonly keys: number }
  /** The checker gave up on these keys before it reached a result. */
  | { readonly kind: 'undecided'; readonly keys: readonly string[] }
  | {
      readonly kind: 'violation';
      readonly parts: readonly { readonly key: string; readonly part: readonly HistoryOp[] }[];
    };

export type ReplicaFinding =
  | { readonly kind: 'equal'; readonly replicas: number }
  /** The replicas never reported digests at the same index. `why` is the reason, for display. */
  | { readonly kind: 'not-compared'; readonly why: string }
  /** `what` describes each digest mismatch, quarantined replica and failed node. */
  | { readonly kind: 'differ'; readonly what: readonly string[] };

export type Verdict =
  | { readonly kind: 'linearizable' }
  | { readonly kind: 'violation'; readonly reasons: readonly string[] }
  | { readonly kind: 'inconclusive'; readonly reasons: readonly string[] };

export interface ChaosReport extends Findings {
  readonly cluster: string;
  readonly via: Via;
  readonly seed: number;
  /** Whether a signal ended the run early. */
  readonly interrupted: boolean;
  readonly verification: Verification | null;
  /** Null without `--verify`, or if the run was interrupted. */
  readonly verdict: Verdict | null;
  /** Why the recorded history is incomplete; null if it is complete or was not requested. */
  readonly unrecorded: string | null;
}
