/**
 * Aligns the ReadIndex rounds of all groups on a node so that they share network messages. A round
 * costs a round trip to every peer however few reads it carries. While a large batch of rounds is
 * in flight, new reads therefore wait for it to finish. They do not wait under light load or when
 * replies are slow.
 */
import type { Clock } from '../common/clock.js';
import type { GroupId } from '../common/ids.js';

const MIN_READS_TO_DELAY = 8;
const MAX_DELAY_MS = 2;

export class ReadIndexBatcher {
  readonly #clock: Clock;
  readonly #wake: (group: GroupId) => void;
  readonly #delayed = new Set<GroupId>();
  /** The latest batch's number, read count, outstanding rounds and start time. */
  #batch = 0;
  #reads = 0;
  #rounds = 0;
  #startedAt = 0;
  /** Whether the batch started in this event-loop iteration, so that new rounds still join it. */
  #batchOpen = false;
  #isTimerArmed = false;

  /** @param wake - Called when a delayed group may start its round. */
  constructor(clock: Clock, wake: (group: GroupId) => void) {
    this.#clock = clock;
    this.#wake = wake;
  }

  /** Closes the current batch. Rounds started in the same event-loop iteration form one batch. */
  beginIteration(): void {
    this.#batchOpen = false;
  }

  /** Whether the group may start a round now. If not, it is woken later. */
  canStartRound(group: GroupId): boolean {
    if (this.#batchOpen || this.#rounds === 0 || this.#reads < MIN_READS_TO_DELAY) return true;
    const remainingMs = MAX_DELAY_MS - (this.#clock.monotonic() - this.#startedAt);
    if (remainingMs <= 0) return true;
    this.#delayed.add(group);
    this.#arm(remainingMs);
    return false;
  }

  /** Registers a round and returns the batch number to pass to `endRound`. */
  startRound(reads: number): number {
    if (!this.#batchOpen) {
      this.#batchOpen = true;
      this.#batch++;
      this.#reads = 0;
      this.#rounds = 0;
      this.#startedAt = this.#clock.monotonic();
    }
    this.#reads += reads;
    this.#rounds++;
    return this.#batch;
  }

  /** Called when a round is confirmed or lost. */
  endRound(batch: number): void {
    if (batch === this.#batch && --this.#rounds === 0) this.#release();
  }

  #release(): void {
    if (this.#delayed.size === 0) return;
    const delayed = [...this.#delayed];
    this.#delayed.clear();
    for (const group of delayed) this.#wake(group);
  }

  #arm(ms: number): void {
    if (this.#isTimerArmed) return;
    this.#isTimerArmed = true;
    this.#clock.after(Math.ceil(ms), () => {
      this.#isTimerArmed = false;
      this.#release();
    });
  }
}
