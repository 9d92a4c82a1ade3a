/**
 * A command reads a consistent snapshot: values that are always written together are
 * seen together. Source: Bailis et al. 2014, "Scalable atomic visibility with RAMP transactions"
 * (fractured reads).
 */
import { type Backup, stringOf } from '../workload/backups.js';
import { ACCOUNTS, checkBalances } from '../workload/bank.js';
import type { Outcome } from '../workload/client.js';
import { assertInvariant, type Invariant } from './invariant.js';

export class AtomicReads implements Invariant {
  readonly name = 'atomic reads';
  checks = 0;

  onOutcome(outcome: Pick<Outcome, 'operation' | 'reply' | 'client' | 'return'>): void {
    const { operation, reply, client } = outcome;
    if (operation.checkAtomic === null || reply === undefined) return;
    this.checks++;
    const problem = operation.checkAtomic(reply);
    assertInvariant(this.name, problem === null, () => {
      return `client ${client} at ${outcome.return} ms, ${operation.name}: ${problem}`;
    });
  }

  onBackup({ keys, return: at }: Backup): void {
    this.checks++;
    const problem = checkBalances(ACCOUNTS.map((account) => Number(stringOf(keys.get(account)))));
    assertInvariant(this.name, problem === null, () => `in the backup at ${at} ms, ${problem}`);
  }
}
