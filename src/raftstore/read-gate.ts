/**
 * Aligns the ReadIndex rounds of all groups on a node so that they share network messages. A round
 * costs a round trip to every peer however few reads it carries. While a large batch of rounds is
 * in flight, new reads therefore wait for it to finish. They do not wait under light load or when
 * replies are slow.
 */
import type { Clock } from '../common/clock.js';
import type { GroupId } from '../common/ids.js';

const FILLED_READS = 8;
const HOLD_MS = 2;

export class ReadGate {
  readonly #clock: Clock;
  readonly #wake: (group: GroupId) => void;
  readonly #held = new Set<GroupId>();
  /** The latest batch's number, read count, outstanding rounds and start time. */
  #batch = 0;
  #reads = 0;
  #rounds = 0;
  #since = 0;
  /** Whether the batch started in this event-loop iteration, so that new rounds still join it. */
  #begun = false;
  #armed = false;

  /** @param wake - Called when a delayed group may start its round. */
  constructor(clock: Clock, wake: (group: GroupId) => void) {
    this.#clock = clock;
    this.#wake = wake;
  }

  /** Closes the current batch. Rounds started in the same event-loop iteration form one batch. */
  beginTurn(): void {
    this.#begun = false;
  }

  /** Whether the group may start a round now. If not, it is woken later. */
  mayAsk(group: GroupId): boolean {
    if (this.#begun || this.#rounds === 0 || this.#reads < FILLED_READS) return true;
    const left = HOLD_MS - (this.#clock.monotonic() - this.#since);
    if (left <= 0) return true;
    this.#held.add(group);
    this.#arm(left);
    return false;
  }

  /** Registers a round and returns the batch number to pass to `endRound`. */
  begin(reads: number): number {
    if (!this.#begun) {
      this.#begun = true;
      this.#batch++;
      this.#reads = 0;
      this.#rounds = 0;
      this.#since = this.#clock.monotonic();
    }
    this.#reads += reads;
    this.#rounds++;
    return this.#batch;
  }

  /** Called when a round is confirmed or lost. */
  end(batch: number): void {
    if (batch === this.#batch && --this.#rounds === 0) this.#release();
  }

  #release(): void {
    if (this.#held.size === 0) return;
    const held = [...this.#held];
    this.#held.clear();
    for (const group of held) this.#wake(group);
  }

  #arm(ms: number): void {
    if (this.#armed) return;
    this.#armed = true;
    this.#clock.after(Math.ceil(ms), () => {
      this.#armed = false;
      this.#release();
    });
  }
}
