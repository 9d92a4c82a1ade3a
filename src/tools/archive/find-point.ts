/** Chooses the point to restore, and reads the changes that lead to it. */

import { type ChangeBatch, decodeBatches } from '../../cluster/backup/change-record.js';
import { RkvError } from '../../common/errors.js';
import { type Archive, missingFull } from './archive.js';
import { ChainCursor } from './chain-cursor.js';
import { isPresent, readOutlines } from './chain-outline.js';
import { type FoundPoint, searchChain } from './chain-search.js';
import { findByTime } from './find-by-time.js';
import { findLatest } from './find-latest.js';
import { formatPointId, type PointId } from './point-id.js';
import { readItems, type SegmentItem, type StoredMark } from './segment.js';

export type PointTarget =
  | { readonly kind: 'latest' }
  /** The last point at or before this Unix time in milliseconds. */
  | { readonly kind: 'time'; readonly time: number }
  | ({ readonly kind: 'id' } & PointId);

export type ReplayItem =
  /** `revision` is the shard's after the batch's log entry. */
  | { readonly kind: 'batch'; readonly batch: ChangeBatch; readonly revision: number }
  | { readonly kind: 'mark'; readonly mark: StoredMark };

async function findById(archive: Archive, id: PointId): Promise<FoundPoint> {
  const files = await archive.files(id.chain);
  if (isPresent({ files })) {
    if (files.fullBytes === null) throw missingFull(files.chain);
    const { point } = await searchChain(archive, files, { index: id.index });
    if (point.index === id.index) return point;
  }
  throw new RkvError('NOT_FOUND', `${archive.location} has no point ${formatPointId(id)}`);
}

/**
 * Finds a point and verifies the checksums of the segments before it, but not the full backup.
 * Never falls back to another point.
 *
 * @throws {RkvError} `NOT_FOUND` for an unknown ID, or a time that has no point shortly before it;
 *   `CORRUPT` if a file that the point needs is missing or damaged. See `withNearestPoint` for both.
 *   `CONFLICT`, with the candidates, if a fork or a jump of the clocks makes the target ambiguous.
 */
export async function findPoint(archive: Archive, target: PointTarget): Promise<FoundPoint> {
  if (target.kind === 'id') return findById(archive, target);
  const outlines = await readOutlines(archive);
  return target.kind === 'time'
    ? findByTime(archive, outlines, target.time)
    : findLatest(archive, outlines);
}

function* itemsUpTo(
  cursor: ChainCursor,
  items: Iterable<SegmentItem>,
  index: number,
): Generator<ReplayItem, void> {
  for (const item of items) {
    const wanted = index - cursor.index;
    if (wanted <= 0) return;
    cursor.advance(item);
    if (item.kind === 'mark') yield item;
    else
      for (const batch of decodeBatches(item.record).slice(0, wanted))
        yield { kind: 'batch', batch, revision: item.record.to };
  }
}

/**
 * Yields what lies between a chain's full backup and a point, one segment at a time. Each must be
 * iterated to its end before the next.
 *
 * @throws {RkvError} `CORRUPT`.
 */
export async function* readChanges(
  archive: Archive,
  point: FoundPoint,
): AsyncGenerator<Iterable<ReplayItem>, void> {
  let cursor: ChainCursor | null = null;
  for await (const segment of archive.segments(point.chain, point.segments)) {
    cursor ??= new ChainCursor(segment.header.state);
    yield itemsUpTo(cursor, await readItems(segment), point.index);
  }
}
