/** The places in a chain at which one point does not follow the previous one as usual. */
import { DEFAULT_MARK_INTERVAL_MS } from '../../api/archive.js';
import type { PointGap, PointStep, SegmentHeader } from './segment.js';

/** Allows for one failed mark, and for the time that marks take. */
export const maxPointDistanceMs = (intervalMs = DEFAULT_MARK_INTERVAL_MS): number =>
  2 * intervalMs + 5000;

/**
 * Returns null unless the wall clocks jumped between two consecutive points, or keys changed during a
 * long stretch without points. An idle cluster has no gap, however far apart its points are.
 *
 * @param intervalMs - The time between marks when the earlier point was archived.
 */
export function toPointGap(step: PointStep, intervalMs: number | undefined): PointGap | null {
  const { from, to, jumpMs } = step;
  const hasChanges = to.index > from.index + 1;
  const isStretch = hasChanges && to.time - jumpMs - from.time > maxPointDistanceMs(intervalMs);
  return isStretch || jumpMs !== 0 ? { ...step, isStretch } : null;
}

/** Returns the Unix time of a chain's last change if that is long after its last point, or else null. */
export function openStretchEnd({ state, intervalMs }: SegmentHeader): number | null {
  const time = state.clusterTime + state.wallOffsetMs;
  const hasChanges = state.index > state.lastPoint.index;
  return hasChanges && time - state.lastPoint.time > maxPointDistanceMs(intervalMs) ? time : null;
}
