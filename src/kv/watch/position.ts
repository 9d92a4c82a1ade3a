/** The order of the events in a watch history. */

import { BUCKETS } from '../../shard/slot.js';

/**
 * A place in the history of some buckets. A bucket's positions only increase, because a split
 * copies the shard's revision and a merge takes the higher one.
 */
export interface Position {
  /** The shard's revision. */
  readonly revision: number;
  /**
   * Orders the events of one revision: `sequence * BUCKETS + bucket`, with sequences from 1. The
   * bucket keeps the events of merged shards distinct. 0 precedes every event of the revision.
   */
  readonly offset: number;
}

export const comparePositions = (a: Position, b: Position): number =>
  a.revision - b.revision || a.offset - b.offset;

/** The position between the events of `revision` and all later ones. */
export const endOfRevision = (revision: number): Position => ({
  revision: revision + 1,
  offset: 0,
});

export const eventBucket = ({ offset }: Position): number => offset % BUCKETS;
