/**
 * Limits the scan pages that a node reads concurrently. Scans are CPU-bound, so more concurrency
 * would only use memory and delay writes. Excess requests wait in a bounded FIFO queue until their
 * deadline.
 */

import type { Clock } from '../../../common/clock.js';
import { RkvError } from '../../../common/errors.js';
import { Semaphore, type SemaphoreLimits } from '../../../common/semaphore.js';
import type { MonoMs } from '../../../common/time.js';

/** Two concurrent pages keep the CPU busy while one of them waits for the store. */
const DEFAULT_LIMITS: SemaphoreLimits = { permits: 2, maxWaiters: 1024 };

export class ScanLimiter {
  readonly #semaphore: Semaphore;

  constructor(clock: Clock, limits: SemaphoreLimits = DEFAULT_LIMITS) {
    this.#semaphore = new Semaphore(() => clock.monotonic(), limits);
  }

  /**
   * Runs `readPage` when a slot is free.
   *
   * @throws {RkvError} `OVERLOADED` if the queue is full, `TIMEOUT` if the deadline passes while
   *   queued, or `NOT_READY` during shutdown.
   */
  run<T>(deadline: MonoMs | null, readPage: () => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const onAcquired = (): void => {
        readPage()
          .then(resolve, reject)
          .finally(() => this.#semaphore.release());
      };
      const onRejected = (reason: 'late' | 'closed'): void => {
        reject(
          reason === 'late'
            ? new RkvError('TIMEOUT', 'the scan timed out waiting behind other scans; retry later')
            : new RkvError('NOT_READY', 'the node is stopping'),
        );
      };
      if (!this.#semaphore.acquire({ deadline, onAcquired, onRejected })) {
        reject(new RkvError('OVERLOADED', 'too many scans are queued on this node; retry later'));
      }
    });
  }

  close(): void {
    this.#semaphore.close();
  }
}
