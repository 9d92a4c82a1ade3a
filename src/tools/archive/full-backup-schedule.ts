/**
 * Decides when the archiver takes a full backup, and so starts a new chain.
 *
 * A *setback* is a gap, a damaged chain or a failed full backup. Each calls for another full backup. But
 * gaps are often caused by overload, which one full backup after another would prolong. So the rest
 * after a full backup starts at 2 s, and doubles with each further setback:
 *
 * 1. At 09:00:00, chain 4 ends in a gap. Its full backup ended hours ago, so chain 5 starts at once.
 * 2. At 09:10:00, chain 5's backup is stored, and a second later there is another gap. That is the
 *    second setback, so chain 6 starts no earlier than 09:10:04.
 * 3. At 09:15:00, chain 6's backup fails. That is the third, so chain 7 waits until 09:15:08.
 *
 * The count starts again once a chain succeeds another without a gap, or if a setback comes an hour or
 * more after the last full backup.
 */
import type { Mark } from '../../api/archive.js';
import { Backoff } from '../../common/backoff.js';
import type { ArchiverContext } from './context.js';
import type { OpenChain } from './open-chains.js';

const REST = new Backoff(2000, 30 * 60_000);
const FORGET_SETBACKS_MS = 60 * 60_000;

export class FullBackupSchedule {
  readonly #context: ArchiverContext;
  #setbacks = 0;
  /** When the last full backup was stored or failed, in monotonic time. */
  #lastEndedAt = -Infinity;

  constructor(context: ArchiverContext) {
    this.#context = context;
  }

  get hasSetbacks(): boolean {
    return this.#setbacks > 0;
  }

  /** Whether the cluster has had its rest since the last full backup. */
  get hasRested(): boolean {
    const restMs = this.hasSetbacks ? REST.delayMs(this.#setbacks - 1) : 0;
    return this.#context.clock.monotonic() >= this.#lastEndedAt + restMs;
  }

  /**
   * Whether a new chain is needed at the time of a mark: none is open, the newest has reached the age
   * of `fullEveryMs`, or the wall clocks have jumped since it began. After a jump, a new chain keeps
   * the times within most chains ascending.
   */
  isDue(newest: OpenChain | undefined, { manifest: { createdAt, wallOffsetMs } }: Mark): boolean {
    if (newest === undefined || newest.wallOffsetMs !== wallOffsetMs) return true;
    return createdAt - newest.writer.identity.startedAt >= this.#context.options.fullEveryMs;
  }

  /** Lengthens the backoff between full backups. Call after a gap or damage. */
  countSetback(): void {
    const isRecent = this.#context.clock.monotonic() - this.#lastEndedAt < FORGET_SETBACKS_MS;
    this.#setbacks = isRecent ? this.#setbacks + 1 : 1;
  }

  onFailed(): void {
    this.countSetback();
    this.#lastEndedAt = this.#context.clock.monotonic();
  }

  /** @param isSuccessor - Whether the previous chain is still open, which shows that the trouble is over. */
  onStored(isSuccessor: boolean): void {
    if (isSuccessor) this.#setbacks = 0;
    this.#lastEndedAt = this.#context.clock.monotonic();
  }
}
