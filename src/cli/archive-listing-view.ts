/** The output of `rkv backup list`. */
import type { Archive } from '../tools/archive/archive.js';
import { findBurstStart } from '../tools/archive/flush-burst.js';
import type { ChainSummary, Flush } from '../tools/archive/listing.js';
import { formatPointId } from '../tools/archive/point-id.js';
import type { Point } from '../tools/archive/segment.js';
import { formatDuration, formatSize } from './status-view.js';
import { tableOf } from './table.js';

const iso = (time: number): string => new Date(time).toISOString();
export const pointSummary = (point: Point) => ({ id: formatPointId(point), time: iso(point.time) });

function findGaps(chains: readonly ChainSummary[]) {
  const ranges = chains.flatMap(({ points }) => points ?? []);
  return ranges.flatMap(({ last }, i) => {
    const next = ranges[i + 1]?.first;
    return next !== undefined && next.time > last.time
      ? { from: iso(last.time), to: iso(next.time) }
      : [];
  });
}

/** Null unless the last flush ends a burst that began at another point. */
function pointBeforeLastBurst(flushes: readonly Flush[]) {
  const last = flushes.at(-1);
  const first = last && findBurstStart(flushes, last);
  return first ? pointSummary(first.before) : null;
}

/** The machine-readable listing. */
export const listingSummary = (
  { location, identity }: Archive,
  { chains, flushes }: { chains: readonly ChainSummary[]; flushes: readonly Flush[] },
) => ({
  archive: location,
  cluster: identity.clusterName,
  clusterId: identity.clusterId,
  chains: chains.map(({ chain, points, fullBytes, segments, segmentBytes, problem }) => ({
    chain,
    first: points && pointSummary(points.first),
    last: points && pointSummary(points.last),
    peakKeys: points?.peakKeys ?? null,
    fullBytes,
    segments,
    segmentBytes,
    problem,
  })),
  gaps: findGaps(chains),
  flushes: flushes.map(({ time, database, before }) => ({
    time: iso(time),
    database,
    before: pointSummary(before),
  })),
  beforeLastBurst: pointBeforeLastBurst(flushes),
});

/** @param now - Unix time in milliseconds. */
export function listingText(
  { archive, cluster, chains, gaps, flushes, beforeLastBurst }: ReturnType<typeof listingSummary>,
  now: number,
): string {
  const last = chains.findLast((chain) => chain.last !== null)?.last;
  const state = last
    ? `the last point is ${last.id}, ${formatDuration(Math.max(0, now - Date.parse(last.time)))} ago`
    : 'nothing can be restored';
  const lines = [
    `archive of cluster '${cluster}': ${state}`,
    '',
    tableOf(chains, {
      CHAIN: ({ chain }) => chain,
      FROM: (chain) => chain.first?.time,
      TO: (chain) => chain.last?.time,
      'PEAK KEYS': ({ peakKeys }) => peakKeys,
      FULL: ({ fullBytes }) => (fullBytes === null ? null : formatSize(fullBytes)),
      CHANGES: ({ segmentBytes }) => formatSize(segmentBytes),
    }),
    ...chains.flatMap(({ problem }) => (problem === null ? [] : `warning: ${problem}`)),
    ...gaps.map(({ from, to }) => `warning: there is a gap from ${from} to ${to}`),
  ];
  const latest = flushes.at(-1);
  if (latest === undefined) return lines.join('\n');
  const flushTable = tableOf(flushes, {
    FLUSHED: ({ time }) => time,
    DATABASE: ({ database }) => database ?? 'all',
    'POINT BEFORE': ({ before }) => before.id,
    'ITS TIME': ({ before }) => before.time,
  });
  const only = latest.database === null ? '' : ` --database ${latest.database}`;
  const undo = (id: string) => `rkv backup restore ${archive} --at ${id} --existing keep${only}`;
  lines.push('', flushTable, '', `to undo the last flush: ${undo(latest.before.id)}`);
  if (beforeLastBurst !== null)
    lines.push(`then, to undo the burst of flushes that it ends: ${undo(beforeLastBurst.id)}`);
  return lines.join('\n');
}
