/**
 * A single-shard command reads a consistent snapshot: values that are always written together are
 * seen together. Source: Bailis et al. 2014, "Scalable atomic visibility with RAMP transactions"
 * (fractured reads).
 */
import type { Outcome } from '../load/client.js';
import { type Invariant, mustHold } from './invariant.js';

export class WholeReads implements Invariant {
  readonly name = 'atomic reads';
  checks = 0;

  onOutcome(outcome: Pick<Outcome, 'operation' | 'reply' | 'client' | 'return'>): void {
    const { operation, reply, client } = outcome;
    if (operation.torn === null || reply === null) return;
    this.checks++;
    const torn = operation.torn(reply);
    mustHold(this.name, torn === null, () => {
      return `client ${client} at ${outcome.return} ms, ${operation.name}: ${torn}`;
    });
  }
}
