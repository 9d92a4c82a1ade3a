/**
 * Chooses the point for a Unix time, and refuses if there is no clear answer.
 *
 * A point's time is its cluster time plus the wall-clock offset, which changes when the wall clocks
 * jump. So the requested time is converted to cluster time once for each offset that a chain has seen,
 * and each result is a *reading*. For example, the clocks are set back by an hour at 12:00, and
 * corrected five minutes later:
 *
 * | Cluster time   | Offset | Times of the points |
 * |----------------|--------|---------------------|
 * | up to 12:00    | 0      | up to 12:00         |
 * | 12:00 to 12:05 | -1 h   | 11:00 to 11:05      |
 * | from 12:05     | 0      | from 12:05          |
 *
 * - The clocks showed 11:30 once. The other reading, cluster time 12:30, does not count, because the
 *   offset was no longer -1 h then.
 * - They showed 11:02 twice, at the cluster times 11:02 and 12:02. The operator must choose by ID.
 * - They never showed 12:02. The point at cluster time 12:02 is only suggested.
 *
 * @see docs/internals/archive.md#choosing-a-point
 */
import { extraPointAgeMs } from '../../api/archive.js';
import { RkvError } from '../../common/errors.js';
import { type Archive, missingFull, toDamage } from './archive.js';
import {
  type ArchiveOutline,
  type ChainOutline,
  feedOf,
  isReadable,
  type ReadableChain,
} from './chain-outline.js';
import {
  type FoundPoint,
  lacksChanges,
  lastPointClusterTime,
  nextWallOffsetMs,
  type SearchResult,
  searchChain,
} from './chain-search.js';
import { checkNothingLater, forkError, lastPointOf, latestChain } from './find-latest.js';
import { findForks, forksOf } from './forks.js';
import { maxPointDistanceMs } from './point-gaps.js';
import { describePoint, formatPointId } from './point-id.js';

/** The requested time as a moment of one history. Chains that overlap share their readings. */
interface Reading {
  readonly feed: string;
  readonly wallOffsetMs: number;
  readonly clusterTime: number;
  /** The chains that cover it, newest first. */
  readonly chains: ReadableChain[];
}

/** The last point at or before a reading. */
interface Match extends SearchResult {
  readonly reading: Reading;
  readonly chain: ReadableChain;
}

/** By default, a healthy archive is at most this far behind, so a time just after its end is not in a gap. */
const MAX_HEALTHY_AGE_MS = 15_000;

const iso = (time: number): string => new Date(time).toISOString();

const endTimeOf = (chain: ReadableChain | null): number =>
  chain?.tail.header.state.lastPoint.time ?? -Infinity;

function wallOffsetsOf({ first, tail: { header } }: ReadableChain): number[] {
  const { wallOffsets = [], state } = header;
  const atStart = first === null ? [] : [first.state.wallOffsetMs];
  return [...new Set([...atStart, ...wallOffsets, state.wallOffsetMs])];
}

/** The cluster time up to which a chain answers for the requested time. */
function coveredUntil(chain: ReadableChain, chains: readonly ReadableChain[], time: number) {
  const { state, intervalMs } = chain.tail.header;
  const isSucceeded = chains.some(
    ({ files, tail }) => files.chain > chain.files.chain && tail.header.startedAt <= time,
  );
  // The lost segments may have covered any time until the next chain.
  if (chain.endDamage !== null && !isSucceeded) return Infinity;
  const slackMs =
    chain === latestChain(chains) ? MAX_HEALTHY_AGE_MS + extraPointAgeMs(intervalMs) : 0;
  return lastPointClusterTime(state) + slackMs;
}

function readingsOf(chains: readonly ReadableChain[], time: number): Reading[] {
  const readings = new Map<string, Reading>();
  for (const chain of chains) {
    const feed = feedOf(chain);
    const offsets = wallOffsetsOf(chain);
    const from = chain.tail.header.startedAt - (offsets[0] as number);
    const until = coveredUntil(chain, chains, time);
    for (const wallOffsetMs of offsets) {
      const clusterTime = time - wallOffsetMs;
      if (clusterTime < from || clusterTime > until) continue;
      const key = `${feed} ${wallOffsetMs}`;
      const reading = readings.get(key) ?? { feed, wallOffsetMs, clusterTime, chains: [] };
      reading.chains.push(chain);
      readings.set(key, reading);
    }
  }
  return [...readings.values()];
}

/** Uses the newest chain that is intact up to the reading. Throws `CORRUPT` if there is none. */
async function match(archive: Archive, reading: Reading): Promise<Match> {
  let damage: RkvError | undefined;
  for (const chain of reading.chains) {
    const { files } = chain;
    const found =
      files.fullBytes === null
        ? missingFull(files.chain)
        : await searchChain(archive, files, { clusterTime: reading.clusterTime }).catch(toDamage);
    if (!(found instanceof RkvError)) return { ...found, reading, chain };
    damage ??= found;
  }
  throw damage;
}

