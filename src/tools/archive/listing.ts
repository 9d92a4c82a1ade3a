/** Summarizes an archive from the headers of a few segments. `verifyChain` reads everything. */
import { RkvError } from '../../common/errors.js';
import { overlaps } from '../../kv/watch/selector.js';
import { type Archive, type ChainFiles, missingFull, toDamage } from './archive.js';
import { type ChainOutline, isPresent, outlineArchive } from './chain-outline.js';
import { lastPointClusterTime } from './chain-search.js';
import { latestChain } from './find-latest.js';
import { type Fork, findForks } from './forks.js';
import type { FlushPart, Point, PointGap, SegmentHeader } from './segment.js';

export interface ChainSummary extends ChainFiles {
  /** The range that appears to be restorable. Null if there is none. */
  readonly points: {
    readonly first: Point;
    readonly last: Point;
    /** The highest number of keys at any mark. */
    readonly peakKeys: number;
    readonly feed: string;
    /** The cluster times of the first and the last point. */
    readonly clusterTimes: readonly [number, number];
  } | null;
  /** The jumps of the clocks and the stretches without points, in order. */
  readonly gaps: readonly PointGap[];
  /** The earliest damage that the listing came across. */
  readonly problem: string | null;
}

/** One FLUSHDB or FLUSHALL. `before` is the last point before it began on any shard. */
export type Flush = Pick<FlushPart, 'time' | 'database' | 'before'>;

/** The parts of a flush from a Redis client have different request IDs, one for each shard. */
const MAX_PART_DELAY_MS = 10_000;

type PartScope = Pick<FlushPart, 'time' | 'database' | 'buckets'>;

/** Whether two parts look like those of one flush, although their request IDs differ. */
export const areSiblings = (a: PartScope, b: PartScope): boolean =>
  a.database === b.database &&
  Math.abs(a.time - b.time) <= MAX_PART_DELAY_MS &&
  !a.buckets.some((range) => b.buckets.some((other) => overlaps(range, other)));

/** Joins the parts of each flush. Chains that overlap have the same parts, which count once. */
export function groupFlushes(parts: readonly FlushPart[]): Flush[] {
  const groups: [FlushPart, ...FlushPart[]][] = [];
  const byId = new Map<string, FlushPart[]>();
  for (const part of parts) {
    const isSibling = (other: FlushPart): boolean => areSiblings(part, other);
    const latest = groups.at(-1);
    const group = byId.get(part.id) ?? (latest?.every(isSibling) ? latest : undefined);
    if (group === undefined) groups.push([part]);
    else group.push(part);
    byId.set(part.id, group ?? (groups.at(-1) as FlushPart[]));
  }
  return groups.map((group) => {
    const [{ database, before }] = group;
    return { time: Math.min(...group.map(({ time }) => time)), database, before };
  });
}

function toPoints(first: SegmentHeader | null, last: SegmentHeader): ChainSummary['points'] {
  const { chain, startedAt, state, version } = last;
  return {
    first: { chain, index: 0, time: startedAt },
    last: state.lastPoint,
    peakKeys: state.peakKeys,
    feed: version.feed,
    clusterTimes: [startedAt - (first ?? last).state.wallOffsetMs, lastPointClusterTime(state)],
  };
}

/** Follows the links from a chain's last segment to the earlier ones that have flushes or gaps. */
async function summarize(archive: Archive, { files, first, tail }: ChainOutline) {
  const { chain, fullBytes, segments, firstMissing } = files;
  const known = files.isMarkedDamaged ? await archive.readDamage(chain) : null;
  let problem = fullBytes === null ? missingFull(chain).message : (known?.message ?? null);
  const end = Math.min(firstMissing ?? segments - 1, (known?.goodSegments ?? Infinity) - 1);
  /** Oldest first. */
  let headers: SegmentHeader[] = [];
  for (let sequence = fullBytes === null ? -1 : end; sequence >= 0;) {
    const segment =
      sequence === tail?.header.sequence
        ? tail
        : await archive.readSegment(chain, sequence).catch(toDamage);
    if (segment instanceof RkvError) {
      // Nothing after the damage can be restored.
      problem = segment.message;
      headers = [];
      sequence--;
      continue;
    }
    const { header } = segment;
    headers.unshift(header);
    sequence = Math.max(header.previousWithFlushes ?? -1, header.previousWithGaps ?? -1);
  }
  const last = headers.at(-1);
  const points = last === undefined ? null : toPoints(first, last);
  return {
    summary: { ...files, points, problem, gaps: headers.flatMap(({ gaps = [] }) => gaps) },
    parts: headers.flatMap(({ flushes }) => flushes),
  };
}

export interface ArchiveListing {
  /** Oldest first, as are the flushes. */
  readonly chains: ChainSummary[];
  readonly flushes: Flush[];
  readonly forks: readonly Fork[];
  /** See `ArchiveOutline.lostChain`. */
  readonly lostChain: number | null;
  /** The last segment of the chain that has the latest point. */
  readonly end: SegmentHeader | null;
}

/** Throws only if the destination fails. */
export async function listArchive(archive: Archive): Promise<ArchiveListing> {
  const { outlines: all, lostChain } = await outlineArchive(archive);
  const outlines = all.filter(isPresent);
  const found = [];
  for (const outline of outlines) found.unshift(await summarize(archive, outline));
  return {
    chains: found.map(({ summary }) => summary),
    flushes: groupFlushes(found.flatMap(({ parts }) => parts)),
    forks: findForks(outlines),
    lostChain,
    end: latestChain(outlines)?.tail.header ?? null,
  };
}
