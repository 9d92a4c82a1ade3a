/** Chooses the point to restore, and reads the changes that lead to it. */
import { extraPointAgeMs } from '../../api/archive.js';
import { RkvError } from '../../api/errors.js';
import { type ChangeBatch, decodeBatches } from '../../cluster/backup/change-record.js';
import { type Archive, type ChainFiles, missingFull, toDamage } from './archive.js';
import { ChainCursor } from './chain-cursor.js';
import { describePoint, formatPointId, type PointId } from './point-id.js';
import {
  type ChainState,
  type Point,
  readItems,
  type Segment,
  type SegmentItem,
  type StoredMark,
} from './segment.js';
import { verifyChain } from './verify.js';

export type PointTarget =
  | { readonly kind: 'latest' }
  /** The last point at or before this Unix time in milliseconds. */
  | { readonly kind: 'time'; readonly time: number }
  | ({ readonly kind: 'id' } & PointId);

export interface FoundPoint extends Point {
  /** The number of the chain's segments that a restore must read. */
  readonly segments: number;
}

export type ReplayItem =
  /** `revision` is the shard's after the batch's log entry. */
  | { readonly kind: 'batch'; readonly batch: ChangeBatch; readonly revision: number }
  | { readonly kind: 'mark'; readonly mark: StoredMark };

/** By default, a healthy archive is at most this far behind, so a time just after its end is not in a gap. */
const MAX_HEALTHY_AGE_MS = 15_000;

const iso = (time: number): string => new Date(time).toISOString();
const notFound = (message: string): RkvError => new RkvError('NOT_FOUND', message);

function isBeyond({ index, time }: Point, target: PointTarget): boolean {
  if (target.kind === 'latest') return false;
  return target.kind === 'id' ? index > target.index : time > target.time;
}

async function lastPointIn(
  segment: Segment,
  before: ChainState,
  target: PointTarget,
): Promise<Point> {
  let found = before.lastPoint;
  let hasPassed = false;
  const cursor = new ChainCursor(before, {
    onPoint(point) {
      // If the wall clocks were set back, an earlier time can follow a write that is too late.
      hasPassed ||= isBeyond(point, target);
      if (!hasPassed) found = point;
    },
  });
  for (const item of await readItems(segment)) cursor.advance(item);
  return found;
}

/** Verifies a chain's segments up to the target. `isAtEnd` means that no point lies beyond it. */
async function searchChain(archive: Archive, files: ChainFiles, target: PointTarget) {
  let { state, intervalMs } = (await archive.readSegment(files.chain, 0)).header;
  let segments = 0;
  for await (const segment of archive.segments(files.chain, files.segments)) {
    segments++;
    if (isBeyond(segment.header.state.lastPoint, target))
      return {
        point: { ...(await lastPointIn(segment, state, target)), segments },
        isAtEnd: false,
      };
    ({ state, intervalMs } = segment.header);
    // The next segment is not needed, and may be damaged.
    if (target.kind === 'id' && state.lastPoint.index === target.index) break;
  }
  return { point: { ...state.lastPoint, segments }, isAtEnd: true, intervalMs };
}

async function findById(archive: Archive, target: PointTarget & PointId): Promise<FoundPoint> {
  const files = await archive.files(target.chain);
  if (files.segments > 0 && !files.isPruned) {
    if (files.fullBytes === null) throw missingFull(files.chain);
    const { point } = await searchChain(archive, files, target);
    if (point.index === target.index) return point;
  }
  throw notFound(`${archive.location} has no point ${formatPointId(target)}`);
}

/** A chain that should have been restored, unless an older one reaches `until` as well. */
interface UnusableChain {
  readonly damage: RkvError;
  /** Unix time in milliseconds. Infinite if it is unknown. */
  readonly until: number;
}

async function toUnusable(archive: Archive, { chain, segments }: ChainFiles, damage: RkvError) {
  const last = await archive.readSegment(chain, segments - 1).catch(toDamage);
  return { damage, until: last instanceof RkvError ? Infinity : last.header.state.lastPoint.time };
}

