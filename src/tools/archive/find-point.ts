/**
 * Turns what an operator asks to restore (the latest state, a time or an ID) into a point of an archive.
 *
 * An archive holds *chains*. A chain is a full backup, followed by numbered items that are stored in
 * *segment* files. An item is a shard's batch of writes, or a *mark*, which says that the batches so far
 * hold no half of a transaction. A *point* is a prefix of a chain that is safe to restore. With several
 * shards, those are the full backup and the marks. (With one shard, most batches end at a point too.)
 * Suppose that the newest chain is number 3:
 *
 * | Index | Time     | Item                 | Point |
 * |-------|----------|----------------------|-------|
 * | 0     | 12:00:00 | the full backup      | c3p0  |
 * | 1     | 12:00:04 | shard A: `SET a 1`   |       |
 * | 2     | 12:00:10 | mark                 | c3p2  |
 * | 3     | 12:00:12 | shard B: `SET b 1`   |       |
 * | 4     | 12:00:20 | mark                 | c3p4  |
 * | 5     | 12:00:21 | shard A: `SET a 2`   |       |
 *
 * - The latest point is c3p4. Item 5 has been archived, but no point includes it yet.
 * - The time 12:00:15 gives c3p2, which lacks `b`. A later point could contain the very mistake that
 *   the operator wants to undo.
 * - The ID c3p2 gives that point. The IDs c3p3 and c3p9 are not found.
 *
 * An ID names its chain. For the other targets, the hard part is to choose the chain, because chains can
 * overlap and clocks can jump: see `find-latest.ts` and `find-by-time.ts`. All three then use
 * `searchChain`. Afterward, `point-changes.ts` reads the items that lead to the point.
 *
 * @see docs/internals/archive.md#choosing-a-point
 */
import { RkvError } from '../../common/errors.js';
import { type Archive, missingFull } from './archive.js';
import { isPresent, outlineArchive } from './chain-outline.js';
import { type FoundPoint, searchChain } from './chain-search.js';
import { findByTime } from './find-by-time.js';
import { findLatestChain } from './find-latest.js';
import { formatPointId, type PointId } from './point-id.js';

export type PointTarget =
  | { readonly kind: 'latest' }
  /** The last point at or before this Unix time in milliseconds. */
  | { readonly kind: 'time'; readonly time: number }
  | ({ readonly kind: 'id' } & PointId);

async function findById(archive: Archive, id: PointId): Promise<FoundPoint> {
  const files = await archive.files(id.chain);
  const notFound = () =>
    new RkvError('NOT_FOUND', `${archive.location} has no point ${formatPointId(id)}`);
  if (!isPresent({ files })) throw notFound();
  if (files.fullBytes === null) throw missingFull(files.chain);
  // The search returns the last point at or before the index: c3p2 for c3p3, in the example above.
  const { point } = await searchChain(archive, files, { index: id.index });
  if (point.index !== id.index) throw notFound();
  return point;
}

/**
 * Finds a point, and verifies the checksums of the segments that lead to it. The full backup must
 * exist, but is not read.
 *
 * It never falls back to another point. If the segment with c3p4 is damaged, a request for the latest
 * point fails, because restoring c3p2 would silently lose `b`. The caller can use `withNearestPoint`
 * to offer c3p2 in the error's hint.
 *
 * @returns The point, with the number of segments that a restore must read.
 * @throws {RkvError} `NOT_FOUND` if the archive has no point yet, none with this ID, or none for
 *   this time. See `find-by-time.ts` for how far back a point may lie.
 * @throws {RkvError} `CORRUPT` if a file that the point needs is missing or damaged.
 * @throws {RkvError} `CONFLICT`, with the candidates, if the target is ambiguous: two copies of the
 *   cluster have written to the archive (see `forks.ts`), or the clocks showed this time twice.
 */
export async function findPoint(archive: Archive, target: PointTarget): Promise<FoundPoint> {
  if (target.kind === 'id') return findById(archive, target);
  const outline = await outlineArchive(archive);
  if (target.kind === 'time') return findByTime(archive, outline, target.time);
  return (await searchChain(archive, findLatestChain(archive, outline).files, {})).point;
}
