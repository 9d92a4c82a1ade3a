/** Deletes a range of index records in paced steps. */

import { readFirstPage, type StoreRange } from '../../engine/ordered-store.js';
import { SLICE_BYTES } from '../gc/reclaimer.js';
import { keyAfter } from './encoding.js';
import type { BatchContext } from './segment-batch.js';

const READ_AHEAD_BYTES = 512 * 1024;

/** One pass over a range of records. A crash starts it again. */
export class Sweep {
  readonly #context: BatchContext;
  readonly #end: Uint8Array;
  #from: Uint8Array;
  /** The part of the range that has not been handed to the reclaimer, and the bytes deleted in it. */
  #uncompactedFrom: Uint8Array;
  #deletedBytes = 0;

  constructor(context: BatchContext, range: StoreRange) {
    this.#context = context;
    this.#from = range.gte;
    this.#uncompactedFrom = range.gte;
    this.#end = range.lt;
  }

  /** Returns true once the pass is complete. */
  async step(): Promise<boolean> {
    const { store, writer, reclaimer, limits } = this.#context;
    const range = { gte: this.#from, lt: this.#end, readAheadBytes: READ_AHEAD_BYTES };
    const page = await readFirstPage(store, range, 4 * limits.stepDocuments);
    if (page.length > 0) {
      await writer.write((batch) => {
        for (const [storeKey] of page) batch.del(storeKey);
      });
    }
    for (const [storeKey, stored] of page) this.#deletedBytes += storeKey.length + stored.length;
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
