/**
 * Compacts collections whose reads meet many tombstones. LevelDB's iterators step over every deleted
 * record, and it compacts only in response to writes.
 */
import { toByteKey } from '../../../common/bytes.js';
import type { StoreRange } from '../../engine/ordered-store.js';
import { generationEnd } from '../encoding/elements.js';

/** Stepping over this many takes about a millisecond. */
export const MIN_TOMBSTONES_TO_COMPACT = 10_000;
const MAX_TRACKED_COLLECTIONS = 1024;

export class TombstoneTracker {
  readonly #compact: (range: StoreRange) => void;
  /** Tombstones written since the last compaction, by the collection's key prefix. */
  readonly #counts = new Map<string, number>();

  constructor(compact: (range: StoreRange) => void) {
    this.#compact = compact;
  }

  onTombstone(prefix: Buffer): void {
    const id = toByteKey(prefix);
    this.#counts.set(id, (this.#counts.get(id) ?? 0) + 1);
    if (this.#counts.size <= MAX_TRACKED_COLLECTIONS) return;
    const ascending = [...this.#counts].sort(([, a], [, b]) => a - b);
    for (const [smallest] of ascending.slice(0, MAX_TRACKED_COLLECTIONS / 2))
      this.#counts.delete(smallest);
  }

  /** Called when a range is read from the store with no cached range to start from. */
  onColdRead(prefix: Buffer): void {
    const id = toByteKey(prefix);
    if ((this.#counts.get(id) ?? 0) < MIN_TOMBSTONES_TO_COMPACT) return;
    this.#counts.delete(id);
    this.#compact({ gte: prefix, lt: generationEnd(prefix) });
  }
}
