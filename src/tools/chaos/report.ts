/**
 * The report of a chaos run, and the verdict of `--verify`, which is the last line of its text form.
 * A run without violations passes only if it had enough load and effective faults and the cluster
 * recovered; otherwise it is inconclusive.
 */
import type { FaultKind } from '../../launcher/fault-injector.js';
import { formatHistoryLine, type HistoryResult } from '../verify/history.js';
import type { Violation } from '../verify/linearizability.js';
import type { ReplicaFinding } from './checks.js';
import type { OrderingFinding } from './ordering.js';
import type { Reshards } from './resharder.js';
import type { TransactionFinding, WatchFinding } from './transactions.js';
import type { Via } from './workload-client.js';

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

/** Maximum number of operations printed per violation. */
const MAX_SHOWN = 30;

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

/** Formats the entries after a colon, if there are any. */
function details(counts: Record<string, number>, format: (name: string) => string): string {
  const entries = Object.entries(counts).map(([name, count]) => `${format(name)} ${count}`);
  return entries.length === 0 ? '' : `: ${entries.join(', ')}`;
}

function* verificationLines({ history, transactions, ordering, watches, replicas }: Verification) {
  if (history.kind === 'linearizable')
    yield `history     ${history.operations} operations on ${history.keys} keys checked`;
  const { transfers, audits, appends } = transactions;
  yield `multi-key   ${transfers} transfers, ${audits} audits and ${appends} list-append transactions checked`;
  yield* transactions.anomalies;
  yield `watches     ${watches.events} events checked`;
  yield* watches.anomalies;
  if (ordering !== null) {
    yield `ordering    ${ordering.pipelines} pipelines checked by ${ordering.reads} reads`;
    yield* ordering.anomalies;
  }
  if (replicas.kind === 'equal') yield `replicas    ${replicas.replicas} with equal digests`;
  for (const { key, part } of history.kind === 'violation' ? history.parts : []) {
    yield `key ${key}: these operations are not linearizable`;
    for (const op of part.slice(0, MAX_SHOWN)) yield `  ${formatHistoryLine(op)}`;
    if (part.length > MAX_SHOWN) yield `  and ${part.length - MAX_SHOWN} more`;
  }
}

function* reportLines(report: ChaosReport) {
  const { cluster, via, seed, durationMs, reshards, verification, verdict } = report;
  const { ok, refused, unknown, codes, longestGapMs } = report.operations;
  const perSecond = Math.round((ok * 1000) / durationMs);
  yield `cluster     ${cluster}, via ${via}, seed ${seed}, ${durationMs / 1000} s${report.interrupted ? ', interrupted' : ''}`;
  yield `operations  ${ok} ok (${perSecond}/s), ${refused} refused, ${unknown} unknown${details(codes, String)}`;
  yield 'faults';
  for (const [kind, { injected, effective, hits, nodes }] of report.faults) {
    const targets = details(nodes, (node) => `node ${node} ×`);
    yield `  ${kind.padEnd(10)} ${injected} injected, ${effective} with effect (${hits} hits)${targets}`;
  }
  if (reshards !== null) {
    const counts = Object.entries(reshards).map(
      ([kind, { done, failed }]) => `${kind} ${done}${failed === 0 ? '' : ` (${failed} failed)`}`,
    );
    yield `shards      ${counts.join(', ')}`;
  }
  yield `leaders     ${report.leaderChanges} changes`;
  yield `longest gap ${longestGapMs} ms without a success`;
  yield `afterwards  ${report.notServing ?? 'all shards available'}`;
  if (verification !== null) yield* verificationLines(verification);
  if (verdict?.kind === 'linearizable') yield verdict.kind;
  else if (verdict !== null) yield `${verdict.kind}: ${verdict.reasons.join('; ')}`;
}

export const formatChaosReport = (report: ChaosReport): string =>
  [...reportLines(report)].join('\n');

/** Converts the report to its `--json` form, whose field names must stay stable. */
export function chaosReportToJson({ verification, ...report }: ChaosReport): object {
  const { ok } = report.operations;
  return {
    ...report,
    proof: verification,
    operations: { ...report.operations, perSecond: (ok * 1000) / report.durationMs },
    faults: Object.fromEntries(report.faults),
  };
}
