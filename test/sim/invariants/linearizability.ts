/**
 * Every key's history is linearizable, and rejected operations have no effect. Source: Herlihy and
 * Wing 1990, "Linearizability: a correctness condition for concurrent objects".
 */
import type { HistoryOp } from '../../../src/test-tools/verify/history.js';
import { checkHistory } from '../../test-tools/verify/check-history.js';
import type { Outcome } from '../workload/client.js';
import { assertInvariant, type Invariant } from './invariant.js';

/** Search step limit per key. */
const MAX_STEPS = 2_000_000;
/** Widens the staleness bound of stale reads to allow for clock drift. */
const DRIFT = 1.05;

export class Linearizability implements Invariant {
  readonly name = 'linearizability';
  readonly history: HistoryOp[] = [];
  checks = 0;

  onOutcome(outcome: Outcome): void {
    const { client, operation, result, reply, code } = outcome;
    for (const { op, key, args, impliedArgs, out } of operation.lines) {
      const observed = reply === undefined ? null : out(reply);
      if (result === 'ok' && observed === null) continue;
      const extraArgs = reply === undefined ? undefined : impliedArgs?.(reply);
      this.history.push({
        client,
        op,
        key,
        args: extraArgs === undefined ? args : [...args, ...extraArgs],
        call: Math.floor((outcome.call - operation.staleMs * DRIFT) * 1000),
        return: Math.ceil(outcome.return * 1000),
        result,
        out: { ...observed, ...(code === null ? {} : { code }) },
      });
    }
  }

  /** Checks the history so far. */
  check(): void {
    const verdict = checkHistory(this.history, { shouldStop: (_, steps) => steps > MAX_STEPS });
    this.checks += verdict.keys;
    assertInvariant(this.name, verdict.kind !== 'undecided', () => {
      return `keys ${verdict.kind === 'undecided' ? verdict.undecided : ''} cannot be decided`;
    });
    assertInvariant(this.name, verdict.kind !== 'violation', () => {
      const [first] = verdict.kind === 'violation' ? verdict.violations : [];
      const lines = first?.part.map((op) => JSON.stringify(op)) ?? [];
      return `key ${first?.key} is not linearizable:\n  ${lines.join('\n  ')}`;
    });
  }
}
