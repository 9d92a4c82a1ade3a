/**
 * Computes the verdict of `--verify`. A run without violations passes only if it had enough load
 * and effective faults and the cluster recovered; otherwise it is inconclusive.
 */
import type { Findings, Verdict, Verification } from './types.js';

export const MIN_OPS_PER_SECOND = 100;
/** A run needs one effective fault per interval, on average. */
export const FAULT_INTERVAL_MS = 5_000;
export const MAX_UNKNOWN_RATIO = 0.2;
/** All shards must be available this long after the last fault. */
export const RECOVERY_MS = 10_000;

export function computeVerdict(findings: Findings, verification: Verification): Verdict {
  const violated = violations(verification);
  if (violated.length > 0) return { kind: 'violation', reasons: violated };
  const inconclusive = [...unmetRequirements(findings), ...incompleteChecks(verification)];
  if (inconclusive.length > 0) return { kind: 'inconclusive', reasons: inconclusive };
  return { kind: 'linearizable' };
}

function violations({
  history,
  transactions,
  ordering,
  watches,
  replicas,
}: Verification): string[] {
  const keys = history.kind === 'violation' ? history.parts.map(({ key }) => key) : [];
  return [
    ...keys.map((key) => `the history of key ${key} is not linearizable`),
    ...(transactions.anomalies.length > 0 ? ['transactions are not strictly serializable'] : []),
    ...(ordering?.anomalies.length ? ['pipelined commands took effect out of order'] : []),
    ...(watches.anomalies.length > 0 ? ['watch events do not match the writes'] : []),
    ...(replicas.kind === 'differ' ? replicas.what : []),
  ];
}

/** Reasons why the run did not test enough to be conclusive. */
export function unmetRequirements(findings: Findings): string[] {
  const { operations, durationMs, notServing, reshards } = findings;
  const { ok, refused, unknown } = operations;
  const perSecond = (ok * 1000) / durationMs;
  const all = ok + refused + unknown;
  const effective = [...findings.faults.values()].reduce(
    (sum, counts) => sum + counts.effective,
    0,
  );
  const required = Math.max(1, Math.floor(durationMs / FAULT_INTERVAL_MS));
  const reasons: string[] = [];
  if (perSecond < MIN_OPS_PER_SECOND) {
    const rate = perSecond.toFixed(1);
    reasons.push(
      `${rate} operations per second succeeded; at least ${MIN_OPS_PER_SECOND} are required`,
    );
  }
  if (effective < required) {
    reasons.push(`${effective} faults had an effect; a run of this length requires ${required}`);
  }
  if (unknown > MAX_UNKNOWN_RATIO * all) {
    const percent = Math.round((100 * unknown) / all);
    reasons.push(
      `${percent} % of the outcomes are unknown; the limit is ${100 * MAX_UNKNOWN_RATIO} %`,
    );
  }
  if (reshards !== null && !Object.values(reshards).some(({ done }) => done > 0)) {
    reasons.push('no split, merge, move or leader transfer completed');
  }
  if (notServing !== null) {
    const seconds = RECOVERY_MS / 1000;
    reasons.push(`not every shard was available ${seconds} s after the last fault: ${notServing}`);
  }
  return reasons;
}

function incompleteChecks({
  history,
  transactions,
  ordering,
  watches,
  replicas,
}: Verification): string[] {
  const undecided = history.kind === 'undecided' ? history.keys : [];
  return [
    ...undecided.map((key) => `the history of key ${key} could not be decided in time`),
    ...(transactions.transfers === 0 ? ['no bank transfer committed'] : []),
    ...(transactions.appends === 0 ? ['no list-append transaction committed'] : []),
    ...(ordering?.pipelines === 0 || ordering?.reads === 0 ? ['no pipeline was checked'] : []),
    ...watches.errors.map((error) => `a watcher was not checked: ${error}`),
    ...(replicas.kind === 'not-compared' ? [replicas.why] : []),
  ];
}
