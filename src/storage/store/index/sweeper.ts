/** Deletes index records in paced steps: whole segments, and the `clearing` buckets of live ones. */

import type { StorePage, StoreRange } from '../../engine/ordered-store.js';
import { readFirstPage } from '../../engine/ordered-store.js';
import type { GcContext } from '../gc/context.js';
import { type Reclaimer, SLICE_BYTES } from '../gc/reclaimer.js';
import {
  decodeDocumentKey,
  INDEX_TABLES,
  keyAfter,
  Posting,
  type SegmentKeys,
  tableOf,
} from './encoding.js';
import type { Segment } from './segment.js';
import type { IndexLimits } from './types.js';

const READ_AHEAD_BYTES = 512 * 1024;

export interface SweepContext extends GcContext {
  readonly reclaimer: Reclaimer;
  readonly limits: IndexLimits;
}

/** One pass over a range of records. A crash starts it again. */
export class Sweep {
  readonly #context: SweepContext;
  readonly #end: Uint8Array;
  readonly #isGarbage: (storeKey: Uint8Array) => boolean;
  #from: Uint8Array;
  /** The part of the range that has not been handed to the reclaimer, and the bytes deleted in it. */
  #uncompactedFrom: Uint8Array;
  #deletedBytes = 0;

  private constructor(
    context: SweepContext,
    range: StoreRange,
    isGarbage: (storeKey: Uint8Array) => boolean,
  ) {
    this.#context = context;
    this.#from = range.gte;
    this.#uncompactedFrom = range.gte;
    this.#end = range.lt;
    this.#isGarbage = isGarbage;
  }

  static wholeSegment(context: SweepContext, keys: SegmentKeys): Sweep {
    return new Sweep(context, keys.all, () => true);
  }

  /**
   * Deletes the markers, postings and rows of all buckets that the segment does not maintain. It reads
   * every posting instead of following the rows, which could be the damaged part.
   */
  static unmaintainedBuckets(context: SweepContext, segment: Segment): Sweep {
    return new Sweep(context, segment.keys.tables('markers', 'rows'), (storeKey) => {
      const isPosting = tableOf(storeKey) === INDEX_TABLES.postings;
      const { bucket } = isPosting ? new Posting(storeKey) : decodeDocumentKey(storeKey);
      return !segment.isMaintained(bucket);
    });
  }

  /** Returns true once the pass is complete. */
  async step(): Promise<boolean> {
    const { store, writer, reclaimer, limits } = this.#context;
    const range = { gte: this.#from, lt: this.#end, readAheadBytes: READ_AHEAD_BYTES };
    const page: StorePage = await readFirstPage(store, range, 4 * limits.stepDocuments);
    const garbage = page.filter(([storeKey]) => this.#isGarbage(storeKey));
    if (garbage.length > 0) {
      await writer.write((batch) => {
        for (const [storeKey] of garbage) batch.del(storeKey);
      });
    }
    for (const [storeKey, stored] of garbage) this.#deletedBytes += storeKey.length + stored.length;
    const last = page.at(-1);
    this.#from = last === undefined ? this.#end : keyAfter(last[0]);
    if (last === undefined || this.#deletedBytes >= SLICE_BYTES) {
      reclaimer.compactRange({ gte: this.#uncompactedFrom, lt: this.#from }, this.#deletedBytes);
      this.#uncompactedFrom = this.#from;
      this.#deletedBytes = 0;
    }
    return last === undefined;
  }
}
