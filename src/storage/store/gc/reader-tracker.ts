/**
 * Tracks a store's open snapshots and iterators. Disk space that a reader can still see cannot be
 * reclaimed until it closes.
 */

import type { Clock } from '../../../common/clock.js';
import type { OrderedStore } from '../../engine/ordered-store.js';

/** A reader that has been open for this long is probably a backup or an outgoing snapshot. */
const LONG_READER_MS = 1000;

export class ReaderTracker {
  /** The wrapped store. Only readers opened through it are counted. */
  readonly store: OrderedStore;
  readonly #clock: Clock;
  /** Oldest first. */
  readonly #open = new Set<{ readonly openedAt: number }>();

  /** @param onReleased - Called when the last reader closes, or the last long one. */
  constructor(store: OrderedStore, clock: Clock, onReleased: () => void) {
    this.#clock = clock;
    this.store = {
      getSync: (key) => store.getSync(key),
      getIfCached: store.getIfCached?.bind(store),
      tables: store.tables,
      tableBytesWritten: store.tableBytesWritten,
      getMany: (keys) => store.getMany(keys),
      batch: () => store.batch(),
      iterate: (range) => {
        const iterator = store.iterate(range);
        return {
          next: (count) => iterator.next(count),
          seek: (key) => iterator.seek(key),
          close: this.#track(() => iterator.close(), onReleased),
        };
      },
      makeDurable: () => store.makeDurable(),
      size: (range) => store.size(range),
      compact: (range) => store.compact(range),
      close: () => store.close(),
      snapshot: () => {
        const snapshot = store.snapshot();
        return {
          iterate: (range) => snapshot.iterate(range),
          getMany: (keys) => snapshot.getMany(keys),
          close: this.#track(() => snapshot.close(), onReleased),
        };
      },
    };
  }

  /** Counts a new reader and returns the function that closes it. */
  #track(close: () => Promise<void>, onReleased: () => void): () => Promise<void> {
    const reader = { openedAt: this.#clock.monotonic() };
    this.#open.add(reader);
    return async () => {
      await close();
      const hadLongReader = this.hasLongReader;
      if (!this.#open.delete(reader)) return;
      if (this.isIdle || (hadLongReader && !this.hasLongReader)) onReleased();
    };
  }

  get isIdle(): boolean {
    return this.#open.size === 0;
  }

  get hasLongReader(): boolean {
    const [oldest] = this.#open;
    return oldest !== undefined && this.#clock.monotonic() - oldest.openedAt >= LONG_READER_MS;
  }
}
