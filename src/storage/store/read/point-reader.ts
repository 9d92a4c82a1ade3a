/**
 * Reads single records from the store without letting the disk hold up the event loop.
 *
 * @see docs/internals/storage.md#cold-data
 */

import type { Clock } from '../../../common/clock.js';
import type { OrderedStore } from '../../engine/ordered-store.js';
import type { Cached } from '../types.js';

/** One load keeps at most this many reads in the thread pool, so that other requests get their turn. */
const CALLS_PER_LOAD = 8;
/** A call reads its keys one after another. More keys amortize its cost, but hold a thread for longer. */
const MAX_KEYS_PER_CALL = 4;
/** Less time than this is carried over to the next iteration, which saves scheduling a reset in each. */
const NEGLIGIBLE_MS = 1;

/** Returns a stored record, null if there is none, or undefined if it declines to read. */
export type ReadRecord = (key: Uint8Array) => Cached<Uint8Array>;

type StoredValue = Uint8Array | undefined;

export class PointReader {
  readonly #store: OrderedStore;
  readonly #clock: Clock;
  /** How long `tryGet` may read in one event-loop iteration, for all shards together. */
  readonly budgetMs: number;
  #spentMs = 0;

  constructor(store: OrderedStore, clock: Clock, budgetMs: number) {
    this.#store = store;
    this.#clock = clock;
    this.budgetMs = budgetMs;
  }

  /**
   * Returns a record, or null if there is none. Blocks until the disk has answered.
   *
   * @throws {StoreFailed}
   */
  readonly get = (key: Uint8Array): Uint8Array | null => this.#store.getSync(key) ?? null;

  /**
   * Like `get`, but returns undefined instead of waiting for the disk. Where the engine or the file
   * system cannot tell in advance, the time budget bounds the wait.
   */
  readonly tryGet: ReadRecord = (key) => {
    if (this.#spentMs >= this.budgetMs) return undefined;
    const startedAt = this.#clock.monotonic();
    const value = this.#store.getIfCached ? this.#store.getIfCached(key) : this.get(key);
    this.#charge(this.#clock.monotonic() - startedAt);
    return value;
  };

  /** Like `OrderedStore.getMany`, in several threads at once. */
  async getMany(keys: readonly Uint8Array[]): Promise<StoredValue[]> {
    const values = new Array<StoredValue>(keys.length);
    await this.#readInParallel(keys, (part, start) => {
      for (const [i, value] of part.entries()) values[start + i] = value;
    });
    return values;
  }

  /**
   * Brings records into the operating system's cache. It keeps no value, so nothing can become stale.
   * Never rejects: the read that follows meets the same error, and reports it.
   */
  warm(keys: readonly Uint8Array[]): Promise<void> {
    return this.#readInParallel(keys).catch(() => undefined);
  }

  async #readInParallel(
    keys: readonly Uint8Array[],
    onPart?: (values: readonly StoredValue[], start: number) => void,
  ): Promise<void> {
    const keysPerCall = Math.min(Math.ceil(keys.length / CALLS_PER_LOAD), MAX_KEYS_PER_CALL);
    let next = 0;
    const readParts = async (): Promise<void> => {
      while (next < keys.length) {
        const start = next;
        next += keysPerCall;
        const values = await this.#store.getMany(keys.slice(start, next));
        onPart?.(values, start);
      }
    };
    await Promise.all(Array.from({ length: Math.min(keys.length, CALLS_PER_LOAD) }, readParts));
  }

  #charge(elapsedMs: number): void {
    const thresholdMs = Math.min(NEGLIGIBLE_MS, this.budgetMs);
    const isResetScheduled = this.#spentMs >= thresholdMs;
    this.#spentMs += elapsedMs;
    if (isResetScheduled || this.#spentMs < thresholdMs) return;
    this.#clock.defer(() => {
      this.#spentMs = 0;
    });
  }
}
