/**
 * Opening a file fails while the process, or the whole machine, has no file descriptor left. Mostly
 * clients have them, and not for ever. Nothing is lost by that, so the log waits for one, unless it
 * is to be closed: then that is a failure like any other.
 */
import type { Clock } from '../../common/clock.js';
import { isOutOfDescriptors, systemCodeOf } from './errors.js';

const RETRY_MS = 200;

export class Descriptors {
  readonly #clock: Clock;
  readonly #logger: (line: string) => void;
  readonly #waiting = new Set<() => void>();
  #isClosing = false;

  constructor(clock: Clock, logger: (line: string) => void) {
    this.#clock = clock;
    this.#logger = logger;
  }

  /** Runs again what needs a descriptor first of all, until it gets one. */
  async use<T>(run: () => Promise<T>): Promise<T> {
    for (let told = false; ; told = true) {
      try {
        return await run();
      } catch (thrown) {
        if (this.#isClosing || !isOutOfDescriptors(systemCodeOf(thrown))) throw thrown;
        if (!told) this.#logger('no file descriptor is left for the write-ahead log: waiting');
      }
      await this.#pause();
    }
  }

  /** What waits tries once more, at once. */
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
