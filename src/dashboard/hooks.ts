import { useCallback, useEffect, useRef, useState } from 'preact/hooks';
import type { ClusterStatus } from '../api/status.js';
import { type ApiError, eventNames, request } from './api.js';

const POLL_MS = 1000;
const POLL_TIMEOUT_MS = 6000;
const WATCH_PAUSE_MS = 500;
const WATCH_RETRY_MS = 5000;

/**
 * Loads a value, and reloads it `intervalMs` after each response while the tab is visible. After an
 * error, `data` keeps the last value. A change of `inputs` reloads at once and drops late responses.
 * `refresh` reloads as soon as any load in progress has finished.
 */
export function usePolling<T>(
  load: () => Promise<T>,
  intervalMs: number,
  inputs: readonly unknown[] = [],
) {
  const [state, setState] = useState<{ data: T | null; error: ApiError | null }>({
    data: null,
    error: null,
  });
  const pollNow = useRef<() => void>(null);
  useEffect(() => {
    let active = true;
    let timer: ReturnType<typeof setTimeout> | null = null;
    let isOutdated = false;
    let data: T | null = null;
    const poll = async (): Promise<void> => {
      if (!active) return;
      timer = null;
      isOutdated = false;
      if (data === null || !document.hidden) {
        let error: ApiError | null = null;
        try {
          data = await load();
        } catch (thrown) {
          error = thrown as ApiError;
        }
        if (active) setState({ data, error });
        if (error?.code === 'UNAUTHENTICATED') return;
      }
      timer = setTimeout(poll, isOutdated ? 0 : intervalMs);
    };
    pollNow.current = () => {
      isOutdated = true;
      if (timer === null) return;
      clearTimeout(timer);
      void poll();
    };
    void poll();
    return () => {
      active = false;
    };
  }, [intervalMs, ...inputs]);
  return { ...state, refresh: useCallback(() => pollNow.current?.(), []) };
}

export interface Cluster {
  readonly status: ClusterStatus;
  readonly updatedAt: number;
}

async function loadCluster(): Promise<Cluster> {
  const signal = AbortSignal.timeout(POLL_TIMEOUT_MS);
  const status = await request<ClusterStatus>('status?timeout=4s', { signal });
  return { status, updatedAt: Date.now() };
}

export const useCluster = () => usePolling(loadCluster, POLL_MS);

/** Polls a path of the API. */
export const useResource = <T>(path: string, intervalMs = POLL_MS) =>
  usePolling(() => request<T>(path), intervalMs, [path]);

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
      let delayMs = WATCH_RETRY_MS;
      try {
        for await (const name of eventNames(`watch?${query}`, signal)) {
          if (name === 'progress' || name === 'error') continue;
          // On `created`, this covers the changes made while the stream was closed.
          refresh();
          if (name === 'created') continue;
          delayMs = WATCH_PAUSE_MS;
          break;
        }
      } catch {
        // Polling continues, and reports an unreachable node.
      }
      if (!signal.aborted) reopenAfter(delayMs);
    }

    const reopen = () => reopenAfter(WATCH_PAUSE_MS);
    reopen();
    document.addEventListener('visibilitychange', reopen);
    return () => {
      close();
      document.removeEventListener('visibilitychange', reopen);
    };
  }, [query, refresh]);
}

/** Submits a form that disappears on success, so `busy` is cleared only by an error. */
export function useSubmit(onSubmit: (fields: FormData) => Promise<void>) {
  const [busy, setBusy] = useState(false);
  const [error, setError] = useState<Error | null>(null);
  function submit(event: Event): void {
    event.preventDefault();
    setBusy(true);
    onSubmit(new FormData(event.target as HTMLFormElement)).catch((thrown: Error) => {
      setError(thrown);
      setBusy(false);
    });
  }
  return { busy, error, submit };
}

/** Returns the segments of a location such as `#/shards/4`. */
export function useRoute(): string[] {
  const [hash, setHash] = useState(location.hash);
  useEffect(() => {
    const update = () => setHash(location.hash);
    update();
    addEventListener('hashchange', update);
    return () => removeEventListener('hashchange', update);
  }, []);
  return hash.split('/').slice(1);
}

/** Binds single-key shortcuts, which are inactive in form fields and dialogs. */
export function useShortcuts(actions: Readonly<Record<string, () => void>>): void {
  useEffect(() => {
    const onKeyDown = (event: KeyboardEvent): void => {
      const action = actions[event.key];
      if (action === undefined || event.ctrlKey || event.metaKey || event.altKey) return;
      if (document.querySelector('dialog[open], :is(input, textarea, select):focus')) return;
      event.preventDefault();
      action();
    };
    addEventListener('keydown', onKeyDown);
    return () => removeEventListener('keydown', onKeyDown);
  }, [actions]);
}
