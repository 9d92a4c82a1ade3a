/**
 * Transactions are strictly serializable, and one that passes its WATCH check saw the state its
 * client read. Source: Adya 1999; Kingsbury and Alvaro, "Elle", VLDB 2020.
 */
import {
  checkListAppend,
  type ListTransaction,
} from '../../../src/test-tools/verify/list-append.js';
import type { Outcome } from '../workload/client.js';
import { assertInvariant, type Invariant } from './invariant.js';

export class Transactions implements Invariant {
  readonly name = 'strict serializability';
  checks = 0;
  readonly #history: ListTransaction[] = [];

  onOutcome(outcome: Outcome): void {
    const { client, operation, result, reply } = outcome;
    const observation = operation.lists?.(reply);
    if (observation === undefined) return;
    this.#history.push({
      client,
      call: outcome.call,
      return: outcome.return,
      result: observation.aborted ? 'refused' : result,
      steps: observation.steps,
    });
  }

  /** Checks the history so far. */
  check(): void {
    const [first] = checkListAppend(this.#history);
    this.checks += this.#history.length;
    assertInvariant(this.name, first === undefined, () => first?.description ?? '');
  }
}
