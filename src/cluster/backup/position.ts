/** A place in the change feed. See docs/internals/archive.md#the-change-feed. */
import type { RangeRevision } from '../../api/backup.js';
import { RkvError } from '../../common/errors.js';
import { type BucketRange, toRevisionRanges } from '../../shard/descriptor.js';
import { BUCKETS } from '../../shard/slot.js';

/** Takes the buckets of one shard from one revision to a higher one. */
export interface RevisionSpan extends BucketRange {
  readonly from: number;
  readonly to: number;
}

/** Whether the ranges, in this order, cover every bucket exactly once. */
export function coversEveryBucketOnce(ranges: readonly BucketRange[]): boolean {
  let next = 0;
  for (const { first, last } of ranges) {
    if (first !== next || last < first) return false;
    next = last + 1;
  }
  return next === BUCKETS;
}

/** A revision for each bucket. */
export class Position {
  readonly #revisions = new Float64Array(BUCKETS);

  /** @throws {RkvError} `USAGE` unless the ranges cover every bucket once, in order. */
  constructor(ranges: readonly RangeRevision[]) {
    if (!coversEveryBucketOnce(ranges))
      throw new RkvError('USAGE', 'a position must cover every bucket once, in order');
    for (const { first, last, revision } of ranges) this.#revisions.fill(revision, first, last + 1);
  }

  revisionOf(bucket: number): number {
    return this.#revisions[bucket] as number;
  }

  /** Moves to the span's end if all of its buckets are at its start. Returns whether they were. */
  advance({ first, last, from, to }: RevisionSpan): boolean {
    for (let bucket = first; bucket <= last; bucket++)
      if (this.#revisions[bucket] !== from) return false;
    this.#revisions.fill(to, first, last + 1);
    return true;
  }

  /** Whether no bucket is behind the other position. */
  hasReached(other: Position): boolean {
    return this.#revisions.every((revision, bucket) => revision >= other.revisionOf(bucket));
  }

  toRanges(): RangeRevision[] {
    return toRevisionRanges(this.#revisions);
  }
}
