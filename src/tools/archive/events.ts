/** What the archiver tells its operator. */
import type { Clock } from '../../common/clock.js';

export interface ArchiverEvent {
  readonly level: 'info' | 'warning';
  readonly event:
    | 'waiting'
    | 'resumed'
    | 'chain-started'
    | 'full-backup'
    | 'gap'
    | 'verified'
    | 'damaged'
    | 'forked'
    | 'pruned'
    | 'failing'
    | 'recovered'
    | 'stopped';
  readonly message: string;
}

export type OnEvent = (event: ArchiverEvent) => void;

/** A failover ends sooner. */
const QUIET_MS = 3000;
const REPEAT_MS = 60_000;

/** Reports an activity that keeps failing once a minute, and then its recovery. */
export class FailureReporter {
  readonly #clock: Clock;
  readonly #onEvent: OnEvent;
  readonly #activity: string;
  #reportAt: number | null = null;
  #wasReported = false;

  /** @param activity - Completes "cannot ...". */
  constructor({ clock, onEvent }: { clock: Clock; onEvent: OnEvent }, activity: string) {
    this.#clock = clock;
    this.#onEvent = onEvent;
    this.#activity = activity;
  }

  onFailure(reason: string): void {
    const now = this.#clock.monotonic();
    this.#reportAt ??= now + QUIET_MS;
    if (now < this.#reportAt) return;
    this.#reportAt = now + REPEAT_MS;
    this.#wasReported = true;
    this.#onEvent({
      level: 'warning',
      event: 'failing',
      message: `cannot ${this.#activity}, retrying: ${reason}`,
    });
  }

  onSuccess(): void {
    if (this.#wasReported)
      this.#onEvent({ level: 'info', event: 'recovered', message: `can ${this.#activity} again` });
    this.#reportAt = null;
    this.#wasReported = false;
  }
}
