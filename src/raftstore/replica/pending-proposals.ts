/**
 * Maps proposed log indexes to the requests waiting for them. If an entry with a different term is
 * applied at a proposal's index, the proposal was overwritten and can never commit.
 */
import { assert } from '../../common/assert.js';
import type { MonoMs } from '../../common/time.js';
import type { LogIndex, Term } from '../../shard/ids.js';

/** A request waiting for its entry to be applied. */
export interface Waiter<A> {
  readonly deadline: MonoMs;
  readonly done: (result: A) => void;
}

interface PendingProposal<A> {
  readonly index: LogIndex;
  readonly term: Term;
  /** One per command. Null once that request has timed out. */
  readonly waiters: (Waiter<A> | null)[];
}

export class PendingProposals<A> {
  #proposals: PendingProposal<A>[] = [];

  add(index: LogIndex, term: Term, waiters: readonly Waiter<A>[]): void {
    this.#proposals.push({ index, term, waiters: [...waiters] });
  }

  /**
   * Completes the proposals up to `index`. `resultAt(i)` is the result of the entry's i-th command;
   * overwritten proposals get `overwrittenResult`.
   */
  onApplied(
    index: LogIndex,
    term: Term,
    count: number,
    resultAt: (i: number) => A,
    overwrittenResult: A,
  ): void {
    for (;;) {
      const proposal = this.#proposals[0];
      if (proposal === undefined || proposal.index > index) return;
      this.#proposals.shift();
      if (proposal.index < index || proposal.term !== term) {
        for (const waiter of proposal.waiters) waiter?.done(overwrittenResult);
        continue;
      }
      assert(proposal.waiters.length === count, 'expected one outcome per command');
      proposal.waiters.forEach((waiter, i) => {
        waiter?.done(resultAt(i));
      });
    }
  }

  /** Fails all waiters. Their entries may still commit, so the result must not invite a retry. */
  rejectAll(unknownResult: A): void {
    const proposals = this.#proposals;
    this.#proposals = [];
    for (const proposal of proposals)
      for (const waiter of proposal.waiters) waiter?.done(unknownResult);
  }

  /** Fails waiters past their deadline. Their proposals stay in the queue. */
  rejectTimedOut(now: MonoMs, timeoutResult: A): void {
    for (const { waiters } of this.#proposals) {
      waiters.forEach((waiter, i) => {
        if (waiter === null || waiter.deadline > now) return;
        waiters[i] = null;
        waiter.done(timeoutResult);
      });
    }
  }
}
