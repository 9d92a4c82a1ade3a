import { useEffect } from 'preact/hooks';
import { eventNames } from '../api.js';

const PAUSE_MS = 500;
const RETRY_MS = 5000;

/**
 * Calls `refresh` when the keys selected by a watch query may have changed. Null watches nothing.
 *
 * The stream is closed at the first change and reopened after a pause, so that busy keys cannot
 * flood the page. Hidden tabs close it too, because browsers allow only six connections per host.
 */
export function useWatch(query: string | null, refresh: () => void): void {
  useEffect(() => {
    if (query === null) return undefined;
    let stream: AbortController | undefined;
    let timer: ReturnType<typeof setTimeout> | undefined;

    function close(): void {
      stream?.abort();
      clearTimeout(timer);
    }

    function reopenAfter(delayMs: number): void {
      close();
      if (!document.hidden) timer = setTimeout(open, delayMs);
    }

    async function open(): Promise<void> {
      stream = new AbortController();
      const { signal } = stream;
      let delayMs = RETRY_MS;
      try {
        for await (const name of eventNames(`watch?${query}`, signal)) {
          if (name === 'progress' || name === 'error') continue;
          // On `created`, this covers the changes made while the stream was closed.
          refresh();
          if (name === 'created') continue;
          delayMs = PAUSE_MS;
          break;
        }
      } catch {
        // Polling continues, and reports an unreachable node.
      }
      if (!signal.aborted) reopenAfter(delayMs);
    }

    const reopen = () => reopenAfter(PAUSE_MS);
    reopen();
    document.addEventListener('visibilitychange', reopen);
    return () => {
      close();
      document.removeEventListener('visibilitychange', reopen);
    };
  }, [query, refresh]);
}
