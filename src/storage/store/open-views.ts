/**
 * A store that knows its open views: snapshots, and iterators of their own. What one of them still
 * sees cannot be given back to the disk, so whoever wants to waits until there is none.
 */
import type { OrderedStore } from '../engine/ordered-store.js';

export class OpenViews {
  /** Use this one in place of the store itself. */
  readonly store: OrderedStore;
  private open = 0;

  /** `onNone`: the last open view was closed. */
  constructor(store: OrderedStore, onNone: () => void) {
    this.store = {
      getSync: (key) => store.getSync(key),
      getMany: (keys) => store.getMany(keys),
      batch: () => store.batch(),
      iterate: (range) => {
        const iterator = store.iterate(range);
        return {
          next: (count) => iterator.next(count),
          seek: (key) => iterator.seek(key),
          close: this.opened(() => iterator.close(), onNone),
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
          close: this.opened(() => snapshot.close(), onNone),
        };
      },
    };
  }

  /** Counts a view until it is closed; returns how to close it. */
  private opened(close: () => Promise<void>, onNone: () => void): () => Promise<void> {
    let closed = false;
    this.open++;
    return async () => {
      await close();
      if (closed) return;
      closed = true;
      this.open--;
      if (this.open === 0) onNone();
    };
  }

  get none(): boolean {
    return this.open === 0;
  }
}
