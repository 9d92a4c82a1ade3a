/** Suggests another point when the requested one cannot be restored. */
import { RkvError } from '../../common/errors.js';
import type { Archive } from './archive.js';
import { readOutlines } from './chain-outline.js';
import { searchChain } from './chain-search.js';
import type { PointTarget } from './find-point.js';
import { describePoint, formatPointId } from './point-id.js';
import type { Point, SegmentHeader } from './segment.js';
import { verifyChain } from './verify.js';

function startsAfter({ chain, startedAt }: SegmentHeader, target: PointTarget): boolean {
  if (target.kind === 'latest') return false;
  return target.kind === 'id' ? chain > target.chain : startedAt > target.time;
}

function limitIn({ chain, state }: SegmentHeader, target: PointTarget) {
  if (target.kind === 'time') return { clusterTime: target.time - state.wallOffsetMs };
  return target.kind === 'id' && target.chain === chain ? { index: target.index } : {};
}

/** Prefers the last good point before the target, since a later one may contain the mistake. */
async function nearestGoodPoint(archive: Archive, target: PointTarget): Promise<Point | null> {
  const chains = (await readOutlines(archive)).flatMap(({ files, first }) =>
    first === null ? [] : { files, first },
  );
  // After the clocks were set back, a newer chain can have earlier times.
  if (target.kind === 'time') chains.sort((a, b) => b.first.startedAt - a.first.startedAt);
  for (const { files, first } of chains.filter(({ first }) => !startsAfter(first, target))) {
    const { goodSegments: segments } = await verifyChain(archive, files);
    if (segments > 0)
      return (await searchChain(archive, { ...files, segments }, limitIn(first, target))).point;
  }
  for (const { first } of chains.filter(({ first }) => startsAfter(first, target)).reverse())
    if ((await verifyChain(archive, { chain: first.chain, segments: 1 })).good)
      return first.state.lastPoint;
  return null;
}

/** Adds a verified alternative to a `CORRUPT` or `NOT_FOUND` error that has no hint. Returns any other unchanged. */
export async function withNearestPoint(
  archive: Archive,
  target: PointTarget,
  error: unknown,
): Promise<unknown> {
  if (!(error instanceof RkvError) || !['CORRUPT', 'NOT_FOUND'].includes(error.code)) return error;
  // A failed replay, for example, knows better than the checksums, which would recommend the same point.
  if (error.details.hint !== undefined) return error;
  const nearest = await nearestGoodPoint(archive, target);
  const hint = nearest
    ? `the nearest good point is ${describePoint(nearest)}; to restore it, pass --at ${formatPointId(nearest)}`
    : 'the archive has no point that can be restored';
  return new RkvError(error.code, error.message, { hint, cause: error });
}
