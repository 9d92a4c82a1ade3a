/**
 * Snapshots that their receiver did not want, most often for want of room. The next one may fare as
 * badly, and each costs a view of the store and a part of the way: so the core hears of it later
 * each time, and begins the next one only then.
 */
import type { Clock } from '../common/clock.js';

const FIRST_WAIT_MS = 1_000;
const LONGEST_WAIT_MS = 15_000;

/** What a transport's errors say of a receiver that said no (SnapshotError). */
export const isRefusal = (error: unknown): boolean =>
  (error as { readonly outcome?: unknown } | null)?.outcome === 'refused';

export class SnapshotBackoff {
  readonly #clock: Clock;
  /** By group and receiver: how long it waits after the next refusal. */
  readonly #waits = new Map<string, number>();
  readonly #waiting = new Map<string, { readonly due: number; readonly tell: () => void }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Tells at once after the first refusal in a row. */
  add(key: string, tell: () => void): void {
    const wait = this.#waits.get(key) ?? 0;
    this.#waits.set(key, Math.min(Math.max(FIRST_WAIT_MS, 2 * wait), LONGEST_WAIT_MS));
    if (wait === 0) tell();
    else this.#waiting.set(key, { due: this.#clock.monotonic() + wait, tell });
  }

  /** The last one was not refused. */
  forget(key: string): void {
    this.#waits.delete(key);
  }

  onTick(): void {
    for (const [key, { due, tell }] of this.#waiting) {
      if (this.#clock.monotonic() < due) continue;
      this.#waiting.delete(key);
      tell();
    }
  }
}
