interface Subscription {
  readonly callbacks: Set<() => void>;
  readonly listener: () => void;
}

/**
 * Shares one listener among all calls that use the same AbortSignal, because Node prints a leak
 * warning above ten listeners.
 */
export class AbortListeners {
  readonly #subscriptions = new Map<AbortSignal, Subscription>();

  /** Returns an unsubscribe function. The listener is removed with its last subscriber. */
  watch(signal: AbortSignal, onAbort: () => void): () => void {
    const subscription = this.#subscriptions.get(signal) ?? this.#listen(signal);
    subscription.callbacks.add(onAbort);
    return () => {
      if (!subscription.callbacks.delete(onAbort) || subscription.callbacks.size > 0) return;
      signal.removeEventListener('abort', subscription.listener);
      this.#subscriptions.delete(signal);
    };
  }

  #listen(signal: AbortSignal): Subscription {
    const callbacks = new Set<() => void>();
    const listener = (): void => {
      for (const onAbort of [...callbacks]) onAbort();
    };
    const subscription = { callbacks, listener };
    this.#subscriptions.set(signal, subscription);
    signal.addEventListener('abort', listener);
    return subscription;
  }
}
