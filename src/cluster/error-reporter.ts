/** Reports the errors of work that has no client to fail, such as peer calls and periodic tasks. */

import { AssertionError } from '../common/assert.js';
import type { Clock } from '../common/clock.js';
import { RkvError } from '../common/errors.js';
import type { Logger } from '../common/logging/logger.js';
import { RateLimitedLog } from '../common/logging/rate-limited-log.js';

/** Whether the error is part of normal operation, such as a timeout or a shard without a leader. */
const isExpected = (thrown: unknown): boolean =>
  thrown instanceof RkvError && thrown.code !== 'INTERNAL';

export class ErrorReporter {
  readonly #logger: Logger;
  readonly #log: RateLimitedLog;
  readonly #onFatal: (error: AssertionError) => void;
  #isClosed = false;

  /** @param onFatal - Stops the node. */
  constructor(clock: Clock, logger: Logger, onFatal: (error: AssertionError) => void) {
    this.#logger = logger;
    this.#log = new RateLimitedLog(clock, logger);
    this.#onFatal = onFatal;
  }

  /**
   * Logs the error, and never stops the node. Each message is logged once per minute, followed by the
   * number of repeats.
   *
   * @param message - Says what failed. It must not contain variable data.
   */
  warn(message: string, thrown: unknown): void {
    if (this.#isClosed) return;
    const hasUsefulStack = thrown instanceof Error && !isExpected(thrown);
    const error = hasUsefulStack ? thrown.stack : String(thrown);
    this.#log.warn('this node', { error }, message);
  }

  /** Stops the node if the error is a failed assertion, and otherwise logs it like `warn`. */
  report(message: string, thrown: unknown): void {
    const cause = thrown instanceof RkvError ? (thrown.cause ?? thrown) : thrown;
    if (cause instanceof AssertionError) {
      this.#logger.error({ error: cause.stack }, message);
      this.#onFatal(cause);
    } else {
      this.warn(message, thrown);
    }
  }

  /**
   * For work that is retried or optional. An `RkvError` other than `INTERNAL` is only logged at the
   * debug level. Anything else may be a bug, and goes to `report`.
   *
   * @returns Null, for use as in `await read().catch((error) => errors.tolerate('…', error))`.
   */
  tolerate(message: string, thrown: unknown): null {
    if (isExpected(thrown)) this.#logger.debug({ error: String(thrown) }, message);
    else this.report(message, thrown);
    return null;
  }

  /** Logs the numbers of repeats, and drops later warnings, which the shutdown itself causes. */
  close(): void {
    this.#isClosed = true;
    this.#log.flush();
  }
}
