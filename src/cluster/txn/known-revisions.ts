/**
 * The revision that each bucket is known to have reached, from the answers to this node's earlier reads.
 * A key that has not changed since then had its value before a new read began.
 *
 * @see docs/internals/transactions.md, "Reads in one round"
 */

import type { BucketItem, OperationResults } from '../../kv/operation.js';
import { BUCKETS } from '../../shard/slot.js';

/** Learns from a shard's answer, and returns whether its items are unchanged since the read began. */
type AnswerCheck = (answer: OperationResults['read-keys'], items: readonly BucketItem[]) => boolean;

export class KnownRevisions {
  /** By bucket, since a bucket's revisions keep growing through splits and merges. */
  readonly #revisions = new Float64Array(BUCKETS);

  /** Call before sending any of the keys. What the node learns later does not count for this read. */
  beginRead(keys: readonly BucketItem[]): AnswerCheck {
    const known = new Map<number, number>();
    for (const { bucket } of keys) known.set(bucket, this.#revisions[bucket] as number);
    return (answer, items) => {
      if (answer?.changes === undefined) return false;
      const { first, last, changedAt } = answer.changes;
      // A late answer can lower a revision, which only costs a validation.
      this.#revisions.fill(answer.revision, first, last + 1);
      return items.every(({ bucket }) => changedAt <= (known.get(bucket) as number));
    };
  }
}
