/**
 * A client gets what it asked for, or a refusal that is written down for the trouble it met; once
 * every fault is over it is refused nothing any more, reads and writes alike.
 * Source: DESIGN section 8, "Errors"; src/common/errors.ts.
 */
import type { ErrorCode } from '../../../src/common/errors.js';
import type { Outcome } from '../load/client.js';
import { type Invariant, mustHold } from './invariant.js';

/** What a healthy cluster says too: the command does not fit the value that it met. */
const OF_VALUES: ReadonlySet<string> = new Set<ErrorCode>(['WRONG_TYPE', 'NO_SUCH_KEY']);

/** What faults may lead to. */
const OF_FAULTS: ReadonlySet<string> = new Set<ErrorCode>([
  'FULL',
  'NOT_READY',
  'NO_LEADER',
  'OVERLOADED',
  'OUTCOME_UNKNOWN',
  'TIMEOUT',
]);

export class Answers implements Invariant {
  readonly name = 'clients are served';
  checks = 0;
  /** The faults are over, and what was asked under them is answered. */
  healed = false;

  onOutcome({ operation, client, return: at, result, code }: Outcome): void {
    this.checks++;
    if (result === 'ok' || OF_VALUES.has(code ?? '')) return;
    mustHold(this.name, !this.healed && OF_FAULTS.has(code ?? ''), () => {
      const when = this.healed ? ', with no fault left' : '';
      return `client ${client} at ${at} ms, ${operation.name}: ${result}, ${code}${when}`;
    });
  }
}