/** Throws unless a chain's last point is the right answer for a time, which is infinite for the latest. */
function checkEnd(
  point: Point,
  time: number,
  unusable: readonly UnusableChain[],
  next: Point | null,
  intervalMs: number | undefined,
): void {
  const skipped = unusable.find(({ until }) => Math.min(until, time) > point.time);
  if (skipped !== undefined) throw skipped.damage;
  if (next !== null && time > point.time)
    throw notFound(
      `${iso(time)} is in a gap of the archive, from ${iso(point.time)} to ${describePoint(next)}`,
    );
  if (time !== Infinity && time > point.time + MAX_HEALTHY_AGE_MS + extraPointAgeMs(intervalMs))
    throw notFound(`${iso(time)} is after the end of the archive`);
}

/**
 * Whether an older chain continues beyond a chain's end. A full backup can be stored although its
 * archiver saw it fail or was replaced, and the older chain then keeps receiving the changes.
 */
async function wasAbandoned(archive: Archive, { chain, segments }: ChainFiles): Promise<boolean> {
  const { version, state } = (await archive.readSegment(chain, segments - 1)).header;
  for await (const older of archive.chains()) {
    if (older.chain >= chain || older.fullBytes === null) continue;
    const last = await archive.readSegment(older.chain, older.segments - 1).catch(toDamage);
    if (last instanceof RkvError || last.header.version.feed !== version.feed) continue;
    if (last.header.state.clusterTime > state.clusterTime) return true;
  }
  return false;
}

async function findByTime(archive: Archive, time: number): Promise<FoundPoint> {
  const unusable: UnusableChain[] = [];
  let next: Point | null = null;
  for await (const files of archive.chains()) {
    const first = await archive.readSegment(files.chain, 0).catch(toDamage);
    if (first instanceof RkvError) unusable.push(await toUnusable(archive, files, first));
    else if (first.header.startedAt > time) next = first.header.state.lastPoint;
    else if (files.fullBytes === null)
      unusable.push(await toUnusable(archive, files, missingFull(files.chain)));
    else {
      const { point, isAtEnd, intervalMs } = await searchChain(archive, files, {
        kind: 'time',
        time,
      });
      if (isAtEnd && (await wasAbandoned(archive, files))) continue;
      if (isAtEnd) checkEnd(point, time, unusable, next, intervalMs);
      return point;
    }
  }
  if (unusable[0] !== undefined) throw unusable[0].damage;
  throw notFound(
    next
      ? `${iso(time)} is before the start of the archive`
      : `${archive.location} has no point yet`,
  );
}

/** Prefers the last good point before the target, since a later one may contain the mistake. */
async function nearestGoodPoint(archive: Archive, target: PointTarget): Promise<Point | null> {
  const later: Point[] = [];
  for await (const files of archive.chains()) {
    const first = await archive.readSegment(files.chain, 0).catch(toDamage);
    if (first instanceof RkvError) continue;
    const start = first.header.state.lastPoint;
    if (target.kind === 'id' ? start.chain > target.chain : isBeyond(start, target)) {
      later.unshift(start);
      continue;
    }
    const { good } = await verifyChain(archive, files);
    if (good === null) continue;
    const isEarlierChain = target.kind === 'id' && start.chain < target.chain;
    if (isEarlierChain || !isBeyond(good.lastPoint, target)) return good.lastPoint;
    return (await searchChain(archive, files, target)).point;
  }
  for (const start of later)
    if ((await verifyChain(archive, { chain: start.chain, segments: 1 })).good) return start;
  return null;
}

/** Adds a verified alternative to a `CORRUPT` or `NOT_FOUND` error. Returns any other unchanged. */
export async function withNearestPoint(
  archive: Archive,
  target: PointTarget,
  error: unknown,
): Promise<unknown> {
  if (!(error instanceof RkvError) || !['CORRUPT', 'NOT_FOUND'].includes(error.code)) return error;
  const nearest = await nearestGoodPoint(archive, target);
  const hint = nearest
    ? `the nearest good point is ${describePoint(nearest)}; to restore it, pass --at ${formatPointId(nearest)}`
    : 'the archive has no point that can be restored';
  return new RkvError(error.code, error.message, { hint, cause: error });
}

/**
 * Finds a point and verifies the checksums of the segments before it, but not the full backup.
 * Never falls back to another point.
 *
 * @throws {RkvError} `NOT_FOUND` for an unknown ID, or a time outside the chains; `CORRUPT` if a file
 *   that the point needs is missing or damaged. See `withNearestPoint`.
 */
export function findPoint(archive: Archive, target: PointTarget): Promise<FoundPoint> {
  if (target.kind === 'id') return findById(archive, target);
  return findByTime(archive, target.kind === 'time' ? target.time : Infinity);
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
