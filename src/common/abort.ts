/**
 * Returns a controller that also aborts when any of the parents does. Abort it when done, to detach
 * it: on Node 20, `AbortSignal.any` leaks memory in a long-lived parent.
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
