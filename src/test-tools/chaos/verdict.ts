/**
 * The verdict of `--verify`. A run without violations passes only if it had enough load and
 * effective faults and the cluster recovered; otherwise it is inconclusive.
 */

import type { FaultKind } from '../../launcher/fault-injector.js';
import type { HistoryResult } from '../verify/history.js';
import type { Violation } from '../verify/linearizability.js';
import type { ReplicaFinding } from './checks.js';
import type { OrderingFinding } from './ordering.js';
import type { Reshards } from './resharder.js';
import type { TransactionFinding } from './transactions.js';
import type { WatchFinding } from './watchers.js';

const MIN_OPS_PER_SECOND = 100;
/** A run needs one effective fault per interval, on average. */
const FAULT_INTERVAL_MS = 5_000;
const MAX_UNKNOWN_PERCENT = 20;
/** All shards must be available this long after the last fault. */
export const RECOVERY_MS = 10_000;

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
  /** The last error if some shard was still unavailable at the recovery deadline, otherwise null. */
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

export type HistoryFinding =
  | { readonly kind: 'linearizable'; readonly operations: number; readonly keys: number }
  /** The checker gave up on these keys before it reached a result. */
  | { readonly kind: 'undecided'; readonly keys: readonly string[] }
  | { readonly kind: 'violation'; readonly parts: readonly Pick<Violation, 'key' | 'part'>[] };

export type Verdict =
  | { readonly kind: 'linearizable' }
  | { readonly kind: 'violation' | 'inconclusive'; readonly reasons: readonly string[] };

export function computeVerdict(findings: Findings, verification: Verification): Verdict {
  const violated = [...violations(verification)];
  if (violated.length > 0) return { kind: 'violation', reasons: violated };
  const reasons = [...unmetRequirements(findings), ...incompleteChecks(verification)];
  return reasons.length > 0 ? { kind: 'inconclusive', reasons } : { kind: 'linearizable' };
}

function* violations({ history, transactions, ordering, watches, replicas }: Verification) {
  if (history.kind === 'violation')
    for (const { key } of history.parts) yield `the history of key ${key} is not linearizable`;
  if (transactions.anomalies.length > 0) yield 'transactions are not strictly serializable';
  if (ordering?.anomalies.length) yield 'pipelined commands took effect out of order';
  if (watches.anomalies.length > 0) yield 'watch events do not match the writes';
  if (replicas.kind === 'differ') yield* replicas.what;
}

/** Reasons why the run did not test enough to be conclusive. */
function* unmetRequirements({ operations, faults, durationMs, notServing, reshards }: Findings) {
  const { ok, refused, unknown } = operations;
  const perSecond = (ok * 1000) / durationMs;
  if (perSecond < MIN_OPS_PER_SECOND)
    yield `${perSecond.toFixed(1)} operations per second succeeded; at least ${MIN_OPS_PER_SECOND} are required`;
  const effective = [...faults.values()].reduce((sum, counts) => sum + counts.effective, 0);
  const required = Math.max(1, Math.floor(durationMs / FAULT_INTERVAL_MS));
  if (effective < required)
    yield `${effective} faults had an effect; a run of this length requires ${required}`;
  const unknownPercent = (100 * unknown) / (ok + refused + unknown);
  if (unknownPercent > MAX_UNKNOWN_PERCENT)
    yield `${Math.round(unknownPercent)} % of the outcomes are unknown; the limit is ${MAX_UNKNOWN_PERCENT} %`;
  if (reshards !== null && !Object.values(reshards).some(({ done }) => done > 0))
    yield 'no split, merge, move or leader transfer completed';
  if (notServing !== null)
    yield `not every shard was available ${RECOVERY_MS / 1000} s after the last fault: ${notServing}`;
}

function* incompleteChecks({ history, transactions, ordering, watches, replicas }: Verification) {
  if (history.kind === 'undecided')
    for (const key of history.keys) yield `the history of key ${key} could not be decided in time`;
  if (transactions.transfers === 0) yield 'no bank transfer committed';
  if (transactions.appends === 0) yield 'no list-append transaction committed';
  if (ordering?.pipelines === 0 || ordering?.reads === 0) yield 'no pipeline was checked';
  for (const error of watches.errors) yield `a watcher was not checked: ${error}`;
  if (replicas.kind === 'not-compared') yield replicas.why;
}
