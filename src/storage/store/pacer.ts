/** Makes background work yield the disk to requests. */
import { type Clock, sleep } from '../../common/clock.js';
import type { OrderedStore, StoreSnapshot } from '../engine/ordered-store.js';

/** A background task runs at least a quarter of the time, so that it finishes under any load. */
const MAX_PAUSE_FACTOR = 3;
/** Shutdown waits for a pause to end. */
const MAX_PAUSE_MS = 1000;
const TIMER_RESOLUTION_MS = 1;

export class Pacer {
  readonly #store: OrderedStore;
  readonly #clock: Clock;

  constructor(store: OrderedStore, clock: Clock) {
    this.#store = store;
    this.#clock = clock;
  }

  /**
   * Runs one step of a task, and then pauses for the step's duration once per point read that is
   * waiting for the disk. Do not call it inside `BatchWriter.write`, where it would delay flushes.
   */
  async run<T>(step: () => Promise<T>): Promise<T> {
    const startedAt = this.#clock.monotonic();
    const result = await step();
    const factor = Math.min(this.#store.tables?.reads.pendingReads ?? 0, MAX_PAUSE_FACTOR);
    const pauseMs = Math.min(factor * (this.#clock.monotonic() - startedAt), MAX_PAUSE_MS);
    if (pauseMs >= TIMER_RESOLUTION_MS) await sleep(this.#clock, pauseMs);
    return result;
  }

  /** Opens a snapshot of the store, each read of which is a step. */
  snapshot(): StoreSnapshot {
    const snapshot = this.#store.snapshot();
    return {
      iterate: (range) => {
        const iterator = snapshot.iterate(range);
        return {
          next: (count) => this.run(() => iterator.next(count)),
          seek: (key) => iterator.seek(key),
          close: () => iterator.close(),
        };
      },
      getMany: (keys) => this.run(() => snapshot.getMany(keys)),
      close: () => snapshot.close(),
    };
  }
}
