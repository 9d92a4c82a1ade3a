/**
 * Exponential backoff for snapshots that the receiver rejected, usually for lack of disk space.
 * Each attempt costs a store snapshot and a partial transfer. Raft retries as soon as it learns of
 * a failure, so the backoff works by delaying that report.
 */
import type { Clock } from '../common/clock.js';

const FIRST_WAIT_MS = 1_000;
const LONGEST_WAIT_MS = 15_000;

/** Whether the error is a `SnapshotError` caused by the receiver's rejection. */
export const isRefusal = (error: unknown): boolean =>
  (error as { readonly outcome?: unknown } | null)?.outcome === 'refused';

export class SnapshotBackoff {
  readonly #clock: Clock;
  /** Keyed by group and receiver. */
  readonly #waits = new Map<string, number>();
  readonly #waiting = new Map<string, { readonly due: number; readonly tell: () => void }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Schedules `report` after a rejection. The first in a series is reported immediately. */
  add(key: string, tell: () => void): void {
    const wait = this.#waits.get(key) ?? 0;
    this.#waits.set(key, Math.min(Math.max(FIRST_WAIT_MS, 2 * wait), LONGEST_WAIT_MS));
    if (wait === 0) tell();
    else this.#waiting.set(key, { due: this.#clock.monotonic() + wait, tell });
  }

  /** Call after any outcome other than a rejection. */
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
