/** Pauses between slow handlers, so that together they cannot delay Raft's heartbeats for long. */
import type { RouterDeps } from '../router/types.js';

/** Handlers may run for this long in one event-loop iteration before the pause. */
const MAX_BUSY_MS = 50;
const PAUSE_MS = 20;

export class Pacer {
  readonly #clock: Pick<RouterDeps, 'monotonic' | 'after' | 'defer'>;
  #busyMs = 0;
  #pause: Promise<void> | null = null;

  constructor(clock: Pick<RouterDeps, 'monotonic' | 'after' | 'defer'>) {
    this.#clock = clock;
  }

  async run<T>(work: () => T): Promise<T> {
    const clock = this.#clock;
    while (this.#pause !== null) await this.#pause;
    const startedAt = clock.monotonic();
    const result = work();
    const elapsedMs = clock.monotonic() - startedAt;
    if (this.#busyMs === 0 && elapsedMs > 0)
      clock.defer(() => {
        this.#busyMs = 0;
      });
    this.#busyMs += elapsedMs;
    if (this.#busyMs >= MAX_BUSY_MS) {
      this.#pause = new Promise((resolve) =>
        clock.after(PAUSE_MS, () => {
          this.#pause = null;
          resolve();
        }),
      );
    }
    return result;
  }
}
