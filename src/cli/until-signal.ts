/** Long work that the first signal ends in order, with what it has by then. */
import { TERMINATION_SIGNALS } from '../common/signals.js';

/**
 * Runs `work`; the first signal aborts it, and it still ends in order. `code` is then the exit code
 * of the process. A second signal, of whichever kind, ends the process as it would any other.
 */
export async function runUntilSignal<T>(
  work: (signal: AbortSignal) => Promise<T>,
): Promise<{ readonly result: T; readonly code: number | null }> {
  const controller = new AbortController();
  let code: number | null = null;
  const listeners = Object.entries(TERMINATION_SIGNALS).map(([name, exitCode]) => {
    const listener = (): void => {
      code = exitCode;
      unlisten();
      controller.abort();
    };
    process.once(name, listener);
    return [name, listener] as const;
  });
  const unlisten = (): void => {
    for (const [name, listener] of listeners) process.off(name, listener);
  };
  try {
    return { result: await work(controller.signal), code };
  } finally {
    unlisten();
  }
}
