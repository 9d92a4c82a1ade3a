import { formatHistoryLine } from '../verify/history.js';
import type { Findings, Verdict, Verification } from './verdict.js';
import type { Via } from './workload-client.js';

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
