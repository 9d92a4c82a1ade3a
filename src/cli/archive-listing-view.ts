/** The output of `rkv backup list`. */
import { type Archive, missingChain } from '../tools/archive/archive.js';
import { findBurstStart } from '../tools/archive/flush-burst.js';
import { describeFork, FORK_REMEDY } from '../tools/archive/forks.js';
import type { ArchiveListing, Flush } from '../tools/archive/listing.js';
import { formatPointId } from '../tools/archive/point-id.js';
import type { Point } from '../tools/archive/segment.js';
import { gapsSummary, gapWarnings } from './archive-gaps-view.js';
import { formatDuration, formatSize } from './status-view.js';
import { tableOf } from './table.js';

const iso = (time: number): string => new Date(time).toISOString();
export const pointSummary = (point: Point) => ({ id: formatPointId(point), time: iso(point.time) });

/** Null unless the last flush ends a burst that began at another point. */
function pointBeforeLastBurst(flushes: readonly Flush[]) {
  const last = flushes.at(-1);
  const first = last && findBurstStart(flushes, last);
  return first ? pointSummary(first.before) : null;
}

/** The machine-readable listing. */
export const listingSummary = ({ location, identity }: Archive, listing: ArchiveListing) => ({
  archive: location,
  cluster: identity.clusterName,
  clusterId: identity.clusterId,
  chains: listing.chains.map(({ chain, points, fullBytes, segments, segmentBytes, problem }) => ({
    chain,
    first: points && pointSummary(points.first),
    last: points && pointSummary(points.last),
    peakKeys: points?.peakKeys ?? null,
    fullBytes,
    segments,
    segmentBytes,
    problem,
  })),
  lostChain: listing.lostChain,
  ...gapsSummary(listing),
  forks: listing.forks.map(describeFork),
  flushes: listing.flushes.map(({ time, database, before }) => ({
    time: iso(time),
    database,
    before: pointSummary(before),
  })),
  beforeLastBurst: pointBeforeLastBurst(listing.flushes),
});

/** @param now - Unix time in milliseconds. */
export function listingText(summary: ReturnType<typeof listingSummary>, now: number): string {
  const { archive, cluster, chains, lostChain, forks, flushes, beforeLastBurst } = summary;
  const last = chains.findLast((chain) => chain.last !== null)?.last;
  const state =
    forks.length > 0
      ? 'it is forked'
      : last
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
    ...(lostChain === null ? [] : [`warning: ${missingChain(lostChain).message}`]),
    ...gapWarnings(summary),
    ...forks.map((fork) => `warning: ${fork}; ${FORK_REMEDY}`),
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
  const undo = (id: string) =>
    `rkv backup restore-keys ${archive} --at ${id} --existing keep${only}`;
  lines.push('', flushTable, '', `to undo the last flush: ${undo(latest.before.id)}`);
  if (beforeLastBurst !== null)
    lines.push(`then, to undo the burst of flushes that it ends: ${undo(beforeLastBurst.id)}`);
  return lines.join('\n');
}
