/**
 * A store that knows its open views: snapshots, and iterators of their own. What one of them still
 * sees cannot be given back to the disk, so whoever wants to waits until there is none.
 */
import type { OrderedStore } from '../engine/ordered-store.js';

export class ReaderTracker {
  /** Use this one in place of the store itself. */
  readonly store: OrderedStore;
  private openCount = 0;

  /** `onNone`: the last open view was closed. */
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
      settle: () => store.settle(),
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

  /** Counts a view until it is closed; returns how to close it. */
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
