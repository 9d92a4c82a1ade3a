/**
 * Computes the verdict of `--verify`. A run without violations passes only if it had enough load
 * and effective faults and the cluster recovered; otherwise it is inconclusive.
 */
import type { Findings, Proof, Verdict } from './types.js';

export const MIN_OPS_PER_SECOND = 100;
/** A run needs one effective fault per interval, on average. */
export const FAULT_EVERY_MS = 5_000;
export const MAX_UNKNOWN_SHARE = 0.2;
/** All shards must be available this long after the last fault. */
export const RECOVERY_MS = 10_000;

export function judge(findings: Findings, proof: Proof): Verdict {
  const wrong = violations(proof);
  if (wrong.length > 0) return { kind: 'violation', reasons: wrong };
  const doubts = [...weakness(findings), ...gaps(proof)];
  if (doubts.length > 0) return { kind: 'inconclusive', reasons: doubts };
  return { kind: 'linearizable' };
}

function violations({ history, replicas }: Proof): string[] {
  const keys = history.kind === 'violation' ? history.parts.map(({ key }) => key) : [];
  return [
    ...keys.map((key) => `the history of key ${key} is not linearizable`),
    ...(replicas.kind === 'differ' ? replicas.what : []),
  ];
}

/** Reasons why the run did not test enough to be conclusive. */
export function weakness(findings: Findings): string[] {
  const { operations, durationMs, notServing, reshards } = findings;
  const { ok, refused, unknown } = operations;
  const perSecond = (ok * 1000) / durationMs;
  const all = ok + refused + unknown;
  const effective = [...findings.faults.values()].reduce((sum, one) => sum + one.effective, 0);
  const wanted = Math.max(1, Math.floor(durationMs / FAULT_EVERY_MS));
  const found: string[] = [];
  if (perSecond < MIN_OPS_PER_SECOND) {
    const rate = perSecond.toFixed(1);
    found.push(
      `${rate} operations per second succeeded; at least ${MIN_OPS_PER_SECOND} are required`,
    );
  }
  if (effective < wanted) {
    found.push(`${effective} faults had an effect; a run of this length requires ${wanted}`);
  }
  if (unknown > MAX_UNKNOWN_SHARE * all) {
    const share = Math.round((100 * unknown) / all);
    found.push(`${share} % of the outcomes are unknown; the limit is ${100 * MAX_UNKNOWN_SHARE} %`);
  }
  if (reshards !== null && !Object.values(reshards).some(({ done }) => done > 0)) {
    found.push('no split, merge, move or leader transfer completed');
  }
  if (notServing !== null) {
    const seconds = RECOVERY_MS / 1000;
    found.push(`not every shard was available ${seconds} s after the last fault: ${notServing}`);
  }
  return found;
}

function gaps({ history, replicas }: Proof): string[] {
  const undecided = history.kind === 'undecided' ? history.keys : [];
  return [
    ...undecided.map((key) => `the history of key ${key} could not be decided in time`),
    ...(replicas.kind === 'not-compared' ? [replicas.why] : []),
  ];
}
