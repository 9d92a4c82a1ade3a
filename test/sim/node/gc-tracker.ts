/**
 * Infers page GC progress from a store's write batches: a flush writes a GC marker, each GC batch
 * deletes pages and rewrites the marker, and the last one deletes the marker.
 */
import type { ByteKey } from '../../../src/common/bytes.js';
import { TABLE_CODES, TABLE_PREFIX_BYTES } from '../../../src/storage/store/encoding/keys.js';
import { ShardStore } from '../../../src/storage/store/shard-store.js';
import type { ShardState } from '../../../src/storage/store/types.js';
import type { Coverage } from '../coverage.js';
import type { Change } from '../model-store/versioned-map.js';

export type GcStep = 'gc-marker-written' | 'gc-batch-deleted';

/** Storage prefix of node-local records. */
const NODE_LOCAL_PREFIX = '\0\0\0\0';
const TABLE_OFFSET = TABLE_PREFIX_BYTES - 1;

export class GcTracker {
  readonly #markers = new Set<ByteKey>();
  readonly #coverage: Coverage;
  readonly #onStep: (step: GcStep) => void;

  constructor(coverage: Coverage, onStep: (step: GcStep) => void) {
    this.#coverage = coverage;
    this.#onStep = onStep;
  }

  onOpened(keys: Iterable<ByteKey>): void {
    this.#markers.clear();
    for (const key of keys) {
      if (
        key.charCodeAt(TABLE_OFFSET) !== TABLE_CODES.gcMarkers ||
        key.startsWith(NODE_LOCAL_PREFIX)
      )
        continue;
      this.#markers.add(key);
    }
    if (this.#markers.size > 0) this.#coverage.hit('gc: markers found at startup');
  }

  onDeath(states: Iterable<ShardState>): void {
    if (this.#markers.size > 0) this.#coverage.hit('gc: crash with pending markers');
    for (const state of states) {
      if (hasFlushedRecords(state)) this.#coverage.hit('gc: crash with flushed records');
    }
  }

  onBatch(changes: readonly Change[]): void {
    let marked = 0;
    let rewritten = 0;
    let pages = 0;
    let others = 0;
    const before = this.#markers.size;
    for (const [key, value] of changes) {
      const table = key.charCodeAt(TABLE_OFFSET);
      if (table === TABLE_CODES.gcMarkers && !key.startsWith(NODE_LOCAL_PREFIX)) {
        if (value === null) this.#markers.delete(key);
        else if (this.#markers.has(key)) rewritten++;
        else {
          this.#markers.add(key);
          marked++;
        }
      } else if (key.startsWith(NODE_LOCAL_PREFIX)) continue;
      else if (table === TABLE_CODES.pages && value === null) pages++;
      else others++;
    }
    if (marked > 0) {
      this.#coverage.hit('gc: marker written', marked);
      this.#onStep('gc-marker-written');
    } else if (others === 0 && pages > 0) {
      // Only GC writes batches with nothing but page deletes and markers.
      this.#coverage.hit('gc: batch deleted');
      if (rewritten > 0) this.#coverage.hit('gc: collection partially deleted');
      this.#onStep('gc-batch-deleted');
    }
    if (this.#markers.size < before && marked === 0) this.#coverage.hit('gc: marker removed');
  }
}

/** Whether records of a flushed database are still awaiting GC. */
export const hasFlushedRecords = (state: ShardState): boolean =>
  state instanceof ShardStore && state.counters.cleared.size > 0;
