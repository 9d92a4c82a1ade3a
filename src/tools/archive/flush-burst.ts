/**
 * A cluster client sends its FLUSHALL to each master in turn, and each of those flushes the whole
 * cluster. If applications write meanwhile, the point before the last flush has only their few new keys.
 * The operator then needs the point before the first.
 */
import type { Flush } from './listing.js';

/** The longest time between two flushes of a burst. */
const MAX_BURST_PAUSE_MS = 10_000;

/**
 * Returns the first flush of the burst that ends with `last`, or null if it has the same point.
 *
 * @param flushes - Oldest first. Includes `last`.
 */
export function findBurstStart(flushes: readonly Flush[], last: Flush): Flush | null {
  let first = last;
  for (const earlier of flushes.slice(0, flushes.indexOf(last)).reverse()) {
    if (Math.abs(first.time - earlier.time) > MAX_BURST_PAUSE_MS) break;
    if (earlier.database === last.database) first = earlier;
  }
  const { chain, index } = last.before;
  return first.before.chain === chain && first.before.index === index ? null : first;
}
