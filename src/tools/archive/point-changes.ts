/** Reads the changes that a restore must replay on top of a chain's full backup to reach a point. */
import { type ChangeBatch, decodeBatches } from '../../cluster/backup/change-record.js';
import type { Archive } from './archive.js';
import { ChainCursor } from './chain-cursor.js';
import type { FoundPoint } from './chain-search.js';
import { readItems, type SegmentItem, type StoredMark } from './segment.js';

export type ReplayItem =
  /** `revision` is the shard's after the batch's log entry. */
  | { readonly kind: 'batch'; readonly batch: ChangeBatch; readonly revision: number }
  | { readonly kind: 'mark'; readonly mark: StoredMark };

/**
 * Yields a segment's batches and marks, up to the point with this index.
 *
 * A segment stores one record for each Raft log entry, and an entry can hold several batches. Each batch
 * has its own index, so a point can lie inside a record. If the cursor is at 10, the next record has the
 * batches 11 to 14, and the point is 12, then only the first two batches are yielded.
 */
function* itemsUpTo(
  cursor: ChainCursor,
  items: Iterable<SegmentItem>,
  index: number,
): Generator<ReplayItem, void> {
  for (const item of items) {
    const remaining = index - cursor.index;
    if (remaining <= 0) return;
    cursor.advance(item);
    if (item.kind === 'mark') yield item;
    else
      for (const batch of decodeBatches(item.record).slice(0, remaining))
        yield { kind: 'batch', batch, revision: item.record.to };
  }
}

/**
 * Yields what lies between a chain's full backup and a point, one segment at a time. The segments share
 * the cursor that numbers their items, so each must be iterated to its end before the next.
 *
 * @throws {RkvError} `CORRUPT` if a segment is missing or damaged, or a record is out of order.
 */
export async function* readChanges(
  archive: Archive,
  point: FoundPoint,
): AsyncGenerator<Iterable<ReplayItem>, void> {
  let cursor: ChainCursor | null = null;
  for await (const segment of archive.segments(point.chain, point.segments)) {
    // A header has the state after its segment. The first segment is empty, so that is the chain's start.
    cursor ??= new ChainCursor(segment.header.state);
    yield itemsUpTo(cursor, await readItems(segment), point.index);
  }
}
