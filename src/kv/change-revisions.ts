/**
 * Tells at which revision of its shard a key last changed, at the latest.
 *
 * Usually that is the key's own revision, or that of its tombstone. Three kinds of writes are
 * **backdated**, and leave a lower one: a cross-shard commit, whose coordinator chose the revision
 * earlier, the purge of an expired key, and FLUSHDB. Each counts as a change of its whole bucket.
 *
 * @see docs/internals/transactions.md, "Reads in one round"
 */

import type { Revision } from '../shard/ids.js';
import { BUCKETS } from '../shard/slot.js';
import type { WriteBatch } from './entry/types.js';
import type { KeySnapshot } from './operation.js';

export class ChangeRevisions {
  /** By bucket: the shard's revision after the last backdated write. Not persisted. */
  readonly #backdatedAt = new Float64Array(BUCKETS);

  /** @param revision - The shard's. Any earlier write may have been backdated. */
  constructor(revision: Revision) {
    this.#backdatedAt.fill(revision);
  }

  onApplied({ revision, writes, clears, extra }: WriteBatch): void {
    const isBackdated = extra !== undefined && extra.keyRevision < revision;
    for (const { bucket, expiredRevision } of writes)
      if (isBackdated || expiredRevision !== undefined) this.#backdatedAt[bucket] = revision;
    if (clears.length > 0) this.#backdatedAt.fill(revision);
  }

  /** @param key - The key's applied state. */
  changedAt(bucket: number, key: KeySnapshot): number {
    return Math.max(key.revision, key.absence?.since ?? 0, this.#backdatedAt[bucket] as number);
  }
}
