/** Retries by error code, in real time. */
import { setTimeout as sleep } from 'node:timers/promises';
import { type RkvError, toRkvError } from '../common/errors.js';

/** Whether an idempotent call is worth repeating. */
export const isTransient = ({ retryable, code }: RkvError): boolean =>
  retryable || code === 'OUTCOME_UNKNOWN';

/**
 * Repeats `call` every `delayMs` while it fails with an error that `shouldRetry` accepts. Rejects
 * with the last error after `timeoutMs`.
 */
export async function retryFor<T>(
  timeoutMs: number,
  delayMs: number,
  shouldRetry: (error: RkvError, failures: number) => boolean,
  call: () => Promise<T>,
): Promise<T> {
  const deadline = performance.now() + timeoutMs;
  for (let failures = 1; ; failures++) {
    try {
      return await call();
    } catch (error) {
      if (performance.now() >= deadline || !shouldRetry(toRkvError(error), failures)) throw error;
    }
    await sleep(delayMs);
  }
}
