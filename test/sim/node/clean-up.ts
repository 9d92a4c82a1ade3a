/**
 * Infers collection GC progress from a store's write batches: a flush writes a GC marker, GC
 * batches delete the elements, and the last one deletes the marker.
 */
import type { ByteKey } from '../../../src/common/bytes.js';
import { TABLE_CODES, TABLE_PREFIX_BYTES } from '../../../src/storage/store/keys.js';
import { ShardStore } from '../../../src/storage/store/shard-rows.js';
import type { ShardState } from '../../../src/storage/store/types.js';
import type { Coverage } from '../coverage.js';
import type { Change } from '../model-store/rows.js';

export type CleanUpStep = 'gc-marker-written' | 'gc-batch-deleted';

/** Storage prefix of node-local records. */
const NODES_OWN = '\0\0\0\0';
const TABLE_AT = TABLE_PREFIX_BYTES - 1;

export class CleanUp {
  readonly #graves = new Set<ByteKey>();
  readonly #coverage: Coverage;
  readonly #onStep: (step: CleanUpStep) => void;

  constructor(coverage: Coverage, onStep: (step: CleanUpStep) => void) {
    this.#coverage = coverage;
    this.#onStep = onStep;
  }

  onOpened(keys: Iterable<ByteKey>): void {
    this.#graves.clear();
    for (const key of keys) {
      if (key.charCodeAt(TABLE_AT) !== TABLE_CODES.b || key.startsWith(NODES_OWN)) continue;
      this.#graves.add(key);
    }
    if (this.#graves.size > 0) this.#coverage.hit('gc: markers found at startup');
  }

  onDeath(states: Iterable<ShardState>): void {
    if (this.#graves.size > 0) this.#coverage.hit('gc: crash with pending markers');
    for (const state of states) {
      if (hasWiped(state)) this.#coverage.hit('gc: crash with flushed records');
    }
  }

  onBatch(changes: readonly Change[]): void {
    let buried = 0;
    let elements = 0;
    let others = 0;
    const before = this.#graves.size;
    for (const [key, value] of changes) {
      const table = key.charCodeAt(TABLE_AT);
      if (table === TABLE_CODES.b && !key.startsWith(NODES_OWN)) {
        if (value === null) this.#graves.delete(key);
        else {
          this.#graves.add(key);
          buried++;
        }
      } else if (key.startsWith(NODES_OWN)) continue;
      else if (table === TABLE_CODES.c && value === null) elements++;
      else others++;
    }
    if (buried > 0) {
      this.#coverage.hit('gc: marker written', buried);
      this.#onStep('gc-marker-written');
    } else if (others === 0 && elements > 0) {
      // Only GC writes batches with nothing but element and marker deletes.
      this.#coverage.hit('gc: batch deleted');
      if (before > 0 && this.#graves.size === before) {
        this.#coverage.hit('gc: collection partially deleted');
      }
      this.#onStep('gc-batch-deleted');
    }
    if (this.#graves.size < before && buried === 0) this.#coverage.hit('gc: marker removed');
  }
}

/** Whether records of a flushed database are still awaiting GC. */
export const hasWiped = (state: ShardState): boolean =>
  state instanceof ShardStore && state.counters.cleared.size > 0;
