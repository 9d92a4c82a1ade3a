/**
 * Retries operations that fail with EMFILE or ENFILE. File descriptor exhaustion is usually
 * temporary (caused by client connections) and loses no data, so the WAL waits instead of failing,
 * except during shutdown.
 */
import type { Clock } from '../../common/clock.js';
import { isOutOfDescriptors, systemErrorCode } from './errors.js';

const RETRY_MS = 200;

export class FdRetry {
  readonly #clock: Clock;
  readonly #logger: (line: string) => void;
  readonly #waiting = new Set<() => void>();
  #isClosing = false;

  constructor(clock: Clock, logger: (line: string) => void) {
    this.#clock = clock;
    this.#logger = logger;
  }

  /**
   * Retries `operation` until it gets a descriptor. It must have no side effects before opening
   * one.
   */
  async run<T>(operation: () => Promise<T>): Promise<T> {
    for (let logged = false; ; logged = true) {
      try {
        return await operation();
      } catch (thrown) {
        if (this.#isClosing || !isOutOfDescriptors(systemErrorCode(thrown))) throw thrown;
        if (!logged)
          this.#logger(
            'write-ahead log is waiting for a free file descriptor; consider raising ulimit -n',
          );
      }
      await this.#pause();
    }
  }

  /** Stops waiting: pending operations get one final, immediate attempt. */
  close(): void {
    this.#isClosing = true;
    for (const wake of [...this.#waiting]) wake();
  }

  #pause(): Promise<void> {
    return new Promise((resolve) => {
      const wake = (): void => {
        timer.cancel();
        this.#waiting.delete(wake);
        resolve();
      };
      const timer = this.#clock.after(RETRY_MS, wake);
      this.#waiting.add(wake);
    });
  }
}
