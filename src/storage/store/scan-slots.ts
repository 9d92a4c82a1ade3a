/**
 * How many pages of scans a node reads at once. A page costs this thread far more than the disk, so
 * more at once make none of them faster: they only hold memory and keep writes waiting. What comes
 * too much waits in order, for as long as its caller does, and beyond the limit it is refused.
 */
import type { Clock } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import type { MonoMs } from '../../common/ids.js';
import { Semaphore, type SemaphoreLimits } from '../../common/semaphore.js';

/** Two keep the thread busy while the store reads for one of them. */
const DEFAULT_LIMITS: SemaphoreLimits = { permits: 2, maxWaiters: 1024 };

export class ScanLimiter {
  private readonly semaphore: Semaphore;

  constructor(clock: Clock, limits: SemaphoreLimits = DEFAULT_LIMITS) {
    this.semaphore = new Semaphore(() => clock.monotonic(), limits);
  }

  /**
   * Rejects OVERLOADED: too many wait; TIMEOUT: nobody waits for this page any more; NOT_READY: the
   * store closes.
   */
  run<T>(deadline: MonoMs | null, readPage: () => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const onAcquired = (): void => {
        readPage()
          .then(resolve, reject)
          .finally(() => this.semaphore.release());
      };
      const onRejected = (reason: 'late' | 'closed'): void => {
        reject(
          reason === 'late'
            ? new RkvError('TIMEOUT', 'the scan waited until its deadline')
            : new RkvError('NOT_READY', 'the node is stopping'),
        );
      };
      if (!this.semaphore.acquire({ deadline, onAcquired, onRejected })) {
        reject(new RkvError('OVERLOADED', 'too many pages of scans wait already'));
      }
    });
  }

  close(): void {
    this.semaphore.close();
  }
}
