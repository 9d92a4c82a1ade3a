/** Remembers where a connection has written, for WAIT. Unlike shard IDs, buckets survive splits and merges. */

import { ITEMS_PER_STEP } from '../../common/steps.js';
import { commandsOf, type Request } from '../../kv/request.js';
import type { BucketRange } from '../../shard/descriptor.js';
import { BUCKETS } from '../../shard/slot.js';

const KEYSPACE: BucketRange = { first: 0, last: BUCKETS - 1 };

function hasUnnamedWrites(request: Request): boolean {
  for (const { isWrite, spec, keyIndexes } of commandsOf(request))
    if (isWrite && (spec.hasUndeclaredKeys || keyIndexes.length === 0)) return true;
  return false;
}

/** A superset of the written buckets. */
export class WrittenBuckets {
  /** Maps the first bucket of each range to its last. */
  #ranges: Map<number, number> | null = null;

  add({ first, last }: BucketRange): void {
    this.#ranges ??= new Map();
    if (last > (this.#ranges.get(first) ?? -1)) this.#ranges.set(first, last);
  }

  /**
   * Adds a request that a coordinator runs. It counts for every bucket if it may write keys that it
   * does not name, or is too large to inspect at once.
   *
   * @param namedBuckets - The buckets of the keys that the request names.
   */
  addCoordinated(request: Request, namedBuckets: readonly number[]): void {
    if (!request.isWrite || this.#ranges?.get(0) === KEYSPACE.last) return;
    if (request.argumentCount > ITEMS_PER_STEP || hasUnnamedWrites(request)) this.add(KEYSPACE);
    else for (const bucket of namedBuckets) this.add({ first: bucket, last: bucket });
  }

  list(): number[] {
    const buckets = new Set<number>();
    for (const [first, last] of this.#ranges ?? [])
      for (let bucket = first; bucket <= last; bucket++) buckets.add(bucket);
    return [...buckets];
  }

  clear(): void {
    this.#ranges = null;
  }
}
