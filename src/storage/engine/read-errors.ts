/**
 * Handles reads that the disk has failed. Unlike wrong bytes, such an error says nothing about the
 * data, and often reaches all nodes at once.
 */
import { Backoff } from '../../common/backoff.js';
import { type Clock, sleep } from '../../common/clock.js';
import { type OrderedStore, StoreFailed, StoreOpenFailed } from './ordered-store.js';

/** A read error that lasts this long is persistent. */
const PERSISTENT_AFTER_MS = 10_000;
const REREAD_INTERVAL_MS = 1000;

/** The delays between tries of work that could not read. Shutdown may wait for one. */
export const READ_BACKOFF = new Backoff(20, 500);

type StoreError = StoreFailed | StoreOpenFailed;

/** Whether the store could not read a file. It has changed nothing, and a retry may succeed. */
export const isReadFailure = (error: unknown): error is StoreError =>
  (error instanceof StoreFailed || error instanceof StoreOpenFailed) && error.reread !== undefined;

/** Repeats a failed read once. */
export async function failsAgain(error: StoreError): Promise<boolean> {
  try {
    await error.reread?.();
    return false;
  } catch (thrown) {
    // A compaction may have deleted the file, and a lack of descriptors is not the disk's fault.
    return !['ENOENT', 'EMFILE', 'ENFILE'].includes((thrown as NodeJS.ErrnoException).code ?? '');
  }
}

/**
 * Repeats a failed read until it succeeds or proves persistent. The store may be closed.
 *
 * @returns Whether the failure is persistent. False for any other kind of error.
 */
export async function keepsFailing(
  clock: Clock,
  error: unknown,
  isStopped = () => false,
): Promise<boolean> {
  const persistentAt = clock.monotonic() + PERSISTENT_AFTER_MS;
  while (isReadFailure(error) && !isStopped() && (await failsAgain(error))) {
    if (clock.monotonic() >= persistentAt) return true;
    await sleep(clock, REREAD_INTERVAL_MS);
  }
  return false;
}

/** Follows one failed read of an open store at a time, until it succeeds. */
export class ReadErrorTracker {
  readonly #store: OrderedStore;
  readonly #clock: Clock;
  readonly #onError: (error: StoreFailed) => void;
  #error: StoreFailed | null = null;
  #persistentAt = 0;

  /** @param onError - Called for each failed read that the tracker starts to follow. */
  constructor(store: OrderedStore, clock: Clock, onError = (_error: StoreFailed): void => {}) {
    this.#onError = onError;
    this.#store = store;
    this.#clock = clock;
  }

  /** Whether a read was still failing at the last `findPersistent`, for however short a time. */
  get isFailing(): boolean {
    return this.#error !== null;
  }

  /** Repeats the failed read once, and returns its error if it is persistent. Call it periodically. */
  async findPersistent(): Promise<StoreFailed | null> {
    if (this.#error === null) {
      this.#error = this.#store.takeReadError?.() ?? null;
      if (this.#error !== null) this.#onError(this.#error);
      this.#persistentAt = this.#clock.monotonic() + PERSISTENT_AFTER_MS;
    }
    if (this.#error !== null && !(await failsAgain(this.#error))) this.#error = null;
    return this.#clock.monotonic() >= this.#persistentAt ? this.#error : null;
  }
}
