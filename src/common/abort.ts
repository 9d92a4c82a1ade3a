/** Cancellation and timeouts in real time. Code that runs in the simulator waits on a `Clock`. */
import { setTimeout as sleep } from 'node:timers/promises';

/**
 * Returns a controller that also aborts when any of the parents does. Abort it when done, to detach
 * it from a long-lived parent.
 */
export function linkSignals(...parents: (AbortSignal | undefined)[]): AbortController {
  const child = new AbortController();
  for (const parent of parents) {
    if (parent?.aborted) child.abort(parent.reason);
    if (parent === undefined || child.signal.aborted) continue;
    const abort = () => child.abort(parent.reason);
    parent.addEventListener('abort', abort);
    child.signal.addEventListener('abort', () => parent.removeEventListener('abort', abort));
  }
  return child;
}

/** Resolves after `ms` milliseconds, or as soon as `signal` aborts. Does not wait if `ms <= 0`. */
export async function sleepUnlessAborted(ms: number, signal: AbortSignal): Promise<void> {
  if (ms > 0) await sleep(ms, undefined, { signal }).catch(() => undefined);
}

/** Settles like `work`, or like `onTimeout` after `ms` milliseconds. Leaves no timer behind. */
export async function raceTimeout<T>(work: Promise<T>, ms: number, onTimeout: () => T): Promise<T> {
  let timer: NodeJS.Timeout | undefined;
  const timeout = new Promise((resolve) => {
    timer = setTimeout(resolve, Math.max(0, ms));
  });
  return Promise.race([work, timeout.then(onTimeout)]).finally(() => clearTimeout(timer));
}
