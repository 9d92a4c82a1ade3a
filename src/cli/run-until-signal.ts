import { TERMINATION_SIGNALS } from '../common/signals.js';

/**
 * Runs `work` and aborts it gracefully on the first termination signal. A second signal kills the
 * process. The `cause` of the abort reason is the signal's name.
 *
 * @returns The result, and the exit code for the signal (null if there was none).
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
      const reason = new DOMException('This operation was aborted', 'AbortError');
      controller.abort(Object.assign(reason, { cause: name }));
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
