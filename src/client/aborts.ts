interface Watched {
  readonly calls: Set<() => void>;
  readonly listener: () => void;
}

/**
 * Shares one listener among all calls that use the same AbortSignal, because Node prints a leak
 * warning above ten listeners.
 */
export class Aborts {
  readonly #watched = new Map<AbortSignal, Watched>();

  /** Returns an unsubscribe function. The listener is removed with its last subscriber. */
  watch(signal: AbortSignal, onAbort: () => void): () => void {
    const watched = this.#watched.get(signal) ?? this.#listen(signal);
    watched.calls.add(onAbort);
    return () => {
      if (!watched.calls.delete(onAbort) || watched.calls.size > 0) return;
      signal.removeEventListener('abort', watched.listener);
      this.#watched.delete(signal);
    };
  }

  #listen(signal: AbortSignal): Watched {
    const calls = new Set<() => void>();
    const listener = (): void => {
      for (const onAbort of [...calls]) onAbort();
    };
    const watched = { calls, listener };
    this.#watched.set(signal, watched);
    signal.addEventListener('abort', listener);
    return watched;
  }
}
