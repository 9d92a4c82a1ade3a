/** Simulated time for code that uses Node's timers directly. Code with a `Clock` gets `manualClock`. */
import { syncBuiltinESMExports } from 'node:module';
import timers from 'node:timers/promises';
import { onTestFinished, vi } from 'vitest';

/**
 * Until the end of the test, advances timers and `performance.now` by one millisecond per event-loop
 * iteration. The work that fits into an interval then does not depend on the machine's speed.
 */
export function useVirtualTime(): void {
  vi.useFakeTimers({
    toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval', 'performance'],
  });
  // Fake timers do not cover node:timers/promises.
  const sleep = vi.spyOn(timers, 'setTimeout').mockImplementation(
    (ms, value, { signal } = {}) =>
      new Promise((resolve, reject) => {
        signal?.throwIfAborted();
        signal?.addEventListener('abort', () => reject(signal.reason));
        setTimeout(resolve, ms, value);
      }),
  );
  syncBuiltinESMExports();
  let next = setImmediate(function tick() {
    next = setImmediate(tick);
    vi.advanceTimersByTime(1);
  });
  onTestFinished(() => {
    clearImmediate(next);
    sleep.mockRestore();
    vi.useRealTimers();
    syncBuiltinESMExports();
  });
}
