/**
 * One client's session: 16 random bytes and sequence numbers, so that a shard knows a copy of a
 * write when it comes (Raft dissertation, section 6.3; RIFL, Lee et al. 2015). `mark` is the lowest
 * sequence still waited for: below it the shards may forget, as soon as the time that came with the
 * mark is too old. So nothing below may have a later time, or a late copy of it would run again.
 */
import { randomBytes } from 'node:crypto';
import { assert } from '../common/assert.js';
import type { EpochMs } from '../common/ids.js';

export class Sequences {
  /** Latin1, 16 characters. */
  readonly session: string = randomBytes(16).toString('latin1');
  #next = 1;
  #mark = 1;
  /** The latest time of a settled sequence that may have been applied. */
  #latest = 0;
  readonly #settled = new Set<number>();

  /**
   * The mark to send with this time. Cluster time as a client knows it can go back: it is told anew
   * now and then, and may read that late. Until it has caught up the mark says nothing.
   */
  markAt(time: EpochMs): number {
    return time < this.#latest ? 1 : this.#mark;
  }

  take(): number {
    return this.#next++;
  }

  /**
   * Nobody waits for this one any more, whatever came of it. `firstAttempt`: the time it was sent
   * with; null: no shard has taken it nor will.
   */
  settle(sequence: number, firstAttempt: EpochMs | null): void {
    assert(sequence >= this.#mark && sequence < this.#next, 'a sequence settles once');
    if (firstAttempt !== null && firstAttempt > this.#latest) this.#latest = firstAttempt;
    if (sequence !== this.#mark) {
      this.#settled.add(sequence);
      return;
    }
    this.#mark++;
    while (this.#settled.size > 0 && this.#settled.delete(this.#mark)) this.#mark++;
  }
}
