/**
 * Runs one node's transactions on the same keys in arrival order. At most one per node then competes
 * for the locks, and the others wait without using up their leases. Not needed for correctness.
 */

import { NameMap } from '../../common/map-key.js';
import type { KeyId } from '../../kv/locks/intent.js';

export interface QueueTicket {
  /** Null if nothing is ahead. */
  readonly ready: Promise<unknown> | null;
  leave(): void;
}

export class KeyQueue {
  readonly #last = new NameMap<Promise<void>>();

  enter(keys: readonly KeyId[]): QueueTicket {
    let onLeft: () => void;
    const left = new Promise<void>((resolve) => {
      onLeft = resolve;
    });
    const predecessors = new Set<Promise<void>>();
    for (const key of keys) {
      const previous = this.#last.get(key);
      if (previous !== undefined) predecessors.add(previous);
      this.#last.set(key, left);
    }
    return {
      ready: predecessors.size === 0 ? null : Promise.all(predecessors),
      leave: () => {
        for (const key of keys) if (this.#last.get(key) === left) this.#last.delete(key);
        onLeft();
      },
    };
  }
}
