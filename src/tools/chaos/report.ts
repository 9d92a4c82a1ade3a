/** Formats a chaos report. The last line of the text form is the verdict. */
import { formatHistoryLine } from '../verify/history.js';
import type { ChaosReport, FaultCounts, Verdict, Verification } from './types.js';

/** Maximum number of operations printed per violation. */
const MAX_SHOWN = 30;

const formatNodeCounts = (nodes: FaultCounts['nodes']): string =>
  Object.entries(nodes)
    .map(([node, count]) => `node ${node} × ${count}`)
    .join(', ');

function faultLines({ faults }: ChaosReport): string[] {
  return [...faults].map(([kind, { injected, effective, hits, nodes }]) => {
    const counts = `${injected} injected, ${effective} with effect (${hits} hits)`;
    const targets = formatNodeCounts(nodes);
    return `  ${kind.padEnd(10)} ${counts}${targets === '' ? '' : `: ${targets}`}`;
  });
}

function reshardLines({ reshards }: ChaosReport): string[] {
  if (reshards === null) return [];
  const counts = Object.entries(reshards).map(([kind, { done, failed }]) => {
    return `${kind} ${done}${failed === 0 ? '' : ` (${failed} failed)`}`;
  });
  return [`shards      ${counts.join(', ')}`];
}

function verificationLines(verification: Verification): string[] {
  const { history, transactions, ordering, watches, replicas } = verification;
  const lines: string[] = [];
  if (history.kind === 'linearizable') {
    lines.push(`history     ${history.operations} operations on ${history.keys} keys checked`);
  }
  const { transfers, audits, appends, anomalies } = transactions;
  lines.push(
    `multi-key   ${transfers} transfers, ${audits} audits and ${appends} list-append transactions checked`,
    ...anomalies,
    `watches     ${watches.events} events checked`,
    ...watches.anomalies,
  );
  if (ordering !== null) {
    const { pipelines, reads } = ordering;
    lines.push(
      `ordering    ${pipelines} pipelines checked by ${reads} reads`,
      ...ordering.anomalies,
    );
  }
  if (replicas.kind === 'equal') lines.push(`replicas    ${replicas.replicas} with equal digests`);
  if (history.kind !== 'violation') return lines;
  for (const { key, part } of history.parts) {
    lines.push(`key ${key}: these operations are not linearizable`);
    for (const op of part.slice(0, MAX_SHOWN)) lines.push(`  ${formatHistoryLine(op)}`);
    if (part.length > MAX_SHOWN) lines.push(`  and ${part.length - MAX_SHOWN} more`);
  }
  return lines;
}

export function verdictLine(verdict: Verdict): string {
  if (verdict.kind === 'linearizable') return 'linearizable';
  return `${verdict.kind}: ${verdict.reasons.join('; ')}`;
}

export function formatChaosReport(report: ChaosReport): string {
  const { cluster, via, seed, durationMs, operations, leaderChanges, notServing } = report;
  const { ok, refused, unknown, codes, longestGapMs } = operations;
  const reasons = Object.entries(codes).map(([code, count]) => `${code} ${count}`);
  const perSecond = Math.round((ok * 1000) / durationMs);
  const lines = [
    `cluster     ${cluster}, via ${via}, seed ${seed}, ${durationMs / 1000} s${report.interrupted ? ', interrupted' : ''}`,
    `operations  ${ok} ok (${perSecond}/s), ${refused} refused, ${unknown} ` +
      `unknown${reasons.length === 0 ? '' : `: ${reasons.join(', ')}`}`,
    'faults',
    ...faultLines(report),
    ...reshardLines(report),
    `leaders     ${leaderChanges} changes`,
    `longest gap ${longestGapMs} ms without a success`,
    `afterwards  ${notServing === null ? 'all shards available' : notServing}`,
    ...(report.verification === null ? [] : verificationLines(report.verification)),
  ];
  if (report.verdict !== null) lines.push(verdictLine(report.verdict));
  return lines.join('\n');
}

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
