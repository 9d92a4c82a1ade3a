/**
 * Counts a store's open snapshots and iterators. Disk space that a reader can still see cannot be
 * reclaimed, so compaction waits until there are none.
 */
import type { OrderedStore } from '../../engine/ordered-store.js';

export class ReaderTracker {
  /** The wrapped store. Only readers opened through it are counted. */
  readonly store: OrderedStore;
  private openCount = 0;

  /** @param onIdle - Called when the last open reader closes. */
  constructor(store: OrderedStore, onIdle: () => void) {
    this.store = {
      getSync: (key) => store.getSync(key),
      getMany: (keys) => store.getMany(keys),
      batch: () => store.batch(),
      iterate: (range) => {
        const iterator = store.iterate(range);
        return {
          next: (count) => iterator.next(count),
          seek: (key) => iterator.seek(key),
          close: this.track(() => iterator.close(), onIdle),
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
          close: this.track(() => snapshot.close(), onIdle),
        };
      },
    };
  }

  /** Counts a new reader and returns the function that closes it. */
  private track(close: () => Promise<void>, onIdle: () => void): () => Promise<void> {
    let closed = false;
    this.openCount++;
    return async () => {
      await close();
      if (closed) return;
      closed = true;
      this.openCount--;
      if (this.openCount === 0) onIdle();
    };
  }

  get isIdle(): boolean {
    return this.openCount === 0;
  }
}
