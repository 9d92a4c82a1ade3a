/** The part of `rkv backup list` about the times that `--at` cannot restore. */
import type { ArchiveListing, ChainSummary } from '../tools/archive/listing.js';
import { openStretchEnd } from '../tools/archive/point-gaps.js';
import { formatPointId } from '../tools/archive/point-id.js';
import type { PointGap } from '../tools/archive/segment.js';
import { formatDuration } from './status-view.js';

const iso = (time: number): string => new Date(time).toISOString();

/** Within a feed, this goes by cluster time, so that a jump of the wall clocks neither fakes nor hides a gap. */
function gapsBetween(chains: readonly ChainSummary[]) {
  const ranges = chains.flatMap(({ points }) => points ?? []);
  return ranges.flatMap(({ first, feed, clusterTimes: [start] }, i) => {
    const earlier = ranges.slice(0, i);
    const ofFeed = earlier.filter((range) => range.feed === feed);
    const previous = ofFeed.at(-1) ?? earlier.at(-1);
    if (previous === undefined) return [];
    const isCovered =
      ofFeed.length > 0
        ? ofFeed.some(({ clusterTimes: [, end] }) => end >= start)
        : previous.last.time >= first.time;
    return isCovered ? [] : { from: iso(previous.last.time), to: iso(first.time) };
  });
}

const spanOf = ({ from, to }: PointGap) => ({
  from: iso(from.time),
  to: iso(to.time),
  before: formatPointId(from),
  after: formatPointId(to),
});

/** `gaps` lie between chains, and the others within one. `before` and `after` are the IDs of points. */
export function gapsSummary({ chains, end }: ArchiveListing) {
  // Chains that overlap have the same gaps.
  const byTimes = chains
    .flatMap(({ gaps }) => gaps)
    .map((gap) => [`${gap.from.time} ${gap.to.time}`, gap] as const);
  const within = [...new Map(byTimes).values()];
  const stretches: { from: string; to: string; before: string; after: string | null }[] = within
    .filter(({ isStretch }) => isStretch)
    .map(spanOf);
  const openUntil = end && openStretchEnd(end);
  if (end !== null && openUntil !== null) {
    const last = end.state.lastPoint;
    const before = formatPointId(last);
    stretches.push({ from: iso(last.time), to: iso(openUntil), before, after: null });
  }
  return {
    gaps: gapsBetween(chains),
    stretchesWithoutPoints: stretches,
    clockJumps: within
      .filter(({ jumpMs }) => jumpMs !== 0)
      .map((gap) => ({ ...spanOf(gap), jumpMs: gap.jumpMs })),
  };
}

export const gapWarnings = (summary: ReturnType<typeof gapsSummary>): string[] => [
  ...summary.gaps.map(({ from, to }) => `warning: there is a gap from ${from} to ${to}`),
  ...summary.stretchesWithoutPoints.map(
    ({ from, to, before, after }) =>
      `warning: keys changed, but there are no points from ${from} (${before}) to ${to}${after === null ? '' : ` (${after})`}`,
  ),
  ...summary.clockJumps.map(
    ({ from, to, before, after, jumpMs }) =>
      `warning: the cluster's clocks jumped ${jumpMs > 0 ? 'forward' : 'back'} by ${formatDuration(Math.abs(jumpMs))}, from ${from} (${before}) to ${to} (${after})`,
  ),
];
