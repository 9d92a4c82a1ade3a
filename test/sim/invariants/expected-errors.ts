/** Under faults, clients see only documented transient errors. After healing, they see none. */
import type { ErrorCode } from '../../../src/common/errors.js';
import type { Outcome } from '../workload/client.js';
import { assertInvariant, type Invariant } from './invariant.js';

/** Errors that depend on the stored value and also occur in a healthy cluster. */
const DATA_ERRORS: ReadonlySet<string> = new Set<ErrorCode>(['WRONG_TYPE', 'NO_SUCH_KEY']);

const TRANSIENT_ERRORS: ReadonlySet<string> = new Set<ErrorCode>([
  'CANCELLED',
  'FULL',
  'NOT_READY',
  'NO_LEADER',
  'OVERLOADED',
  'OUTCOME_UNKNOWN',
  'TIMEOUT',
]);

export class ExpectedErrors implements Invariant {
  readonly name = 'clients are served';
  checks = 0;
  /** Set once all faults are healed and all earlier requests have completed. */
  healed = false;

  onOutcome({ operation, client, return: at, result, code }: Outcome): void {
    this.checks++;
    if (result === 'ok' || DATA_ERRORS.has(code ?? '')) return;
    assertInvariant(this.name, !this.healed && TRANSIENT_ERRORS.has(code ?? ''), () => {
      const when = this.healed ? ', after healing' : '';
      return `client ${client} at ${at} ms, ${operation.name}: ${result}, ${code}${when}`;
    });
  }
}