const isFarBack = ({ reading, clusterTime, intervalMs }: Match): boolean =>
  reading.clusterTime - clusterTime > maxPointDistanceMs(intervalMs);

/** Whether the wall clocks plausibly showed the requested time at a match. */
async function isPlausible(
  archive: Archive,
  chains: readonly ReadableChain[],
  found: Match,
): Promise<boolean> {
  const { reading, next, chain } = found;
  // Only marks record the offset, so between two marks the offset of either may have applied.
  if (found.wallOffsetMs !== reading.wallOffsetMs)
    return (
      !isFarBack(found) &&
      (await nextWallOffsetMs(archive, chain.files, found)) === reading.wallOffsetMs
    );
  // If a whole cluster boots with its clocks a month ahead, even cluster time jumps. That looks like a
  // month of downtime, which would claim every time in the coming month. It ends in the future, though.
  const latestTime = endTimeOf(latestChain(chains.filter((it) => feedOf(it) === reading.feed)));
  const endsInFuture = next !== null && next.clusterTime + reading.wallOffsetMs > latestTime;
  return !(isFarBack(found) && endsInFuture);
}

function checkNotForked(outlines: readonly ChainOutline[], found: readonly Match[], time: number) {
  const all = findForks(outlines);
  const forks = found.flatMap(({ reading: { feed } }) =>
    forksOf(all, feed).filter(([, later]) => later.feed === feed || later.startedAt <= time),
  );
  if (forks.length === 0) return;
  throw forkError(
    [...new Set(forks)],
    (branch) =>
      found.find(({ reading }) => reading.feed === branch.feed)?.point ?? lastPointOf(branch),
  );
}

async function checkNotInStretch(archive: Archive, found: Match, time: number): Promise<void> {
  const { point, next, chain, reading } = found;
  if (!isFarBack(found) || !(await lacksChanges(archive, chain.files, found, reading.clusterTime)))
    return;
  const end = next === null ? '' : ` to ${describePoint(next.point)}`;
  throw new RkvError(
    'NOT_FOUND',
    `${iso(time)} is in a stretch without points, from ${describePoint(point)}${end}`,
    {
      hint: `the point before it lacks the changes of the ${Math.round((reading.clusterTime - found.clusterTime) / 1000)} s up to that time; to restore it anyway, pass --at ${formatPointId(point)}`,
    },
  );
}

function skippedError(time: number, suggestions: readonly Match[]): RkvError {
  const points = [...new Set(suggestions.map(({ point }) => describePoint(point)))];
  return new RkvError(
    'NOT_FOUND',
    `no point has the time ${iso(time)}, and the cluster's clocks have jumped; it may correspond to ${points.join(' or ')}`,
    { hint: "see 'rkv backup list' for the jumps, and pass the point's ID to --at" },
  );
}

function uncoveredError(chains: readonly ReadableChain[], time: number): RkvError {
  const headers = chains.map(({ tail }) => tail.header);
  const ends = headers.map(({ state }) => state.lastPoint.time).filter((end) => end < time);
  const [next] = headers
    .filter(({ startedAt }) => startedAt > time)
    .map(({ chain, startedAt }) => ({ chain, index: 0, time: startedAt }))
    .sort((a, b) => a.time - b.time);
  const notFound = (place: string) => new RkvError('NOT_FOUND', `${iso(time)} is ${place}`);
  if (next === undefined) return notFound('after the end of the archive');
  if (ends.length === 0) return notFound('before the start of the archive');
  return notFound(
    `in a gap of the archive, from ${iso(Math.max(...ends))} to ${describePoint(next)}`,
  );
}

/** Throws like `findPoint`. */
export async function findByTime(
  archive: Archive,
  outline: ArchiveOutline,
  time: number,
): Promise<FoundPoint> {
  const { outlines } = outline;
  const chains = outlines.filter(isReadable);
  const latest = latestChain(outlines);
  const candidates: Match[] = [];
  const suggestions: Match[] = [];
  for (const reading of readingsOf(chains, time)) {
    const found = await match(archive, reading);
    ((await isPlausible(archive, chains, found)) ? candidates : suggestions).push(found);
  }
  checkNotForked(outlines, candidates, time);
  const [found] = candidates;
  if (time > endTimeOf(latest) && !found?.next) checkNothingLater(outline, latest);
  if (found === undefined) {
    if (latest === null) throw new RkvError('NOT_FOUND', `${archive.location} has no point yet`);
    throw suggestions.length > 0 ? skippedError(time, suggestions) : uncoveredError(chains, time);
  }
  const points = [...new Set(candidates.map(({ point }) => describePoint(point)))].reverse();
  if (points.length > 1)
    throw new RkvError(
      'CONFLICT',
      `${iso(time)} is ambiguous, because the cluster's clocks have jumped; in the order of their writes, the candidates are ${points.join(' and ')}`,
      { hint: 'pass the ID of the right one to --at' },
    );
  await checkNotInStretch(archive, found, time);
  return { ...found.point, distanceMs: found.reading.clusterTime - found.clusterTime };
}
