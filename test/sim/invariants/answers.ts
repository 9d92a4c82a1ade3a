/** Under faults, clients see only documented transient errors. After healing, they see none. */
import type { ErrorCode } from '../../../src/common/errors.js';
import type { Outcome } from '../load/client.js';
import { type Invariant, mustHold } from './invariant.js';

/** Errors that depend on the stored value and also occur in a healthy cluster. */
const OF_VALUES: ReadonlySet<string> = new Set<ErrorCode>(['WRONG_TYPE', 'NO_SUCH_KEY']);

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
  /** Set once all faults are healed and all earlier requests have completed. */
  healed = false;

  onOutcome({ operation, client, return: at, result, code }: Outcome): void {
    this.checks++;
    if (result === 'ok' || OF_VALUES.has(code ?? '')) return;
    mustHold(this.name, !this.healed && OF_FAULTS.has(code ?? ''), () => {
      const when = this.healed ? ', after healing' : '';
      return `client ${client} at ${at} ms, ${operation.name}: ${result}, ${code}${when}`;
    });
  }
}
