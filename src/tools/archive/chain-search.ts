/**
 * Finds a point within one chain. It goes by index or by cluster time, which both only rise along a
 * chain. Unix time does not, because the wall clocks can jump.
 */
import { decodeSummaries } from '../../cluster/backup/change-record.js';
import type { Archive, ChainFiles } from './archive.js';
import { ChainCursor } from './chain-cursor.js';
import { type ChainState, type Point, readItems, type SegmentItem } from './segment.js';

export interface FoundPoint extends Point {
  /** The number of the chain's segments that a restore must read. */
  readonly segments: number;
  /** If a time was requested: how long before it the point is, not counting jumps of the clocks. */
  readonly distanceMs?: number;
}

/** The last point that is wanted. Without a limit, it is the chain's last. */
interface Limit {
  readonly index?: number;
  /** In milliseconds of cluster time. */
  readonly clusterTime?: number;
}

export interface SearchResult {
  readonly point: FoundPoint;
  /** The point's time is `clusterTime + wallOffsetMs`. */
  readonly clusterTime: number;
  readonly wallOffsetMs: number;
  /** The time between marks when the point was archived. */
  readonly intervalMs: number | undefined;
  /** The first point beyond the limit. Null if the chain ends before one. */
  readonly next: { readonly point: Point; readonly clusterTime: number } | null;
  /** The segment that has the point, and the number of items before that segment. */
  readonly place: { readonly sequence: number; readonly index: number };
}

type Chain = Pick<ChainFiles, 'chain' | 'segments'>;

/** The cluster time of a state's last point. */
export const lastPointClusterTime = ({ lastPoint, wallOffsetMs }: ChainState): number =>
  lastPoint.time - wallOffsetMs;

/**
 * Returns the last point within the limit, or the chain's first if even that is beyond it. Verifies
 * the checksums of the segments up to there.
 *
 * @throws {RkvError} `CORRUPT`.
 */
export async function searchChain(
  archive: Archive,
  { chain, segments }: Chain,
  limit: Limit,
): Promise<SearchResult> {
  const isBeyond = ({ index, time }: Point, wallOffsetMs: number): boolean =>
    index > (limit.index ?? Infinity) || time - wallOffsetMs > (limit.clusterTime ?? Infinity);
  let { state, intervalMs } = (await archive.readSegment(chain, 0)).header;
  let { lastPoint: point, wallOffsetMs } = state;
  let place = { sequence: 0, index: 0 };
  let next: SearchResult['next'] = null;
  let segmentsRead = 0;
  for await (const segment of archive.segments(chain, segments)) {
    const { header } = segment;
    const visit = (visited: Point, offsetMs: number): void => {
      if (isBeyond(visited, offsetMs))
        next ??= { point: visited, clusterTime: visited.time - offsetMs };
      else if (visited.index > point.index) {
        point = visited;
        wallOffsetMs = offsetMs;
        intervalMs = header.intervalMs;
        place = { sequence: header.sequence, index: state.index };
      }
    };
    segmentsRead++;
    // Only the segment that crosses the limit has to be decoded.
    if (isBeyond(header.state.lastPoint, header.state.wallOffsetMs)) {
      const cursor = new ChainCursor(state, { onStep: (it) => visit(it.to, it.wallOffsetMs) });
      for (const item of await readItems(segment)) cursor.advance(item);
      break;
    }
    visit(header.state.lastPoint, header.state.wallOffsetMs);
    state = header.state;
    // The next segment is not needed, and may be damaged.
    if (point.index === limit.index) break;
  }
  return {
    point: { ...point, segments: segmentsRead },
    clusterTime: point.time - wallOffsetMs,
    wallOffsetMs,
    intervalMs,
    next,
    place,
  };
}

/** Yields the marks and records after a point, each with the chain's index after it. */
async function* itemsAfter(
  archive: Archive,
  { chain, segments }: Chain,
  { point, place }: SearchResult,
): AsyncGenerator<{ item: SegmentItem; index: number }, void> {
  let { index } = place;
  for (let { sequence } = place; sequence < segments; sequence++) {
    for (const item of await readItems(await archive.readSegment(chain, sequence))) {
      const count = item.kind === 'mark' ? 1 : decodeSummaries(item.record).length;
      index += count;
      if (count > 0 && index > point.index) yield { item, index };
    }
  }
}

/** Whether the point lacks a change that was made by this cluster time. Throws `CORRUPT`. */
export async function lacksChanges(
  archive: Archive,
  chain: Chain,
  found: SearchResult,
  clusterTime: number,
): Promise<boolean> {
  // The records of different shards are not ordered by time, so a late one does not end the search.
  for await (const { item, index } of itemsAfter(archive, chain, found)) {
    if (item.kind === 'record' && item.record.time <= clusterTime) return true;
    if (index >= (found.next?.point.index ?? Infinity)) break;
  }
  return false;
}

/** Returns the wall-clock offset at the first mark after a point, or null if there is none. Throws `CORRUPT`. */
export async function nextWallOffsetMs(
  archive: Archive,
  chain: Chain,
  found: SearchResult,
): Promise<number | null> {
  for await (const { item } of itemsAfter(archive, chain, found))
    if (item.kind === 'mark') return item.mark.wallOffsetMs;
  return null;
}
